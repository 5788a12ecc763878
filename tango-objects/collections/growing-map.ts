/** A Map of any size, for indexes. Unlike a KeyedMap it has no trials or cursors, and is small when empty. */
import { HashTable, MAP_MAX } from './hash-table.ts';

/** With this many times fewer entries, they are all in the Map again. */
const SHRUNK = 8;

/**
 * A map that can grow without pauses: a Map of a million entries takes 80 ms to double. Up to `mapMax`
 * entries it is a Map, which is the fastest to read; later ones are in a table.
 *
 * Keys are primitives. Iteration is in the order in which keys were first set; the map must not be changed
 * meanwhile.
 */
export class GrowingMap<K, V> implements Iterable<[K, V]> {
  readonly #mapMax: number;
  readonly #map = new Map<K, V>();
  /** The entries that were set after all those in the map. undefined: there are none. */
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
    const later = this.#table?.get(key);
    return later === undefined ? this.#map.get(key) : later;
  }

  set(key: K, value: V): void {
    const isFull = this.#table !== undefined || this.#map.size >= this.#mapMax;
    if (isFull && !this.#map.has(key)) (this.#table ??= new HashTable()).set(key, value, 0);
    else this.#map.set(key, value);
  }

  delete(key: K): boolean {
    const isDeleted = this.#map.delete(key) || this.#table?.delete(key) === true;
    if (this.#table !== undefined && this.size * SHRUNK < this.#mapMax) {
      for (const [one, value] of this.#table) this.#map.set(one, value);
      this.#table = undefined;
    }
    return isDeleted;
  }

  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.#table === undefined ? this.#map[Symbol.iterator]() : this.#both(this.#table);
  }

  *keys(): IterableIterator<K> {
    for (const [key] of this) yield key;
  }

  *#both(table: HashTable<K, V>): IterableIterator<[K, V]> {
    yield* this.#map;
    for (const [key, value] of table) yield [key, value];
  }
}
