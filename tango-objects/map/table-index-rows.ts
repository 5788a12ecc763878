/**
 * Builds the immutable part of an index on a table, in short steps. The result consists of typed arrays,
 * about 22 bytes per row. The index values are in memory only while the rows are being sorted.
 *
 * Rows are numbered in the order of their entries, and a row's rank is its position in sorted order:
 *
 *   rank 0                              unsortableFrom                   failedFrom
 *   │ by index value, then by entry     │ values that cannot be sorted   │ the index function threw │
 */
import { encodeKey, type ObjectKey } from '../../runtime/objects/values/object-key.ts';
import { compareKeys } from '../collections/key-order.ts';
import type { NumberedEntries } from '../tables/table-access.ts';
import { FAILED, orderedResult, resultsOf } from './index-values.ts';
import type { IndexDefinition } from './map-options.ts';
import { BEFORE_ALL_DEADLINES, NEVER } from './versioned-entries.ts';

/** A table, and the function that converts its stored values for the index functions. */
export interface IndexedTable<V> {
  readonly entries: NumberedEntries;
  decode(stored: unknown): V;
}

export interface TableIndexRows {
  /** The entry number of each row, in ascending order. */
  readonly entries: Uint32Array;
  /** The hash of each row's encoded index value. */
  readonly hashes: Uint32Array;
  /** The first row of each hash bucket, or NO_ROW. The length is a power of two. */
  readonly buckets: Int32Array;
  /** The next higher row in the same bucket, or NO_ROW. */
  readonly next: Int32Array;
  /** The row at each rank. */
  readonly sorted: Uint32Array;
  /** The rank of each row. Rows of one entry whose values compare equal share a rank. */
  readonly ranks: Uint32Array;
  readonly unsortableFrom: number;
  readonly failedFrom: number;
  /** The earliest and the latest deadline in each block of BLOCK_RANKS ranks. */
  readonly earliest: Float64Array;
  readonly latest: Float64Array;
}

export const NO_ROW = -1;
/** A range skips whole blocks that are due or not due, so that it is O(log n), as range() promises. */
export const BLOCK_RANKS = 256;

/** The work in one step: entries to index, and rows to move. table-index.test.ts requires short steps. */
const STEP_ENTRIES_MAX = 32;
const STEP_ROWS_MAX = 2048;
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

type Steps<T> = Generator<void, T, void>;

/** Builds the rows of each index. Every entry is decoded once, however many indexes there are. */
export function* buildIndexRows<K, V>(
  table: IndexedTable<V>,
  definitions: readonly IndexDefinition<K, V>[],
): Steps<TableIndexRows[]> {
  const { entries } = table;
  const collectors = definitions.map((definition) => new RowCollector(table, definition));
  let hasDeadlines = false;
  for (let entry = 0; entry < entries.size; entry++) {
    const key = entries.key(entry) as K;
    const stored = entries.value(entry);
    hasDeadlines ||= entries.deadline(entry) !== NEVER;
    for (const collector of collectors) collector.add(entry, key, stored);
    if (entry % STEP_ENTRIES_MAX === 0) yield;
  }
  const built: TableIndexRows[] = [];
  // Remove each collector from the list, so that its values can be freed as soon as it has finished.
  while (collectors.length > 0) built.push(yield* collectors.shift()!.finish(hasDeadlines));
  return built;
}

