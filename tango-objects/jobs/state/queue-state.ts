/** The state of a job queue as a whole. It is replaced on change, so it is cheap to save and to restore. */
import type { JobLimit } from './job-options.ts';

export interface JobTotals {
  /** How many runs have finished, and how many have failed permanently. */
  readonly finished: number;
  readonly failed: number;
}

export interface QueueState extends JobTotals {
  readonly isPaused: boolean;
  readonly limit: JobLimit;
  /**
   * The times that count against the rate limit, at most `limit.max`, in the order in which they were
   * recorded. They are split into slabs, so that a take copies only one slab and stays as cheap as
   * docs/reference/jobs.md promises.
   */
  readonly starts: readonly (readonly number[])[];
  readonly startCount: number;
}

/** Limits the times that a take copies, whatever the rate limit (docs/reference/jobs.md#limits). */
const SLAB_LENGTH_MAX = 256;

export function newQueueState(): QueueState {
  const limit = { concurrency: undefined, max: undefined, perMs: undefined };
  return { finished: 0, failed: 0, isPaused: false, limit, starts: [], startCount: 0 };
}

export function isSameLimit(a: JobLimit, b: JobLimit): boolean {
  return a.concurrency === b.concurrency && a.max === b.max && a.perMs === b.perMs;
}

/** Returns true if the state differs from the state of a new queue. */
export function isUsed({ finished, failed, isPaused, limit }: QueueState): boolean {
  return finished > 0 || failed > 0 || isPaused || (limit.concurrency ?? limit.max) !== undefined;
}

/** Returns the earliest time at which the queue allows a take. It may be -Infinity or Infinity. */
export function opensAt(state: QueueState, running: number): number {
  const { concurrency = Number.POSITIVE_INFINITY } = state.limit;
  return state.isPaused || running >= concurrency ? Number.POSITIVE_INFINITY : rateOpensAt(state);
}

/** Returns the earliest time at which the rate limit allows another start. It may be -Infinity. */
export function rateOpensAt({ starts, startCount, limit: { max, perMs } }: QueueState): number {
  return max === undefined || startCount < max ? Number.NEGATIVE_INFINITY : starts[0][0] + perMs!;
}

/** Returns a copy of the start times that count against the rate limit, oldest first. */
export function recentStarts({ starts }: QueueState): number[] {
  return ([] as number[]).concat(...starts);
}

/** Counts a start against the rate limit. If the limit is reached, it replaces the oldest start. */
export function withStart(state: QueueState, time: number): QueueState {
  const { max } = state.limit;
  if (max === undefined) return state;
  const { starts, startCount } = state.startCount < max ? state : withoutStartAt(state, 0, 0);
  const last = starts.at(-1);
  const fits = last !== undefined && last.length < SLAB_LENGTH_MAX;
  const slabs = fits ? starts.with(-1, [...last, time]) : [...starts, [time]];
  return { ...state, starts: slabs, startCount: startCount + 1 };
}

/** Appends the start times of a checkpoint or an export. */
export function withSavedStarts(state: QueueState, times: readonly number[]): QueueState {
  const starts = [...state.starts];
  for (let i = 0; i < times.length; i += SLAB_LENGTH_MAX) {
    starts.push(times.slice(i, i + SLAB_LENGTH_MAX));
  }
  return { ...state, starts, startCount: state.startCount + times.length };
}

/** Stops counting one start with this time. Returns the same state if no such start counts any more. */
export function withoutStart(state: QueueState, time: number): QueueState {
  const slab = state.starts.findLastIndex((times) => times.includes(time));
  return slab < 0 ? state : withoutStartAt(state, slab, state.starts[slab].lastIndexOf(time));
}

/**
 * Moves a start from `from` to `to`. If another start has replaced it, the rate limit must allow a new start
 * at `now`. Returns undefined if it does not.
 */
export function withMovedStart(
  state: QueueState,
  from: number | undefined,
  to: number,
  now: number,
): QueueState | undefined {
  const others = from === undefined ? state : withoutStart(state, from);
  return now < rateOpensAt(others) ? undefined : withStart(others, to);
}

/** Replaces the limits. The recent starts count against the new rate limit too. */
export function withLimit(
  state: QueueState,
  limit: JobLimit,
  starts: readonly number[] = recentStarts(state),
): QueueState {
  const counted = limit.max === undefined ? [] : starts.slice(-limit.max);
  return withSavedStarts({ ...state, limit, starts: [], startCount: 0 }, counted);
}

function withoutStartAt(state: QueueState, slab: number, index: number): QueueState {
  const rest = state.starts[slab].toSpliced(index, 1);
  const starts = rest.length > 0 ? state.starts.with(slab, rest) : state.starts.toSpliced(slab, 1);
  return { ...state, starts, startCount: state.startCount - 1 };
}
