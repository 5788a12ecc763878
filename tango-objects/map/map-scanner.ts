/**
 * The reads of a map that visit many entries: iteration, ranges, index lookups and getMany(). Each read sees
 * the entries at a single moment (ExpiryScan), so no entry becomes due in the middle of a read. A read skips
 * the due entries, and then deletes them with expireSkipped(), which may change the view. The exception is
 * count(), which includes the due entries and deletes nothing.
 */
import { invalid } from '../../common/arguments.ts';
import { freezeOrCopy } from '../base/stored-value.ts';
import { normalizeKey } from '../collections/key-order.ts';
import { END, LazyIterator } from '../collections/lazy-iterator.ts';
import { ExpiryScan } from './expiry-scan.ts';
import type { KeyIndexes } from './key-indexes.ts';
import type { KeyRange, RangeIterator } from './key-range.ts';
import type { MapExpiry } from './map-expiry.ts';
import type { StoredValue } from './map-operation.ts';
import { isRanked, type QueryCursor } from './ranked-cursor.ts';
import type { Cursor, VersionedEntries } from './versioned-entries.ts';

/** The parts of a map's view that a MapScanner reads. */
export interface ScannedMap<K, V> {
  /** The current entries. A restore or a rebase replaces them, so do not keep them. */
  readonly entries: VersionedEntries<K, StoredValue>;
  /** Returns undefined if no entry can expire in this view. */
  expiry(): MapExpiry<K> | undefined;
  indexes(): KeyIndexes<K, V>;
  /** Converts a stored value into the value that the application receives. */
  read(stored: StoredValue): V;
}

/** The caller brings the view up to date, with ready(), BEFORE it calls any of these methods. */
export class MapScanner<K, V> {
  readonly #map: ScannedMap<K, V>;

  constructor(map: ScannedMap<K, V>) {
    this.#map = map;
  }

  /** Returns the value of each key, or undefined for a key that is absent or due. */
  getMany(keys: readonly K[]): (V | undefined)[] {
    const map = this.#map;
    const scan = this.#startScan();
    const found = keys.map((key) =>
      this.#skipIfDue(key, scan) ? undefined : map.entries.get(key),
    );
    scan.expireSkipped();
    return found.map((stored) => (stored === undefined ? undefined : map.read(stored)));
  }

  /** Returns the entries that have `value` in the named index. */
  find(index: string, value: unknown): [K, V][] {
    const map = this.#map;
    const keys = map.indexes().byName(index).find(value);
    const scan = this.#startScan();
    const live =
      map.expiry() === undefined ? keys : keys.filter((key) => !this.#skipIfDue(key, scan));
    const found = live.map((key): [K, StoredValue] => [key, map.entries.get(key)]);
    scan.expireSkipped();
    return found.map(([key, stored]) => [freezeOrCopy(key), map.read(stored)]);
  }

  /** Iterates over the entries within `range`. Later changes of the map do not affect the iterator. */
  range(range: KeyRange): RangeIterator<K, V> {
    const cursor = this.#rangeCursor(range, true);
    const scan = this.#startScan();
    scan.skipLive(cursor, range.offset ?? 0);
    const entries = this.#iterate((entry) => this.#pairOf(entry), cursor, scan, range.limit);
    return Object.assign(entries, { seek: (key: unknown) => cursor.seek(normalizeKey(key)) });
  }

  /** Counts the entries within `range`, including the entries that are due. */
  count(range: KeyRange): number {
    const { remaining } = this.#rangeCursor(range, false);
    return Math.min(Math.max(0, remaining - (range.offset ?? 0)), range.limit ?? remaining);
  }

  entries(): IterableIterator<[K, V]> {
    return this.#iterate((entry) => this.#pairOf(entry));
  }

  keys(): IterableIterator<K> {
    return this.#iterate(({ key }) => freezeOrCopy(key));
  }

  values(): IterableIterator<V> {
    return this.#iterate(({ value }) => this.#map.read(value));
  }

  #startScan(): ExpiryScan<K> {
    return new ExpiryScan(this.#map.expiry());
  }

  #skipIfDue(key: K, scan: ExpiryScan<K>): boolean {
    const map = this.#map;
    return map.expiry() !== undefined && scan.skipIfDue(key, map.entries.deadline(key));
  }

  /**
   * Returns a cursor on the map's entries, or on the index that `range` names.
   *
   * @param outlivesChanges Whether the cursor may be used after the map has changed. If so, it reads a
   * copy-on-write snapshot of the tree.
   */
  #rangeCursor(range: KeyRange, outlivesChanges: boolean): QueryCursor<K, StoredValue> {
    const { index } = range;
    if (index === undefined) {
      const { entries } = this.#map;
      if (isRanked(entries)) return entries.rangeCursor(range, outlivesChanges);
      throw invalid('index', index, 'the name of an index: only a sorted map has ranges of keys');
    }
    return this.#map.indexes().byName(index).cursor(range, outlivesChanges);
  }

  /** Lazily yields `pick(entry)` for up to `limit` entries, and skips the entries that are due. */
  #iterate<T>(
    pick: (entry: Cursor<K, StoredValue>) => T,
    cursor = this.#map.entries.cursor(),
    scan = this.#startScan(),
    limit = Number.POSITIVE_INFINITY,
  ): IterableIterator<T> {
    let delivered = 0;
    return new LazyIterator<T>(() => {
      const hasEntry = delivered < limit && scan.advance(cursor);
      scan.expireSkipped();
      if (!hasEntry) return END;
      delivered++;
      return pick(cursor);
    });
  }

  #pairOf({ key, value }: Cursor<K, StoredValue>): [K, V] {
    return [freezeOrCopy(key), this.#map.read(value)];
  }
}
