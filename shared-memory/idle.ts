/**
 * The only place where a thread rests, on its doorbell, and with a deadline: a ring can die with its ringer.
 *
 *   work ──▶ spin ──▶ doze ──▶ sleep
 *
 * It spins for about as long as being woken takes: an answer often comes sooner, and the thread that it waits
 * for may need this core. A doze is short and blocks, so that being woken costs little. In a sleep of run()
 * the event loop is free.
 *
 *   run(duty)     on the event loop: timers, control messages and file I/O of the thread go on
 *   drive(duty)   blocks the thread, and the timers of its event loop
 */
import { performance, setImmediate } from './real-time.ts';
import type { ThreadIndex, ThreadTable } from './thread-table.ts';

export interface Duty {
  /** Does whatever can be done without blocking; true if there was anything to do. */
  turn(): boolean;
  /** Whether run() goes on. */
  wanted(): boolean;
  /** Milliseconds until a timer is due; Infinity without one. */
  untilTimer(): number;
  /** True where other code of the thread waits for what the last turn has done: it goes first. */
  yieldsAfterWork(): boolean;
  /** True where the event loop has I/O that must not wait: nothing blocks it, however short. */
  readonly isForIo?: boolean;
  /** Told before sleeping (true) and after waking (false), not of dozing. */
  resting?(asleep: boolean): void;
}

/** A lost ring costs no more than this. */
const SLEEP_MS_MAX = 500;
/** Event loop turns are given away this often while spinning or dozing. */
const YIELD_MS = 0.5;
/** A thread without work for this long goes to sleep. */
const DOZE_MS = 2;
/** Turns without work between two looks at the clock. */
const TURNS_PER_CLOCK = 32;
const SPIN_MS = 0.05;

const NEVER = (): boolean => false;

export class Idle {
  readonly #threads: ThreadTable;
  readonly #thread: ThreadIndex;
  running = false;
  /** run() sleeps, and sees only what rings: rings must keep coming even while drive() turns in between. */
  asleep = false;
  #left = false;
  #workedMs = 0;

  constructor(threads: ThreadTable, thread: ThreadIndex) {
    this.#threads = threads;
    this.#thread = thread;
  }

  /** The thread's index may get another tenant: its words are not touched any more. */
  leave(): void {
    this.#left = true;
  }

  run(duty: Duty): void {
    if (this.running) return;
    this.running = true;
    this.#workedMs = performance.now();
    this.#threads.setTurning(this.#thread, true);
    setImmediate(() => this.#spin(duty));
  }

  /** Blocks until `done()`, and turns meanwhile. */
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

  /** Rests until a ring, a timer or `untilMs`; true when there was work instead. A doze counts as busy. */
  #block(duty: Duty, done: () => boolean, untilMs: number, dozes: boolean): boolean {
    const heard = this.#threads.prepareToSleep(this.#thread);
    // Announced as sleeping BEFORE the last look: a sender either sees that or is seen here.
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
    // As in #block: announce, then look once more; the turn may have set a timer.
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
