/** A list by index, like an array (Tango, section 3). */

import { checkFunction, checkInteger } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { ANY_LENGTH, OperationTable } from '../../runtime/objects/base/operation-table.ts';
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
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';
import type { ListChange } from '../base/change-types.ts';
import { sameAs, throughLog } from '../base/same-value.ts';
import { frozenState, mapped, restoringState } from '../base/state-slices.ts';
import { contentOf, type Kept, keep, ownCopyOf, shown } from '../base/stored-value.ts';
import { CountedTree } from '../collections/counted-tree.ts';
import { LazyIterator, END as NO_MORE } from '../collections/lazy-iterator.ts';

/** What a change does, as stored in the log. */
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

/** Changes whose index has to be within the list as it is at the change's place in the log. */
type AtIndex<T> =
  | readonly [typeof SET | typeof INSERT, index: number, value: T]
  | readonly [typeof DELETE, index: number];

type Operation<T> = AtIndex<T> | readonly [typeof APPEND, ...values: T[]] | readonly [typeof CLEAR];

/** The key for the end of the list; each element's key is its index. */
const END = 'end';

/** A longer slice counts as a read of the whole list: a transaction names everything that it reads. */
const SLICE_KEYS_MAX = 64;

/** How many elements a search or an iteration takes out of the tree at a time. */
const READ_AT_ONCE = 128;

/** The result of a change whose index was outside the list. An error made there would lack the caller. */
class Outside {
  readonly length: number;

  constructor(length: number) {
    this.length = length;
  }
}

/**
 * Reading or changing one element is O(log n), a slice takes that plus its length, and iteration is O(n).
 * What conflicts in transactions is in docs/guides/objects.md. Errors: see TangoObject.
 */
export class TangoList<T = unknown> extends SlicedObject<Operation<T>> {
  static readonly typeName: string = 'list';

  /** For change feeds. */
  static describe(operation: unknown): ListChange {
    OPERATIONS.check(operation);
    const one = operation as Operation<unknown>;
    if (one[0] === APPEND) return { append: one.slice(1) };
    if (one[0] === CLEAR) return { clear: true };
    if (one[0] === DELETE) return { delete: one[1] };
    const [kind, index, value] = one;
    return kind === SET ? { set: index, value } : { insert: index, value };
  }

  readonly #binding: ObjectBinding;
  #elements = new CountedTree<Kept<T>>();
  /** From this index on, elements were appended on trial. */
  #trialEnd = Number.POSITIVE_INFINITY;
  /** How many iterators were made. */
  #iterators = 0;

  /** @internal Use `tango.list`. */
  constructor(binding: ObjectBinding) {
    super(binding);
    this.#binding = binding;
  }

