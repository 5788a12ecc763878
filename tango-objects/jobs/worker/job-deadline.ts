/** The time limit of one attempt. Only the thread that runs the attempt measures it. */
import { types } from 'node:util';
import { TangoError } from '../../../common/tango-error.ts';
import { queueMicrotask } from '../../../shared-memory/real-time.ts';

/** The longest delay that setTimeout() supports. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

export interface Clock {
  /** Returns a monotonic time in milliseconds. */
  now(): number;
  /** Calls `wake` after `ms`, without keeping the thread alive. Returns a function that cancels the call. */
  wakeAfter(ms: number, wake: () => void): () => void;
}

export class AttemptDeadline {
  /** The timeout error. Undefined until check() finds that the time has passed. */
  error: TangoError | undefined;
  readonly #key: string;
  readonly #timeoutMs: number;
  readonly #endMs: number;
  readonly #controller: AbortController;
  readonly #clock: Clock;
  /** When the job's function ended. Undefined while it runs. */
  #endedMs: number | undefined;
  #cancelTimer: (() => void) | undefined;
  /** Ends the current race(). Undefined before and after it. */
  #endRace: (() => void) | undefined;

  /** Starts the clock. `controller` is aborted when the time has passed. */
  constructor(key: string, timeoutMs: number, controller: AbortController, clock: Clock) {
    this.#clock = clock;
    this.#key = key;
    this.#timeoutMs = timeoutMs;
    this.#endMs = this.#clock.now() + timeoutMs;
    this.#controller = controller;
  }

  /** Calls `run`, which must not reject. Resolves to true when it ends, or to false once time is up. */
  async race(run: () => Promise<unknown>): Promise<boolean> {
    const hasEnded = await new Promise<boolean>((resolve) => {
      this.#endRace = () => resolve(false);
      this.#setTimer();
      void run().then(() => resolve(true));
    });
    // A function that has blocked the thread for too long returns before the timer can fire.
    this.check();
    this.#cancelTimer?.();
    this.#endRace = undefined;
    return hasEnded;
  }

  /**
   * Calls the job's function, and records when it ends. race() learns of the end only some microtasks later,
   * and the function of another job may block the thread in between.
   */
  measure(call: () => unknown): unknown {
    let result: unknown;
    try {
      result = call();
      // Awaiting a thenable calls its then(), which may start work and must not be called twice.
      if (typeof (result as PromiseLike<unknown>)?.then === 'function')
        result = Promise.resolve(result);
      return result;
    } finally {
      let returnedMs: number | undefined = this.#clock.now();
      const end = (): void => {
        this.#endedMs = returnedMs ?? this.#clock.now();
      };
      if (types.isPromise(result)) result.then(end, end);
      else end();
      // For a settled promise, end() runs BEFORE this microtask, and uses the time of the return.
      queueMicrotask(() => {
        returnedMs = undefined;
      });
    }
  }

  /** Whether the time has passed. Has no effects, so it is safe in a transaction. */
  get hasPassed(): boolean {
    if (this.error !== undefined) return true;
    return this.#endRace !== undefined && (this.#endedMs ?? this.#clock.now()) >= this.#endMs;
  }

  /** If the time has passed, sets `error`, aborts the signal and ends the race. */
  check(): void {
    if (this.error !== undefined || !this.hasPassed) return;
    this.error = this.newError();
    this.#controller.abort(this.error);
    this.#endRace?.();
  }

  newError(): TangoError {
    const values = `key=${JSON.stringify(this.#key)}, timeoutMs=${this.#timeoutMs}`;
    return new TangoError('ERR_TIMEOUT', `the job has timed out: ${values}`, { key: this.#key });
  }

  /** A timer may fire slightly early, and cannot span more than TIMER_MS_MAX, so it is set repeatedly. */
  #setTimer(): void {
    const delayMs = Math.min(Math.max(1, this.#endMs - this.#clock.now()), TIMER_MS_MAX);
    const onTimer = (): void => (this.hasPassed ? this.check() : this.#setTimer());
    // While the attempt is running, the poll timer of RunningJobs keeps the thread alive.
    this.#cancelTimer = this.#clock.wakeAfter(delayMs, onTimer);
  }
}
