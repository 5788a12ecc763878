/**
 * A FIFO queue, implemented as a doubly linked list. Adding an element and removing any element are O(1).
 * The built-in types are slower for long queues: Array.shift() moves the remaining elements, and finding
 * the first element of a Set skips over all deleted entries.
 */
export class Line<T> implements Iterable<T> {
  /** The sentinel node of the circular list. It has no element, and sits between the last and the first. */
  readonly #ends: Place<T>;
  /** `length` and `first` are read-only for callers. They are fields, since every change reads them. */
  length = 0;
  first: T | undefined;

  constructor() {
    const ends = { element: undefined, isTaken: true } as unknown as Place<T>;
    this.#ends = ends.before = ends.next = ends;
  }

  get last(): T | undefined {
    return this.#ends.before.element;
  }

  /** Adds an element at the end. Returns its node, which delete() accepts. */
  add(element: T): Place<T> {
    return this.#addAfter(this.#ends.before, element);
  }

  addFirst(element: T): Place<T> {
    return this.#addAfter(this.#ends, element);
  }

  /** Removes and returns the first element, or undefined if the queue is empty. */
  take(): T | undefined {
    const { next } = this.#ends;
    this.delete(next);
    return next.element;
  }

  takeAll(): T[] {
    return Array.from({ length: this.length }, () => this.take() as T);
  }

  /** Removes an element. Returns false if it had already been removed. */
  delete(place: Place<T>): boolean {
    if (place.isTaken) return false;
    place.isTaken = true;
    place.before.next = place.next;
    place.next.before = place.before;
    this.length--;
    this.first = this.#ends.next.element;
    return true;
  }

  *[Symbol.iterator](): IterableIterator<T> {
    for (let { next } = this.#ends; next !== this.#ends; { next } = next) yield next.element;
  }

  #addAfter(before: Place<T>, element: T): Place<T> {
    const place = { element, before, next: before.next, isTaken: false };
    place.next.before = before.next = place;
    this.length++;
    this.first = this.#ends.next.element;
    return place;
  }
}

/** A node of the linked list. */
export interface Place<T> {
  readonly element: T;
  before: Place<T>;
  next: Place<T>;
  isTaken: boolean;
}
