/**
 * Enumerates all sequences of choices depth first, replaying each sequence from the start.
 *
 *   const choices = new Choices();
 *   do run(choices); while (choices.next());   // run() calls choices.among(n)
 */
import { assert } from '../../../shared-memory/assert.ts';

export class Choices {
  /** The chosen option and the number of options at each depth. */
  readonly #path: { taken: number; readonly options: number }[] = [];
  #depth = 0;

  /** Returns an integer in [0, options). */
  among(options: number): number {
    if (this.#depth === this.#path.length) this.#path.push({ taken: 0, options });
    const choice = this.#path[this.#depth++];
    assert(choice.options === options, 'the same choices have the same consequences');
    return choice.taken;
  }

  /** Rewinds for the next sequence. Returns false if all sequences have been tried. */
  next(): boolean {
    this.#depth = 0;
    while (this.#path.length > 0) {
      const last = this.#path[this.#path.length - 1];
      if (++last.taken < last.options) return true;
      this.#path.pop();
    }
    return false;
  }
}
