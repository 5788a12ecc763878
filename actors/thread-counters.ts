/** Actors count in plain numbers; their thread adds them up, and publishes when it rests and now and then. */
import type { Counters } from '../shared-memory/counters.ts';

export const THREAD_COUNTERS = [
  'received',
  /** Times the thread went to sleep on its doorbell. */
  'sleeps',
  'appends',
  'appendedBytes',
  /** Appends whose time was taken, one in 64, and the sum of their times. */
  'timedAppends',
  'timedAppendNs',
  /** Appends that met an answer other than OK on their way. */
  'disturbedAppends',
  /** Appends on the mailbox link that did without the actors, since these had no core. */
  'sparedAppends',
  'reads',
  /** Entries fetched from a storage unit's memory. */
  'fetches',
  /** Values copied down a chain for a writer that had not finished. */
  'repairs',
  'fills',
  'trims',
  'checkpoints',
  'reconfigurations',
  /** Attempts of transactions that have lost. */
  'conflicts',
] as const;

export type ThreadCounter = (typeof THREAD_COUNTERS)[number];

/** Turns of a busy thread between two publications: a few milliseconds. */
export const TURNS_PER_PUBLISH = 16_384;

export type Counts = Partial<Record<ThreadCounter, number>>;

export class ThreadCounters {
  readonly #shared: Counters<ThreadCounter>;
  readonly #counts: () => readonly Counts[];
  /** What earlier tenants of this thread's index have counted: sums never decrease. */
  readonly #base: readonly number[];

  constructor(shared: Counters<ThreadCounter>, counts: () => readonly Counts[]) {
    this.#shared = shared;
    this.#counts = counts;
    this.#base = THREAD_COUNTERS.map((_name, index) => shared.get(index));
  }

  publish(): void {
    const counts = this.#counts();
    for (const [index, name] of THREAD_COUNTERS.entries()) {
      let value = this.#base[index];
      for (const one of counts) value += one[name] ?? 0;
      this.#shared.set(index, value);
    }
    this.#shared.publish();
  }
}
