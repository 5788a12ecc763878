/** A hash table of any size that never stops its thread to grow. */

import { type Cursor, NEVER } from '../map/versioned-entries.ts';
import { EntryChunks, HOLE } from './entry-chunks.ts';

/** A Map would have to grow at 2^18 entries, which takes ten milliseconds. */
export const MAP_MAX = 190_000;
/**
 * Instead, once a key comes with a deadline. Such keys come and go, so the first two Maps are rebuilt again
 * and again, in one pause. And the memory of the second one pays for a million deadlines.
 */
const EXPIRING_MAP_MAX = 16_000;
/** A Map of a million keys takes 80 ms to double; one of so many that share them, less than a millisecond. */
const SHARDS = 256;
/** So few holes are not worth a pass. */
const HOLES_MAX = 64;
/** How many entries are looked at with each change while the table is compacted. */
const COMPACTED_AT_ONCE = 4;

/**
 * Keys are primitives, equal as in a Map, and in the order in which they were first set.
 *
 *   first, shards   key ─▶ number of its entry
 *   entries         key · value · version · deadline, in order; with holes, of which there are never more
 *                   than entries for long
 */
export class HashTable<K, V> implements Iterable<[key: K, value: V, version: number]> {
  /** While there is this list, each change adds the step that takes it back, and no entry moves. */
  undo: (() => void)[] | undefined;
  #firstMax: number;
  readonly #first = new Map<K, number>();
  /** The values of those keys once more: a read by number misses the cache twice. */
  readonly #firstValues = new Map<K, V>();
  /** undefined: all keys are in the first Map. */
  #shards: Map<K, number>[] | undefined;
  readonly #entries = new EntryChunks<K, V>();
  /** Below this there are only holes. */
  #start = 0;
  /** How many entries and holes there are. */
  #end = 0;
  #size = 0;
  /** While the table is compacted: what was below `#from` is now below `#to`. undefined: it is not. */
  #from: number | undefined;
  #to = 0;

  /** `firstMax`: so many keys are in one Map, which is the fastest to read. */
  constructor(firstMax = 0) {
    this.#firstMax = firstMax;
  }

  get size(): number {
    return this.#size;
  }

  /** How many places are in use. */
  get entriesAndHoles(): number {
    return this.#end;
  }

  /** This, deadline() and due(): see VersionedEntries. */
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

  /** The version that was set with the value; undefined: the key is absent. */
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

  set(key: K, value: V, version: number, deadline = NEVER): void {
    const inShard = this.#shards?.[shardOf(key)].get(key);
    const entry = inShard ?? this.#first.get(key);
    if (entry === undefined) return this.#add(key, value, version, deadline);
    this.undo?.push(this.#restorer(entry));
    this.#entries.change(entry, value, version, deadline);
    if (inShard === undefined) this.#firstValues.set(key, value);
  }

  delete(key: K): boolean {
    const entry = this.#find(key);
    if (entry === undefined) return false;
    this.undo?.push(this.#restorer(entry));
    this.#remove(key, entry);
    this.#start = this.#entries.firstFrom(this.#start, this.#end);
    this.#compact();
    return true;
  }

  /** Over the entries as they are now, with what `keyOf` makes of their keys. */
  cursor<T>(keyOf: (key: K) => T): Cursor<T, V> {
    return this.#entries.cursor(this.#start, this.#end, keyOf);
  }

  /** The table must not be changed meanwhile. */
  *[Symbol.iterator](): IterableIterator<[key: K, value: V, version: number]> {
    const entries = this.#entries;
    for (let entry = this.#start; entry < this.#end; entry++) {
      const key = entries.key(entry);
      if (key !== HOLE) yield [key, entries.value(entry), entries.version(entry)];
    }
  }

  #find(key: K): number | undefined {
    return this.#shards?.[shardOf(key)].get(key) ?? this.#first.get(key);
  }

  #add(key: K, value: V, version: number, deadline: number): void {
    const entry = this.#end++;
    if (deadline !== NEVER) this.#firstMax = Math.min(this.#firstMax, EXPIRING_MAP_MAX);
    // As a Map keeps -0.
    this.#entries.put(entry, (key === 0 ? 0 : key) as K, value, version, deadline);
    this.#file(key, entry, value);
    this.undo?.push(() => this.#remove(key, --this.#end));
    this.#compact();
  }

  /** Records the entry number of a key, in the first Map if that has capacity and otherwise in a shard. */
  #file(key: K, entry: number, value: V): void {
    const map = this.#first.size < this.#firstMax ? this.#first : this.#shardOf(key);
    map.set(key, entry);
    // A set has no values, and needs no room for them.
    if (map === this.#first && value !== undefined) this.#firstValues.set(key, value);
    this.#size++;
  }

  #shardOf(key: K): Map<K, number> {
    this.#shards ??= Array.from({ length: SHARDS }, () => new Map());
    return this.#shards[shardOf(key)];
  }

