/**
 * A shared word that lets two threads alternate; benchmarks use it to measure the latency between threads.
 * The threads either block with pass() and waitFor(), or spin with passWithoutNotify() and isTurnOf().
 */
import { assert } from './assert.ts';

export const BATON_BYTES = 4;

export class Baton {
  readonly #words: Int32Array;
  readonly #index: number;

  constructor(words: Int32Array, index: number) {
    this.#words = words;
    this.#index = index;
  }

  /** Sets the word to `turn`, and wakes the thread that waits for it. */
  pass(turn: number): void {
    // Publishes this thread's earlier writes. Pairs with the load in waitFor().
    Atomics.store(this.#words, this.#index, turn);
    Atomics.notify(this.#words, this.#index);
  }

  /** Blocks until the word equals `turn`. Throws if a wait lasts longer than `timeoutMs`. */
  waitFor(turn: number, timeoutMs: number): void {
    for (;;) {
      const current = Atomics.load(this.#words, this.#index);
      if (current === turn) return;
      const waitResult = Atomics.wait(this.#words, this.#index, current, timeoutMs);
      assert(
        waitResult !== 'timed-out',
        `the other thread must pass the baton within the timeout: turn=${turn}, timeoutMs=${timeoutMs}`,
      );
    }
  }

  /** Sets the word without waking the other thread. Pairs with the load in isTurnOf(). */
  passWithoutNotify(turn: number): void {
    Atomics.store(this.#words, this.#index, turn);
  }

  isTurnOf(turn: number): boolean {
    return Atomics.load(this.#words, this.#index) === turn;
  }
}
