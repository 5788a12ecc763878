/**
 * A map for the internal indexes of a view. Unlike KeyedMap, it has no rollback or cursors, and it uses
 * little memory when it is small.
 */
import { HashTable, MAP_MAX } from './hash-table.ts';

/**
 * A map that grows without long pauses. (A native Map of a million entries takes 80 ms to double.) The
 * first `mapMax` entries are in a native Map, which is fastest to read, and later entries are in a
 * HashTable. See `tangolog bench elements --full`, row "load, pause" of an indexed map.
 *
 * Keys must be primitives. Iteration is in insertion order, and the map must not change during it.
 */
export class GrowingMap<K, V> implements Iterable<[K, V]> {
  readonly #mapMax: number;
  readonly #map = new Map<K, V>();
  /** The entries that were added after the Map filled up, or undefined if there are none. */
  #table: HashTable<K, V> | undefined;

  constructor(mapMax = MAP_MAX) {
    this.#mapMax = mapMax;
  }

  get size(): number {
    return this.#map.size + (this.#table?.size ?? 0);
  }

  has(key: K): boolean {
    return this.#map.has(key) || this.#table?.has(key) === true;
  }

  get(key: K): V | undefined {
    const inTable = this.#table?.get(key);
    return inTable === undefined ? this.#map.get(key) : inTable;
  }

  set(key: K, value: V): void {
    const isFull = this.#table !== undefined || this.#map.size >= this.#mapMax;
    if (isFull && !this.#map.has(key)) (this.#table ??= new HashTable()).set(key, value, 0);
    else this.#map.set(key, value);
  }

  delete(key: K): boolean {
    return this.#map.delete(key) || this.#table?.delete(key) === true;
  }

  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.#table === undefined
      ? this.#map[Symbol.iterator]()
      : this.#mapThenTable(this.#table);
  }

  *keys(): IterableIterator<K> {
    for (const [key] of this) yield key;
  }

  *#mapThenTable(table: HashTable<K, V>): IterableIterator<[K, V]> {
    yield* this.#map;
    for (const [key, value] of table) yield [key, value];
  }
}
