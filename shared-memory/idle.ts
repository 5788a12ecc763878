/**
 * The idle strategy of a thread: how it waits for work. A thread waits on its doorbell, a word in the
 * thread table that other threads notify ("ring"). Every wait has a timeout, because a sender can die
 * before it rings.
 *
 *   work ──▶ spin ──▶ doze ──▶ sleep
 *
 * The thread spins for about as long as a wake-up would take. A reply often arrives within that time, and
 * spinning for longer could deprive the awaited thread of this core. A doze is a short blocking wait, from
 * which waking is cheap. A sleep is a long wait; in run() it leaves the event loop free.
 *
 *   run(duty)     polls on the event loop, so timers, control messages and file I/O continue
 *   drive(duty)   blocks the thread, including the timers of its event loop
 */
import { performance, setImmediate } from './real-time.ts';
import type { ThreadIndex, ThreadTable } from './thread-table.ts';

export interface Duty {
  /** Does all work that is possible without blocking. Returns true if there was any. */
  turn(): boolean;
  /** Returns whether run() should continue. */
  wanted(): boolean;
  /** Returns the milliseconds until the next timer is due, or Infinity if there is no timer. */
  untilTimer(): number;
  /**
   * Returns true if run() should yield to the event loop after work, because other code awaits the result.
   */
  yieldsAfterWork(): boolean;
  /** True if the event loop serves latency-sensitive I/O, so run() must not block it even briefly. */
  readonly isForIo?: boolean;
  /** Called with true before a sleep and with false after it. It is not called for a doze. */
  resting?(asleep: boolean): void;
}

/** The timeout of a sleep, which bounds the delay that a lost wake-up can cause. */
const SLEEP_MS_MAX = 500;
/** The interval at which run() yields to the event loop while it spins or dozes. */
const YIELD_MS = 0.5;
/** A thread without work for this long goes to sleep. */
const DOZE_MS = 2;
/** The number of idle polls between two reads of the clock. */
const TURNS_PER_CLOCK = 32;
const SPIN_MS = 0.05;

const NEVER = (): boolean => false;

export class Idle {
  readonly #threads: ThreadTable;
  readonly #thread: ThreadIndex;
  running = false;
  /**
   * True while run() sleeps. Only a ring wakes run(), so the thread must stay marked as sleeping even if
   * drive() polls in the meantime.
   */
  asleep = false;
  #left = false;
  #workedMs = 0;

  constructor(threads: ThreadTable, thread: ThreadIndex) {
    this.#threads = threads;
    this.#thread = thread;
  }

  /** Stops writing to the thread table, so that the thread's index can be reused. */
  leave(): void {
    this.#left = true;
  }

  /** Polls `duty` on the event loop until `duty.wanted()` returns false. Returns immediately. */
  run(duty: Duty): void {
    if (this.running) return;
    this.running = true;
    this.#workedMs = performance.now();
    this.#threads.setTurning(this.#thread, true);
    setImmediate(() => this.#spin(duty));
  }

  /** Blocks the thread and polls `duty` until `done()` returns true. */
  drive(duty: Duty, done: () => boolean): void {
    this.#threads.setTurning(this.#thread, true);
    let workedMs = performance.now();
    let working = false;
    for (let turns = 1; !done(); turns++) {
      if (duty.turn()) working = true;
      if (turns % TURNS_PER_CLOCK !== 0) continue;
      const now = performance.now();
      if (working) workedMs = now;
      working = false;
      const idleMs = now - workedMs;
      if (idleMs < SPIN_MS) continue;
      const dozes = idleMs < DOZE_MS;
      const untilMs = now + (dozes ? DOZE_MS : SLEEP_MS_MAX);
      if (this.#block(duty, done, untilMs, dozes)) workedMs = performance.now();
    }
    if (!this.running || this.asleep) this.#threads.setTurning(this.#thread, false);
  }

  /**
   * Blocks until the doorbell rings, a timer is due or the clock reaches `untilMs`. Returns true if it
   * found work instead. A dozing thread still counts as busy.
   */
  #block(duty: Duty, done: () => boolean, untilMs: number, dozes: boolean): boolean {
    const heard = this.#threads.prepareToSleep(this.#thread);
    // The thread is marked as sleeping BEFORE this last poll: a sender sees the mark, or we see its work.
    const worked = duty.turn();
    const restMs = Math.min(duty.untilTimer(), untilMs - performance.now());
    if (!worked && !done() && restMs > 0) {
      if (!dozes) this.#rest(duty, true);
      this.#threads.sleep(this.#thread, heard, restMs);
      if (!dozes) this.#rest(duty, false);
      this.#threads.beat(this.#thread);
    }
    if (!this.asleep) this.#threads.awake(this.#thread);
    return worked;
  }

  #spin(duty: Duty): void {
    const start = performance.now();
    for (let turns = 0; duty.wanted(); ) {
      const worked = duty.turn();
      if (!worked && ++turns % TURNS_PER_CLOCK !== 0) continue;
      const now = performance.now();
      if (worked) this.#workedMs = now;
      if (now - start >= YIELD_MS || (worked && duty.yieldsAfterWork())) break;
      if (worked) continue;
      const idleMs = now - this.#workedMs;
      if (idleMs >= DOZE_MS || duty.isForIo) return this.#sleep(duty);
      if (idleMs < SPIN_MS || !this.#block(duty, NEVER, start + YIELD_MS, true)) continue;
      this.#workedMs = performance.now();
      if (duty.yieldsAfterWork()) break;
    }
    if (duty.wanted()) {
      setImmediate(() => this.#spin(duty));
    } else {
      this.running = false;
      if (!this.#left) this.#threads.setTurning(this.#thread, false);
    }
  }

  #rest(duty: Duty, asleep: boolean): void {
    this.#threads.setTurning(this.#thread, !asleep);
    duty.resting?.(asleep);
  }

  #sleep(duty: Duty): void {
    const heard = this.#threads.prepareToSleep(this.#thread);
    // As in #block(), poll once more after the mark. The poll may set a timer, so read the timeout
    // afterwards.
    const worked = duty.turn();
    const timeoutMs = Math.min(duty.untilTimer(), SLEEP_MS_MAX);
    if (worked || timeoutMs <= 0) return this.#wake(duty);
    const rung = this.#threads.sleepAsync(this.#thread, heard, timeoutMs);
    if (rung === undefined) return this.#wake(duty);
    this.asleep = true;
    this.#rest(duty, true);
    rung.then(() => {
      this.asleep = false;
      if (this.#left) return;
      this.#rest(duty, false);
      this.#threads.beat(this.#thread);
      this.#wake(duty);
    });
  }

  #wake(duty: Duty): void {
    this.#threads.awake(this.#thread);
    this.#workedMs = performance.now();
    this.#spin(duty);
  }
}
