/**
 * Finds the states of a checkpoint whose index is lost. Without the index, nothing says which object a state
 * belongs to. Only the state of the directory can be recognized.
 */
import {
  concatPieces,
  isInSlices,
  isTable,
  restoreState,
} from '../../../runtime/objects/base/object-state.ts';
import { isOfCheckpoint, RecordKind } from '../../../runtime/objects/records/record.ts';
import { partialState } from './partial-state.ts';
import { clipped } from './ranges.ts';
import type { Remains } from './starting-states.ts';
import { type Doubts, unlessInvalid } from './state-remains.ts';
import type { SurvivingLog } from './surviving-log.ts';

export interface OrphanedState {
  /** The position of the first part. */
  readonly position: number;
  /** The position after the checkpoint's mark, or undefined if the mark may be lost. */
  readonly covered: number | undefined;
  readonly type: 'directory' | 'map' | 'unknown';
  readonly state: Uint8Array;
  readonly doubts?: Doubts;
}

interface Part {
  readonly position: number;
  readonly covered: number | undefined;
  readonly bytes: Uint8Array;
}

/** Returns the states above the newest checkpoint that has an index, in order. */
export function orphanedStates({ log, checkpoints, interims }: Remains): OrphanedState[] {
  const all = orphanedParts(log, checkpoints[0]?.position ?? -1);
  const parts = all.filter(({ position }) => !interims.has(position));
  const fullBytes = parts.reduce((most, { bytes }) => Math.max(most, bytes.length), 0);
  const groups: Part[][] = [];
  for (const [i, part] of parts.entries()) {
    const before: Part | undefined = parts[i - 1];
    const group = groups.at(-1) ?? [];
    // All parts of a state but the last have the full size.
    const continues =
      before?.bytes.length === fullBytes &&
      clipped(log.lost, before.position, part.position).length === 0 &&
      (group.length > 1 || slicesOfState(before.bytes) === undefined);
    if (continues) group.push(part);
    else groups.push([part]);
  }
  return groups.flatMap((group) => {
    const found = recognize(concatPieces(group.map(({ bytes }) => bytes)));
    return found ? [{ ...found, position: group[0].position, covered: group[0].covered }] : [];
  });
}

/** Returns the parts that no record lists. Earlier attempts at a checkpoint are dropped. */
function orphanedParts(log: SurvivingLog, above: number): Part[] {
  const parts = new Map<number, Part>();
  let covered: number | undefined;
  for (const { position, records } of log.entries()) {
    for (const record of position > above ? records : []) {
      if (record.kind === RecordKind.MARK && isOfCheckpoint(record)) covered = position + 1;
      if (record.kind === RecordKind.LARGE) for (const part of record.parts) parts.delete(part);
      if (record.kind !== RecordKind.PART) continue;
      const isMarkKnown =
        covered !== undefined && clipped(log.lost, covered, position).length === 0;
      parts.set(position, {
        position,
        covered: isMarkKnown ? covered : undefined,
        bytes: record.bytes,
      });
    }
  }
  const all = [...parts.values()];
  const lastMark = all.reduce((last, part) => Math.max(last, part.covered ?? 0), 0);
  return all.filter(({ position }) => position >= lastMark);
}

function recognize(
  bytes: Uint8Array,
): Pick<OrphanedState, 'type' | 'state' | 'doubts'> | undefined {
  const whole = slicesOfState(bytes);
  const [first] = whole ?? [];
  if (typeof first === 'object' && first !== null && 'entries' in first && 'drops' in first)
    return { type: 'directory', state: bytes };
  // A part from the middle of a state may begin with the tag of a table, but hardly with its whole header.
  const form = isTable(bytes) && (bytes[1] | bytes[2] | bytes[3]) === 0 ? 'table' : 'other';
  const partial = partialState({ bytes, verified: [{ start: 0, end: bytes.length }], form }, 'map');
  if (partial && slicesOfState(partial.state)?.every(isMapSlice))
    return { type: 'map', ...partial };
  return whole?.length ? { type: 'unknown', state: bytes } : undefined;
}

/** An entry of a map is its key, value and version, and possibly its deadline. */
function isMapSlice(slice: unknown): boolean {
  const isEntry = (entry: unknown): boolean =>
    Array.isArray(entry) && [3, 4].includes(entry.length) && Number.isSafeInteger(entry[2]);
  return Array.isArray(slice) && slice.length > 0 && slice.every(isEntry);
}

/** Returns the decoded slices, or undefined unless the bytes are a whole state in slices. */
function slicesOfState(state: Uint8Array): unknown[] | undefined {
  if (!isInSlices(state)) return undefined;
  return unlessInvalid(() => {
    const slices: unknown[] = [];
    const restoring = () => ({ take: (slice: unknown) => void slices.push(slice), end: () => {} });
    restoreState(state, { restoring, reset: () => {}, restoreTable: () => {}, apply: () => {} });
    return slices;
  });
}
