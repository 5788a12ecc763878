/** A first-come, first-served queue of callers in this thread that wait for a limited number of slots. */

import { abortedError } from '../../common/arguments.ts';
import { whenAborted } from '../../runtime/log/abort.ts';
import { Queue } from '../../runtime/log/queue.ts';

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** A counting semaphore. With the default of one slot, it is a mutex. */
export class WaitQueue {
  readonly #waiting = new Queue<Waiter>();
  /** The number of slots in use. */
  slotsInUse = 0;
  readonly #slots: number;

  constructor(slots = 1) {
    this.#slots = slots;
  }

  /** The number of waiting callers. */
  get length(): number {
    return this.#waiting.length;
  }

  /**
   * Resolves when the caller has a slot, which it holds until release(). If `signal` is aborted while the
   * caller waits, removes the caller from the queue and rejects with ERR_ABORTED. A signal that is aborted
   * already has no effect, so the caller must check for that itself.
   *
   * @param isRetry True for a caller that is retrying. It goes to the front of the queue.
   */
  acquire(signal: AbortSignal | undefined, isRetry = false): Promise<void> {
    if (this.slotsInUse < this.#slots) {
      this.slotsInUse++;
      return Promise.resolve();
    }
    const { promise: granted, resolve, reject } = Promise.withResolvers<void>();
    const waiter = { resolve, reject };
    const node = isRetry ? this.#waiting.addFirst(waiter) : this.#waiting.add(waiter);
    const unsubscribe = whenAborted(signal, () => {
      // A caller that is no longer queued was just given a slot, and must check the signal itself.
      if (this.#waiting.delete(node)) reject(abortedError(signal as AbortSignal));
    });
    return granted.finally(unsubscribe);
  }

  /** Releases a slot, and hands it to the first waiting caller. */
  release(): void {
    const next = this.#waiting.take();
    if (next === undefined) this.slotsInUse--;
    else next.resolve();
  }

  /** Rejects all waiting callers with `error`. */
  rejectAll(error: unknown): void {
    for (const { reject } of this.#waiting.takeAll()) reject(error);
  }
}
