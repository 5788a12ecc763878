/** Callers in this thread that wait for one of a few places, first come, first served. */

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
  /** How many callers have a place. */
  taken = 0;
  readonly #places: number;

  constructor(places = 1) {
    this.#places = places;
  }

  /** How many callers wait. */
  get length(): number {
    return this.#waiting.length;
  }

  /**
   * Resolves when the caller has a place, which lasts until leave(). Rejects with ERR_ABORTED, and the caller
   * has left the line then. `isBack`: the caller had the previous turn, and is the next.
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
        // Otherwise the caller got a place in this turn of the event loop, and looks at the signal itself.
        if (this.#waiting.delete(place)) refuse(abortedError(signal as AbortSignal));
      });
    });
    return turn.finally(forget);
  }

  /** The place goes to the caller that has waited longest. */
  leave(): void {
    const next = this.#waiting.take();
    if (next === undefined) this.taken--;
    else next.come();
  }

  /** Rejects every caller that waits. */
  refuseAll(error: unknown): void {
    for (const { refuse } of this.#waiting.takeAll()) refuse(error);
  }
}
