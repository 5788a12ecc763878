/** Actors count in plain numbers; their thread adds them up, and publishes when it rests and now and then. */
import type { Counters } from '../shared-memory/counters.ts';

/** A look at the clock for each append would cost more than a few per cent. */
export const APPENDS_PER_TIMED = 64;
/** Turns of a busy thread between two publications: a few milliseconds. */
const TURNS_PER_PUBLISH = 16_384;

/** What one actor, or its host, has done. */
export class Tally {
  received = 0;
  /** Times the thread went to sleep on its doorbell. */
  sleeps = 0;
  appends = 0;
  appendedBytes = 0;
  /** Appends whose time was taken, one in 64, and the sum of their times. */
  timedAppends = 0;
  timedAppendNs = 0;
  /** Appends that met an answer other than OK on their way. */
  disturbedAppends = 0;
  /** Appends on the mailbox link that did without the actors, since these had no core. */
  sparedAppends = 0;
  reads = 0;
  /** Entries fetched from a storage unit's memory. */
  fetches = 0;
  /** Values copied down a chain for a writer that had not finished. */
  repairs = 0;
  fills = 0;
  trims = 0;
  checkpoints = 0;
  reconfigurations = 0;
  /** Attempts of transactions that have lost. */
  conflicts = 0;

  /** An append has ended whose time is taken. */
  timed(ms: number): void {
    this.timedAppends++;
    this.timedAppendNs += Math.round(ms * 1e6);
  }
}

export type ThreadCounter = Exclude<keyof Tally, 'timed'>;
export const THREAD_COUNTERS = Object.keys(new Tally()) as readonly ThreadCounter[];
export type Counts = Partial<Record<ThreadCounter, number>>;

export class ThreadCounters {
  readonly #shared: Counters<ThreadCounter>;
  readonly #counts: () => readonly Counts[];
  readonly #published = THREAD_COUNTERS.map(() => 0);
  #turns = 0;

  constructor(shared: Counters<ThreadCounter>, counts: () => readonly Counts[]) {
    this.#shared = shared;
    this.#counts = counts;
  }

  /** A thread that never rests shows its counters all the same. */
  turned(): void {
    if (++this.#turns % TURNS_PER_PUBLISH === 0) this.publish();
  }

  /** As Duty.resting. */
  readonly resting = (asleep: boolean): void => {
    if (!asleep) return;
    this.#shared.add(this.#shared.index('sleeps'), 1);
    this.publish();
  };

  publish(): void {
    const counts = this.#counts();
    for (const [index, name] of THREAD_COUNTERS.entries()) {
      let value = 0;
      for (const one of counts) value += one[name] ?? 0;
      this.#shared.add(index, value - this.#published[index]);
      this.#published[index] = value;
    }
    this.#shared.publish();
  }
}
