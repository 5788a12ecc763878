/** An insertion-ordered hash table that grows without long pauses. */

import { EntrySlabs, TOMBSTONE } from './entry-slabs.ts';
import { type Cursor, NEVER } from './versioned-entries.ts';

/**
 * The most keys to store in one native Map. V8 rehashes a growing Map in a single pause, which takes about
 * 10 ms when the Map reaches 2^18 keys. The gain shows in `tangolog bench expiry`, row "load, pause".
 */
export const MAP_MAX = 190_000;
/**
 * The limit for a HashTable's #first once a key is added with a deadline. Expiring keys are added and
 * deleted continually, so V8 rehashes #first and #firstValues repeatedly, and each rehash is a pause that
 * grows with their size. A small #firstValues also offsets the memory that the deadlines need.
 * docs/guides/expiry.md promises both.
 */
const EXPIRING_MAP_MAX = 16_000;
/**
 * A Map of a million keys takes 80 ms to double. Spread over this many Maps, each takes under 1 ms:
 * `tangolog bench expiry`, row "load, pause".
 */
const SHARDS = 256;
/**
 * Compaction, which removes the tombstones, does not start until there are more than this. Otherwise each
 * deletion of the last key would free its slab: `tangolog bench structures`, row "set and delete one key".
 */
const TOMBSTONES_MAX = 64;
/** The entries that each insertion or deletion compacts. Changes stay O(1): docs/guides/objects.md. */
const COMPACTION_STEP = 4;

/**
 * Keys are primitives, compared as in a Map, and iterate in insertion order. Up to `firstMax` keys are in
 * one native Map, #first. Further keys are hashed to SHARDS smaller Maps, which grow separately.
 *
 *   #first, #shards   key ─▶ entry number
 *   #entries          entry number ─▶ key · value · version · deadline, in insertion order
 *
 * Deleting an entry leaves a tombstone. Incremental compaction starts when tombstones outnumber entries.
 * VersionedEntries in versioned-entries.ts documents `earliest`, deadline() and due().
 */
export class HashTable<K, V> implements Iterable<[key: K, value: V, version: number]> {
  /** While this list is set, each change appends its undo step, and compaction is paused. */
  undo: (() => void)[] | undefined;
  #firstMax: number;
  readonly #first = new Map<K, number>();
  /**
   * A second copy of the values of #first. It saves get() the extra cache misses of reading #entries:
   * `tangolog bench object-get --full`, row "get" with 100,000 keys.
   */
  readonly #firstValues = new Map<K, V>();
  /** The keys that did not fit in #first, or undefined if there has never been such a key. */
  #shards: Map<K, number>[] | undefined;
  readonly #entries = new EntrySlabs<K, V>();
  /** All entries below this number are tombstones. */
  #start = 0;
  /** The number of entries, including tombstones. */
  #end = 0;
  #size = 0;
  /**
   * Compaction progress: the entries that were below #compactFrom are now packed below #compactTo.
   * #compactFrom is undefined while no compaction is in progress.
   */
  #compactFrom: number | undefined;
  #compactTo = 0;

  /** @param firstMax The number of keys to store in a single Map, which is fastest to read. */
  constructor(firstMax = 0) {
    this.#firstMax = firstMax;
  }

  get size(): number {
    return this.#size;
  }

  /** The number of entries, including tombstones. Tests use it to check compaction. */
  get entriesAndTombstones(): number {
    return this.#end;
  }

  /** A lower bound for all deadlines. */
  get earliest(): number {
    return this.#size === 0 ? NEVER : this.#entries.earliest;
  }

  has(key: K): boolean {
    return this.#find(key) !== undefined;
  }

  get(key: K): V | undefined {
    const entry = this.#shards?.[shardOf(key)].get(key);
    return entry === undefined ? this.#firstValues.get(key) : this.#entries.value(entry);
  }

  /** Returns the version that was set with the value, or undefined if the key is absent. */
  version(key: K): number | undefined {
    const entry = this.#find(key);
    return entry === undefined ? undefined : this.#entries.version(entry);
  }

  deadline(key: K): number {
    const entry = this.#find(key);
    return entry === undefined ? NEVER : this.#entries.deadline(entry);
  }

  due(now: number, max: number): K[] {
    return this.#entries.due(now, max);
  }

  countDue(now: number): number {
    return this.#entries.countDue(now);
  }

