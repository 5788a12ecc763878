/** Waits for conditions without polling. Code that may have made a condition true calls check(). */
import { clearTimeout, setTimeout } from '../shared-memory/real-time.ts';

interface Waiter {
  readonly holds: () => boolean;
  readonly settle: (result: boolean | Error) => void;
}

export class Conditions {
  readonly #waiting = new Set<Waiter>();
  #failure: Error | undefined;

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Resolves to true once `holds()` returns true, or to false after `timeoutMs`. `keepsAlive` determines
   * whether the timeout keeps the thread alive.
   */
  once(holds: () => boolean, timeoutMs?: number, keepsAlive = true): Promise<boolean> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (holds()) return Promise.resolve(true);
    return new Promise((resolve, reject) => {
      const settle = (result: boolean | Error): void => {
        clearTimeout(timer);
        this.#waiting.delete(waiter);
        if (typeof result === 'boolean') resolve(result);
        else reject(result);
      };
      const waiter = { holds, settle };
      const timer =
        timeoutMs === undefined ? undefined : setTimeout(() => settle(false), timeoutMs);
      if (!keepsAlive) timer?.unref();
      this.#waiting.add(waiter);
    });
  }

  check(): void {
    for (const { holds, settle } of this.#waiting) if (holds()) settle(true);
  }

  /** Rejects all pending and future waits with `error`. */
  fail(error: Error): void {
    this.#failure ??= error;
    for (const { settle } of this.#waiting) settle(error);
  }
}
