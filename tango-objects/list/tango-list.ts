/** An array-like list (Tango, section 3), stored in a counted B+ tree. */

import { checkFunction, checkInteger, invalid } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { ANY_LENGTH, OperationTable } from '../../runtime/objects/base/operation-table.ts';
import { HIDES_POSITIONS } from '../../runtime/objects/base/player.ts';
import { CONDITION_KEYS, CONDITION_OF } from '../../runtime/objects/base/replicated-object.ts';
import { checkCalls, iterating } from '../../runtime/objects/base/signatures.ts';
import { SlicedObject } from '../../runtime/objects/base/sliced-object.ts';
import {
  ALWAYS_ALLOWED,
  ELEMENT_COUNT,
  elementSize,
  elementsSize,
  FREES_UNKNOWN,
  GROWTH_OF,
  overwriteGrowth,
} from '../../runtime/objects/base/state-growth.ts';
import { nestable, type Undo } from '../../runtime/objects/base/undo-scopes.ts';
import type { ListChange } from '../base/change-types.ts';
import { matcherFor, roundTrip } from '../base/same-value.ts';
import { frozenState, mapLazily, stateRestorer } from '../base/state-slices.ts';
import {
  contentOf,
  forReader,
  mutableCopyOf,
  type Stored,
  toStored,
} from '../base/stored-value.ts';
import { CountedTree } from '../collections/counted-tree.ts';
import { LazyIterator, END as NO_MORE } from '../collections/lazy-iterator.ts';

/** Operation codes, as stored in the log. */
const APPEND = 0;
const SET = 1;
const INSERT = 2;
const DELETE = 3;
const CLEAR = 4;
const OPERATIONS = new OperationTable('list', {
  [APPEND]: ANY_LENGTH,
  [SET]: 3,
  [INSERT]: 3,
  [DELETE]: 2,
  [CLEAR]: 1,
});

/** Operations whose index must be in bounds at the point in the log where they are applied. */
type AtIndex<T> =
  | readonly [typeof SET | typeof INSERT, index: number, value: T]
  | readonly [typeof DELETE, index: number];

type Operation<T> = AtIndex<T> | readonly [typeof APPEND, ...values: T[]] | readonly [typeof CLEAR];

/** The conflict key for the end of the list. The conflict key of an element is its index. */
const END = 'end';

/**
 * The most elements of one slice() that a transaction records as separate conflict keys. A longer slice
 * counts as a read of the whole list, because a commit record lists every key that was read
 * (docs/reference/objects.md).
 */
const SLICE_KEYS_MAX = 64;

/** The elements that a search or an iterator fetches at a time: `tangolog bench structures`, row "list". */
const READ_BATCH_SIZE = 128;

/**
 * What apply() returns for an index that is out of bounds. The error is created later, so that its stack
 * trace includes the caller.
 */
class OutOfBounds {
  readonly length: number;

  constructor(length: number) {
    this.length = length;
  }
}

/**
 * A list of elements, accessed by index, that all threads share. Open it with {@link Tango.list}.
 *
 * Elements that you read are frozen, or copied if they cannot be frozen. Reading or changing one element is
 * O(log n), a slice of m elements is O(log n + m), and iteration is O(n). In a transaction, reading an
 * element conflicts with `set` of that element and with every `insert`, `delete` and `clear`. A read of a
 * negative index, or of an index beyond the end, also conflicts with `push` and `append`. See
 * docs/reference/objects.md for the conflicts of the other methods. {@link TangoObject} lists the errors that
 * every object can throw.
 */
export class TangoList<T = unknown> extends SlicedObject<Operation<T>> {
  static readonly typeName: string = 'list';
  /** @internal Lets a round of transactions read its own changes. */
  static readonly [HIDES_POSITIONS]?: true = true;

  /** Converts a stored operation into the form that change feeds report. */
  static describe(operation: unknown): ListChange {
    OPERATIONS.check(operation);
    const checked = operation as Operation<unknown>;
    if (checked[0] === APPEND) return { append: checked.slice(1) };
    if (checked[0] === CLEAR) return { clear: true };
    if (checked[0] === DELETE) return { delete: checked[1] };
    const [kind, index, value] = checked;
    return kind === SET ? { set: index, value } : { insert: index, value };
  }

  readonly #binding: ObjectBinding;
  /** Copy-on-write: an iterator, checkpoint or rollback retains the tree, and the view uses a fork. */
  #elements = new CountedTree<Stored<T>>();
  /** The list's length before the running transaction first changed it, or Infinity if it has not. */
  #speculativeFrom = Number.POSITIVE_INFINITY;

  /** @internal Use `tango.list`. */
  constructor(binding: ObjectBinding) {
    super(binding);
    this.#binding = binding;
  }

