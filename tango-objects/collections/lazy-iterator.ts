/**
 * Iterators that make each element when it is asked for. Unlike a generator, and like the iterator of an
 * array or a Map, one goes on after a loop over it was left.
 */

/** Stands for the end: undefined may be an element. */
export const END = Symbol('end');

export class LazyIterator<T> implements IterableIterator<T> {
  static {
    // That of all built-in iterators: from Node 22 on it has map(), take(), toArray() and the like.
    const builtIn = Object.getPrototypeOf(Object.getPrototypeOf([].values()));
    Object.setPrototypeOf(LazyIterator.prototype, builtIn);
  }

  readonly #take: () => T | typeof END;

  constructor(take: () => T | typeof END) {
    this.#take = take;
  }

  next(): IteratorResult<T> {
    const value = this.#take();
    return value === END ? { value: undefined, done: true } : { value, done: false };
  }

  [Symbol.iterator](): this {
    return this;
  }
}

/** For calls whose iterators have return() and throw(), so that leaving a loop ends them. */
export function* closable<T>(values: Iterable<T>): IterableIterator<T> {
  yield* values;
}
