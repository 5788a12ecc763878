/** What the views of objects are kept in: a Map of any size. */
import { HashTable, MAP_MAX } from './hash-table.ts';

/** With this many times fewer entries, they are all in the Map again. */
const SHRUNK = 8;
/** The version of entries that were set without one. */
const NO_VERSION = 0;

/**
 * A map that can grow without pauses: a Map of a million entries takes 80 ms to double. Up to `mapMax`
 * entries it is a Map, which is the fastest to read; later ones are in a table.
 *
 * Keys are primitives. Beside its value, each has a number, its version. Iteration is in the order in which
 * keys were first set; the map must not be changed meanwhile.
 */
export class GrowingMap<K, V> implements Iterable<[K, V]> {
  readonly #mapMax: number;
  #map = new Map<K, V>();
  /** The versions other than NO_VERSION; kept apart, since most reads want the value alone. */
  #versions: Map<K, number> | undefined;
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

  /** undefined: the key is absent. */
  version(key: K): number | undefined {
    if (this.#map.has(key)) return this.#versions?.get(key) ?? NO_VERSION;
    return this.#table?.version(key);
  }

  set(key: K, value: V, version = NO_VERSION): this {
    const isFull = this.#table !== undefined || this.#map.size >= this.#mapMax;
    if (isFull && !this.#map.has(key)) {
      this.#table ??= new HashTable();
      this.#table.set(key, value, version);
      return this;
    }
    this.#map.set(key, value);
    if (version === NO_VERSION) this.#versions?.delete(key);
    else {
      this.#versions ??= new Map();
      this.#versions.set(key, version);
    }
    return this;
  }

  delete(key: K): boolean {
    this.#versions?.delete(key);
    const isDeleted = this.#map.delete(key) || this.#table?.delete(key) === true;
    if (this.#table !== undefined && this.size * SHRUNK < this.#mapMax) {
      const left = [...this.versioned()];
      this.clear();
      for (const [one, value, version] of left) this.set(one, value, version);
    }
    return isDeleted;
  }

  clear(): void {
    this.#map = new Map();
    this.#versions = undefined;
    this.#table = undefined;
  }

  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.#table === undefined ? this.#map[Symbol.iterator]() : this.#both(this.#table);
  }

  *keys(): IterableIterator<K> {
    for (const [key] of this) yield key;
  }

  /** Entries with their versions. */
  *versioned(): IterableIterator<[key: K, value: V, version: number]> {
    for (const [key, value] of this.#map) {
      yield [key, value, this.#versions?.get(key) ?? NO_VERSION];
    }
    if (this.#table !== undefined) yield* this.#table;
  }

  *#both(table: HashTable<K, V>): IterableIterator<[K, V]> {
    yield* this.#map;
    for (const [key, value] of table) yield [key, value];
  }
}
