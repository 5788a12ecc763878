/**
 * What waits in a line of any length, first come, first served, and may leave from anywhere; every step is
 * O(1). Array.shift() moves what is left of a long array, and a Set passes all places that others have left.
 */
export class Line<T> implements Iterable<T> {
  /** The places are a ring: this one, without an element, is between the last and the first. */
  readonly #ends: Place<T>;
  /** Set here only. They are fields, since each change asks. */
  length = 0;
  first: T | undefined;

  constructor() {
    const ends = { element: undefined, isTaken: true } as unknown as Place<T>;
    this.#ends = ends.before = ends.next = ends;
  }

  get last(): T | undefined {
    return this.#ends.before.element;
  }

  /** At the end; returns the place that delete() takes. */
  add(element: T): Place<T> {
    return this.#addAfter(this.#ends.before, element);
  }

  addFirst(element: T): Place<T> {
    return this.#addAfter(this.#ends, element);
  }

  take(): T | undefined {
    const { next } = this.#ends;
    this.delete(next);
    return next.element;
  }

  takeAll(): T[] {
    return Array.from({ length: this.length }, () => this.take() as T);
  }

  /** False: the element had left already. */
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

export interface Place<T> {
  readonly element: T;
  before: Place<T>;
  next: Place<T>;
  isTaken: boolean;
}
