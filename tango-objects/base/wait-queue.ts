/** A first-come, first-served queue of callers in this thread that wait for a limited number of slots. */

import { abortedError } from '../../common/arguments.ts';
import { whenAborted } from '../../runtime/log/abort.ts';
import { Line } from '../../runtime/log/queue.ts';

interface Waiter {
  readonly come: () => void;
  readonly refuse: (error: unknown) => void;
}

/** A counting semaphore. stand() acquires a slot and leave() releases it. */
export class WaitingLine {
  readonly #waiting = new Line<Waiter>();
  /** The number of slots in use. */
  taken = 0;
  readonly #places: number;

  constructor(places = 1) {
    this.#places = places;
  }

  /** The number of waiting callers. */
  get length(): number {
    return this.#waiting.length;
  }

  /**
   * Resolves when the caller has a slot, which it holds until leave(). If `signal` is aborted, removes the
   * caller from the queue and rejects with ERR_ABORTED.
   *
   * @param isBack True for a caller that is retrying. It goes to the front of the queue.
   */
  stand(signal: AbortSignal | undefined, isBack = false): Promise<void> {
    if (this.taken < this.#places) {
      this.taken++;
      return Promise.resolve();
    }
    let forget = (): void => {};
    const turn = new Promise<void>((come, refuse) => {
      const waiter = { come, refuse };
      const place = isBack ? this.#waiting.addFirst(waiter) : this.#waiting.add(waiter);
      forget = whenAborted(signal, () => {
        // If the caller is no longer queued, it has just been given a slot and checks the signal itself.
        if (this.#waiting.delete(place)) refuse(abortedError(signal as AbortSignal));
      });
    });
    return turn.finally(forget);
  }

  /** Releases a slot, and hands it to the first waiting caller. */
  leave(): void {
    const next = this.#waiting.take();
    if (next === undefined) this.taken--;
    else next.come();
  }

  /** Rejects all waiting callers with `error`. */
  refuseAll(error: unknown): void {
    for (const { refuse } of this.#waiting.takeAll()) refuse(error);
  }
}
