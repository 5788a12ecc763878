/** The iterators of a map or set that reads its table or its values from the log (iterator-pins.ts). */
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import {
  isDiskFailure,
  isFailedRead,
  type TablePin,
} from '../../runtime/objects/base/table-bytes.ts';
import { type END, LazyIterator } from '../collections/lazy-iterator.ts';

/**
 * Returns an iterator over a snapshot of the view's current entries.
 * @param readsLog Whether the values are in the log.
 */
export function entryIterator<T>(
  binding: ObjectBinding,
  nextValue: () => T | typeof END,
  readsLog = false,
): LazyIterator<T> {
  const pin = readsLog ? binding.valuesPin?.() : binding.tablePin?.();
  return pin === undefined && !readsLog
    ? new LazyIterator(nextValue)
    : new FileIterator(nextValue, pin);
}

/** Wraps an iterable in a generator, which has return() and throw(), so that leaving a loop closes it. */
export function closable<T>(values: Iterable<T>): IteratorObject<T, undefined> {
  const generator = generatorOf(values);
  if (!(values instanceof FileIterator)) return generator;
  const { next, return: end } = generator;
  // A generator that has thrown would report its end, as if there were no more entries.
  generator.next = () => {
    values.throwIfFailed();
    return next.call(generator);
  };
  // A generator that has not started would skip its `finally` block.
  generator.return = (value) => {
    values[Symbol.dispose]();
    return end.call(generator, value);
  };
  return generator;
}

function* generatorOf<T>(values: Iterable<T>): Generator<T, undefined> {
  try {
    yield* values;
  } finally {
    if (values instanceof FileIterator) values[Symbol.dispose]();
  }
}

/** Calls `seek`, which moves the cursor of an entryIterator(). */
export function seekIn(iterator: Iterator<unknown>, seek: () => void): void {
  if (iterator instanceof FileIterator) iterator.restart(seek);
  else seek();
}

/** Pins the log until it has ended or is disposed of. A `break` does neither, because it can be resumed. */
class FileIterator<T> extends LazyIterator<T> {
  readonly #pin: TablePin | undefined;
  #isPinned = false;
  /** A failed read may leave the cursor beyond an entry. Only a seek can then continue without a gap. */
  #failure: Error | undefined;

  constructor(nextValue: () => T | typeof END, pin: TablePin | undefined) {
    super(nextValue);
    this.#pin = pin;
    this.#use();
  }

  override next(): IteratorResult<T, undefined> {
    this.throwIfFailed();
    this.#use();
    try {
      const step = super.next();
      if (step.done) this[Symbol.dispose]();
      return step;
    } catch (error) {
      throw this.#failed(error);
    }
  }

  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  restart(seek: () => void): void {
    this.#use();
    try {
      seek();
      this.#failure = undefined;
    } catch (error) {
      throw this.#failed(error);
    }
  }

  override [Symbol.dispose](): void {
    if (this.#isPinned) this.#pin?.remove();
    this.#isPinned = false;
  }

  #use(): void {
    if (!this.#isPinned) this.#pin?.add();
    this.#isPinned = true;
    this.#pin?.renew();
  }

  #failed(error: unknown): unknown {
    if (isFailedRead(error) || isDiskFailure(error)) this.#failure = error;
    return error;
  }
}
