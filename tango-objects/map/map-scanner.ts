/**
 * The reads of a map that visit many entries: iteration, ranges, index lookups and getMany(). Each read sees
 * the entries at a single moment (MapMoment), so no entry expires in the middle of a read.
 */
import { invalid } from '../../common/arguments.ts';
import { guarded } from '../base/stored-value.ts';
import { orderedKey } from '../collections/key-order.ts';
import { END, LazyIterator } from '../collections/lazy-iterator.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import type { KeyIndexes } from './key-indexes.ts';
import type { KeyRange, RangeIterator } from './key-range.ts';
import type { MapExpiry } from './map-expiry.ts';
import { INDEX_ROWS } from './map-index.ts';
import { MapMoment } from './map-moment.ts';
import type { Kept } from './map-operation.ts';
import { RangeCursor } from './range-cursor.ts';
import type { Cursor, VersionedEntries } from './versioned-entries.ts';

/** The parts of a map's view that a MapScanner reads. */
export interface ScannedMap<K, V> {
  readonly entries: VersionedEntries<K, Kept>;
  /** Returns undefined if no entry can expire in this view. */
  expiry(): MapExpiry<K> | undefined;
  indexes(): KeyIndexes<K, V>;
  /** Converts a stored value into the value that the application receives. */
  read(stored: Kept): V;
}

/** The caller brings the view up to date, with ready(), BEFORE it calls any of these methods. */
export class MapScanner<K, V> {
  readonly #map: ScannedMap<K, V>;

  constructor(map: ScannedMap<K, V>) {
    this.#map = map;
  }

  /** Returns the value of each key, or undefined for a key that is absent or has expired. */
  getMany(keys: readonly K[]): (V | undefined)[] {
    const map = this.#map;
    const moment = this.#now();
    const found = keys.map((key) =>
      this.#hasExpired(key, moment) ? undefined : map.entries.get(key),
    );
    moment.report();
    return found.map((stored) => (stored === undefined ? undefined : map.read(stored)));
  }

  /** Returns the entries that have `value` in the named index. */
  find(index: string, value: unknown): [K, V][] {
    const map = this.#map;
    const keys = map.indexes().named(index).find(value);
    const moment = this.#now();
    const live =
      map.expiry() === undefined ? keys : keys.filter((key) => !this.#hasExpired(key, moment));
    const found = live.map((key): [K, Kept] => [key, map.entries.get(key)]);
    moment.report();
    return found.map(([key, stored]) => [guarded(key), map.read(stored)]);
  }

  /** Iterates over the entries within `range`. Later changes of the map do not affect the iterator. */
  range(range: KeyRange): RangeIterator<K, V> {
    const cursor = this.#rangeCursor(range, true);
    const moment = this.#now();
    moment.passLive(cursor, range.offset ?? 0);
    const entries = this.#iterate((entry) => this.#pairOf(entry), cursor, moment, range.limit);
    return Object.assign(entries, { seek: (key: unknown) => cursor.seek(orderedKey(key)) });
  }

  /** Counts the entries within `range`, including expired entries that have not been deleted yet. */
  count(range: KeyRange): number {
    const { left } = this.#rangeCursor(range, false);
    return Math.min(Math.max(0, left - (range.offset ?? 0)), range.limit ?? left);
  }

  entries(): IterableIterator<[K, V]> {
    return this.#iterate((entry) => this.#pairOf(entry));
  }

  keys(): IterableIterator<K> {
    return this.#iterate(({ key }) => guarded(key));
  }

  values(): IterableIterator<V> {
    return this.#iterate(({ value }) => this.#map.read(value));
  }

  #now(): MapMoment<K> {
    return new MapMoment(this.#map.expiry());
  }

  #hasExpired(key: K, moment: MapMoment<K>): boolean {
    const map = this.#map;
    return map.expiry() !== undefined && moment.hides(key, map.entries.deadline(key));
  }

  /**
   * Returns a cursor on the map's entries, or on the index that `range` names.
   *
   * @param outlivesChanges Whether the cursor may be used after the map has changed. If so, it reads a
   * copy-on-write snapshot of the tree.
   */
  #rangeCursor(range: KeyRange, outlivesChanges: boolean): RangeCursor<K, Kept> {
    const { index } = range;
    const tree =
      index === undefined ? this.#map.entries : this.#map.indexes().named(index).ordered();
    if (!(tree instanceof SortedEntries)) {
      throw invalid('index', index, 'the name of an index: only a sorted map has ranges of keys');
    }
    const shape = index === undefined ? undefined : INDEX_ROWS;
    return new RangeCursor(outlivesChanges ? tree.frozen() : tree.root, range, shape);
  }

  /** Lazily yields `pick(entry)` for up to `limit` entries, and skips entries that expired by `moment`. */
  #iterate<T>(
    pick: (entry: Cursor<K, Kept>) => T,
    cursor = this.#map.entries.cursor(),
    moment = this.#now(),
    limit = Number.POSITIVE_INFINITY,
  ): IterableIterator<T> {
    let delivered = 0;
    return new LazyIterator<T>(() => {
      const hasEntry = delivered < limit && moment.advance(cursor);
      moment.report();
      if (!hasEntry) return END;
      delivered++;
      return pick(cursor);
    });
  }

  #pairOf({ key, value }: Cursor<K, Kept>): [K, V] {
    return [guarded(key), this.#map.read(value)];
  }
}
