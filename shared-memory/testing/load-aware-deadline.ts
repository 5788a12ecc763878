/**
 * Deadlines that adapt to the machine's load. Work that takes a second on an idle machine may take ten on a
 * busy one. Time therefore counts in full only while there are no more runnable threads than cores, and
 * time during which the process was suspended does not count.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism, loadavg } from 'node:os';
import { clearTimeout, performance, setTimeout, type Timer } from '../real-time.ts';

/** The interval at which the load is sampled. */
const SAMPLE_MS = 250;
/** The slowest rate at which time counts, so that a deadline expires under any load. */
const SHARE_MIN = 1 / 20;

export class LoadAwareDeadline {
  readonly #onExpired: () => void;
  #leftMs: number;
  #timer: Timer | undefined;

  /** Calls `onExpired` once, after `ms` milliseconds on an idle machine, or later on a busy one. */
  constructor(ms: number, onExpired: () => void) {
    this.#onExpired = onExpired;
    this.#leftMs = ms;
    this.#schedule();
  }

  /** Restarts the deadline with `ms` milliseconds. */
  renew(ms: number): void {
    this.#leftMs = ms;
  }

  /** Cancels the deadline. */
  end(): void {
    clearTimeout(this.#timer);
  }

  #schedule(): void {
    // Count only the timer's nominal duration, however late it fires.
    const ms = Math.min(SAMPLE_MS, Math.max(1, this.#leftMs));
    this.#timer = setTimeout(() => {
      this.#leftMs -= ms * shareOfCores();
      if (this.#leftMs > 0) this.#schedule();
      else this.#onExpired();
    }, ms);
  }
}

/** Detects when sequential code has been working on the same item for too long. */
export class HangWatch {
  readonly #ms: number;
  #what: unknown;
  #forMs = 0;
  #checkedAtMs = performance.now();

  constructor(ms: number) {
    this.#ms = ms;
  }

  /**
   * Call it repeatedly with the current item, or undefined if idle. Returns true once the item is overdue.
   */
  hangs(what: unknown): boolean {
    const nowMs = performance.now();
    const sinceMs = Math.min(SAMPLE_MS, nowMs - this.#checkedAtMs) * shareOfCores();
    this.#forMs = what === this.#what ? this.#forMs + sinceMs : 0;
    this.#what = what;
    this.#checkedAtMs = nowMs;
    return what !== undefined && this.#forMs > this.#ms;
  }
}

/** Estimates the fraction of time for which a runnable thread currently gets a core. */
function shareOfCores(): number {
  return Math.max(SHARE_MIN, Math.min(1, availableParallelism() / runnableThreads()));
}

/** Returns the number of runnable threads on the machine. */
function runnableThreads(): number {
  try {
    // Linux reports the current number, here 2: `0.20 0.18 0.12 2/264 11206`.
    return Number(/ (\d+)\//.exec(readFileSync('/proc/loadavg', 'latin1'))?.[1]) || 1;
  } catch {
    // Other systems report only the average over the last minute.
    return Math.max(1, loadavg()[0]);
  }
}