  set(key: K, value: V, version: number, deadline = NEVER): void {
    const inShard = this.#shards?.[shardOf(key)].get(key);
    const entry = inShard ?? this.#first.get(key);
    if (entry === undefined) return this.#add(key, value, version, deadline);
    this.undo?.push(this.#undoStepFor(entry));
    this.#entries.overwrite(entry, value, version, deadline);
    if (inShard === undefined) this.#firstValues.set(key, value);
  }

  delete(key: K): boolean {
    const entry = this.#find(key);
    if (entry === undefined) return false;
    this.undo?.push(this.#undoStepFor(entry));
    this.#remove(key, entry);
    this.#start = this.#entries.firstFrom(this.#start, this.#end);
    this.#compact();
    return true;
  }

  /** Returns a cursor over a snapshot of the entries. It converts each key with `keyOf`. */
  cursor<T>(keyOf: (key: K) => T): Cursor<T, V> {
    return this.#entries.cursor(this.#start, this.#end, keyOf);
  }

  /** Iterates over the entries. The table must not change during the iteration. */
  *[Symbol.iterator](): IterableIterator<[key: K, value: V, version: number]> {
    const entries = this.#entries;
    for (let entry = this.#start; entry < this.#end; entry++) {
      const key = entries.key(entry);
      if (key !== TOMBSTONE) yield [key, entries.value(entry), entries.version(entry)];
    }
  }

  #find(key: K): number | undefined {
    return this.#shards?.[shardOf(key)].get(key) ?? this.#first.get(key);
  }

  #add(key: K, value: V, version: number, deadline: number): void {
    const entry = this.#end++;
    if (deadline !== NEVER) this.#firstMax = Math.min(this.#firstMax, EXPIRING_MAP_MAX);
    // Normalize -0 to 0, as a Map does.
    this.#entries.put(entry, (key === 0 ? 0 : key) as K, value, version, deadline);
    this.#register(key, entry, value);
    this.undo?.push(() => this.#remove(key, --this.#end));
    this.#compact();
  }

  /** Records the entry number of a key, in the first Map if that has capacity and otherwise in a shard. */
  #register(key: K, entry: number, value: V): void {
    const map = this.#first.size < this.#firstMax ? this.#first : this.#ensureShard(key);
    map.set(key, entry);
    // Do not store undefined, so that a TangoSet, which has only keys, leaves #firstValues empty.
    if (map === this.#first && value !== undefined) this.#firstValues.set(key, value);
    this.#size++;
  }

  /** Returns the key's shard, and creates the shards if there are none. */
  #ensureShard(key: K): Map<K, number> {
    this.#shards ??= Array.from({ length: SHARDS }, () => new Map());
    return this.#shards[shardOf(key)];
  }

  #remove(key: K, entry: number): void {
    if (this.#first.delete(key)) this.#firstValues.delete(key);
    else this.#ensureShard(key).delete(key);
    this.#entries.erase(entry);
    this.#size--;
  }

  /** Returns an undo step that restores the entry to its current state. */
  #undoStepFor(entry: number): () => void {
    const entries = this.#entries;
    const key = entries.key(entry);
    const value = entries.value(entry);
    const version = entries.version(entry);
    const deadline = entries.deadline(entry);
    return () => {
      if (entries.key(entry) === TOMBSTONE) this.#register(key, entry, value);
      else if (this.#first.has(key)) this.#firstValues.set(key, value);
      entries.put(entry, key, value, version, deadline);
      this.#start = Math.min(this.#start, entry);
    };
  }

  /** Advances compaction by a few entries. A pass removes all tombstones that existed at its start. */
  #compact(): void {
    if (this.undo !== undefined) return;
    if (this.#compactFrom === undefined) {
      if (this.#end - this.#size <= Math.max(TOMBSTONES_MAX, this.#size)) return;
      this.#compactFrom = this.#start;
      this.#compactTo = 0;
    }
    for (let i = 0; i < COMPACTION_STEP; i++) {
      if (this.#compactFrom === this.#end) {
        this.#compactFrom = undefined;
        this.#end = this.#compactTo;
        this.#start = Math.min(this.#start, this.#end);
        return this.#entries.truncate(this.#end);
      }
      const entry = this.#compactFrom++;
      if (this.#entries.key(entry) !== TOMBSTONE) this.#move(entry, this.#compactTo++);
    }
  }

  /** Moves an entry into the tombstone at `to`. */
  #move(from: number, to: number): void {
    if (from === to) return;
    this.#start = Math.min(this.#start, to);
    const entries = this.#entries;
    const key = entries.key(from);
    entries.put(to, key, entries.value(from), entries.version(from), entries.deadline(from));
    entries.erase(from);
    (this.#first.has(key) ? this.#first : this.#ensureShard(key)).set(key, to);
  }
}

const FNV_PRIME = 0x01000193;
const GOLDEN_RATIO = 0.6180339887498949;
/**
 * Numeric keys are reduced modulo this prime first. Otherwise a large key, such as a time in microseconds,
 * would have no fractional part when multiplied by GOLDEN_RATIO.
 */
const NUMBER_MODULUS = 1_048_583;

/** Returns the index of a key's shard. An uneven distribution only makes growth pauses longer. */
export function shardOf(key: unknown): number {
  // Fibonacci hashing. It gives shard 0 for -0, NaN and the infinities.
  if (typeof key === 'number')
    return (Math.abs(((key % NUMBER_MODULUS) * GOLDEN_RATIO) % 1) * SHARDS) | 0;
  const text = typeof key === 'string' ? key : String(key);
  let hash = text.length;
  // FNV-1a over every second character, starting from the last. That distributes keys well enough, and is
  // faster: `tangolog bench structures`, row "sharded map".
  for (let i = text.length - 1; i >= 0; i -= 2)
    hash = Math.imul(hash ^ text.charCodeAt(i), FNV_PRIME);
  return (hash ^ (hash >>> 16)) & (SHARDS - 1);
}
