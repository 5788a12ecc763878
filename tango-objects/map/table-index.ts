/**
 * The part of an index that covers a table. It holds entry numbers only. To compare a row's index value, it
 * decodes the entry and runs the index function again. When an entry changes, its rows are masked here, and
 * MapIndex holds the entry's new rows.
 */

import { encodeKey, type ObjectKey } from '../../runtime/objects/values/object-key.ts';
import { countWhile } from '../collections/count-while.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import type { SortedNode } from '../collections/sorted-node.ts';
import {
  type IndexRow,
  type IndexValues,
  indexValuesOf,
  orderedResult,
  resultsOf,
} from './index-values.ts';
import { FULL_RANGE } from './key-range.ts';
import type { IndexDefinition } from './map-options.ts';
import { RangeCursor } from './range-cursor.ts';
import { hashOf, type IndexedTable, NO_ROW, type TableIndexRows } from './table-index-rows.ts';
import { BEFORE_ALL_DEADLINES } from './versioned-entries.ts';

export class TableIndex<K, V = unknown> {
  readonly table: IndexedTable<V>;
  readonly definition: IndexDefinition<K, V>;
  readonly rows: TableIndexRows;
  /** The masked ranks. The tree counts them in O(log n), and gives iterators a snapshot. */
  readonly #masked = new SortedEntries<number, undefined>((one, other) => one - other);

  constructor(table: IndexedTable<V>, definition: IndexDefinition<K, V>, rows: TableIndexRows) {
    this.table = table;
    this.definition = definition;
    this.rows = rows;
  }

  /** Masks or unmasks all rows of an entry. */
  setMasked(entry: number, isMasked: boolean): void {
    const { entries, ranks } = this.rows;
    const first = countWhile(entries.length, (row) => entries[row] < entry);
    for (let row = first; row < entries.length && entries[row] === entry; row++) {
      if (isMasked) this.#masked.set(ranks[row], undefined, 0);
      else this.#masked.delete(ranks[row]);
    }
  }

  /** Returns the keys that have this index value and are not masked, in the table's order. */
  find(indexValue: ObjectKey): IndexRow<K>[] {
    const { entries, hashes, buckets, next, ranks } = this.rows;
    const hash = hashOf(indexValue);
    const found: IndexRow<K>[] = [];
    for (let row = buckets[hash & (buckets.length - 1)]; row !== NO_ROW; row = next[row]) {
      if (hashes[row] !== hash || this.#masked.has(ranks[row])) continue;
      // each() may have returned the value several times.
      if (entries[row] === found.at(-1)?.order) continue;
      const candidate = new TableRow(this, row);
      if (encodeKey(candidate.result()) === indexValue) found.push(candidate);
    }
    return found;
  }

  /** @param outlivesChanges Whether the result may be used after the map has changed. */
  liveRanks(outlivesChanges: boolean): LiveRanks {
    return new LiveRanks(outlivesChanges ? this.#masked.snapshot() : this.#masked.root);
  }

  rowAt(rank: number): TableRow<K, V> {
    return new TableRow(this, this.rows.sorted[rank]);
  }

  deadlineAt(rank: number): number {
    return this.table.entries.deadline(this.rows.entries[this.rows.sorted[rank]]);
  }

  /** Returns a row that is not masked and whose index function threw, if there is one. */
  firstFailed(): TableRow<K, V> | undefined {
    return this.#firstLive(this.rows.failedFrom, this.rows.sorted.length);
  }

  /** Returns a row that is not masked and whose value cannot be sorted, if there is one. */
  firstUnsortable(): TableRow<K, V> | undefined {
    return this.#firstLive(this.rows.unsortableFrom, this.rows.failedFrom);
  }

  #firstLive(from: number, to: number): TableRow<K, V> | undefined {
    if (from === to) return undefined;
    const live = this.liveRanks(false);
    const rank = live.rankOf(live.countBefore(from));
    return rank < to ? this.rowAt(rank) : undefined;
  }
}

/** One row of a TableIndex. It decodes each part of the entry on first use. */
export class TableRow<K, V = unknown> implements IndexRow<K> {
  readonly order: number;
  readonly #index: TableIndex<K, V>;
  readonly #row: number;
  #key: K | undefined;
  #stored: unknown;
  #value: unknown;

  constructor(index: TableIndex<K, V>, row: number) {
    this.order = index.rows.entries[row];
    this.#index = index;
    this.#row = row;
  }

  get key(): K {
    return (this.#key ??= this.#index.table.entries.key(this.order) as K);
  }

  /** The entry's stored value. */
  get stored(): unknown {
    return (this.#stored ??= this.#index.table.entries.value(this.order));
  }

  get value(): unknown {
    return (this.#value ??= orderedResult(this.result()));
  }

  /**
   * Runs the index function, and returns the result that this row stands for. Returns null if the function is
   * not pure and now has fewer results.
   */
  result(): unknown {
    const { table, definition, rows } = this.#index;
    let first = this.#row;
    while (first > 0 && rows.entries[first - 1] === this.order) first--;
    return resultsOf(definition, this.key, table.decode(this.stored))[this.#row - first] ?? null;
  }

  /** Runs the index function, and returns all its encoded results or its error. */
  indexValues(): IndexValues {
    const { table, definition } = this.#index;
    return indexValuesOf(definition, this.key, () => table.decode(this.stored));
  }
}

/**
 * Converts between the ranks of a sorted list and its live positions, which count only the ranks that are not
 * masked.
 *
 *   rank            0  1  2  3  4  5
 *   masked             x  x     x
 *   live position   0        1     2
 */
export class LiveRanks {
  readonly #masked: SortedNode<number>;
  readonly #cursor: RangeCursor<number, unknown>;
  /** The last run of live positions that rankOf() found: [#from, #to) follow #shift masked ranks. */
  #from = 0;
  #to = 0;
  #shift = 0;

  /** @param masked A tree whose keys are the masked ranks. It must not change. */
  constructor(masked: SortedNode<number>) {
    this.#masked = masked;
    this.#cursor = new RangeCursor(masked, FULL_RANGE);
  }

  /** Returns the number of live ranks below `rank`. */
  countBefore(rank: number): number {
    return rank - this.#masked.countWhile((masked) => masked < rank);
  }

  /** Returns the rank at a live position. It is O(1) within a run of live ranks. */
  rankOf(position: number): number {
    if (position < this.#from || position >= this.#to) {
      const { size } = this.#masked;
      const shift = countWhile(size, (i) => this.#liveBeforeMasked(i) <= position);
      this.#from = shift === 0 ? 0 : this.#liveBeforeMasked(shift - 1);
      this.#to = shift === size ? Number.POSITIVE_INFINITY : this.#liveBeforeMasked(shift);
      this.#shift = shift;
    }
    return position + this.#shift;
  }

  /** Returns the number of live ranks below the i-th masked rank. */
  #liveBeforeMasked(i: number): number {
    this.#cursor.boundary = i;
    this.#cursor.advance(BEFORE_ALL_DEADLINES);
    return this.#cursor.key - i;
  }
}
