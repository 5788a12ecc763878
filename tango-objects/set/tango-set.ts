/** A set in which each member conflicts by itself. */

import { checkFunction } from '../../common/arguments.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { OperationTable } from '../../runtime/objects/base/operation-table.ts';
import { SlicedObject } from '../../runtime/objects/base/sliced-object.ts';
import {
  ALWAYS_ALLOWED,
  ELEMENT_COUNT,
  elementSize,
  FREES_UNKNOWN,
  GROWTH_OF,
} from '../../runtime/objects/base/state-growth.ts';
import type { Undo } from '../../runtime/objects/base/trials.ts';
import type { SetChange } from '../base/change-types.ts';
import { frozenState, restoringState } from '../base/state-slices.ts';
import { guarded } from '../base/stored-value.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { closable, END, LazyIterator } from '../collections/lazy-iterator.ts';
import { allOf, TIMELESS } from '../map/versioned-entries.ts';

/** What a change does, as stored in the log. */
const ADD = 0;
const DELETE = 1;
const CLEAR = 2;
const OPERATIONS = new OperationTable('set', { [ADD]: 2, [DELETE]: 2, [CLEAR]: 1 });

type Operation<T> = readonly [typeof ADD | typeof DELETE, value: T] | readonly [typeof CLEAR];

/**
 * Values are equal as the keys of a TangoMap are, and in the order in which they were added. Checking for a
 * value conflicts only with changes of that value; `size` and iteration conflict with every change.
 *
 * `has`, `size`, `add`, `delete` and `clear` are O(1), iteration is O(n). A value that is not a primitive
 * is encoded, which takes time in proportion to its size. Values that are read are frozen, or the reader's
 * own copy, as in a TangoMap. Errors: see TangoObject.
 */
export class TangoSet<T = unknown> extends SlicedObject<Operation<T>> {
  static readonly typeName: string = 'set';

  /** For change feeds. */
  static describe(operation: unknown): SetChange {
    OPERATIONS.check(operation);
    const [kind, value] = operation as Operation<unknown>;
    if (kind === CLEAR) return { clear: true };
    return kind === ADD ? { add: value } : { delete: value };
  }

  readonly #members = new KeyedMap<T, undefined>();

  /** Linearizable, like every read; blocks only for an entry that its writer has not finished. */
  has(value: T): boolean {
    this.ready(value);
    return this.#members.has(value);
  }

  /** How many values there are. Linearizable, like every read. */
  get size(): number {
    this.ready();
    return this.#members.size;
  }

  /** The values, keys() and entries() are those of one moment, whatever is changed meanwhile. */
  values(): IterableIterator<T> {
    return this.#iterator((value) => value);
  }

  /** As values(). */
  keys(): IterableIterator<T> {
    return this.values();
  }

  /** Each value twice, as in a Set. */
  entries(): IterableIterator<[T, T]> {
    return closable(this.#iterator((value): [T, T] => [value, value]));
  }

  /** Like Set.forEach, over values(). Throws ERR_INVALID_ARGUMENT if `callback` is not a function. */
  forEach(callback: (value: T, same: T, set: this) => void, thisArg?: unknown): void {
    checkFunction('callback', callback);
    for (const value of this.values()) callback.call(thisArg, value, value, this);
  }

  /** As values(). */
  [Symbol.iterator](): IterableIterator<T> {
    return this.values();
  }

  /** Resolves to whether the value was absent, and was added. */
  add(value: T): Promise<boolean> {
    return this.change([ADD, value], [value]);
  }

  /** As add; blocks. */
  addSync(value: T): boolean {
    return this.changeSync([ADD, value], [value]);
  }

  /** Resolves to whether the value was there. */
  delete(value: T): Promise<boolean> {
    return this.change([DELETE, value], [value]);
  }

  /** As delete; blocks. */
  deleteSync(value: T): boolean {
    return this.changeSync([DELETE, value], [value]);
  }

  /** Resolves once it is in the log. */
  clear(): Promise<void> {
    return this.write([CLEAR]);
  }

  /** As clear; blocks. */
  clearSync(): void {
    this.writeSync([CLEAR]);
  }

  protected override hasEffect([kind, value]: Operation<T>): boolean {
    if (kind === CLEAR) return this.#members.size > 0;
    return this.#members.has(value as T) === (kind === DELETE);
  }

  protected apply(operation: Operation<T>): boolean | undefined {
    OPERATIONS.check(operation);
    switch (operation[0]) {
      case CLEAR:
        this.#members.clear();
        return undefined;
      case DELETE:
        return this.#members.delete(operation[1]);
      case ADD:
        if (this.#members.has(operation[1])) return false;
        this.#members.set(operation[1], undefined);
        return true;
    }
  }

  /** @internal */
  protected [GROWTH_OF](operation: Operation<T>): number {
    OPERATIONS.check(operation);
    if (operation[0] === CLEAR) return FREES_UNKNOWN;
    const [kind, value] = operation;
    if (kind === ADD) return this.#members.has(value) ? 0 : elementSize(value);
    return this.#members.has(value) ? -elementSize(value) : ALWAYS_ALLOWED;
  }

  /** @internal */
  protected [ELEMENT_COUNT](): number {
    return this.#members.size;
  }

  protected freeze(): FrozenState {
    return frozenState(
      [],
      allOf(this.#members.cursor(), ({ key }) => key),
    );
  }

  protected restoring(): Restoring {
    const members = new KeyedMap<T, undefined>();
    const take = (value: T): void => members.set(value, undefined);
    return restoringState('set', 0, take, () => this.#members.become(members));
  }

  protected override tryOut(): Undo {
    return this.#members.tryOut();
  }

  #iterator<E>(pick: (value: T) => E): IterableIterator<E> {
    this.ready();
    const cursor = this.#members.cursor();
    return new LazyIterator<E>(() => (cursor.advance(TIMELESS) ? pick(guarded(cursor.key)) : END));
  }
}
