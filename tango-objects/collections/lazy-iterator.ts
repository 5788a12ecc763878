/**
 * Iterators that compute each element on demand. Like the iterators of arrays and Maps, and unlike
 * generators, they can be resumed after a `break`.
 */

/** Marks the end of an iteration. A symbol is needed because undefined is a valid element. */
export const END = Symbol('end');

export class LazyIterator<T> extends Iterator<T, undefined> {
  readonly #nextValue: () => T | typeof END;

  constructor(nextValue: () => T | typeof END) {
    super();
    this.#nextValue = nextValue;
  }

  next(): IteratorResult<T, undefined> {
    const value = this.#nextValue();
    return value === END ? { value: undefined, done: true } : { value, done: false };
  }
}