  #remove(key: K, entry: number): void {
    if (this.#first.delete(key)) this.#firstValues.delete(key);
    else this.#shardOf(key).delete(key);
    this.#entries.erase(entry);
    this.#size--;
    // Not at the very limit, where the next key would need them again.
    if (this.#size === this.#first.size && this.#size < this.#firstMax / 2)
      this.#shards = undefined;
  }

  /** The step that makes the entry again what it is now. */
  #restorer(entry: number): () => void {
    const entries = this.#entries;
    const key = entries.key(entry);
    const value = entries.value(entry);
    const version = entries.version(entry);
    const deadline = entries.deadline(entry);
    return () => {
      if (entries.key(entry) === HOLE) this.#file(key, entry, value);
      else if (this.#first.has(key)) this.#firstValues.set(key, value);
      entries.put(entry, key, value, version, deadline);
      this.#start = Math.min(this.#start, entry);
    };
  }

  /** Takes a few steps of a pass that leaves no holes except those made meanwhile. */
  #compact(): void {
    if (this.undo !== undefined) return;
    if (this.#from === undefined) {
      if (this.#end - this.#size <= Math.max(HOLES_MAX, this.#size)) return;
      this.#from = this.#start;
      this.#to = 0;
    }
    for (let i = 0; i < COMPACTED_AT_ONCE; i++) {
      if (this.#from === this.#end) {
        this.#from = undefined;
        this.#end = this.#to;
        this.#start = Math.min(this.#start, this.#end);
        return this.#entries.truncate(this.#end);
      }
      const entry = this.#from++;
      if (this.#entries.key(entry) !== HOLE) this.#move(entry, this.#to++);
    }
  }

  /** Moves the entry to a hole, or leaves it where it is. */
  #move(from: number, to: number): void {
    if (from === to) return;
    this.#start = Math.min(this.#start, to);
    const entries = this.#entries;
    const key = entries.key(from);
    entries.put(to, key, entries.value(from), entries.version(from), entries.deadline(from));
    entries.erase(from);
    (this.#first.has(key) ? this.#first : this.#shardOf(key)).set(key, to);
  }
}

const PRIME = 0x01000193;
const GOLDEN_RATIO = 0.6180339887498949;
/** A prime: a product of larger numbers, such as times in microseconds, would have no fraction left. */
const NUMBERS = 1_048_583;

/** The number of the Map that has the key. If keys are spread unevenly, growing takes longer: that is all. */
export function shardOf(key: unknown): number {
  // Also 0 for -0, NaN and infinity.
  if (typeof key === 'number') return (Math.abs(((key % NUMBERS) * GOLDEN_RATIO) % 1) * SHARDS) | 0;
  const text = typeof key === 'string' ? key : String(key);
  let hash = text.length;
  // Half of the text is enough (FNV-1a): its last character, and every second one before that.
  for (let i = text.length - 1; i >= 0; i -= 2) hash = Math.imul(hash ^ text.charCodeAt(i), PRIME);
  return (hash ^ (hash >>> 16)) & (SHARDS - 1);
}
