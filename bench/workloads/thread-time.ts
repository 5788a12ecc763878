/** The clock of a client thread. A wait sleeps for most of its duration, and then spins to end on time. */
import { setImmediate, setTimeout } from 'node:timers/promises';
import { allocateThreadTable, ThreadTable } from '../../shared-memory/thread-table.ts';
import type { LoadTime } from './load.ts';

/** How late an event-loop timer is expected to fire, at most. */
const TIMER_LATE_MS = 1.5;
/** How late a sleep is expected to end, at most. The thread spins for this last part of a wait. */
const WAKE_LATE_MS = 0.15;
const THREAD_INDEX = 0;

export class ThreadTime implements LoadTime {
  readonly #clock: () => number;
  #excludedMs = 0;
  /**
   * A thread table with a single thread, used only for its blocking sleep. No other thread can wake it, so
   * a sleep always lasts until its deadline.
   */
  readonly #table = new ThreadTable(allocateThreadTable(1));

  constructor(clock: () => number = () => performance.now()) {
    this.#clock = clock;
  }

  now(): number {
    return this.#clock() - this.#excludedMs;
  }

  /**
   * Runs `work` with the clock stopped, so that it is not measured and the load ends correspondingly later.
   */
  runUntimed<T>(work: () => T): T {
    const startMs = this.#clock();
    try {
      return work();
    } finally {
      this.#excludedMs += this.#clock() - startMs;
    }
  }

  async yieldToEventLoop(): Promise<void> {
    await setImmediate();
  }

  async wait(untilMs: number, blocks: boolean): Promise<void> {
    const timerMs = untilMs - this.now() - TIMER_LATE_MS;
    if (timerMs >= 1) await setTimeout(timerMs);
    if (blocks) {
      const sleepMs = untilMs - this.now() - WAKE_LATE_MS;
      if (sleepMs > 0) this.#table.sleep(THREAD_INDEX, 0, sleepMs);
    }
    while (this.now() < untilMs) {
      if (!blocks) await setImmediate();
    }
  }
}
