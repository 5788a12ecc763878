/** A map in the order of its keys. */

import { invalid } from '../../common/arguments.ts';
import { checkStoredFields } from '../../common/unknown-format.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { GROWTH_OF } from '../../runtime/objects/base/state-growth.ts';
import { guarded } from '../base/stored-value.ts';
import { compareKeys, orderedKey } from '../collections/key-order.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import {
  checkRange,
  type IndexRangeOptions,
  type KeyRange,
  type RangeIterator,
  type RangeOptions,
  WHOLE,
} from './key-range.ts';
import { MapMoment } from './map-moment.ts';
import {
  CLEAR,
  CLEAR_RANGE,
  type ClearRange,
  MAP_OPERATIONS,
  type Operation,
  RANGE_FIELDS,
} from './map-operation.ts';
import type { IndexName } from './map-options.ts';
import { RangeCursor } from './range-cursor.ts';
import { ReplicatedMap } from './replicated-map.ts';
import { TIMELESS } from './versioned-entries.ts';

/**
 * Keys are null, booleans, numbers, bigints, strings, Uint8Arrays (Buffers count as these), Dates, and
 * arrays of all these; any other key throws ERR_INVALID_ARGUMENT. Types come in this order, and within a
 * type: false before true; numbers from -Infinity to Infinity, then NaN; bigints by value, after all
 * numbers; strings by UTF-16 code units; bytes one by one; dates by time; arrays by their first difference,
 * and a shorter array before a longer one that begins with it. Keys are equal if neither comes before the
 * other: 0 and -0 are, 1 and 1n are not.
 *
 * What conflicts in transactions is in docs/guides/objects.md: a change does not know whether its key is new,
 * nor where it will be.
 *
 * Operations on a key, `first`, `last`, `floor`, `ceiling`, `rank` and `count` are O(log n), and m entries of
 * a range O(log n + m). `size` and `clear` are O(1); clearing a range is O(log n), plus its length if there
 * are indexes. Transactions copy O(log n) for each change. Errors: see TangoObject.
 */
export class TangoSortedMap<
  K = unknown,
  V = unknown,
  I extends string = string,
> extends ReplicatedMap<K, V, I> {
  static readonly typeName: string = 'sorted-map';
  readonly #sorted: SortedEntries<K, unknown>;
  readonly #time: ObjectBinding['time'];

  /** @internal Use `tango.sortedMap`. */
  constructor(binding: ObjectBinding) {
    const sorted = new SortedEntries<K, unknown>();
    super(binding, sorted, compareKeys);
    this.#sorted = sorted;
    this.#time = binding.time;
  }

  /**
   * The entries as of one moment, whatever is changed during the iteration. There are none if no key is
   * within the bounds. With `index`, as in a TangoMap. Throws ERR_INVALID_ARGUMENT for invalid options.
   */
  override range<N extends string>(
    options?: RangeOptions<K> | IndexRangeOptions<IndexName<I, N>>,
  ): RangeIterator<K, V> {
    return super.range(options as IndexRangeOptions);
  }

  /** How many entries range() has, with those that are due and not yet deleted. */
  override count<N extends string>(
    options?: RangeOptions<K> | IndexRangeOptions<IndexName<I, N>>,
  ): number {
    return super.count(options as IndexRangeOptions);
  }

  /** How many keys come before this one; undefined: it is absent. Counts what is due until it is deleted. */
  rank(key: K): number | undefined {
    const own = orderedKey(key);
    this.ready();
    return this.#sorted.rank(own);
  }

  /**
   * Deletes the keys that range() has at the change's place in the log; by default all. One small change,
   * which reads nothing. Rejects with ERR_INVALID_ARGUMENT for invalid options, and for `index`.
   */
  override clear(options?: RangeOptions<K>): Promise<void> {
    return this.promised(() => this.write(this.clearing(options)));
  }

  /** As clear; blocks. */
  override clearSync(options?: RangeOptions<K>): void {
    this.writeSync(this.clearing(options));
  }

  /** The entry with the lowest key; undefined: the map is empty. */
  first(): [K, V] | undefined {
    this.ready();
    return this.#firstOf(WHOLE);
  }

  /** The entry with the highest key; undefined: the map is empty. */
  last(): [K, V] | undefined {
    this.ready();
    return this.#firstOf({ reverse: true });
  }

  /** The entry with the highest key that is at most `key`; undefined: there is none. */
  floor(key: K): [K, V] | undefined {
    return this.#nearest(orderedKey(key), true);
  }

  /** The entry with the lowest key that is at least `key`; undefined: there is none. */
  ceiling(key: K): [K, V] | undefined {
    return this.#nearest(orderedKey(key), false);
  }

  protected override keyOf(key: K): K {
    return orderedKey(key);
  }

  protected override clearing(options: KeyRange | undefined): Operation<K> {
    const range = checkRange('clear', options);
    if (range.index !== undefined) {
      throw invalid('index', range.index, 'undefined for clear: other threads may lack the index');
    }
    if (Object.keys(range).length === 0) return [CLEAR];
    const counts = range.offset !== undefined || range.limit !== undefined;
    return [CLEAR_RANGE, range, counts && this.#time ? this.#time.now() : TIMELESS];
  }

  protected override hasEffect(operation: Operation<K>): boolean {
    if (operation[0] !== CLEAR_RANGE) return super.hasEffect(operation);
    const [from, to] = this.#ranksOf(operation);
    return from < to;
  }

  protected override apply(operation: Operation<K>, at: ApplyContext): boolean | undefined {
    if (operation?.[0] !== CLEAR_RANGE) return super.apply(operation, at);
    MAP_OPERATIONS.check(operation);
    checkStoredFields('range', 'sorted-map', operation[1], RANGE_FIELDS);
    const [from, to] = this.#ranksOf(operation);
    const before = this.indexes && this.#sorted.cursor();
    this.#sorted.deleteRanks(from, to);
    if (before === undefined) return undefined;
    before.place = from;
    while (before.place < to && before.advance(TIMELESS)) this.indexes?.delete(before.key);
    return undefined;
  }

  /** @internal Declares that the inherited estimate also covers the apply() of this class. */
  protected override [GROWTH_OF](operation: Operation<K>): number {
    return super[GROWTH_OF](operation);
  }

  #ranksOf([, range, now]: ClearRange): [from: number, to: number] {
    const cursor = new RangeCursor(this.#sorted.root, range);
    cursor.passLive(range.offset ?? 0, now);
    const first = cursor.place;
    cursor.passLive(range.limit ?? cursor.left, now);
    return range.reverse ? [cursor.place, first] : [first, cursor.place];
  }

  /** If the key itself exists, no other one matters. */
  #nearest(key: K, isFloor: boolean): [K, V] | undefined {
    if (!this.has(key)) this.ready();
    return this.#firstOf(isFloor ? { lte: key, reverse: true } : { gte: key });
  }

  #firstOf(range: KeyRange): [K, V] | undefined {
    const cursor = new RangeCursor<K, unknown>(this.#sorted.root, range);
    const moment = new MapMoment(this.expiry);
    let entry: [K, V] | undefined;
    if (moment.advance(cursor)) entry = [guarded(cursor.key), this.decoded(cursor.value)];
    moment.report();
    return entry;
  }
}