/** Returns the FNV-1a hash of an encoded index value, with the high bits mixed into the low bits. */
export function hashOf(indexValue: ObjectKey): number {
  let hash = FNV_OFFSET;
  for (let i = 0; i < indexValue.length; i++)
    hash = Math.imul(hash ^ indexValue.charCodeAt(i), FNV_PRIME);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** Collects the rows of one index. */
class RowCollector<K, V> {
  readonly #table: IndexedTable<V>;
  readonly #definition: IndexDefinition<K, V>;
  readonly #entries = new NumberList();
  readonly #hashes = new NumberList();
  /** The normalized index value of each row, or undefined if the row cannot be sorted. */
  readonly #values: unknown[] = [];
  /** Each row is in one of these three lists. */
  readonly #sortable = new NumberList();
  readonly #unsortable = new NumberList();
  readonly #failed = new NumberList();

  constructor(table: IndexedTable<V>, definition: IndexDefinition<K, V>) {
    this.#table = table;
    this.#definition = definition;
  }

  add(entry: number, key: K, stored: unknown): void {
    let results: unknown[];
    let encoded: ObjectKey[];
    try {
      results = resultsOf(this.#definition, key, this.#table.decode(stored));
      encoded = results.map(encodeKey);
    } catch {
      // A query runs the function again to report the error.
      return this.#addRow(this.#failed, entry, FAILED, undefined);
    }
    for (let i = 0; i < results.length; i++) {
      const value = orderedResult(results[i]);
      this.#addRow(
        value === undefined ? this.#unsortable : this.#sortable,
        entry,
        encoded[i],
        value,
      );
    }
  }

  *finish(hasDeadlines: boolean): Steps<TableIndexRows> {
    const entries = this.#entries.view().slice();
    const hashes = this.#hashes.view().slice();
    yield;
    const chains = yield* chainByHash(hashes);
    const values = this.#values;
    const sortable = yield* sortRows(this.#sortable.view(), values);
    const sorted = new Uint32Array(entries.length);
    const ranks = new Uint32Array(entries.length);
    let count = 0;
    const ends: number[] = [];
    for (const rows of [sortable, this.#unsortable.view(), this.#failed.view()]) {
      for (let i = 0; i < rows.length; i++) {
        const row = rows[i];
        const isRepeated =
          rows === sortable &&
          i > 0 &&
          entries[row] === entries[rows[i - 1]] &&
          compareKeys(values[row], values[rows[i - 1]]) === 0;
        if (!isRepeated) sorted[count++] = row;
        ranks[row] = count - 1;
        if (i % STEP_ROWS_MAX === 0) yield;
      }
      ends.push(count);
    }
    const [unsortableFrom, failedFrom] = ends;
    const deadlines = yield* deadlineBounds(unsortableFrom, (rank) =>
      hasDeadlines ? this.#table.entries.deadline(entries[sorted[rank]]) : NEVER,
    );
    const order = { sorted: sorted.subarray(0, count), ranks, unsortableFrom, failedFrom };
    return { entries, hashes, ...chains, ...order, ...deadlines };
  }

  #addRow(list: NumberList, entry: number, indexValue: ObjectKey, value: unknown): void {
    list.push(this.#values.length);
    this.#entries.push(entry);
    this.#hashes.push(hashOf(indexValue));
    this.#values.push(value);
  }
}

/**
 * A growing list of 32-bit numbers outside the JavaScript heap. With arrays, the longest step would exceed
 * the time slices that range() promises.
 */
class NumberList {
  #numbers = new Uint32Array(16);
  #length = 0;

  push(number: number): void {
    if (this.#length === this.#numbers.length) {
      const larger = new Uint32Array(2 * this.#length);
      larger.set(this.#numbers);
      this.#numbers = larger;
    }
    this.#numbers[this.#length++] = number;
  }

  view(): Uint32Array {
    return this.#numbers.subarray(0, this.#length);
  }
}

function* chainByHash(hashes: Uint32Array): Steps<Pick<TableIndexRows, 'buckets' | 'next'>> {
  let length = 1;
  while (length < hashes.length) length *= 2;
  const buckets = new Int32Array(length).fill(NO_ROW);
  const next = new Int32Array(hashes.length);
  for (let row = hashes.length - 1; row >= 0; row--) {
    const bucket = hashes[row] & (length - 1);
    next[row] = buckets[bucket];
    buckets[bucket] = row;
    if (row % STEP_ROWS_MAX === 0) yield;
  }
  return { buckets, next };
}

/** Sorts rows by their values with a bottom-up merge sort, which is stable. It overwrites `rows`. */
function* sortRows(rows: Uint32Array, values: readonly unknown[]): Steps<Uint32Array> {
  const { length } = rows;
  let source = rows;
  let target: Uint32Array = new Uint32Array(length);
  for (let width = 1; width < length; width *= 2) {
    for (let from = 0; from < length; from += 2 * width) {
      const middle = Math.min(from + width, length);
      const to = Math.min(middle + width, length);
      for (let at = from, left = from, right = middle; at < to; at++) {
        const isLeft =
          right === to ||
          (left < middle && compareKeys(values[source[left]], values[source[right]]) <= 0);
        target[at] = source[isLeft ? left++ : right++];
        if (at % STEP_ROWS_MAX === 0) yield;
      }
    }
    [source, target] = [target, source];
  }
  return source;
}

function* deadlineBounds(
  count: number,
  deadlineAt: (rank: number) => number,
): Steps<Pick<TableIndexRows, 'earliest' | 'latest'>> {
  const blocks = Math.ceil(count / BLOCK_RANKS);
  const earliest = new Float64Array(blocks).fill(NEVER);
  const latest = new Float64Array(blocks).fill(BEFORE_ALL_DEADLINES);
  for (let rank = 0; rank < count; rank++) {
    const block = Math.floor(rank / BLOCK_RANKS);
    const deadline = deadlineAt(rank);
    earliest[block] = Math.min(earliest[block], deadline);
    latest[block] = Math.max(latest[block], deadline);
    if (rank % STEP_ROWS_MAX === 0) yield;
  }
  return { earliest, latest };
}
