/**
 * The entries of a HashTable, addressed by number and stored in copy-on-write slabs of SLAB_SIZE entries.
 * A deleted entry remains as a tombstone.
 * versioned-entries.ts defines "version", "deadline" and "due".
 *
 * A cursor refers to the slabs as they were when it was created. Cursors are not tracked and need not be
 * closed: an abandoned cursor only causes one copy of each slab that is modified later.
 * docs/internals/life-cycles.md promises that frozen views copy only what changes.
 */
import { type Cursor, NEVER } from './versioned-entries.ts';

const SLAB_BITS = 9;
const SLAB_SIZE = 2 ** SLAB_BITS;
const OFFSET_MASK = SLAB_SIZE - 1;
/** The number of array slots per entry in a slab: key, value and version. */
const SLOTS_PER_ENTRY = 3;
/** The key that marks a deleted entry. */
export const TOMBSTONE: unknown = Symbol('tombstone');

export class EntrySlabs<K, V> {
  /** For each slab, the keys, values and versions of its entries, interleaved. */
  #items: unknown[][] = [];
  /**
   * For each slab, its deadlines, or undefined if none of its entries ever had a deadline. They are
   * separate from #items so that V8 stores them as unboxed 8-byte doubles.
   */
  #deadlines: (number[] | undefined)[] = [];
  /** For each slab, a lower bound for its deadlines. */
  readonly #earliest: number[] = [];
  /**
   * For each slab, an upper bound for its deadlines. After that time, a cursor skips the whole slab:
   * `tangolog bench expiry`, row "first read of a backlog".
   */
  #latest: number[] = [];
  /**
   * For each slab, the number of entries that are not tombstones. Scans skip empty slabs, so that an
   * iteration costs O(1) per entry, as entries() promises.
   */
  #sizes: number[] = [];
  /**
   * The copy-on-write generation, which each new cursor increments. #listsGeneration is its value when the
   * SlabLists were last copied, and #slabGenerations has its value when each slab was last copied.
   * Anything from an older generation may be shared with a cursor, and must be copied before a write.
   */
  #generation = 0;
  #listsGeneration = 0;
  readonly #slabGenerations: number[] = [];

  /** A lower bound for all deadlines. */
  get earliest(): number {
    return this.#earliest.reduce((one, other) => Math.min(one, other), NEVER);
  }

  key(entry: number): K {
    return this.#items[entry >> SLAB_BITS][SLOTS_PER_ENTRY * (entry & OFFSET_MASK)] as K;
  }

  value(entry: number): V {
    return this.#items[entry >> SLAB_BITS][SLOTS_PER_ENTRY * (entry & OFFSET_MASK) + 1] as V;
  }

  version(entry: number): number {
    return this.#items[entry >> SLAB_BITS][SLOTS_PER_ENTRY * (entry & OFFSET_MASK) + 2] as number;
  }

  deadline(entry: number): number {
    const deadlines = this.#deadlines[entry >> SLAB_BITS];
    return deadlines === undefined ? NEVER : deadlines[entry & OFFSET_MASK];
  }

