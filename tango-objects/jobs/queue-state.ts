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
   * The first `startCount` elements are the times of the latest takes under a rate limit. Successive states
   * share the array and only append to it, so an older state can be restored.
   */
  readonly starts: number[];
  readonly startCount: number;
}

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
  const { concurrency = Number.POSITIVE_INFINITY, max, perMs } = state.limit;
  if (state.isPaused || running >= concurrency) return Number.POSITIVE_INFINITY;
  if (max === undefined || state.startCount < max) return Number.NEGATIVE_INFINITY;
  return state.starts[state.startCount - max] + perMs!;
}

/** Returns a copy of the start times that count against the rate limit, oldest first. */
export function recentStarts({ starts, startCount, limit: { max = 0 } }: QueueState): number[] {
  return starts.slice(Math.max(0, startCount - max), startCount);
}

/** Counts a take against the rate limit, in amortized O(1). */
export function withStart(state: QueueState, now: number): QueueState {
  const { max } = state.limit;
  if (max === undefined) return state;
  const isFull = state.startCount >= 2 * max;
  const [starts, count] = isFull ? [recentStarts(state), max] : [state.starts, state.startCount];
  starts[count] = now;
  return { ...state, starts, startCount: count + 1 };
}

/** Replaces the limits. The recent starts count against the new rate limit too. */
export function withLimit(state: QueueState, limit: JobLimit): QueueState {
  const starts = limit.max === undefined ? [] : recentStarts(state).slice(-limit.max);
  return { ...state, limit, starts, startCount: starts.length };
}
