/**
 * What a thread has done. Each increment also goes straight into the thread's record in shared memory, so
 * other threads see it even if this one blocks or is killed immediately afterwards.
 */

/** A look at the clock for each append would cost more than a few per cent. */
export const APPENDS_PER_TIMED = 64;

export const THREAD_COUNTERS = [
  'received',
  // Times the thread went to sleep on its doorbell.
  'sleeps',
  'appends',
  'appendedBytes',
  // Appends whose time was taken, one in 64, and the sum of their times.
  'timedAppends',
  'timedAppendNs',
  // Appends that met an answer other than OK on their way.
  'disturbedAppends',
  // Appends on the mailbox link that did without the actors, since these had no core.
  'sparedAppends',
  'reads',
  // Entries fetched from a storage unit's memory.
  'fetches',
  // Values copied down a chain for a writer that had not finished.
  'repairs',
  'fills',
  'trims',
  'checkpoints',
  'reconfigurations',
  // Attempts of transactions that have lost.
  'conflicts',
] as const;

/** Indexes into `own` and `shared`. The fast path uses them, so that it calls no accessors. */
export const APPENDS = THREAD_COUNTERS.indexOf('appends');
export const APPENDED_BYTES = THREAD_COUNTERS.indexOf('appendedBytes');

export type ThreadCounter = (typeof THREAD_COUNTERS)[number];

/** The counters of one log client or actor host, starting at 0: `tally.reads++`. */
export type Tally = SharedTally & Record<ThreadCounter, number>;

/** `record`: see CounterTable.recordOf. Several tallies of one thread may add to the same record. */
export function newTally(record: Float64Array): Tally {
  return new SharedTally(record) as Tally;
}

class SharedTally {
  /** The counts of this tally alone. */
  readonly own: Float64Array = new Float64Array(THREAD_COUNTERS.length);
  /** The thread's record, which also has the counts of earlier threads with its index. */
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

  /** An append has ended whose time is taken. */
  timed(this: Tally, ms: number): void {
    this.timedAppends++;
    this.timedAppendNs += Math.round(ms * 1e6);
  }

  /** Stops writing to shared memory. Call BEFORE another thread may get this thread's index. */
  detach(): void {
    this.shared = new Float64Array(THREAD_COUNTERS.length);
  }
}
