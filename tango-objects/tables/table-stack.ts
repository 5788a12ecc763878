/**
 * Presents a table and its deltas as one numbered table (protocol.md#interim-checkpoints).
 *
 * A delta is an ordinary table with a *splice*: the numbers that it removes from the sequence below it, and
 * the numbers that its own entries have in the resulting sequence. Both lists ascend.
 *
 *   below    0 ann   1 bob   2 cat   3 dan               removed  1 2
 *   delta            0 bob'                  1 eve       numbers  1 3
 *   result   0 ann   1 bob'          2 dan   3 eve
 */
import type { PlannedBytes } from '../../runtime/objects/base/object-state.ts';
import type { TableData } from '../../runtime/objects/base/table-bytes.ts';
import type { OpenLevel } from '../../runtime/objects/base/table-state.ts';
import type { TextWindow } from '../../runtime/objects/values/text-window.ts';
import type { EncodedBytes } from '../../runtime/objects/values/value-format.ts';
import { NEVER } from '../collections/versioned-entries.ts';
import type { EntryTable } from './entry-table.ts';
import { piecesOf } from './piece-writer.ts';
import type { NumberedEntries } from './table-access.ts';
import { attachmentOf, entryTableOf, FILTER, SPLICE } from './table-attachments.ts';
import { BLOCK_BITS } from './table-layout.ts';
import { ViewTable } from './view-table.ts';

/** A table of a stack. The lists of level 0 are empty. Later stacks reuse the object. */
export interface Level {
  readonly table: EntryTable;
  readonly numbers: Uint32Array;
  readonly removed: Uint32Array;
  /** The length of the sequence up to this level. */
  readonly size: number;
}

const NO_NUMBERS = new Uint32Array(0);

/** Opens a table with the tables below it. It reuses the levels of `previous`. */
export function viewTableOf(
  data: TableData,
  below: readonly OpenLevel[],
  previous?: ViewTable,
): ViewTable {
  if (below.length === 0) return entryTableOf(data);
  const known = previous ? stackOf(previous).levels : [];
  const levels: Level[] = [];
  for (const one of [...below.map(({ table }) => table), data]) {
    const same = known[levels.length];
    levels.push(same?.table.data === one ? same : levelOf(entryTableOf(one), levels.at(-1)));
  }
  return new TableStack(levels);
}

export function stackOf(table: ViewTable): TableStack {
  return table instanceof TableStack ? table : new TableStack([levelOf(table as EntryTable)]);
}

export function baseOf(table: ViewTable): EntryTable {
  return table instanceof TableStack ? table.levels[0].table : (table as EntryTable);
}

/** The bytes of a splice are `numbers`, followed by `removed`. */
export function encodeSplice(numbers: readonly number[], removed: readonly number[]): PlannedBytes {
  const lists = [Uint32Array.from(numbers), Uint32Array.from(removed)];
  return { length: 4 * (numbers.length + removed.length), pieces: piecesOf(...lists) };
}

function levelOf(table: EntryTable, below?: Level): Level {
  if (below === undefined)
    return { table, numbers: NO_NUMBERS, removed: NO_NUMBERS, size: table.size };
  table.filter = attachmentOf(table, FILTER);
  const splice = attachmentOf(table, SPLICE)!;
  const scanner = splice.scan();
  const at = scanner.load(0, splice.length);
  const { buffer, byteOffset } = scanner.buffer;
  const words = new Uint32Array(buffer, byteOffset + at, splice.length / 4);
  const [numbers, removed] = [words.subarray(0, table.size), words.subarray(table.size)];
  return { table, numbers, removed, size: below.size + numbers.length - removed.length };
}

export class TableStack extends ViewTable {
  readonly levels: readonly Level[];
  readonly size: number;
  /** Like all bounds of a stack, it includes the deadlines of removed entries. */
  readonly earliest: number;
  readonly isInFile: boolean;
  /** The results of locate(). Read-only outside this class. */
  level = 0;
  within = 0;
  run = 0;
  /** The entry whose level and number are in the fields above, or -1. */
  #located = -1;

  constructor(levels: readonly Level[]) {
    super();
    this.levels = levels;
    this.isInFile = levels[0].table.isInFile;
    this.size = levels[levels.length - 1].size;
    this.earliest = Math.min(...levels.map(({ table }) => table.earliest));
  }

  /**
   * Finds an entry of the sequence up to the level `top`. Sets `level`, the entry's number `within` it, and
   * the `run` of consecutive entries from there, up to `runMax`. The levels up to `bottom` count as one.
   */
  locate(entry: number, runMax = 1, bottom = 0, top = this.levels.length - 1): void {
    let [level, run] = [top, runMax];
    for (; level > bottom; level--) {
      const { numbers, removed } = this.levels[level];
      const at = countBelow(numbers, entry);
      if (at < numbers.length && numbers[at] === entry) {
        if (run > 1) run = Math.min(run, countAbsentUpTo(numbers, entry - at) - at);
        entry = at;
        break;
      }
      if (at < numbers.length) run = Math.min(run, numbers[at] - entry);
      const skipped = countAbsentUpTo(removed, entry - at);
      entry += skipped - at;
      if (skipped < removed.length) run = Math.min(run, removed[skipped] - entry);
    }
    this.#located = -1;
    this.level = level;
    this.within = entry;
    this.run = run;
  }

