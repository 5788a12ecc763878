/** One secondary index of a map: its keys by their values in the index and, once asked for, in that order. */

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

/** An entry's values in an index, encoded, or what the function of the index threw. */
export type Places = ObjectKey | ObjectKey[] | { readonly cause: unknown } | undefined;

/** What the indexes store about one key of the map. */
export interface Filed<K> {
  readonly key: K;
  /** The position among the keys, in the order in which they were first set. */
  readonly order: number;
  /** For each index of the map. */
  readonly places: readonly Places[];
}

/** What an ordered index has for each value of each entry. */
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

/** Where an index has the keys for which its function threw. No other place is empty. */
const FAILED = '';

/** `value` returns the key's value, and may throw. */
export function placesOf<K, V>(index: IndexDefinition<K, V>, key: K, value: () => V): Places {
  try {
    if (typeof index === 'function') {
      const found = index(value(), key);
      return found === undefined ? undefined : encodeKey(found);
    }
    const all = index.each(value(), key) ?? [];
    // A string would be filed under each of its characters.
    if (typeof all !== 'object') throw invalid('each()', all, 'an array or another collection');
    return [...all].filter((one) => one !== undefined).map(encodeKey);
  } catch (cause) {
    return { cause };
  }
}

export class MapIndex<K> {
  readonly #name: string;
  /** Among the indexes of the map. */
  readonly #number: number;
  readonly #order: KeyOrder<K>;
  readonly #entries: VersionedEntries<K, unknown>;
  readonly #byPlace = new GrowingMap<ObjectKey, GrowingMap<KeyId, Filed<K>>>();
  /** With the values and deadlines of the map, so that a range needs nothing else. undefined: not made. */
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

  /** AFTER the entry was changed in the map. undefined: it was absent, or is now. */
  replace(id: KeyId, before: Filed<K> | undefined, filed: Filed<K> | undefined): void {
    const old = this.#placesOf(before);
    const places = this.#placesOf(filed);
    // Most changes leave most values of an index as they are.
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
    // The next range says what is wrong.
    if (value === undefined) this.#ordered = undefined;
    else this.#setRow(this.#ordered, rowOf(value, filed));
  }

  #remove(id: KeyId, filed: Filed<K>, place: ObjectKey): void {
    const there = this.#byPlace.get(place);
    there?.delete(id);
    if (there?.size === 0) this.#byPlace.delete(place);
    this.#ordered?.delete(rowOf(orderedValue(place), filed));
  }

  /** In the order of the map. Throws ERR_INVALID_ARGUMENT if the function threw for some key. */
  find(value: unknown): K[] {
    this.#checkFailures();
    if (value === undefined) return [];
    const found = Array.from(this.#byPlace.get(encodeKey(value)) ?? [], ([, filed]) => filed);
    return found.sort(this.#order).map(({ key }) => key);
  }

  /** O(n log n) the first time. Throws as find(), and also for a value that has no order. */
  ordered(): SortedEntries<Row<K>, unknown> {
    if (this.#ordered !== undefined) return this.#ordered;
    this.#checkFailures();
    const rows: Row<K>[] = [];
    for (const [place, there] of this.#byPlace) {
      const value = orderedValue(place);
      for (const [, filed] of there) {
        if (value === undefined) throw this.#error('a value of an index has no order', filed);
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
      throw this.#error('the function of an index threw an error', filed, failure);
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

/** undefined: there is no value that a sorted map would take as a key. */
function orderedValue(place: ObjectKey): unknown {
  try {
    return place === FAILED ? undefined : orderedKey(decodeKey(place));
  } catch {
    return undefined;
  }
}