  /** Returns the first entry in [from, end) that is not a tombstone, or `end` if there is none. */
  firstFrom(from: number, end: number): number {
    for (let entry = from; entry < end; entry++) {
      // `entry |= OFFSET_MASK` moves to the slab's last entry, so the loop continues with the next slab.
      if (this.#sizes[entry >> SLAB_BITS] === 0) entry |= OFFSET_MASK;
      else if (this.key(entry) !== TOMBSTONE) return entry;
    }
    return end;
  }

  /**
   * Writes an entry, including its key. `entry` may also be a tombstone or the slot after the last entry.
   */
  put(entry: number, key: K, value: V, version: number, deadline: number): void {
    const slab = entry >> SLAB_BITS;
    if (this.#slabGenerations[slab] !== this.#generation) this.#makeWritable(slab);
    const items = this.#items[slab];
    const at = SLOTS_PER_ENTRY * (entry & OFFSET_MASK);
    if (key === TOMBSTONE) this.#sizes[slab]--;
    else if (at === items.length || items[at] === TOMBSTONE) this.#sizes[slab]++;
    items[at] = key;
    this.overwrite(entry, value, version, deadline);
  }

  /** Replaces an entry's value, version and deadline, but not its key. */
  overwrite(entry: number, value: V, version: number, deadline: number): void {
    const slab = entry >> SLAB_BITS;
    if (this.#slabGenerations[slab] !== this.#generation) this.#makeWritable(slab);
    const items = this.#items[slab];
    const at = SLOTS_PER_ENTRY * (entry & OFFSET_MASK);
    items[at + 1] = value;
    items[at + 2] = version;
    if (deadline === NEVER && this.#deadlines[slab] === undefined) return;
    // #latest starts as NEVER, and can be lowered only while this is the slab's only entry.
    if (items.length === SLOTS_PER_ENTRY) this.#latest[slab] = deadline;
    else if (deadline > this.#latest[slab] && items[at] !== TOMBSTONE)
      this.#latest[slab] = deadline;
    (this.#deadlines[slab] ??= new Array<number>(SLAB_SIZE).fill(NEVER))[entry & OFFSET_MASK] =
      deadline;
    if (deadline < this.#earliest[slab]) this.#earliest[slab] = deadline;
  }

  /** Replaces an entry with a tombstone. */
  erase(entry: number): void {
    this.put(entry, TOMBSTONE as K, undefined as V, 0, NEVER);
  }

  /** Frees the slabs that start at or after `end`. There must be only tombstones from `end` on. */
  truncate(end: number): void {
    this.#makeListsWritable();
    const slabs = (end + OFFSET_MASK) >> SLAB_BITS;
    for (const list of [
      this.#items,
      this.#deadlines,
      this.#earliest,
      this.#latest,
      this.#slabGenerations,
    ]) {
      list.length = slabs;
    }
    this.#sizes.length = slabs;
  }

  /** Returns up to `max` keys that are due at `now`, and corrects #earliest for the slabs that it scans. */
  due(now: number, max: number): K[] {
    const keys: K[] = [];
    for (let slab = 0; slab < this.#earliest.length && keys.length < max; slab++) {
      const deadlines = this.#deadlines[slab];
      if (deadlines === undefined || this.#earliest[slab] > now) continue;
      let earliest = NEVER;
      for (let i = 0; i < SLAB_SIZE; i++) {
        if (deadlines[i] < earliest) earliest = deadlines[i];
        if (deadlines[i] <= now && keys.length < max) keys.push(this.key(slab * SLAB_SIZE + i));
      }
      this.#earliest[slab] = earliest;
    }
    return keys;
  }

  countDue(now: number): number {
    let count = 0;
    for (const [slab, deadlines] of this.#deadlines.entries()) {
      if (deadlines === undefined || this.#earliest[slab] > now) continue;
      for (let i = 0; i < SLAB_SIZE; i++) if (deadlines[i] <= now) count++;
    }
    return count;
  }

  /** Returns a cursor over a snapshot of the entries in [start, end). */
  cursor<T>(start: number, end: number, keyOf: (key: K) => T): Cursor<T, V> {
    this.#generation++;
    return new SlabCursor(
      { items: this.#items, deadlines: this.#deadlines, latest: this.#latest, sizes: this.#sizes },
      start,
      end,
      keyOf,
    );
  }

  /** Makes a slab writable by copying it, or by creating it if it is new, so that no cursor shares it. */
  #makeWritable(slab: number): void {
    this.#makeListsWritable();
    this.#items[slab] = this.#items[slab]?.slice() ?? [];
    this.#deadlines[slab] = this.#deadlines[slab]?.slice();
    this.#earliest[slab] ??= NEVER;
    this.#latest[slab] ??= NEVER;
    this.#sizes[slab] ??= 0;
    this.#slabGenerations[slab] = this.#generation;
  }

  #makeListsWritable(): void {
    if (this.#listsGeneration === this.#generation) return;
    this.#listsGeneration = this.#generation;
    this.#items = this.#items.slice();
    this.#deadlines = this.#deadlines.slice();
    this.#latest = this.#latest.slice();
    this.#sizes = this.#sizes.slice();
  }
}

/** The lists of an EntrySlabs when a cursor is created. Each list has one element per slab. */
interface SlabLists {
  readonly items: readonly unknown[][];
  readonly deadlines: readonly (number[] | undefined)[];
  readonly latest: readonly number[];
  readonly sizes: readonly number[];
}

class SlabCursor<K, T, V> implements Cursor<T, V> {
  deadline = NEVER;
  readonly #items: readonly unknown[][];
  readonly #deadlines: readonly (number[] | undefined)[];
  readonly #latest: readonly number[];
  readonly #sizes: readonly number[];
  readonly #end: number;
  readonly #keyOf: (key: K) => T;
  #next: number;
  /** The slab of the current entry, and the index of the entry's key in that slab. */
  #slab: readonly unknown[] = [];
  #at = 0;

  constructor(
    { items, deadlines, latest, sizes }: SlabLists,
    start: number,
    end: number,
    keyOf: (key: K) => T,
  ) {
    this.#items = items;
    this.#deadlines = deadlines;
    this.#latest = latest;
    this.#sizes = sizes;
    this.#next = start;
    this.#end = end;
    this.#keyOf = keyOf;
  }

  get key(): T {
    return this.#keyOf(this.#slab[this.#at] as K);
  }

  get value(): V {
    return this.#slab[this.#at + 1] as V;
  }

  get version(): number {
    return this.#slab[this.#at + 2] as number;
  }

  advance(now: number): boolean {
    const end = this.#end;
    for (let entry = this.#next; entry < end; entry++) {
      const deadlines = this.#deadlines[entry >> SLAB_BITS];
      const deadline = deadlines === undefined ? NEVER : deadlines[entry & OFFSET_MASK];
      if (deadlines !== undefined && deadline <= now) {
        if (this.#latest[entry >> SLAB_BITS] <= now) entry |= OFFSET_MASK;
        continue;
      }
      const slab = this.#items[entry >> SLAB_BITS];
      const at = SLOTS_PER_ENTRY * (entry & OFFSET_MASK);
      if (slab[at] === TOMBSTONE) {
        if (this.#sizes[entry >> SLAB_BITS] === 0) entry |= OFFSET_MASK;
        continue;
      }
      this.#slab = slab;
      this.#at = at;
      this.#next = entry + 1;
      this.deadline = deadline;
      return true;
    }
    this.#next = end;
    return false;
  }
}
