/**
 * The immutable part of an index on a table, as bytes that threads can share. It has a row for each distinct
 * index value of each entry. A row's rank is its position in this order:
 *
 *   rank 0                              unsortableFrom                   failedFrom
 *   │ by index value, then by entry     │ by encoded value, then entry   │ the index function threw │
 *
 * The bytes are a header, the arrays in the order of the methods below, and the distinct index values. A row
 * needs 12 bytes, and an entry 4. A stored index has the same bytes (docs/reference/format.md#attachments).
 */

import {
  type TableBytes,
  type TableData,
  tableBytesOf,
} from '../../runtime/objects/base/table-bytes.ts';
import { decodeValue, encodeToRange } from '../../runtime/objects/values/value-codec.ts';
import { Role } from '../../runtime/objects/values/value-encoder.ts';
import { compareKeys } from '../collections/key-order.ts';
import { BEFORE_ALL_DEADLINES, NEVER } from '../collections/versioned-entries.ts';
import type { NumberedEntries } from '../tables/table-access.ts';
import { copyBytes } from '../tables/table-layout.ts';
import { NumberList } from './number-list.ts';

/** Increment it whenever the bytes or the order of the rows change. Stored indexes are then rebuilt. */
export const ROWS_LAYOUT = 1;
/** A range skips whole blocks that are due or not due, so that it is O(log n), as range() promises. */
export const BLOCK_RANKS = 256;
/** The rows to handle in one step. table-index.test.ts requires short steps. */
export const STEP_ROWS_MAX = 1024;
const HEADER_WORDS = 6;
const PAGE_BYTES = 64 * 1024;
/**
 * In the file, the values for the first steps of a search are retained, because each would occupy three
 * blocks of the cache. These limits allow about 1 MiB.
 * Benchmark: `tangolog bench large-maps`, row "query, cache".
 */
const [PIVOT_STEPS, PIVOT_BYTES_MAX] = [12, 200];

export type BuildSteps<T = void> = Generator<void, T, void>;

export class TableIndexRows {
  readonly byteLength: number;
  readonly unsortableFrom: number;
  readonly failedFrom: number;
  readonly rowCount: number;
  /** The number of blocks of BLOCK_RANKS sortable ranks. */
  readonly blockCount: number;
  readonly #bytes: TableBytes;
  /** The offsets of the arrays after the deadline bounds. */
  readonly #entriesAt: number;
  readonly #valueNumbersAt: number;
  readonly #ranksAt: number;
  readonly #firstRanksAt: number;
  readonly #valueStartsAt: number;
  readonly #valuesAt: number;
  /** The values with which search() begins, by rank. Undefined if the rows are in memory. */
  readonly #pivots: Map<number, unknown> | undefined;

