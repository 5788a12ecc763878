/** The reads that all kinds of map have. */
import { checkFunction, invalid } from '../../common/arguments.ts';
import { guarded, shown } from '../base/stored-value.ts';
import { orderedKey } from '../collections/key-order.ts';
import { closable, END, LazyIterator } from '../collections/lazy-iterator.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import {
  checkRange,
  type IndexRangeOptions,
  type KeyRange,
  type RangeIterator,
} from './key-range.ts';
import { INDEX_ROWS } from './map-index.ts';
import { MapMoment } from './map-moment.ts';
import type { Kept } from './map-operation.ts';
import type { IndexName } from './map-options.ts';
import { MapView } from './map-view.ts';
import { RangeCursor } from './range-cursor.ts';
import { type Cursor, NEVER } from './versioned-entries.ts';

export abstract class ReadableMap<K, V, I extends string> extends MapView<K, V> {
  /**
   * Linearizable, like every read; blocks only for an entry that its writer has not finished. Keys and
   * values that are read are frozen. Those that contain something that cannot be frozen (a date, a map,
   * bytes) are copied for each reader, as is whatever a codec returns.
   */
  get(key: K): V | undefined {
    // The most frequent call: it makes few calls itself, so that they are inlined.
    if (this.isPlain) {
      this.ready(key);
      if (this.expiry?.hides(key)) return undefined;
      return shown(this.stored.get(key)) as V | undefined;
    }
    const own = this.keyOf(key);
    this.ready(own);
    if (this.expiry?.hides(own)) return undefined;
    const kept = this.stored.get(own);
    return kept === undefined ? undefined : this.read(kept);
  }

  /** As get() of each key, all at one moment. Throws ERR_INVALID_ARGUMENT unless `keys` is a collection. */
  getMany(keys: Iterable<K>): (V | undefined)[] {
    if (typeof keys !== 'object' || typeof keys?.[Symbol.iterator] !== 'function') {
      throw invalid('keys', keys, 'an array or another collection');
    }
    return this.valuesOf(Array.from(keys, (key) => this.keyOf(key)));
  }

  /** Whether the key exists, whatever its value. Otherwise as get(). */
  has(key: K): boolean {
    const own = this.keyOf(key);
    this.ready(own);
    return !this.expiry?.hides(own) && this.stored.has(own);
  }

  /**
   * For setIfVersion; undefined: the key is absent. If the transaction under way has set the key, this is
   * Number.MAX_SAFE_INTEGER, which setIfVersion refuses.
   */
  versionOf(key: K): number | undefined {
    const own = this.keyOf(key);
    this.ready(own);
    return this.expiry?.hides(own) ? undefined : this.stored.version(own);
  }

  /** The entry's deadline, comparable with Date.now(); undefined: it is absent, or never expires. */
  expiresAt(key: K): number | undefined {
    const own = this.keyOf(key);
    this.ready(own);
    const deadline = this.expiry?.hides(own) ? NEVER : this.stored.deadline(own);
    return deadline === NEVER ? undefined : deadline;
  }

  /** How many keys there are, with those that are due and not yet deleted. Linearizable, as every read. */
  get size(): number {
    this.ready();
    return this.stored.size;
  }