  /**
   * The element; a negative index counts from the end. undefined outside the list. What is read is frozen,
   * or the reader's own copy, as in a TangoMap. Linearizable, like every read; blocks only for an entry
   * that its writer has not finished. Throws ERR_INVALID_ARGUMENT if `index` is not an integer.
   */
  at(index: number): T | undefined {
    checkAnyInteger('index', index);
    this.#readElement(index);
    const from = index < 0 ? this.#elements.length + index : index;
    if (from < 0 || from >= this.#elements.length) return undefined;
    return shown(this.#elements.at(from));
  }

  /** How many elements there are. Linearizable, as every read. */
  get length(): number {
    this.ready(END);
    return this.#elements.length;
  }

  /**
   * The elements in [start, end), like Array.slice. Throws ERR_INVALID_ARGUMENT if these are not integers.
   */
  slice(start = 0, end?: number): T[] {
    checkAnyInteger('start', start);
    if (end !== undefined) checkAnyInteger('end', end);
    this.#readSlice(start, end);
    const { length } = this.#elements;
    return this.#elements.slice(within(start, length), within(end ?? length, length)).map(shown);
  }

  /** The first index of a value with the same content (util.isDeepStrictEqual); -1: there is none. O(n). */
  indexOf(value: T): number {
    const own = throughLog(value);
    this.ready();
    if (own === undefined && value !== undefined) return -1;
    const isOwn = sameAs(own);
    for (let from = 0; from < this.#elements.length; from += READ_AT_ONCE) {
      const found = pieceOf(this.#elements, from).findIndex((element) => isOwn(contentOf(element)));
      if (found >= 0) return from + found;
    }
    return -1;
  }

  /** Whether the list contains a value with the same content; see indexOf. */
  includes(value: T): boolean {
    return this.indexOf(value) >= 0;
  }

  /** All elements, as of one moment; the array is the caller's own. O(n). */
  toArray(): T[] {
    this.ready();
    return this.#elements.slice().map(shown);
  }

  /** The elements as of one moment, whatever is changed during the iteration. */
  values(): IterableIterator<T> {
    return this.#iterator((value) => value);
  }

  /** Indexes and elements as of one moment, whatever is changed during the iteration. */
  entries(): IterableIterator<[number, T]> {
    return this.#iterator((value, index) => [index, value]);
  }

  /** Like Array.forEach, over entries(). Throws ERR_INVALID_ARGUMENT if `callback` is not a function. */
  forEach(callback: (value: T, index: number, list: this) => void, thisArg?: unknown): void {
    checkFunction('callback', callback);
    for (const [index, value] of this.entries()) callback.call(thisArg, value, index, this);
  }

  /** As values(). */
  [Symbol.iterator](): IterableIterator<T> {
    return this.values();
  }

  /** Adds values at the end, all together; resolves to the new length. */
  push(...values: T[]): Promise<number> {
    return this.change<number>([APPEND, ...values], [END]);
  }

  /** As push; blocks. */
  pushSync(...values: T[]): number {
    return this.changeSync<number>([APPEND, ...values], [END]);
  }

  /** Like push, but without the length: resolves once they are in the log. */
  append(...values: T[]): Promise<void> {
    return this.write([APPEND, ...values], [END]);
  }

  /** As append; blocks. */
  appendSync(...values: T[]): void {
    this.writeSync([APPEND, ...values], [END]);
  }

  /**
   * Inserts `value` before the element at `index`, in [0, length]. If the list is shorter at that place in
   * the log, this rejects with ERR_INVALID_ARGUMENT and changes nothing; the same goes for set() and
   * delete().
   */
  insert(index: number, value: T): Promise<void> {
    return this.#changedAt<void>([INSERT, index, value], []);
  }

  /** As insert; blocks. */
  insertSync(index: number, value: T): void {
    this.#changeAt<void>([INSERT, index, value], []);
  }

  /** Replaces the element at `index`, in [0, length). Errors as insert. */
  set(index: number, value: T): Promise<void> {
    return this.#changedAt<void>([SET, index, value], [index]);
  }

  /** As set; blocks. */
  setSync(index: number, value: T): void {
    this.#changeAt<void>([SET, index, value], [index]);
  }

  /** Removes the element at `index`, in [0, length), and resolves to it. Errors as insert. */
  delete(index: number): Promise<T> {
    return this.#changedAt<T>([DELETE, index], []);
  }

  /** As delete; blocks. */
  deleteSync(index: number): T {
    return this.#changeAt<T>([DELETE, index], []);
  }

  /** Removes all elements; resolves once that is in the log. */
  clear(): Promise<void> {
    return this.write([CLEAR]);
  }

  /** As clear; blocks. */
  clearSync(): void {
    this.writeSync([CLEAR]);
  }

  protected override check(operation: Operation<T>): void {
    if (operation[0] === APPEND || operation[0] === CLEAR) return;
    checkInteger('index', operation[1], 0, Number.MAX_SAFE_INTEGER);
  }

  protected override hasEffect(operation: Operation<T>): boolean {
    if (operation[0] === APPEND) return operation.length > 1;
    return operation[0] === CLEAR ? this.#elements.length > 0 : this.#isWithin(operation);
  }

  protected apply(operation: Operation<T>): unknown {
    OPERATIONS.check(operation);
    switch (operation[0]) {
      case APPEND:
        for (let i = 1; i < operation.length; i++) this.#elements.push(keep(operation[i] as T));
        return this.#elements.length;
      case CLEAR:
        this.#elements = new CountedTree();
        return undefined;
      default:
        return this.#makeAt(operation);
    }
  }

  /** @internal */
  protected [GROWTH_OF](operation: Operation<T>): number {
    OPERATIONS.check(operation);
    if (operation[0] === APPEND) return elementsSize(operation.slice(1));
    if (operation[0] === CLEAR) return FREES_UNKNOWN;
    const [kind, index, value] = operation;
    if (!this.#isWithin(operation)) return kind === DELETE ? ALWAYS_ALLOWED : 0;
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
    return frozenState([], mapped(elements.values(), contentOf));
  }

  protected restoring(): Restoring {
    const elements = new CountedTree<Kept<T>>();
    const take = (element: T) => elements.push(keep(element));
    return restoringState('list', 0, take, () => {
      this.#elements = elements;
    });
  }

  protected override tryOut(): Undo {
    const elements = this.#elements;
    const end = this.#trialEnd;
    const iterators = this.#iterators;
    this.#elements = elements.fork();
    if (end === Number.POSITIVE_INFINITY) this.#trialEnd = elements.length;
    return nestable(() => {
      // An iterator that was made on trial shares nodes with these elements, too.
      this.#elements = this.#iterators === iterators ? elements : elements.fork();
      this.#trialEnd = end;
    });
  }

  #iterator<E>(pick: (value: T, index: number) => E): IterableIterator<E> {
    this.ready();
    const elements = this.#elements;
    this.#elements = elements.fork();
    this.#iterators++;
    let piece: Kept<T>[] = [];
    let index = 0;
    return new LazyIterator<E>(() => {
      if (index === elements.length) return NO_MORE;
      if (index % READ_AT_ONCE === 0) piece = pieceOf(elements, index);
      return pick(shown(piece[index % READ_AT_ONCE]), index++);
    });
  }

  #makeAt(operation: AtIndex<T>): Kept<T> | Outside | undefined {
    if (!this.#isWithin(operation)) return new Outside(this.#elements.length);
    const [kind, index, value] = operation;
    if (kind === DELETE) return this.#elements.delete(index);
    if (kind === SET) this.#elements.set(index, keep(value as T));
    else this.#elements.insert(index, keep(value as T));
    return undefined;
  }

  #isWithin([kind, index]: AtIndex<T>): boolean {
    const { length } = this.#elements;
    return index < length || (kind === INSERT && index === length);
  }

  #changedAt<R>(operation: AtIndex<T>, keys: readonly unknown[]): Promise<R> {
    if (this.#binding.isInBody()) return Promise.resolve(this.#changeAt<R>(operation, keys));
    return this.change(operation, keys).then((result) => this.#within<R>(operation[1], result));
  }

  /** In a body the change is refused BEFORE it is part of the transaction. */
  #changeAt<R>(operation: AtIndex<T>, keys: readonly unknown[]): R {
    if (this.#binding.isInBody()) {
      this.check(operation);
      if (operation[0] === SET) this.#readElement(operation[1]);
      else this.ready();
      if (!this.#isWithin(operation)) throw this.#outside(operation[1], this.#elements.length);
    }
    return this.#within<R>(operation[1], this.changeSync(operation, keys));
  }

  #within<R>(index: number, result: unknown): R {
    if (result instanceof Outside) throw this.#outside(index, result.length);
    return ownCopyOf(result as Kept<R>);
  }

  #outside(index: number, length: number): TangoError {
    const text = `index must be within the list: index=${index}, length=${length}`;
    return new TangoError('ERR_INVALID_ARGUMENT', text, { object: this.name });
  }

  /** The end does not matter for elements that existed when the body began: they stay where they are. */
  #readElement(index: number): void {
    this.ready(index < 0 ? END : index);
    // Outside a transaction, each of these reads would update the view, and once is enough.
    if (!this.#binding.isInBody()) return;
    const { length } = this.#elements;
    if (index >= Math.min(length, this.#trialEnd)) this.ready(END);
    else if (index < 0 && length + index >= 0) this.ready(length + index);
  }

  #readSlice(start: number, end: number | undefined): void {
    if (!this.#binding.isInBody()) return this.ready();
    this.ready(start < 0 || end === undefined || end < 0 ? END : start);
    const { length } = this.#elements;
    const from = within(start, length);
    const to = within(end ?? length, length);
    if (to - from > SLICE_KEYS_MAX) return this.ready();
    for (let index = from; index < to; index++) this.ready(index);
    if ((end ?? length) > Math.min(length, this.#trialEnd)) this.ready(END);
  }
}

function pieceOf<T>(elements: CountedTree<T>, from: number): T[] {
  return elements.slice(from, Math.min(from + READ_AT_ONCE, elements.length));
}

/** The index in the way that Array.slice takes it. */
function within(index: number, length: number): number {
  return index < 0 ? Math.max(0, length + index) : Math.min(index, length);
}

function checkAnyInteger(name: string, value: unknown): void {
  checkInteger(name, value, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
}
