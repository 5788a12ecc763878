/**
 * Numbered entries in chunks that are copied on write. A cursor keeps the chunks as they were, and nothing
 * keeps the cursor: an abandoned one costs a copy of each chunk that is changed afterwards, once.
 */
import { type Cursor, dueInRow, NEVER } from '../map/versioned-entries.ts';

const CHUNK_BITS = 9;
const CHUNK = 2 ** CHUNK_BITS;
const IN_CHUNK = CHUNK - 1;
/** How many words an entry has in its chunk: key, value, version. */
const WORDS = 3;
/** The key where an entry was. */
export const HOLE: unknown = Symbol('hole');

export class EntryChunks<K, V> {
  #items: unknown[][] = [];
  /** Apart from the items, so that a deadline takes 8 bytes; undefined: the chunk never had one. */
  #deadlines: (number[] | undefined)[] = [];
  /** For each chunk, a time before which nothing in it is due. */
  readonly #earliest: number[] = [];
  /** For each chunk, a time from which on all of it is due: a cursor passes it at once. */
  #latest: number[] = [];
  /** For each chunk, how many entries it has: a sweep leaves too many holes to pass one by one. */
  #sizes: number[] = [];
  /** How many cursors were made: so far, when the lists of chunks were copied, and when each chunk was. */
  #cursors = 0;
  #listsCopied = 0;
  readonly #copied: number[] = [];

  get earliest(): number {
    return this.#earliest.reduce((one, other) => Math.min(one, other), NEVER);
  }

  key(entry: number): K {
    return this.#items[entry >> CHUNK_BITS][WORDS * (entry & IN_CHUNK)] as K;
  }

  value(entry: number): V {
    return this.#items[entry >> CHUNK_BITS][WORDS * (entry & IN_CHUNK) + 1] as V;
  }

  version(entry: number): number {
    return this.#items[entry >> CHUNK_BITS][WORDS * (entry & IN_CHUNK) + 2] as number;
  }

  deadline(entry: number): number {
    const deadlines = this.#deadlines[entry >> CHUNK_BITS];
    return deadlines === undefined ? NEVER : deadlines[entry & IN_CHUNK];
  }

  /** The first entry of [from, end) that is no hole, or else `end`. */
  firstFrom(from: number, end: number): number {
    for (let entry = from; entry < end; entry++) {
      if (this.#sizes[entry >> CHUNK_BITS] === 0) entry |= IN_CHUNK;
      else if (this.key(entry) !== HOLE) return entry;
    }
    return end;
  }

  /** Makes an entry in a hole, or right behind the last one. */
  put(entry: number, key: K, value: V, version: number, deadline: number): void {
    const chunk = entry >> CHUNK_BITS;
    if (this.#copied[chunk] !== this.#cursors) this.#copy(chunk);
    const items = this.#items[chunk];
    const fills = items.length === WORDS * IN_CHUNK && (entry & IN_CHUNK) === IN_CHUNK;
    const at = WORDS * (entry & IN_CHUNK);
    if (key === HOLE) this.#sizes[chunk]--;
    else if (at === items.length || items[at] === HOLE) this.#sizes[chunk]++;
    items[at] = key;
    this.change(entry, value, version, deadline);
    // An array that has grown has room to spare, and its copy has none.
    if (fills) this.#items[chunk] = items.slice();
  }

  change(entry: number, value: V, version: number, deadline: number): void {
    const chunk = entry >> CHUNK_BITS;
    if (this.#copied[chunk] !== this.#cursors) this.#copy(chunk);
    const items = this.#items[chunk];
    const at = WORDS * (entry & IN_CHUNK);
    items[at + 1] = value;
    items[at + 2] = version;
    if (deadline === NEVER && this.#deadlines[chunk] === undefined) return;
    if (items.length === WORDS) this.#latest[chunk] = deadline;
    else if (deadline > this.#latest[chunk] && items[at] !== HOLE) this.#latest[chunk] = deadline;
    (this.#deadlines[chunk] ??= new Array<number>(CHUNK).fill(NEVER))[entry & IN_CHUNK] = deadline;
    if (deadline < this.#earliest[chunk]) this.#earliest[chunk] = deadline;
  }

  /** Leaves a hole. */
  erase(entry: number): void {
    this.put(entry, HOLE as K, undefined as V, 0, NEVER);
  }

  /** Releases the chunks above `end`, from where on there are only holes. */
  truncate(end: number): void {
    this.#copyLists();
    const chunks = (end + IN_CHUNK) >> CHUNK_BITS;
    for (const list of [this.#items, this.#deadlines, this.#earliest, this.#latest, this.#copied]) {
      list.length = chunks;
    }
    this.#sizes.length = chunks;
  }

  /** Up to `max` keys that are due at `now`. */
  due(now: number, max: number): K[] {
    const keys: K[] = [];
    for (let chunk = 0; chunk < this.#earliest.length && keys.length < max; chunk++) {
      const deadlines = this.#deadlines[chunk];
      if (deadlines === undefined || this.#earliest[chunk] > now) continue;
      let earliest = NEVER;
      for (let i = 0; i < CHUNK; i++) {
        if (deadlines[i] < earliest) earliest = deadlines[i];
        if (deadlines[i] <= now && keys.length < max) keys.push(this.key(chunk * CHUNK + i));
      }
      this.#earliest[chunk] = earliest;
    }
    return keys;
  }

  /** Over the entries of [start, end) as they are now. */
  cursor<T>(start: number, end: number, keyOf: (key: K) => T): Cursor<T, V> {
    this.#cursors++;
    return new ChunkCursor(
      { items: this.#items, deadlines: this.#deadlines, latest: this.#latest, sizes: this.#sizes },
      start,
      end,
      keyOf,
    );
  }

  /** Makes a chunk that no cursor has: a copy, or a new one at the end. */
  #copy(chunk: number): void {
    this.#copyLists();
    this.#items[chunk] = this.#items[chunk]?.slice() ?? [];
    this.#deadlines[chunk] = this.#deadlines[chunk]?.slice();
    this.#earliest[chunk] ??= NEVER;
    this.#latest[chunk] ??= NEVER;
    this.#sizes[chunk] ??= 0;
    this.#copied[chunk] = this.#cursors;
  }

  #copyLists(): void {
    if (this.#listsCopied === this.#cursors) return;
    this.#listsCopied = this.#cursors;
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
  /** Where the entry is. */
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
      const deadline = deadlines === undefined ? NEVER : deadlines[entry & IN_CHUNK];
      if (deadlines !== undefined && deadline <= now) {
        if (this.#latest[entry >> CHUNK_BITS] <= now) entry |= IN_CHUNK;
        else entry += dueInRow(deadlines, (entry & IN_CHUNK) + 1, 1, now);
        continue;
      }
      const chunk = this.#items[entry >> CHUNK_BITS];
      const at = WORDS * (entry & IN_CHUNK);
      if (chunk[at] === HOLE) {
        if (this.#sizes[entry >> CHUNK_BITS] === 0) entry |= IN_CHUNK;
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