  /**
   * The entries for which the function of `index`, one of the map's options, returned `value`, in the order
   * of the map. Values are equal as keys are; undefined finds nothing. Conflicts with every change, since a
   * change of a key does not know by which index values the key was found. Throws ERR_INVALID_ARGUMENT if
   * there is no such index, or if its function threw (`cause`) for an existing entry, or returned something
   * that cannot be a key.
   */
  find<N extends string>(index: IndexName<I, N>, value: unknown): [K, V][] {
    this.ready();
    const keys = this.indexed().named(index).find(value);
    const moment = new MapMoment(this.expiry);
    const live = this.expiry === undefined ? keys : keys.filter((key) => !this.#hides(moment, key));
    const found = live.map((key): [K, Kept] => [key, this.stored.get(key)]);
    moment.report();
    return found.map(([key, kept]) => [guarded(key), this.read(kept)]);
  }

  /**
   * The entries whose values in an index are within the bounds, in the order of those values, and once for
   * each different one. As of one moment, like entries(). O(log n), then O(1) for each entry; the first range
   * or count of an index puts it in order, in O(n log n). Conflicts and errors as find(); also
   * ERR_INVALID_ARGUMENT for invalid options, and if the index has a value that a sorted map takes as no key.
   */
  range<N extends string>(options: IndexRangeOptions<IndexName<I, N>>): RangeIterator<K, V> {
    const range = checkRange('range', options);
    const cursor = this.#cursorOf(range, true);
    const moment = new MapMoment(this.expiry);
    moment.passLive(cursor, range.offset ?? 0);
    const entries = this.#iterator((one) => this.#entryAt(one), cursor, moment, range.limit);
    return Object.assign(entries, { seek: (key: unknown) => cursor.seek(orderedKey(key)) });
  }

  /** How many entries range() has, with those that are due and not yet deleted. O(log n). */
  count<N extends string>(options: IndexRangeOptions<IndexName<I, N>>): number {
    const range = checkRange('count', options);
    const { left } = this.#cursorOf(range, false);
    return Math.min(Math.max(0, left - (range.offset ?? 0)), range.limit ?? left);
  }

  /**
   * The entries as of this call, whatever is changed or falls due afterwards. Each costs O(1) when it is
   * asked for, and the iterator may be abandoned.
   */
  entries(): IterableIterator<[K, V]> {
    this.ready();
    return this.#iterator((one) => this.#entryAt(one));
  }

  /** As entries(). */
  keys(): IterableIterator<K> {
    this.ready();
    return closable(this.#iterator(({ key }) => guarded(key)));
  }

  /** As entries(). */
  values(): IterableIterator<V> {
    this.ready();
    return closable(this.#iterator(({ value }) => this.read(value)));
  }

  /** Like Map.forEach, over entries(). Throws ERR_INVALID_ARGUMENT if `callback` is not a function. */
  forEach(callback: (value: V, key: K, map: this) => void, thisArg?: unknown): void {
    checkFunction('callback', callback);
    for (const [key, value] of this.entries()) callback.call(thisArg, value, key, this);
  }

  /** As entries(). */
  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.entries();
  }

  /** getMany(), for keys as they are kept. */
  protected valuesOf(keys: readonly K[]): (V | undefined)[] {
    // For all keys BEFORE the first is looked up: each call may move the view.
    for (const key of keys) this.ready(key);
    const moment = new MapMoment(this.expiry);
    const found = keys.map((key) => (this.#hides(moment, key) ? undefined : this.stored.get(key)));
    moment.report();
    return found.map((kept) => (kept === undefined ? undefined : this.read(kept)));
  }

  #hides(moment: MapMoment<K>, key: K): boolean {
    return this.expiry !== undefined && moment.hides(key, this.stored.deadline(key));
  }

  /** `lasts`: it is still used after the next change. */
  #cursorOf(range: KeyRange, lasts: boolean): RangeCursor<K, Kept> {
    const { index } = range;
    this.ready();
    const tree = index === undefined ? this.stored : this.indexed().named(index).ordered();
    if (!(tree instanceof SortedEntries)) {
      throw invalid('index', index, 'the name of an index: only a sorted map has ranges of keys');
    }
    const shape = index === undefined ? undefined : INDEX_ROWS;
    return new RangeCursor(lasts ? tree.frozen() : tree.root, range, shape);
  }

  #iterator<T>(
    pick: (entry: Cursor<K, Kept>) => T,
    cursor = this.stored.cursor(),
    moment = new MapMoment(this.expiry),
    limit = Number.POSITIVE_INFINITY,
  ): IterableIterator<T> {
    let delivered = 0;
    return new LazyIterator<T>(() => {
      const isThere = delivered < limit && moment.advance(cursor);
      moment.report();
      if (!isThere) return END;
      delivered++;
      return pick(cursor);
    });
  }

  #entryAt({ key, value }: Cursor<K, Kept>): [K, V] {
    return [guarded(key), this.read(value)];
  }
}
