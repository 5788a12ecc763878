/**
 * One secondary index of a map: a hash table from index values to keys. The first range query also builds a
 * sorted tree, which is maintained from then on.
 */

import { invalid, show } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { decodeKey, encodeKey, type ObjectKey } from '../../runtime/objects/values/object-key.ts';
import { GrowingMap } from '../collections/growing-map.ts';
import { compareKeys, normalizeKey } from '../collections/key-order.ts';
import type { KeyId } from '../collections/keyed-map.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import type { IndexDefinition } from './map-options.ts';
import type { RowShape } from './ranked-cursor.ts';
import type { VersionedEntries } from './versioned-entries.ts';

/**
 * An entry's encoded values in one index, the index function's error, or undefined if the index omits the
 * entry.
 */
export type IndexValues = ObjectKey | ObjectKey[] | { readonly cause: unknown } | undefined;

/** What the indexes store about one key of the map. */
export interface IndexedKey<K> {
  readonly key: K;
  /** A sequence number that gives the insertion order of the keys. */
  readonly order: number;
  /** The entry's index values, with one element per index of the map. */
  readonly indexValues: readonly IndexValues[];
}

/** A key of the sorted tree. There is one row for each index value of each entry. */
interface Row<K> extends Omit<IndexedKey<K>, 'indexValues'> {
  readonly value: unknown;
}

export type KeyOrder<K> = (
  one: Omit<IndexedKey<K>, 'indexValues'>,
  other: Omit<IndexedKey<K>, 'indexValues'>,
) => number;

/** Lets a RangeCursor read the sorted tree of an index. */
export const INDEX_ROWS: RowShape = {
  bound: ({ value }: Row<unknown>) => value,
  key: ({ key }: Row<unknown>) => key,
};

/** The index value for entries whose index function threw. No real value encodes to the empty string. */
const FAILED = '';

/** Runs an index function and encodes its results. `value` returns the entry's value, and may throw. */
export function indexValuesOf<K, V>(
  index: IndexDefinition<K, V>,
  key: K,
  value: () => V,
): IndexValues {
  try {
    if (typeof index === 'function') {
      const found = index(value(), key);
      return found === undefined ? undefined : encodeKey(found);
    }
    const all = index.each(value(), key) ?? [];
    // Reject a string, which would otherwise be indexed under each of its characters.
    if (typeof all !== 'object') throw invalid('each()', all, 'an array or another collection');
    return [...all].filter((one) => one !== undefined).map(encodeKey);
  } catch (cause) {
    return { cause };
  }
}

export class MapIndex<K> {
  readonly #name: string;
  /** This index's position among the map's indexes, and so in IndexedKey.indexValues. */
  readonly #number: number;
  readonly #order: KeyOrder<K>;
  readonly #entries: VersionedEntries<K, unknown>;
  readonly #keysByValue = new GrowingMap<ObjectKey, GrowingMap<KeyId, IndexedKey<K>>>();
  /**
   * The sorted tree, or undefined until a range needs it. It also holds the entries' values and deadlines,
   * so that a range reads nothing else.
   */
  #ordered: SortedEntries<Row<K>, unknown> | undefined;

  constructor(
    name: string,
    number: number,
    order: KeyOrder<K>,
    entries: VersionedEntries<K, unknown>,
  ) {
    this.#name = name;
    this.#number = number;
    this.#order = order;
    this.#entries = entries;
  }

  /**
   * Updates the index AFTER an entry has changed in the map. `before` is undefined for a new key, and
   * `record` is undefined for a deleted key.
   */
  replace(id: KeyId, before: IndexedKey<K> | undefined, record: IndexedKey<K> | undefined): void {
    const old = this.#indexValuesOf(before);
    const indexValues = this.#indexValuesOf(record);
    // Remove only the index values that changed. Most changes leave most of them alone.
    for (let i = 0; i < old.length; i++)
      if (old[i] !== indexValues[i]) this.#remove(id, before!, old[i]);
    for (let i = 0; i < indexValues.length; i++) this.#add(id, record!, indexValues[i]);
  }

