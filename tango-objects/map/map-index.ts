/**
 * One secondary index of a map: a hash table from index values to keys. The first range query also builds a
 * sorted tree, which is maintained from then on.
 */

import { invalid, show } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { decodeKey, encodeKey, type ObjectKey } from '../../runtime/objects/values/object-key.ts';
import { GrowingMap } from '../collections/growing-map.ts';
import { compareKeys, orderedKey } from '../collections/key-order.ts';
import type { KeyId } from '../collections/keyed-map.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import type { IndexDefinition } from './map-options.ts';
import type { RowShape } from './range-cursor.ts';
import type { VersionedEntries } from './versioned-entries.ts';

/** An entry's encoded values in one index, or the error that the index function threw. */
export type Places = ObjectKey | ObjectKey[] | { readonly cause: unknown } | undefined;

/** What the indexes store about one key of the map. */
export interface Filed<K> {
  readonly key: K;
  /** The key's position in insertion order. */
  readonly order: number;
  /** The entry's index values, with one element per index of the map. */
  readonly places: readonly Places[];
}

/** A key of the sorted tree. There is one row for each index value of each entry. */
interface Row<K> extends Omit<Filed<K>, 'places'> {
  readonly value: unknown;
}

export type KeyOrder<K> = (
  one: Omit<Filed<K>, 'places'>,
  other: Omit<Filed<K>, 'places'>,
) => number;

export const INDEX_ROWS: RowShape = {
  bound: ({ value }: Row<unknown>) => value,
  key: ({ key }: Row<unknown>) => key,
};

/** The index value for entries whose index function threw. No real value encodes to the empty string. */
const FAILED = '';

/** Runs an index function and encodes its results. `value` returns the entry's value, and may throw. */
export function placesOf<K, V>(index: IndexDefinition<K, V>, key: K, value: () => V): Places {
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
  /** This index's position among the map's indexes, and so in Filed.places. */
  readonly #number: number;
  readonly #order: KeyOrder<K>;
  readonly #entries: VersionedEntries<K, unknown>;
  readonly #byPlace = new GrowingMap<ObjectKey, GrowingMap<KeyId, Filed<K>>>();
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
   * `filed` is undefined for a deleted key.
   */
  replace(id: KeyId, before: Filed<K> | undefined, filed: Filed<K> | undefined): void {
    const old = this.#placesOf(before);
    const places = this.#placesOf(filed);
    // Remove only the index values that changed. Most changes leave most of them alone.
    for (let i = 0; i < old.length; i++)
      if (old[i] !== places[i]) this.#remove(id, before!, old[i]);
    for (let i = 0; i < places.length; i++) this.#add(id, filed!, places[i]);
  }

  #add(id: KeyId, filed: Filed<K>, place: ObjectKey): void {
    const others = this.#byPlace.get(place) ?? new GrowingMap();
    if (others.size === 0) this.#byPlace.set(place, others);
    others.set(id, filed);
    if (this.#ordered === undefined) return;
    const value = orderedValue(place);
    // If the value cannot be ordered, drop the tree. The next range rebuilds it and reports the error.
    if (value === undefined) this.#ordered = undefined;
    else this.#setRow(this.#ordered, rowOf(value, filed));
  }

  #remove(id: KeyId, filed: Filed<K>, place: ObjectKey): void {
    const there = this.#byPlace.get(place);
    there?.delete(id);
    if (there?.size === 0) this.#byPlace.delete(place);
    this.#ordered?.delete(rowOf(orderedValue(place), filed));
  }

  /**
   * Returns the keys that have an index value, in the map's order. Throws ERR_INVALID_ARGUMENT if the index
   * function threw for any entry.
   */
  find(value: unknown): K[] {
    this.#checkFailures();
    if (value === undefined) return [];
    const found = Array.from(this.#byPlace.get(encodeKey(value)) ?? [], ([, filed]) => filed);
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
    for (const [place, there] of this.#byPlace) {
      const value = orderedValue(place);
      for (const [, filed] of there) {
        if (value === undefined) throw this.#error('an index value cannot be sorted', filed);
        rows.push(rowOf(value, filed));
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

  #placesOf(filed: Filed<K> | undefined): readonly ObjectKey[] {
    const places = filed?.places[this.#number] ?? [];
    if (Array.isArray(places)) return places;
    return [typeof places === 'string' ? places : FAILED];
  }

  #checkFailures(): void {
    for (const [, filed] of this.#byPlace.get(FAILED) ?? []) {
      const failure = filed.places[this.#number] as { cause: unknown };
      throw this.#error('an index function threw an error', filed, failure);
    }
  }

  #error(what: string, { key }: Filed<K>, details?: { cause: unknown }): TangoError {
    const text = `${what}: index=${this.#name}, key=${show(key)}`;
    return new TangoError('ERR_INVALID_ARGUMENT', text, details);
  }
}

function rowOf<K>(value: unknown, { key, order }: Filed<K>): Row<K> {
  return { value, key, order };
}

/** Decodes an index value for the sorted tree. Returns undefined if it is not a valid sorted-map key. */
function orderedValue(place: ObjectKey): unknown {
  try {
    return place === FAILED ? undefined : orderedKey(decodeKey(place));
  } catch {
    return undefined;
  }
}
