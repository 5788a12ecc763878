/**
 * Decides how long an idle thread spins before it blocks (idle.ts). Spinning pays only if the awaited thread
 * is running on another core. If more threads are busy than there are cores, it delays that thread instead.
 * So a thread whose recent spins found no work blocks at once, and spins only occasionally as a probe.
 */

/** A spin lasts about as long as a wake-up would take. */
const SPIN_MS = 0.05;
/** The number of idle polls between two reads of the clock. */
const POLLS_PER_CLOCK_READ = 32;
/** A spin that finds no work adds this to the penalty. A spin that finds work subtracts 1. */
const MISS_PENALTY = 2;
/** A miss that raises the penalty `n` above this value makes the next 2^n waits block at once. */
const PENALTY_TOLERATED = 4;
const PENALTY_MAX = 12;

export class SpinPolicy {
  readonly #now: () => number;
  #state: 'working' | 'spinning' | 'blocking' = 'working';
  #polls = 0;
  #endMs = 0;
  #penalty = 0;
  /** The number of waits that will still block without spinning. */
  #skipsLeft = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  /** Call it after a poll that found no work. Returns true to poll again, and false to block. */
  shouldSpin(): boolean {
    if (this.#state === 'working') {
      this.#state = this.#skipsLeft > 0 ? 'blocking' : 'spinning';
      if (this.#skipsLeft > 0) this.#skipsLeft--;
      this.#polls = 0;
    }
    if (this.#state === 'blocking') return false;
    if (++this.#polls % POLLS_PER_CLOCK_READ !== 0) return true;
    const now = this.#now();
    if (this.#polls === POLLS_PER_CLOCK_READ) this.#endMs = now + SPIN_MS;
    if (now < this.#endMs) return true;
    this.#state = 'blocking';
    this.#penalty = Math.min(this.#penalty + MISS_PENALTY, PENALTY_MAX);
    if (this.#penalty > PENALTY_TOLERATED)
      this.#skipsLeft = 1 << (this.#penalty - PENALTY_TOLERATED);
    return false;
  }

  /** Call it when a wait has ended, for example because a poll found work. */
  endWait(): void {
    if (this.#state === 'spinning' && this.#penalty > 0) this.#penalty--;
    this.#state = 'working';
  }
}
