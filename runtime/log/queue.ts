/**
 * A FIFO queue, implemented as a doubly linked list. Adding an element and removing any element are O(1).
 * The built-in types are slower for long queues: Array.shift() moves the remaining elements, and finding
 * the first element of a Set skips over all deleted entries.
 */
export class Queue<T> implements Iterable<T> {
  /** The sentinel node of the circular list. It has no element, and sits between the last and the first. */
  readonly #sentinel: QueueNode<T>;
  /**
   * `length` and `first` are read-only for callers. They are fields rather than getters, because they are
   * read on hot paths.
   */
  length = 0;
  first: T | undefined;

  constructor() {
    const sentinel = { element: undefined, isRemoved: true } as unknown as QueueNode<T>;
    this.#sentinel = sentinel.before = sentinel.next = sentinel;
  }

  get last(): T | undefined {
    return this.#sentinel.before.element;
  }

  /** Adds an element at the end. Returns its node, which delete() accepts. */
  add(element: T): QueueNode<T> {
    return this.#addAfter(this.#sentinel.before, element);
  }

  addFirst(element: T): QueueNode<T> {
    return this.#addAfter(this.#sentinel, element);
  }

  /** Removes and returns the first element, or undefined if the queue is empty. */
  take(): T | undefined {
    const { next } = this.#sentinel;
    this.delete(next);
    return next.element;
  }

  takeAll(): T[] {
    return Array.from({ length: this.length }, () => this.take() as T);
  }

  /** Removes an element. Returns false if it had already been removed. */
  delete(node: QueueNode<T>): boolean {
    if (node.isRemoved) return false;
    node.isRemoved = true;
    node.before.next = node.next;
    node.next.before = node.before;
    this.length--;
    this.first = this.#sentinel.next.element;
    return true;
  }

  *[Symbol.iterator](): IterableIterator<T> {
    for (let { next } = this.#sentinel; next !== this.#sentinel; { next } = next)
      yield next.element;
  }

  /** Returns the last `count` elements, in reverse order. */
  *newest(count: number): Iterable<T> {
    for (let node = this.#sentinel.before; count-- > 0; node = node.before) yield node.element;
  }

  #addAfter(before: QueueNode<T>, element: T): QueueNode<T> {
    const node = { element, before, next: before.next, isRemoved: false };
    node.next.before = before.next = node;
    this.length++;
    this.first = this.#sentinel.next.element;
    return node;
  }
}

/** A node of the linked list. */
export interface QueueNode<T> {
  readonly element: T;
  before: QueueNode<T>;
  next: QueueNode<T>;
  isRemoved: boolean;
}
