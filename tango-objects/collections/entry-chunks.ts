/**
 * The entries of a HashTable, addressed by number and stored in copy-on-write chunks of CHUNK_SIZE entries.
 * A deleted entry remains as a hole. (These chunks and holes are unrelated to those of the log.)
 * map/versioned-entries.ts defines "version", "deadline" and "due".
 *
 * A cursor refers to the chunks as they were when it was created. Cursors are not tracked and need not be
 * closed: an abandoned cursor only causes one copy of each chunk that is modified later.
 */
import { type Cursor, countConsecutiveDue, NEVER } from '../map/versioned-entries.ts';

const CHUNK_BITS = 9;
const CHUNK_SIZE = 2 ** CHUNK_BITS;
const OFFSET_MASK = CHUNK_SIZE - 1;
/** The number of array slots per entry in a chunk: key, value and version. */
const SLOTS_PER_ENTRY = 3;
/** The key that marks a deleted entry. */
export const HOLE: unknown = Symbol('hole');

export class EntryChunks<K, V> {
  /** For each chunk, the keys, values and versions of its entries, interleaved. */
  #items: unknown[][] = [];
  /**
   * For each chunk, its deadlines, or undefined if none of its entries ever had a deadline. They are
   * separate from #items so that V8 stores them as unboxed 8-byte doubles.
   */
  #deadlines: (number[] | undefined)[] = [];
  /** For each chunk, a lower bound for its deadlines. */
  readonly #earliest: number[] = [];
  /** For each chunk, an upper bound for its deadlines. After that time, a cursor skips the whole chunk. */
  #latest: number[] = [];
  /** For each chunk, the number of entries that are not holes. Scans use it to skip empty chunks. */
  #sizes: number[] = [];
  /**
   * The copy-on-write generation, which each new cursor increments. #listsGeneration is its value when the
   * ChunkLists were last copied, and #chunkGenerations has its value when each chunk was last copied.
   * Anything from an older generation may be shared with a cursor, and must be copied before a write.
   */
  #generation = 0;
  #listsGeneration = 0;
  readonly #chunkGenerations: number[] = [];

  /** A lower bound for all deadlines. */
  get earliest(): number {
    return this.#earliest.reduce((one, other) => Math.min(one, other), NEVER);
  }

  key(entry: number): K {
    return this.#items[entry >> CHUNK_BITS][SLOTS_PER_ENTRY * (entry & OFFSET_MASK)] as K;
  }

  value(entry: number): V {
    return this.#items[entry >> CHUNK_BITS][SLOTS_PER_ENTRY * (entry & OFFSET_MASK) + 1] as V;
  }

  version(entry: number): number {
    return this.#items[entry >> CHUNK_BITS][SLOTS_PER_ENTRY * (entry & OFFSET_MASK) + 2] as number;
  }

  deadline(entry: number): number {
    const deadlines = this.#deadlines[entry >> CHUNK_BITS];
    return deadlines === undefined ? NEVER : deadlines[entry & OFFSET_MASK];
  }

