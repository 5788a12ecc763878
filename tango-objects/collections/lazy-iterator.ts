/**
 * Iterators that compute each element on demand. Like the iterators of arrays and Maps, and unlike
 * generators, they can be resumed after a `break`.
 */

/** Marks the end of an iteration. A symbol is needed because undefined is a valid element. */
export const END = Symbol('end');

export class LazyIterator<T> implements IterableIterator<T> {
  static {
    // Inherit from Iterator.prototype, which has map(), take(), toArray() and so on.
    Object.setPrototypeOf(LazyIterator.prototype, Iterator.prototype);
  }

  readonly #nextValue: () => T | typeof END;

  constructor(nextValue: () => T | typeof END) {
    this.#nextValue = nextValue;
  }

  next(): IteratorResult<T> {
    const value = this.#nextValue();
    return value === END ? { value: undefined, done: true } : { value, done: false };
  }

  [Symbol.iterator](): this {
    return this;
  }
}