  #add(id: KeyId, record: IndexedKey<K>, indexValue: ObjectKey): void {
    const bucket = this.#keysByValue.get(indexValue) ?? new GrowingMap();
    if (bucket.size === 0) this.#keysByValue.set(indexValue, bucket);
    bucket.set(id, record);
    if (this.#ordered === undefined) return;
    const value = orderedValue(indexValue);
    // If the value cannot be ordered, drop the tree. The next range rebuilds it and reports the error.
    if (value === undefined) this.#ordered = undefined;
    else this.#setRow(this.#ordered, rowOf(value, record));
  }

  #remove(id: KeyId, record: IndexedKey<K>, indexValue: ObjectKey): void {
    const bucket = this.#keysByValue.get(indexValue);
    bucket?.delete(id);
    if (bucket?.size === 0) this.#keysByValue.delete(indexValue);
    this.#ordered?.delete(rowOf(orderedValue(indexValue), record));
  }

  /**
   * Returns the keys whose entries have the index value `value`, in the map's order. Throws
   * ERR_INVALID_ARGUMENT if the index function threw for any entry.
   */
  find(value: unknown): K[] {
    this.#checkFailures();
    if (value === undefined) return [];
    const found = Array.from(this.#keysByValue.get(encodeKey(value)) ?? [], ([, record]) => record);
    return found.sort(this.#order).map(({ key }) => key);
  }

  /**
   * Returns the sorted tree, and builds it in O(n log n) on first use. Throws like find(), and also if an
   * index value cannot be ordered.
   */
  ordered(): SortedEntries<Row<K>, unknown> {
    if (this.#ordered !== undefined) return this.#ordered;
    this.#checkFailures();
    const rows: Row<K>[] = [];
    for (const [indexValue, bucket] of this.#keysByValue) {
      const value = orderedValue(indexValue);
      for (const [, record] of bucket) {
        if (value === undefined) throw this.#error('an index value cannot be sorted', record);
        rows.push(rowOf(value, record));
      }
    }
    const compare = (one: Row<K>, other: Row<K>): number =>
      compareKeys(one.value, other.value) || this.#order(one, other);
    this.#ordered = new SortedEntries(compare);
    for (const row of rows.sort(compare)) this.#setRow(this.#ordered, row);
    return this.#ordered;
  }

  #setRow(ordered: SortedEntries<Row<K>, unknown>, row: Row<K>): void {
    ordered.set(row, this.#entries.get(row.key), 0, this.#entries.deadline(row.key));
  }

  #indexValuesOf(record: IndexedKey<K> | undefined): readonly ObjectKey[] {
    const indexValues = record?.indexValues[this.#number] ?? [];
    if (Array.isArray(indexValues)) return indexValues;
    return [typeof indexValues === 'string' ? indexValues : FAILED];
  }

  #checkFailures(): void {
    for (const [, record] of this.#keysByValue.get(FAILED) ?? []) {
      const failure = record.indexValues[this.#number] as { cause: unknown };
      throw this.#error('an index function threw an error', record, failure);
    }
  }

  #error(what: string, { key }: IndexedKey<K>, details?: { cause: unknown }): TangoError {
    const text = `${what}: index=${this.#name}, key=${show(key)}`;
    return new TangoError('ERR_INVALID_ARGUMENT', text, details);
  }
}

function rowOf<K>(value: unknown, { key, order }: IndexedKey<K>): Row<K> {
  return { value, key, order };
}

/** Decodes an index value for the sorted tree. Returns undefined if it is not a valid sorted-map key. */
function orderedValue(indexValue: ObjectKey): unknown {
  try {
    return indexValue === FAILED ? undefined : normalizeKey(decodeKey(indexValue));
  } catch {
    return undefined;
  }
}
