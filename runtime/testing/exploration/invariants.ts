/** The explorer's invariants. Each check returns a description of the violation, or undefined. */

import { chainViolation } from '../../simulation/log-scan.ts';
import { completeAt, JUNK, type LogView, UNWRITTEN } from './log-view.ts';
import type { Result } from './process.ts';

/** Checks a single memory state (I1, I4, I9). */
export function checkView(view: LogView): string | undefined {
  const seen = new Map<string, number>();
  for (const [position, { replicas }] of view.positions.entries()) {
    const wrong = chainViolation(position, replicas);
    if (wrong !== undefined) return wrong;
    const [head = UNWRITTEN] = replicas;
    if (head === UNWRITTEN || head === JUNK) continue;
    if (seen.has(head)) return `entry ${head} is at two positions: ${seen.get(head)}, ${position}`;
    seen.set(head, position);
  }
  return undefined;
}

/**
 * Checks a log that follows a cluster's log: each position holds the cluster's entry or is above the tail.
 */
export function checkPlaces(
  view: LogView,
  placedAt: (position: number) => string,
): string | undefined {
  for (const [position, { replicas }] of view.positions.entries()) {
    const [head] = replicas;
    if (head === UNWRITTEN && position >= view.tail) continue;
    if (head !== placedAt(position)) return `position=${position} is ${head}`;
  }
  return undefined;
}

/**
 * Checks a transition: epochs and the tail never decrease, and decided positions never change (I2, I5, I7,
 * I8).
 */
export function checkStep(before: LogView, after: LogView): string | undefined {
  if (after.epoch < before.epoch) return `the epoch decreased: ${before.epoch}, ${after.epoch}`;
  if (after.tail < before.tail) return `the tail decreased: ${before.tail}, ${after.tail}`;
  for (const [i, sealed] of before.sealed.entries()) {
    if (after.sealed[i] < sealed) return `a sealed epoch decreased: ${sealed}, ${after.sealed[i]}`;
  }
  for (let position = 0; position < before.positions.length; position++) {
    const was = completeAt(before, position);
    const is = completeAt(after, position);
    if (was === UNWRITTEN || was === is) continue;
    return `position=${position} read as ${was}, and now as ${is}`;
  }
  return undefined;
}

/** Checks a result that was returned to a process (I2, I3, I6, I8). */
export function checkResult(view: LogView, { kind, position, what }: Result): string | undefined {
  if (kind === 'failed') return `an operation failed: ${what}`;
  if (kind === 'refused') {
    const at = view.positions.findIndex(({ replicas }) => replicas[0] === what);
    return at < 0 ? undefined : `failed, and in the log: ${what} at position=${at}`;
  }
  const { replicas } = view.positions[position];
  if (kind === 'appended') {
    if (view.tail <= position) {
      return `acknowledged at or above the tail: position=${position}, tail=${view.tail}`;
    }
    if (replicas.every((held) => held === what)) return undefined;
    return `acknowledged and lost: ${what} at position=${position}, now: ${replicas.join(' | ')}`;
  }
  const is = completeAt(view, position);
  return is === what ? undefined : `position=${position} was read as ${what}, and is ${is}`;
}

/** Checks a terminal state: the sequencer knows every readable entry of the stream, in order (I11, I12). */
export function checkEnd(view: LogView): string | undefined {
  if (!view.serves || view.lockOwner !== 0) return undefined;
  const inLog: number[] = [];
  for (let position = view.positions.length - 1; position >= 0; position--) {
    const { streams } = view.positions[position];
    if (streams.includes(1) && completeAt(view, position) !== UNWRITTEN) inLog.push(position);
  }
  const known = view.stream.filter((position) => inLog.includes(position));
  if (known.join() === inLog.join()) return undefined;
  return `the stream is at ${inLog.join()}, and the sequencer says ${view.stream.join()}`;
}