  /**
   * Returns the element at `index`, or `undefined` if the index is out of bounds. A negative index counts
   * from the end, so -1 is the last element. Like every read, it is synchronous and sees every completed
   * change. With etcd, await {@link Tango.sync} first to see the latest changes of other processes.
   *
   * @throws `ERR_INVALID_ARGUMENT` if `index` is not an integer.
   */
  at(index: number): T | undefined {
    checkAnyInteger('index', index);
    this.#readElement(index);
    const from = index < 0 ? this.#elements.length + index : index;
    if (from < 0 || from >= this.#elements.length) return undefined;
    return forReader(this.#elements.at(from));
  }

  /** The number of elements in the list. */
  get length(): number {
    this.ready(END);
    return this.#elements.length;
  }

  /**
   * Returns the elements from `start` up to but not including `end`, like `Array.prototype.slice`. In a
   * transaction, a slice of more than 64 elements conflicts with every change of the list.
   *
   * @throws `ERR_INVALID_ARGUMENT` if `start` or `end` is not an integer.
   */
  slice(start = 0, end?: number): T[] {
    checkAnyInteger('start', start);
    if (end !== undefined) checkAnyInteger('end', end);
    this.#readSlice(start, end);
    const { length } = this.#elements;
    return this.#elements
      .slice(clampIndex(start, length), clampIndex(end ?? length, length))
      .map(forReader);
  }

  /**
   * Returns the index of the first element that equals `value`, or -1 if there is none. Values are compared
   * by content, as by `util.isDeepStrictEqual`, except that the elements 0 and -0 are equal. Temporal
   * objects are compared by their fields. O(n).
   *
   * @param fromIndex The index at which the search starts. A negative index counts from the end.
   */
  indexOf(value: T, fromIndex?: number): number {
    if (fromIndex !== undefined && (typeof fromIndex !== 'number' || Number.isNaN(fromIndex)))
      throw invalid('fromIndex', fromIndex, 'a number');
    const start = Math.trunc(fromIndex ?? 0);
    const normalized = roundTrip(value);
    this.ready();
    if (normalized === undefined && value !== undefined) return -1;
    const matches = matcherFor(normalized);
    const { length } = this.#elements;
    for (let from = clampIndex(start, length); from < length; from += READ_BATCH_SIZE) {
      const found = batchAt(this.#elements, from).findIndex((element) =>
        matches(contentOf(element)),
      );
      if (found >= 0) return from + found;
    }
    return -1;
  }

  /** Returns true if an element has the same content as `value`. See {@link indexOf}. */
  includes(value: T, fromIndex?: number): boolean {
    return this.indexOf(value, fromIndex) >= 0;
  }

  /** Returns all elements in a new array. It takes O(n) time, during which the thread is blocked. */
  toArray(): T[] {
    this.ready();
    return this.#elements.slice().map(forReader);
  }

  /** Iterates over the elements as they are at this call. Later changes do not affect the iterator. */
  values(): ArrayIterator<T> {
    return this.#iterator((value) => value);
  }

  /** Iterates over `[index, element]` pairs as they are at this call. See {@link values}. */
  entries(): ArrayIterator<[number, T]> {
    return this.#iterator((value, index) => [index, value]);
  }

  /**
   * Calls `callback` for each element, like `Array.prototype.forEach`. Later changes do not affect the
   * loop.
   *
   * @throws `ERR_INVALID_ARGUMENT` if `callback` is not a function.
   */
  forEach(callback: (value: T, index: number, list: this) => void, thisArg?: unknown): void {
    checkFunction('callback', callback);
    iterating(this, () => {
      for (const [index, value] of this.entries()) callback.call(thisArg, value, index, this);
    });
  }

  /** Iterates over the elements as they are at this call. See {@link values}. */
  [Symbol.iterator](): ArrayIterator<T> {
    return this.values();
  }

  /**
   * Atomically adds values at the end, and resolves to the new length. In a transaction, it reads the
   * length; use {@link append} to avoid that conflict.
   */
  push(...values: T[]): Promise<number> {
    return this.change<number>([APPEND, ...values], [END]);
  }

  /** Adds values at the end and blocks until the change is in the log. Returns the new length. */
  pushSync(...values: T[]): number {
    return this.changeSync<number>([APPEND, ...values], [END]);
  }

  /**
   * Atomically adds values at the end, and resolves once they are in the log. Unlike {@link push}, it reads
   * nothing, so it never makes its transaction retry.
   */
  append(...values: T[]): Promise<void> {
    return this.write([APPEND, ...values], [END]);
  }

  /** Adds values at the end and blocks until they are in the log. See {@link append}. */
  appendSync(...values: T[]): void {
    this.writeSync([APPEND, ...values], [END]);
  }

  /**
   * Inserts `value` before the element at `index`. An index equal to the length appends the value.
   *
   * @throws `ERR_INVALID_ARGUMENT` unless `index` is an integer from 0 to the length that the list has when
   *   the change is applied. The list is then unchanged.
   */
  insert(index: number, value: T): Promise<void> {
    return this.#changeAtAsync<void>([INSERT, index, value], []);
  }

  /** Inserts a value and blocks until the change is in the log. See {@link insert}. */
  insertSync(index: number, value: T): void {
    this.#changeAtSync<void>([INSERT, index, value], []);
  }

  /**
   * Replaces the element at `index`.
   *
   * @throws `ERR_INVALID_ARGUMENT` if `index` is negative or has no element when the change is applied.
   */
  set(index: number, value: T): Promise<void> {
    return this.#changeAtAsync<void>([SET, index, value], [index]);
  }

  /** Replaces an element and blocks until the change is in the log. See {@link set}. */
  setSync(index: number, value: T): void {
    this.#changeAtSync<void>([SET, index, value], [index]);
  }

  /**
   * Removes the element at `index`, and resolves to a copy of it that the caller may modify.
   *
   * @throws `ERR_INVALID_ARGUMENT` if `index` is negative or has no element when the change is applied.
   */
  delete(index: number): Promise<T> {
    return this.#changeAtAsync<T>([DELETE, index], []);
  }

  /** Removes an element, blocks until the change is in the log, and returns it. See {@link delete}. */
  deleteSync(index: number): T {
    return this.#changeAtSync<T>([DELETE, index], []);
  }

  /** Removes all elements, and resolves once the change is in the log. In a transaction, it reads nothing. */
  clear(): Promise<void> {
    return this.write([CLEAR]);
  }

  /** Removes all elements and blocks until the change is in the log. */
  clearSync(): void {
    this.writeSync([CLEAR]);
  }

  protected override check(operation: Operation<T>): void {
    if (operation[0] === APPEND || operation[0] === CLEAR) return;
    checkInteger('index', operation[1], 0, Number.MAX_SAFE_INTEGER);
  }

  /** @internal */
  protected override [CONDITION_OF](operation: Operation<T>): Operation<T> | undefined {
    const [kind, index] = operation;
    const alwaysApplies = kind === APPEND || kind === CLEAR || (kind === INSERT && index === 0);
    return alwaysApplies ? undefined : operation;
  }

  /** @internal Whether an index is in bounds depends on the length. */
  protected override [CONDITION_KEYS](): readonly unknown[] {
    return [END];
  }

  protected override hasEffect(operation: Operation<T>): boolean {
    if (operation[0] === APPEND) return operation.length > 1;
    return operation[0] === CLEAR ? this.#elements.length > 0 : this.#isInBounds(operation);
  }

  protected apply(operation: Operation<T>): unknown {
    OPERATIONS.check(operation);
    // After a speculative removal, an append may reach any index.
    const isRemoval = operation[0] === CLEAR || operation[0] === DELETE;
    if (isRemoval && Number.isFinite(this.#speculativeFrom)) this.#speculativeFrom = 0;
    switch (operation[0]) {
      case APPEND:
        for (let i = 1; i < operation.length; i++) this.#elements.push(toStored(operation[i] as T));
        return this.#elements.length;
      case CLEAR:
        this.#elements = new CountedTree();
        return undefined;
      default:
        return this.#applyAt(operation);
    }
  }

  /** @internal */
  protected [GROWTH_OF](operation: Operation<T>): number {
    OPERATIONS.check(operation);
    if (operation[0] === APPEND) return elementsSize(operation.slice(1));
    if (operation[0] === CLEAR) return FREES_UNKNOWN;
    const [kind, index, value] = operation;
    if (!this.#isInBounds(operation)) return kind === DELETE ? ALWAYS_ALLOWED : 0;
    if (kind === INSERT) return elementSize(value);
    const before = contentOf(this.#elements.at(index));
    return kind === SET ? overwriteGrowth(before, value) : -elementSize(before);
  }

  /** @internal */
  protected [ELEMENT_COUNT](): number {
    return this.#elements.length;
  }

  protected freeze(): FrozenState {
    const elements = this.#elements;
    this.#elements = elements.fork();
    return frozenState([], mapLazily(elements.values(), contentOf));
  }

  protected restoring(_version?: number): Restoring {
    const elements = new CountedTree<Stored<T>>();
    const take = (element: T) => elements.push(toStored(element));
    return stateRestorer('list', 0, take, () => {
      this.#elements = elements;
    });
  }

  protected override tryOut(): Undo {
    const elements = this.#elements;
    const outerFrom = this.#speculativeFrom;
    this.#elements = elements.fork();
    if (outerFrom === Number.POSITIVE_INFINITY) this.#speculativeFrom = elements.length;
    return nestable(() => {
      // Fork the old tree, because an iterator created during speculation shares its nodes.
      this.#elements = elements.fork();
      this.#speculativeFrom = outerFrom;
    });
  }

  #iterator<E>(pick: (value: T, index: number) => E): ArrayIterator<E> {
    this.ready();
    const elements = this.#elements;
    this.#elements = elements.fork();
    let batch: Stored<T>[] = [];
    let index = 0;
    return new LazyIterator<E>(() => {
      if (index === elements.length) return NO_MORE;
      if (index % READ_BATCH_SIZE === 0) batch = batchAt(elements, index);
      return pick(forReader(batch[index % READ_BATCH_SIZE]), index++);
    });
  }

  #applyAt(operation: AtIndex<T>): Stored<T> | OutOfBounds | undefined {
    if (!this.#isInBounds(operation)) return new OutOfBounds(this.#elements.length);
    const [kind, index, value] = operation;
    if (kind === DELETE) return this.#elements.delete(index);
    if (kind === SET) this.#elements.set(index, toStored(value as T));
    else this.#elements.insert(index, toStored(value as T));
    return undefined;
  }

  #isInBounds([kind, index]: AtIndex<T>): boolean {
    const { length } = this.#elements;
    return index < length || (kind === INSERT && index === length);
  }

  #changeAtAsync<R>(operation: AtIndex<T>, keys: readonly unknown[]): Promise<R> {
    if (this.#binding.isInBody()) return Promise.resolve(this.#changeAtSync<R>(operation, keys));
    return this.change(operation, keys).then((result) =>
      this.#unwrapResult<R>(operation[1], result),
    );
  }

  /** Makes a blocking change. In a transaction, a bad index is rejected BEFORE the change is buffered. */
  #changeAtSync<R>(operation: AtIndex<T>, keys: readonly unknown[]): R {
    if (this.#binding.isInBody()) {
      this.check(operation);
      if (operation[0] === SET) this.#readElement(operation[1]);
      else this.ready();
      if (!this.#isInBounds(operation))
        throw this.#outOfBoundsError(operation[1], this.#elements.length);
    }
    return this.#unwrapResult<R>(operation[1], this.changeSync(operation, keys));
  }

  #unwrapResult<R>(index: number, result: unknown): R {
    if (result instanceof OutOfBounds) throw this.#outOfBoundsError(index, result.length);
    return mutableCopyOf(result as Stored<R>);
  }

  #outOfBoundsError(index: number, length: number): TangoError {
    const text = `index must be within the list: index=${index}, length=${length}`;
    return new TangoError('ERR_INVALID_ARGUMENT', text, { object: this.name });
  }

  /**
   * Brings the view up to date, and records the keys that a read of `index` depends on. If `index` is not
   * negative and its element existed when the transaction began, the read does not depend on END, because
   * appends do not move the element.
   */
  #readElement(index: number): void {
    this.ready(index < 0 ? END : index);
    // Outside a transaction no keys are recorded, so one call of ready() is enough.
    if (!this.#binding.isInBody()) return;
    const { length } = this.#elements;
    if (index >= Math.min(length, this.#speculativeFrom)) this.ready(END);
    else if (index < 0 && length + index >= 0) this.ready(length + index);
  }

  /** Brings the view up to date, and records the keys that a slice depends on. See #readElement(). */
  #readSlice(start: number, end: number | undefined): void {
    if (!this.#binding.isInBody()) return this.ready();
    this.ready(start < 0 || end === undefined || end < 0 ? END : start);
    // Read the end FIRST: that may reveal the appends of earlier transactions (protocol.md#rounds).
    if ((end ?? 0) > Math.min(this.#elements.length, this.#speculativeFrom)) this.ready(END);
    const { length } = this.#elements;
    const from = clampIndex(start, length);
    const to = clampIndex(end ?? length, length);
    if (to - from > SLICE_KEYS_MAX) return this.ready();
    for (let index = from; index < to; index++) this.ready(index);
  }
}

checkCalls(TangoList.prototype, 'list', {
  sync: `at(index) slice(start?, end?) indexOf(value, fromIndex?) includes(value, fromIndex?)
    toArray() values() entries() forEach(callback, thisArg?)`,
  async: `push(...values) append(...values) insert(index, value) set(index, value) delete(index)
    clear()`,
  remedies: {
    delete: 'call it once for each element',
    clear: 'to delete one element, write list.delete(index)',
  },
});

function batchAt<T>(elements: CountedTree<T>, from: number): T[] {
  return elements.slice(from, Math.min(from + READ_BATCH_SIZE, elements.length));
}

/** Resolves a negative index and clamps it to the list, as Array.prototype.slice does. */
function clampIndex(index: number, length: number): number {
  return index < 0 ? Math.max(0, length + index) : Math.min(index, length);
}

/** Accepts every safe integer, including negative integers. */
function checkAnyInteger(name: string, value: unknown): void {
  checkInteger(name, value, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
}
