/** The iterators of a map or set whose table is in the file (protocol.md#tables-in-the-file). */
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import { isFailedRead, type TablePin } from '../../runtime/objects/base/table-bytes.ts';
import { type END, LazyIterator } from '../collections/lazy-iterator.ts';

/** Returns an iterator over a snapshot of the view's current entries. */
export function entryIterator<T>(
  binding: ObjectBinding,
  nextValue: () => T | typeof END,
): LazyIterator<T> {
  const pin = binding.tablePin?.();
  return pin === undefined ? new LazyIterator(nextValue) : new FileIterator(nextValue, pin);
}

/** Calls `seek`, which moves the cursor of an entryIterator(). */
export function seekIn(iterator: Iterator<unknown>, seek: () => void): void {
  if (iterator instanceof FileIterator) iterator.restart(seek);
  else seek();
}

/** Pins its table until it has ended or is disposed of. A `break` does neither, because it can be resumed. */
class FileIterator<T> extends LazyIterator<T> implements Disposable {
  readonly #pin: TablePin;
  #isPinned = false;
  /** A failed read may leave the cursor beyond an entry. Only a seek can then continue without a gap. */
  #failure: Error | undefined;

  constructor(nextValue: () => T | typeof END, pin: TablePin) {
    super(nextValue);
    this.#pin = pin;
    this.#use();
  }

  override next(): IteratorResult<T> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#use();
    try {
      const step = super.next();
      if (step.done) this[Symbol.dispose]();
      return step;
    } catch (error) {
      throw this.#failed(error);
    }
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

  [Symbol.dispose](): void {
    if (this.#isPinned) this.#pin.remove();
    this.#isPinned = false;
  }

  #use(): void {
    if (!this.#isPinned) this.#pin.add();
    this.#isPinned = true;
    this.#pin.renew();
  }

  #failed(error: unknown): unknown {
    if (isFailedRead(error)) this.#failure = error;
    return error;
  }
}
