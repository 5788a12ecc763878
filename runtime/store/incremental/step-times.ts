/**
 * Finds the step that had the state of a given time, although clocks may have been wrong. The order of the
 * steps is certain, and their times are not. A wrong clock lets the times pass the wanted time several times:
 *
 *   08:00  08:30 │ 09:00  2019 │ 09:05      08:59 lies in both marked gaps
 *
 * Time did not really pass in a gap that the clock has jumped, so other steps are dated within that gap.
 */
import { countOf } from '../../../common/binary-search.ts';

/** If a clock moves this far at once, it is more likely wrong than the backup is to have paused. */
export const JUMP_MS = 31 * 86_400_000;

/** The steps that may be the last up to the wanted time, of a run of steps that are dated up to it. */
interface Candidate {
  readonly indexes: readonly number[];
  /** The number of steps that are dated within the gap after the run. */
  readonly within: number;
  /** The numbers of steps before the gap that are dated up to the wanted time, and after that time. */
  readonly earlier: number;
  readonly later: number;
}

/**
 * Returns the index of the last step that was made up to `atMs`, which is -1 if all steps were made later.
 * Returns several indexes, in ascending order, if the times do not show which clock was wrong.
 * @param times The times of the steps, in the order of the log.
 */
export function stepsAt(times: readonly number[], atMs: number, nowMs: number): number[] {
  if (atMs >= nowMs && times.every((time) => time <= nowMs)) return [times.length - 1];
  const limit = Math.min(atMs, nowMs);
  const highest = times.reduce((max, one) => (one <= limit && one > max ? one : max), -Infinity);
  const near = times.flatMap((time, i) => (time >= highest - JUMP_MS ? i : []));
  const nearTimes = near.map((i) => times[i]);
  return amongNearSteps(nearTimes, atMs, nowMs).map((i) => near[i] ?? near[0] - 1);
}

function amongNearSteps(times: readonly number[], atMs: number, nowMs: number): number[] {
  const [sorted, candidates] = [times.toSorted((a, b) => a - b), [] as Candidate[]];
  // A gap ends at the lowest time of the steps that follow it, because the very next clock may be ahead.
  const gapEnds = new Float64Array(times.length + 1).fill(Math.max(nowMs, atMs + 1));
  for (let i = times.length - 1; i >= 0; i--)
    gapEnds[i] = times[i] > atMs ? Math.min(times[i], gapEnds[i + 1]) : gapEnds[i + 1];
  for (let [start, end, earlier] = [0, 0, 0]; start < times.length; start = ++end) {
    while (times[end] <= atMs) end++;
    if (end === start && start > 0) continue;
    const indexes = end === 0 ? [-1] : lastOfRun(times, start, end, atMs);
    const [from, to] = [times[indexes[0]] ?? -Infinity, gapEnds[end]];
    const within = countOf(sorted, (time) => time < to) - countOf(sorted, (time) => time <= from);
    earlier += end - start;
    candidates.push({ indexes, within, earlier, later: end - earlier });
  }
  const [best] = candidates.toSorted((a, b) => a.within - b.within);
  // If the clock was set back, and both passes have many steps, neither gap is a jump.
  const isJump = ({ within, earlier, later }: Candidate): boolean =>
    within > best.within &&
    within >= Math.min(Math.abs(earlier - best.earlier), Math.abs(later - best.later));
  return candidates.flatMap((one) => (isJump(one) ? [] : one.indexes));
}

/** If a run's last step does not have its highest time, one of the two had a wrong clock. */
function lastOfRun(times: readonly number[], start: number, end: number, atMs: number): number[] {
  const last = end - 1;
  let [top, ahead] = [start, 0];
  for (let i = start; i < end; i++) {
    if (times[i] >= times[top]) top = i;
    if (times[i] > times[last]) ahead++;
  }
  const behind = last - top;
  // A clock that is ahead has been right before, so its correction does not go back before the first step.
  const isBeforeFirst = times[last] < times[0];
  // After a small correction of the clock, the later steps may still have been made before the wanted time.
  const isSmall = times[top] - times[top + 1] < atMs - times[top];
  if (behind === 0 || (!isSmall && (behind < ahead || (isBeforeFirst && ahead > 1)))) return [top];
  return ahead === 1 && behind > 1 && !isBeforeFirst ? [last] : [top, last];
}