  /** The inverse of locate(). Returns -1 if a higher level has removed the entry. */
  lift(level: number, within: number): number {
    let entry = level === 0 ? within : this.levels[level].numbers[within];
    while (++level < this.levels.length) {
      const { numbers, removed } = this.levels[level];
      const at = countBelow(removed, entry);
      if (at < removed.length && removed[at] === entry) return -1;
      entry = nthAbsent(numbers, entry - at);
    }
    return entry;
  }

  /** The window applies only to the entries of level 0. */
  newWindow(): TextWindow {
    return this.levels[0].table.newWindow();
  }

  findEncoded(key: EncodedBytes): number {
    for (let level = this.levels.length - 1; level >= 0; level--) {
      const within = this.levels[level].table.findEncoded(key);
      if (within < 0) continue;
      this.level = level;
      this.within = within;
      return (this.#located = this.lift(level, within));
    }
    return -1;
  }

  findSame(other: NumberedEntries, entry: number): number {
    return this.findEncoded(other.encodedKey(entry));
  }

  key(entry: number, window?: TextWindow): unknown {
    return this.#tableOf(entry).key(this.within, this.level === 0 ? window : undefined);
  }

  keys(entries: readonly number[]): unknown[] {
    return entries.map((entry) => this.key(entry));
  }

  encodedKey(entry: number): EncodedBytes {
    return this.#tableOf(entry).encodedKey(this.within);
  }

  peekKey(entry: number): EncodedBytes {
    return this.#tableOf(entry).peekKey(this.within);
  }

  value(entry: number, window?: TextWindow): unknown {
    return this.#tableOf(entry).value(this.within, this.level === 0 ? window : undefined);
  }

  valueToRead(entry: number): unknown {
    return this.#tableOf(entry).valueToRead(this.within);
  }

  version(entry: number): number {
    return this.#tableOf(entry).version(this.within);
  }

  deadline(entry: number): number {
    return this.earliest === NEVER ? NEVER : this.#tableOf(entry).deadline(this.within);
  }

  entryBytes(entry: number): number {
    return this.#tableOf(entry).entryBytes(this.within);
  }

  bytesIn(from: number, to: number): number {
    let bytes = 0;
    for (let entry = from; entry < to; entry += this.run) {
      this.locate(entry, to - entry);
      bytes += this.levels[this.level].table.bytesIn(this.within, this.within + this.run);
    }
    return bytes;
  }

  earliestIn(from: number, to: number): number {
    if (this.earliest === NEVER) return NEVER;
    const ranges = this.#rangesOf(from, to);
    return Math.min(...ranges.map(([table, first, end]) => table.earliestIn(first, end)));
  }

  latestAround(entry: number): number {
    const from = (entry >> BLOCK_BITS) << BLOCK_BITS;
    const to = Math.min(this.size, from + 2 ** BLOCK_BITS);
    let latest = Number.NEGATIVE_INFINITY;
    for (const [table, first, end] of this.#rangesOf(from, to))
      for (let at = (first >> BLOCK_BITS) << BLOCK_BITS; at < end; at += 2 ** BLOCK_BITS)
        latest = Math.max(latest, table.latestAround(at));
    return latest;
  }

  /** Returns a range of each table that has some of the entries [from, to). It may include removed ones. */
  #rangesOf(from: number, to: number): [EntryTable, number, number][] {
    const ranges: [EntryTable, number, number][] = [];
    for (let level = this.levels.length - 1; level > 0; level--) {
      const { table, numbers, removed } = this.levels[level];
      const [first, end] = [countBelow(numbers, from), countBelow(numbers, to)];
      if (first < end) ranges.push([table, first, end]);
      if (to - from === end - first) return ranges;
      [from, to] = [nthAbsent(removed, from - first), nthAbsent(removed, to - end - 1) + 1];
    }
    return [...ranges, [this.levels[0].table, from, to]];
  }

  #tableOf(entry: number): EntryTable {
    if (entry !== this.#located) this.locate(entry);
    this.#located = entry;
    return this.levels[this.level].table;
  }
}

function countBelow(list: Uint32Array, number: number): number {
  let low = 0;
  for (let high = list.length; low < high;) {
    const at = (low + high) >>> 1;
    if (list[at] < number) low = at + 1;
    else high = at;
  }
  return low;
}

/** Counts the elements below which at most `absent` numbers are not in the list. */
function countAbsentUpTo(list: Uint32Array, absent: number): number {
  let low = 0;
  for (let high = list.length; low < high;) {
    const at = (low + high) >>> 1;
    if (list[at] - at <= absent) low = at + 1;
    else high = at;
  }
  return low;
}

/** Returns the n-th number, counted from 0, that is not in the list. */
function nthAbsent(list: Uint32Array, n: number): number {
  return n + countAbsentUpTo(list, n);
}