  /** Returns the first entry in [from, end) that is not a hole, or `end` if there is none. */
  firstFrom(from: number, end: number): number {
    for (let entry = from; entry < end; entry++) {
      // `entry |= OFFSET_MASK` moves to the chunk's last entry, so the loop continues with the next chunk.
      if (this.#sizes[entry >> CHUNK_BITS] === 0) entry |= OFFSET_MASK;
      else if (this.key(entry) !== HOLE) return entry;
    }
    return end;
  }

  /**
   * Writes an entry, including its key. `entry` may also be a hole or the slot right after the last entry.
   */
  put(entry: number, key: K, value: V, version: number, deadline: number): void {
    const chunk = entry >> CHUNK_BITS;
    if (this.#chunkGenerations[chunk] !== this.#generation) this.#makeWritable(chunk);
    const items = this.#items[chunk];
    const becomesFull =
      items.length === SLOTS_PER_ENTRY * OFFSET_MASK && (entry & OFFSET_MASK) === OFFSET_MASK;
    const at = SLOTS_PER_ENTRY * (entry & OFFSET_MASK);
    if (key === HOLE) this.#sizes[chunk]--;
    else if (at === items.length || items[at] === HOLE) this.#sizes[chunk]++;
    items[at] = key;
    this.overwrite(entry, value, version, deadline);
    // Copy a chunk that has just become full, to drop the spare capacity that the array gained as it grew.
    if (becomesFull) this.#items[chunk] = items.slice();
  }

  /** Replaces an entry's value, version and deadline, but not its key. */
  overwrite(entry: number, value: V, version: number, deadline: number): void {
    const chunk = entry >> CHUNK_BITS;
    if (this.#chunkGenerations[chunk] !== this.#generation) this.#makeWritable(chunk);
    const items = this.#items[chunk];
    const at = SLOTS_PER_ENTRY * (entry & OFFSET_MASK);
    items[at + 1] = value;
    items[at + 2] = version;
    if (deadline === NEVER && this.#deadlines[chunk] === undefined) return;
    // #latest starts as NEVER, and can be lowered only while this is the chunk's only entry.
    if (items.length === SLOTS_PER_ENTRY) this.#latest[chunk] = deadline;
    else if (deadline > this.#latest[chunk] && items[at] !== HOLE) this.#latest[chunk] = deadline;
    (this.#deadlines[chunk] ??= new Array<number>(CHUNK_SIZE).fill(NEVER))[entry & OFFSET_MASK] =
      deadline;
    if (deadline < this.#earliest[chunk]) this.#earliest[chunk] = deadline;
  }

  /** Replaces an entry with a hole. */
  erase(entry: number): void {
    this.put(entry, HOLE as K, undefined as V, 0, NEVER);
  }

  /** Frees the chunks that start at or after `end`. There must be only holes from `end` on. */
  truncate(end: number): void {
    this.#makeListsWritable();
    const chunks = (end + OFFSET_MASK) >> CHUNK_BITS;
    for (const list of [
      this.#items,
      this.#deadlines,
      this.#earliest,
      this.#latest,
      this.#chunkGenerations,
    ]) {
      list.length = chunks;
    }
    this.#sizes.length = chunks;
  }

  /** Returns up to `max` keys that are due at `now`, and corrects #earliest for the chunks that it scans. */
  due(now: number, max: number): K[] {
    const keys: K[] = [];
    for (let chunk = 0; chunk < this.#earliest.length && keys.length < max; chunk++) {
      const deadlines = this.#deadlines[chunk];
      if (deadlines === undefined || this.#earliest[chunk] > now) continue;
      let earliest = NEVER;
      for (let i = 0; i < CHUNK_SIZE; i++) {
        if (deadlines[i] < earliest) earliest = deadlines[i];
        if (deadlines[i] <= now && keys.length < max) keys.push(this.key(chunk * CHUNK_SIZE + i));
      }
      this.#earliest[chunk] = earliest;
    }
    return keys;
  }

  /** Returns a cursor over a snapshot of the entries in [start, end). */
  cursor<T>(start: number, end: number, keyOf: (key: K) => T): Cursor<T, V> {
    this.#generation++;
    return new ChunkCursor(
      { items: this.#items, deadlines: this.#deadlines, latest: this.#latest, sizes: this.#sizes },
      start,
      end,
      keyOf,
    );
  }

  /** Makes a chunk writable by copying it, or by creating it if it is new, so that no cursor shares it. */
  #makeWritable(chunk: number): void {
    this.#makeListsWritable();
    this.#items[chunk] = this.#items[chunk]?.slice() ?? [];
    this.#deadlines[chunk] = this.#deadlines[chunk]?.slice();
    this.#earliest[chunk] ??= NEVER;
    this.#latest[chunk] ??= NEVER;
    this.#sizes[chunk] ??= 0;
    this.#chunkGenerations[chunk] = this.#generation;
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

/** The lists of an EntryChunks when a cursor is created. Each list has one element per chunk. */
interface ChunkLists {
  readonly items: readonly unknown[][];
  readonly deadlines: readonly (number[] | undefined)[];
  readonly latest: readonly number[];
  readonly sizes: readonly number[];
}

class ChunkCursor<K, T, V> implements Cursor<T, V> {
  deadline = NEVER;
  readonly #items: readonly unknown[][];
  readonly #deadlines: readonly (number[] | undefined)[];
  readonly #latest: readonly number[];
  readonly #sizes: readonly number[];
  readonly #end: number;
  readonly #keyOf: (key: K) => T;
  #next: number;
  /** The chunk of the current entry, and the index of the entry's key in that chunk. */
  #chunk: readonly unknown[] = [];
  #at = 0;

  constructor(
    { items, deadlines, latest, sizes }: ChunkLists,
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
    return this.#keyOf(this.#chunk[this.#at] as K);
  }

  get value(): V {
    return this.#chunk[this.#at + 1] as V;
  }

  get version(): number {
    return this.#chunk[this.#at + 2] as number;
  }

  advance(now: number): boolean {
    const end = this.#end;
    for (let entry = this.#next; entry < end; entry++) {
      const deadlines = this.#deadlines[entry >> CHUNK_BITS];
      const deadline = deadlines === undefined ? NEVER : deadlines[entry & OFFSET_MASK];
      if (deadlines !== undefined && deadline <= now) {
        if (this.#latest[entry >> CHUNK_BITS] <= now) entry |= OFFSET_MASK;
        else entry += countConsecutiveDue(deadlines, (entry & OFFSET_MASK) + 1, 1, now);
        continue;
      }
      const chunk = this.#items[entry >> CHUNK_BITS];
      const at = SLOTS_PER_ENTRY * (entry & OFFSET_MASK);
      if (chunk[at] === HOLE) {
        if (this.#sizes[entry >> CHUNK_BITS] === 0) entry |= OFFSET_MASK;
        continue;
      }
      this.#chunk = chunk;
      this.#at = at;
      this.#next = entry + 1;
      this.deadline = deadline;
      return true;
    }
    this.#next = end;
    return false;
  }
}