  /** Opens the concatenated result of RowWriter.end() in O(1). It must start at a multiple of 8 bytes. */
  constructor(data: TableData) {
    const bytes = (this.#bytes = tableBytesOf(data));
    const header = Array.from({ length: HEADER_WORDS }, (_, i) => bytes.word(4 * i));
    const [rowCount, entryCount, valueCount, unsortableFrom, failedFrom] = header;
    this.byteLength = bytes.length;
    this.unsortableFrom = unsortableFrom;
    this.failedFrom = failedFrom;
    this.rowCount = rowCount;
    this.#pivots = bytes.file && new Map();
    this.blockCount = Math.ceil(unsortableFrom / BLOCK_RANKS);
    this.#entriesAt = 4 * HEADER_WORDS + 16 * this.blockCount;
    this.#valueNumbersAt = this.#entriesAt + 4 * rowCount;
    this.#ranksAt = this.#valueNumbersAt + 4 * rowCount;
    this.#firstRanksAt = this.#ranksAt + 4 * rowCount;
    this.#valueStartsAt = this.#firstRanksAt + 4 * (entryCount + 1);
    this.#valuesAt = this.#valueStartsAt + 4 * (valueCount + 1);
  }

  /** Returns the first rank of each of the three sections, followed by the number of rows. */
  get sectionStarts(): number[] {
    return [0, this.unsortableFrom, this.failedFrom, this.rowCount];
  }

  /** Returns the earliest deadline in a block. */
  earliest(block: number): number {
    return this.#bytes.double(4 * HEADER_WORDS + 8 * block);
  }

  latest(block: number): number {
    return this.#bytes.double(4 * HEADER_WORDS + 8 * (this.blockCount + block));
  }

  entryAt(rank: number): number {
    return this.#bytes.word(this.#entriesAt + 4 * rank);
  }

  valueNumberAt(rank: number): number {
    return this.#bytes.word(this.#valueNumbersAt + 4 * rank);
  }

  /** The ascending ranks of the entry `e` are rank(i), for i in [firstRank(e), firstRank(e + 1)). */
  rank(i: number): number {
    return this.#bytes.word(this.#ranksAt + 4 * i);
  }

  firstRank(entry: number): number {
    return this.#bytes.word(this.#firstRanksAt + 4 * entry);
  }

  /** Decodes the value by which a row is sorted within its section. */
  valueAt(rank: number): unknown {
    const bytes = this.#bytes;
    const startAt = this.#valueStartsAt + 4 * this.valueNumberAt(rank);
    const start = this.#valuesAt + bytes.word(startAt);
    const end = this.#valuesAt + bytes.word(startAt + 4);
    const at = bytes.load(start, end);
    return decodeValue(bytes.buffer, at, at + end - start);
  }

  /** Returns the first rank of the section [from, to) whose value is not below `wanted`, or else `to`. */
  search(from: number, to: number, wanted: unknown): number {
    let [low, high] = [from, to];
    for (let step = 0; low < high; step++) {
      const middle = (low + high) >>> 1;
      const value = step < PIVOT_STEPS ? this.#pivotAt(middle) : this.valueAt(middle);
      if (compareKeys(value, wanted) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #pivotAt(rank: number): unknown {
    const known = this.#pivots?.get(rank);
    if (known !== undefined) return known;
    const value = this.valueAt(rank);
    if (this.#pivots && this.#valueBytesAt(rank) <= PIVOT_BYTES_MAX) this.#pivots.set(rank, value);
    return value;
  }

  #valueBytesAt(rank: number): number {
    const startAt = this.#valueStartsAt + 4 * this.valueNumberAt(rank);
    return this.#bytes.word(startAt + 4) - this.#bytes.word(startAt);
  }
}

/** Receives the rows of one index in the order of their ranks. */
export class RowWriter {
  readonly #entries = new NumberList();
  readonly #valueNumbers = new NumberList();
  readonly #valueStarts = new NumberList();
  readonly #sectionEnds: number[] = [];
  readonly #fullPages: Uint8Array[] = [];
  #page = new Uint8Array(0);
  #at = 0;
  #valueBytes = 0;
  /** The previous row of this section. Its value is undefined if there is none. */
  #lastValue: unknown;
  #lastEntry = -1;

  /** Adds a row, unless it equals the previous row. `value` must have been normalized by normalizeKey(). */
  add(value: unknown, entry: number): void {
    const last = this.#lastValue;
    if (last === undefined || (value !== last && compareKeys(value, last) !== 0))
      this.#addValue(value);
    else if (entry === this.#lastEntry) return;
    this.#lastValue = value;
    this.#lastEntry = entry;
    this.#entries.push(entry);
    this.#valueNumbers.push(this.#valueStarts.length - 1);
  }

  endSection(): void {
    this.#sectionEnds.push(this.#entries.length);
    this.#lastValue = undefined;
  }

  /** Returns the pieces of the index. Call it AFTER the third endSection(). */
  *end(table: NumberedEntries): BuildSteps<Uint8Array[]> {
    const entries = this.#entries.view();
    const [unsortableFrom, failedFrom] = this.#sectionEnds;
    const valueCount = this.#valueStarts.length;
    this.#valueStarts.push(this.#valueBytes);
    const arrays = [
      Uint32Array.of(entries.length, table.size, valueCount, unsortableFrom, failedFrom, 0),
      ...(yield* deadlineBounds(table, entries.subarray(0, unsortableFrom))),
      entries,
      this.#valueNumbers.view(),
      ...(yield* groupBy(entries, table.size)),
      this.#valueStarts.view(),
    ];
    const pieces = arrays.map(({ buffer, byteLength }) => new Uint8Array(buffer, 0, byteLength));
    return [...pieces, ...this.#fullPages, this.#page.subarray(0, this.#at)];
  }

  #addValue(value: unknown): void {
    const { bytes, start, end } = encodeToRange(value, 'an index value', Role.VALUE, 0);
    if (this.#at + end - start > this.#page.length) {
      this.#fullPages.push(this.#page.subarray(0, this.#at));
      this.#page = new Uint8Array(Math.max(PAGE_BYTES, end - start));
      this.#at = 0;
    }
    this.#at = copyBytes(bytes, start, end, this.#page, this.#at);
    this.#valueStarts.push(this.#valueBytes);
    this.#valueBytes += end - start;
  }
}

/**
 * Sorts the indexes of `groups` by their elements, with a stable counting sort. Returns the sorted indexes,
 * and where each group starts among them, like rank() and firstRank() of TableIndexRows.
 */
export function* groupBy(groups: Uint32Array, groupCount: number): BuildSteps<Uint32Array[]> {
  const starts = new Uint32Array(groupCount + 1);
  for (let i = 0; i < groups.length; i++) {
    starts[groups[i]]++;
    if (i % STEP_ROWS_MAX === 0) yield;
  }
  for (let group = 1; group <= groupCount; group++) {
    starts[group] += starts[group - 1];
    if (group % STEP_ROWS_MAX === 0) yield;
  }
  // Each element is now the end of its group. Filling the groups from the end lowers it to their start.
  const sorted = new Uint32Array(groups.length);
  for (let i = groups.length - 1; i >= 0; i--) {
    sorted[--starts[groups[i]]] = i;
    if (i % STEP_ROWS_MAX === 0) yield;
  }
  return [sorted, starts];
}

/** Returns the arrays behind earliest() and latest() of TableIndexRows. */
function* deadlineBounds(table: NumberedEntries, entries: Uint32Array): BuildSteps<Float64Array[]> {
  const blocks = Math.ceil(entries.length / BLOCK_RANKS);
  const earliest = new Float64Array(blocks).fill(NEVER);
  const latest = new Float64Array(blocks).fill(BEFORE_ALL_DEADLINES);
  for (let rank = 0; rank < entries.length; rank++) {
    const block = Math.floor(rank / BLOCK_RANKS);
    const deadline = table.deadline(entries[rank]);
    if (deadline < earliest[block]) earliest[block] = deadline;
    if (deadline > latest[block]) latest[block] = deadline;
    if (rank % STEP_ROWS_MAX === 0) yield;
  }
  return [earliest, latest];
}
