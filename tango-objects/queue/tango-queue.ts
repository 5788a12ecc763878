/** A first-in, first-out queue whose producers never conflict with each other (Tango, section 3). */

import { abortedError, checkKeys, checkSignal } from '../../common/arguments.ts';
import { checkStoredNumber } from '../../common/unknown-format.ts';
import { timeSliced } from '../../runtime/log/time-slices.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { ANY_LENGTH, OperationTable } from '../../runtime/objects/base/operation-table.ts';
import { HIDES_POSITIONS } from '../../runtime/objects/base/player.ts';
import { checkCalls } from '../../runtime/objects/base/signatures.ts';
import { SlicedObject } from '../../runtime/objects/base/sliced-object.ts';
import {
  ALWAYS_ALLOWED,
  type EarlierRemovals,
  ELEMENT_COUNT,
  elementSize,
  elementsSize,
  FREES_UNKNOWN,
  GROWTH_OF,
} from '../../runtime/objects/base/state-growth.ts';
import { nestable, type Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { frozenState, mapLazily, stateRestorer } from '../base/state-slices.ts';
import {
  contentOf,
  forReader,
  mutableCopyOf,
  type Stored,
  toStored,
} from '../base/stored-value.ts';
import { WaitQueue } from '../base/wait-queue.ts';
import { END, LazyIterator } from '../collections/lazy-iterator.ts';

/** Operation codes, as stored in the log. */
const PUSH = 0;
const SHIFT = 1;
const CLEAR = 2;
const OPERATIONS = new OperationTable('queue', { [PUSH]: ANY_LENGTH, [SHIFT]: 1, [CLEAR]: 1 });

type Operation<T> =
  readonly [typeof PUSH, ...values: T[]] | readonly [typeof SHIFT] | readonly [typeof CLEAR];

/** The conflict keys for the front and the back of the queue. */
const HEAD = 'head';
const TAIL = 'tail';

/** The result of a shift on an empty queue. A symbol is needed because undefined is a valid element. */
const EMPTY = Symbol('nothing');

type Shifted<T> = Stored<T> | typeof EMPTY;

/**
 * A first-in, first-out queue that all threads share. Open it with {@link Tango.queue}.
 *
 * Each element is removed only once, by the thread whose request reaches the log first. The element does not
 * return to the queue if that thread dies. For work that must be retried after a failure, use
 * {@link TangoJobs}. `push` and `shift` are O(1).
 *
 * In a transaction, `peek` and `shift` conflict with other shifts and with `clear`, but with `push` only if
 * the queue was empty or the transaction had emptied it. `length` and iteration conflict with every change.
 * {@link TangoObject} lists the errors that every object can throw.
 *
 * @example
 * ```js
 * const emails = await tango.queue('emails');
 * const next = emails.take();
 * await emails.push('welcome', 'invoice');
 * console.log(await next, emails.length); // welcome 1
 * ```
 */
export class TangoQueue<T = unknown> extends SlicedObject<Operation<T>> {
  static readonly typeName: string = 'queue';
  /** @internal Lets a round of transactions read its own changes. */
  static readonly [HIDES_POSITIONS]?: true = true;

  /** Converts a stored operation into the form that change feeds report. */
  static describe(operation: unknown): unknown {
    OPERATIONS.check(operation);
    const [kind, ...values] = operation as Operation<unknown>;
    if (kind === PUSH) return { push: values };
    return kind === SHIFT ? { shift: true } : { clear: true };
  }

  readonly #binding: ObjectBinding;
  /**
   * Elements are numbered in push order. The array holds the elements from number #first on, including
   * those below #head, which have already been shifted.
   */
  #elements: Stored<T | undefined>[] = [];
  /** The number of #elements[0]. */
  #first = 0;
  /** The number of the next element to shift. */
  #head = 0;
  /** The number of the first speculatively pushed element, or Infinity outside speculation. */
  #speculativeFrom = Number.POSITIVE_INFINITY;
  /**
   * Iterators may still read #elements below this index, so shift must not clear those slots. An iterator
   * copies no elements, as ranges.test.ts requires.
   */
  #iteratorLimit = 0;
  /** Makes this thread's take() calls claim elements one at a time, in order. */
  readonly #takers = new WaitQueue();
  /** For each element below this number, a take() in this thread has already sent a shift (a claim). */
  #claimed = 0;

  /** @internal Use `tango.queue`. */
  constructor(binding: ObjectBinding) {
    super(binding);
    this.#binding = binding;
  }

  /**
   * Returns the first element without removing it, or `undefined` if the queue is empty. The element is
   * frozen, or copied if it cannot be frozen. Like every read, it is synchronous and sees every completed
   * change. With etcd, await {@link Tango.sync} first to see the latest changes of other processes.
   */
  peek(): T | undefined {
    this.#readHead();
    return forReader(this.#elements[this.#head - this.#first]);
  }

  /** The number of elements in the queue. */
  get length(): number {
    this.ready();
    return this.#tail - this.#head;
  }

  /** Iterates over the elements as they are at this call, oldest first, without removing them. */
  values(): ArrayIterator<T> {
    this.ready();
    const elements = this.#elements as Stored<T>[];
    const end = elements.length;
    const committed = Math.min(this.#tail, this.#speculativeFrom) - this.#first;
    // Copy the speculative elements, because a rollback removes them from the array.
    const speculative = elements.slice(committed);
    this.#iteratorLimit = committed;
    let next = this.#head - this.#first;
    return new LazyIterator<T>(() => {
      if (next === end) return END;
      const index = next++;
      return forReader(index < committed ? elements[index] : speculative[index - committed]);
    });
  }

  /** Iterates over the elements as they are at this call. See {@link values}. */
  [Symbol.iterator](): ArrayIterator<T> {
    return this.values();
  }

  /**
   * Atomically adds values at the end, and resolves once they are in the log. In a transaction, it reads
   * nothing.
   */
  push(...values: T[]): Promise<void> {
    return this.write([PUSH, ...values], [TAIL]);
  }

  /** Adds values at the end and blocks until they are in the log. See {@link push}. */
  pushSync(...values: T[]): void {
    this.writeSync([PUSH, ...values], [TAIL]);
  }

  /**
   * Removes the first element and resolves to it, or to `undefined` if the queue is empty. No other thread
   * gets the element, and the caller may modify it. If this thread dies before the promise resolves, the
   * element is lost. To prevent that, shift it in a transaction that also stores it elsewhere.
   */
  shift(): Promise<T | undefined> {
    if (this.#binding.isInBody()) return Promise.resolve(this.shiftSync());
    return this.#shift().then(elementOf);
  }

  /** Removes the first element, blocks until the change is in the log, and returns it. See {@link shift}. */
  shiftSync(): T | undefined {
    if (this.#binding.isInBody()) this.#readHead();
    else this.#binding.consumer?.beforeRemoval(this.#tail - this.#head);
    return elementOf(this.changeSync<Shifted<T>>([SHIFT], [HEAD]));
  }

  /**
   * Waits until the queue has an element, removes it, and resolves to it. Waiting keeps the thread alive.
   * The calls of one thread are served roughly in order; between threads, the element goes to the removal
   * that reaches the log first.
   *
   * Once the removal has been sent to the log, `signal` has no effect and the element is delivered. If the
   * thread dies or closes the log at that moment, the element is lost, as with {@link shift}.
   *
   * @throws `ERR_ABORTED` if `options.signal` is aborted. No element is removed.
   * @throws `ERR_CLOSED` if the log is closed while the call waits.
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid.
   * @throws `ERR_UNSUPPORTED` in a transaction. Use {@link shiftSync} there.
   */
  take(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<T> {
    // Throw synchronously, so that the error fails the transaction function.
    this.outsideBody('queue.take()');
    return timeSliced(this.#waitAndTake(options));
  }

  /** Removes all elements, and resolves once the change is in the log. In a transaction, it reads nothing. */
  clear(): Promise<void> {
    return this.write([CLEAR]);
  }

  /** Removes all elements and blocks until the change is in the log. */
  clearSync(): void {
    this.writeSync([CLEAR]);
  }

  protected override hasEffect(operation: Operation<T>): boolean {
    return operation[0] === PUSH ? operation.length > 1 : this.#head < this.#tail;
  }

  protected apply(operation: Operation<T>): Shifted<T> | undefined {
    OPERATIONS.check(operation);
    switch (operation[0]) {
      case PUSH:
        for (let i = 1; i < operation.length; i++) this.#elements.push(toStored(operation[i] as T));
        return undefined;
      case SHIFT:
        return this.#head === this.#tail ? EMPTY : this.#removeFirst();
      case CLEAR:
        this.#head = this.#tail;
        this.#compact();
        return undefined;
    }
  }

  /** @internal */
  protected [GROWTH_OF](operation: Operation<T>, earlier?: EarlierRemovals): number {
    OPERATIONS.check(operation);
    if (operation[0] === PUSH) return elementsSize(operation.slice(1));
    if (operation[0] === CLEAR) return FREES_UNKNOWN;
    // Each shift removes a different element, so skip the elements that earlier shifts in the same entry
    // remove. The result includes the bytes that those shifts free.
    const [next, freed] = [this.#head + (earlier?.count ?? 0), earlier?.bytes ?? 0];
    if (next >= this.#tail) return Math.min(-freed, ALWAYS_ALLOWED);
    return -freed - elementSize(contentOf(this.#elements[next - this.#first]));
  }

  /** @internal */
  protected [ELEMENT_COUNT](): number {
    return this.#tail - this.#head;
  }

  /** A checkpoint contains the number of the first element, followed by the elements. */
  protected freeze(): FrozenState {
    return frozenState([this.#head], mapLazily(this.#liveElements(), contentOf));
  }

  protected restoring(_version?: number): Restoring {
    const elements: Stored<T>[] = [];
    const take = (element: T) => elements.push(toStored(element));
    return stateRestorer('queue', 1, take, (head: number) => {
      checkStoredNumber('state', 'queue', head);
      this.#elements = elements;
      this.#iteratorLimit = 0;
      this.#first = this.#head = head;
    });
  }

  /** Speculation never clears or compacts the array, so a rollback only truncates it and resets #head. */
  protected override tryOut(): Undo {
    const head = this.#head;
    const tail = this.#tail;
    const outerFrom = this.#speculativeFrom;
    this.#speculativeFrom = Math.min(outerFrom, tail);
    return nestable(() => {
      this.#elements.length = tail - this.#first;
      this.#head = head;
      this.#speculativeFrom = outerFrom;
    });
  }

  /** The number that the next pushed element gets. */
  get #tail(): number {
    return this.#first + this.#elements.length;
  }

  #liveElements(): Stored<T>[] {
    return this.#elements.slice(this.#head - this.#first) as Stored<T>[];
  }

  /** Records a read of the first element. Pushes affect that read only if no committed element is left. */
  #readHead(): void {
    this.ready(HEAD);
    if (this.#head >= Math.min(this.#tail, this.#speculativeFrom)) this.ready(TAIL);
  }

  async #waitAndTake(options: { readonly signal?: AbortSignal | undefined }): Promise<T> {
    checkKeys('take', options, ['signal']);
    const signal = checkSignal(options.signal);
    for (let isRetry = false; ; isRetry = true) {
      // #takers does not notice a signal that was aborted while the previous claim was in flight.
      if (signal?.aborted) throw abortedError(signal);
      await this.#takers.acquire(signal, isRetry);
      let claim: Promise<Shifted<T>>;
      try {
        // Wait for an element that no other call in this thread has claimed.
        const hasUnclaimed = () => this.#tail > Math.max(this.#head, this.#claimed) || undefined;
        await this.until(() => this.query(hasUnclaimed), signal);
        claim = this.#claim();
      } finally {
        this.#takers.release();
      }
      const shifted = await claim;
      if (shifted !== EMPTY) return mutableCopyOf(shifted as Stored<T>);
    }
  }

  /** Sends a shift to the log. Resolves to EMPTY if the queue is empty when the shift is applied. */
  async #claim(): Promise<Shifted<T>> {
    // Never claim beyond the tail: the unclaimed element may have been shifted in the meantime.
    this.#claimed = Math.min(Math.max(this.#claimed, this.#head) + 1, this.#tail);
    try {
      return await this.#shift();
    } catch (error) {
      // The element may still be in the queue, so forget all claims.
      this.#claimed = 0;
      throw error;
    }
  }

  #shift(): Promise<Shifted<T>> {
    this.#binding.consumer?.beforeRemoval(this.#tail - this.#head);
    return this.change([SHIFT], [HEAD]);
  }

  #removeFirst(): Stored<T> {
    const index = this.#head - this.#first;
    const element = this.#elements[index] as Stored<T>;
    this.#head++;
    const isNeeded =
      this.#speculativeFrom !== Number.POSITIVE_INFINITY || index < this.#iteratorLimit;
    if (!isNeeded) this.#elements[index] = undefined;
    this.#compact();
    return element;
  }

  /**
   * Drops the shifted elements from the array if the queue is empty, or if they are at least half of the
   * array. This keeps push and shift amortized O(1) (docs/guides/objects.md).
   */
  #compact(): void {
    if (this.#speculativeFrom !== Number.POSITIVE_INFINITY) return;
    const shiftedCount = this.#head - this.#first;
    if (this.#head < this.#tail && shiftedCount < this.#elements.length / 2) return;
    this.#elements = this.#liveElements();
    this.#iteratorLimit = 0;
    this.#first = this.#head;
  }
}

checkCalls(TangoQueue.prototype, 'queue', {
  sync: 'peek() values()',
  async: 'push(...values) shift() take(options?) clear()',
  remedies: {
    shift: 'call it once for each element, or wait with queue.take()',
  },
});

function elementOf<T>(shifted: Shifted<T>): T | undefined {
  return shifted === EMPTY ? undefined : mutableCopyOf(shifted as Stored<T>);
}
