/**
 * Per-thread statistics. Each increment is written directly to the thread's record in shared memory, so
 * other threads see it even if this thread blocks or is killed immediately afterwards.
 */

/** Only one in this many appends is timed. Reading the clock for each would cost more than a few percent. */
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
] as const;

/** Indexes into `own` and `shared`. The fast path uses them to avoid calling the accessors. */
export const APPENDS = THREAD_COUNTERS.indexOf('appends');
export const APPENDED_BYTES = THREAD_COUNTERS.indexOf('appendedBytes');

/**
 * The name of a counter that each thread maintains and `stats()` reports. Counters never decrease.
 *
 * - `received`: Messages received from actors or clients.
 * - `sleeps`: Times the thread went to sleep while waiting for messages.
 * - `appends`: Entries appended to the log.
 * - `appendedBytes`: Payload bytes of the appended entries.
 * - `timedAppends`: Appends whose duration was sampled (one in 64).
 * - `timedAppendNs`: The total duration of the sampled appends, in nanoseconds.
 * - `disturbedAppends`: Appends that met an obstacle, such as a seal or a filled position.
 * - `sparedAppends`: Appends on the mailbox link that bypassed the actors.
 * - `reads`: Reads of single log positions.
 * - `fetches`: Entries fetched from storage units, including fetches by stream readers.
 * - `repairs`: Values copied down a chain on behalf of a writer that had not finished.
 * - `fills`: Holes filled with junk.
 * - `trims`: Trims of a position or of a prefix.
 * - `checkpoints`: Checkpoints of the objects written.
 * - `reconfigurations`: Changes of the projection, not counting a rebuilt unit joining its chain.
 * - `conflicts`: Transaction attempts that failed because of a conflict.
 */
export type ThreadCounter = (typeof THREAD_COUNTERS)[number];

/**
 * The counters of one log client or actor host. They start at 0 and are used like fields: `tally.reads++`.
 */
export type Tally = SharedTally & Record<ThreadCounter, number>;

/** Creates a tally that adds to `record` (see CounterTable.recordOf). Tallies of one thread may share it. */
export function newTally(record: Float64Array): Tally {
  return new SharedTally(record) as Tally;
}

class SharedTally {
  /** The counts of this tally alone. */
  readonly own: Float64Array = new Float64Array(THREAD_COUNTERS.length);
  /** The thread's record, which includes the counts of earlier threads with the same index. */
  shared: Float64Array;

  static {
    for (const [index, name] of THREAD_COUNTERS.entries()) {
      Object.defineProperty(SharedTally.prototype, name, {
        get(this: SharedTally): number {
          return this.own[index];
        },
        set(this: SharedTally, value: number): void {
          this.shared[index] += value - this.own[index];
          this.own[index] = value;
        },
      });
    }
  }

  constructor(record: Float64Array) {
    this.shared = record;
  }

  /** Records the duration of a timed append. */
  recordAppendTime(this: Tally, ms: number): void {
    this.timedAppends++;
    this.timedAppendNs += Math.round(ms * 1e6);
  }

  /** Stops writing to shared memory. Call it BEFORE this thread's index can be reused. */
  detach(): void {
    this.shared = new Float64Array(THREAD_COUNTERS.length);
  }
}
