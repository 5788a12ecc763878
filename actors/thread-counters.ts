/**
 * Per-thread statistics. Each increment is written directly to the thread's record in shared memory, so
 * other threads see it even if this thread blocks or is killed immediately afterwards.
 */

/**
 * Only one in this many appends is timed. Reading the clock for each would slow appends down by more than a
 * few percent.
 */
export const APPENDS_PER_TIMED = 64;

export const THREAD_COUNTERS = [
  'received',
  'sleeps',
  'appends',
  'appendedBytes',
  'timedAppends',
  'timedAppendNs',
  'disturbedAppends',
  'sparedAppends',
  'reads',
  'fetches',
  'repairs',
  'fills',
  'trims',
  'checkpoints',
  'reconfigurations',
  'conflicts',
  'cacheHits',
  'cacheMisses',
] as const;

/** The index of each counter in THREAD_COUNTERS, and in a thread's record. */
export const Counter = {
  RECEIVED: 0,
  SLEEPS: 1,
  APPENDS: 2,
  APPENDED_BYTES: 3,
  TIMED_APPENDS: 4,
  TIMED_APPEND_NS: 5,
  DISTURBED_APPENDS: 6,
  SPARED_APPENDS: 7,
  READS: 8,
  FETCHES: 9,
  REPAIRS: 10,
  FILLS: 11,
  TRIMS: 12,
  CHECKPOINTS: 13,
  RECONFIGURATIONS: 14,
  CONFLICTS: 15,
  CACHE_HITS: 16,
  CACHE_MISSES: 17,
} as const;
export type Counter = (typeof Counter)[keyof typeof Counter];

/**
 * The fast path indexes `Tally.own` and `Tally.shared` with these constants, which saves calls and property
 * loads.
 */
export const { APPENDS, APPENDED_BYTES } = Counter;

/**
 * The name of a counter that each thread maintains and `stats()` reports. Counters never decrease.
 *
 * - `received`: Messages received from actors or clients.
 * - `sleeps`: Times the thread went to sleep while waiting for messages.
 * - `appends`: Entries appended to the log.
 * - `appendedBytes`: Payload bytes of the appended entries.
 * - `timedAppends`: Appends whose duration was sampled (one in 64).
 * - `timedAppendNs`: The total duration of the sampled appends, in nanoseconds.
 * - `disturbedAppends`: Appends whose first attempt did not complete, for example because of a seal.
 * - `sparedAppends`: The log's own appends, such as checkpoints, that bypassed the mailbox link's actors.
 * - `reads`: Reads of single log positions.
 * - `fetches`: Entries fetched from storage units, including fetches by stream readers.
 * - `repairs`: Entries copied to a replica on behalf of a writer that had not finished.
 * - `fills`: Holes filled with junk.
 * - `trims`: Trims of a position or of a prefix.
 * - `checkpoints`: Checkpoints that the thread has written, excluding stream state checkpoints.
 * - `reconfigurations`: Changes of the projection, not counting a rebuilt unit joining its chain.
 * - `conflicts`: Transaction attempts that failed because of a conflict.
 * - `cacheHits`: With the option `cacheBytes`, reads of a 4 KiB block that was in the thread's cache.
 * - `cacheMisses`: With the option `cacheBytes`, blocks that had to be read into that cache.
 */
export type ThreadCounter = (typeof THREAD_COUNTERS)[number];

/** The counters of one log client or actor host. Each count is also added to the thread's record. */
export class Tally {
  /** The counts of this tally alone. */
  readonly own: Float64Array = new Float64Array(THREAD_COUNTERS.length);
  /** The thread's record, which includes the counts of earlier threads with the same index. */
  shared: Float64Array;

  /** @param record The thread's record (see CounterTable.recordOf). Tallies of one thread may share it. */
  constructor(record: Float64Array) {
    this.shared = record;
  }

  /** Returns the count of this tally alone. */
  get(counter: Counter): number {
    return this.own[counter];
  }

  /** Adds to the count of this tally and to the thread's record. */
  add(counter: Counter, amount = 1): void {
    this.own[counter] += amount;
    this.shared[counter] += amount;
  }

  /** Sets the count of this tally, and adds the difference to the thread's record. */
  set(counter: Counter, total: number): void {
    this.add(counter, total - this.own[counter]);
  }

  /** Records the duration of a timed append. */
  recordAppendTime(ms: number): void {
    this.add(Counter.TIMED_APPENDS);
    this.add(Counter.TIMED_APPEND_NS, Math.round(ms * 1e6));
  }

  /** Stops writing to shared memory. Call it BEFORE this thread's index can be reused. */
  detach(): void {
    this.shared = new Float64Array(THREAD_COUNTERS.length);
  }
}
