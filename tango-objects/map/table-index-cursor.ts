/** A cursor over a range of the rows of a TableIndex. It works by live position, so it omits masked rows. */
import { countWhile } from '../collections/count-while.ts';
import type { IndexRow } from './index-values.ts';
import type { KeyRange } from './key-range.ts';
import type { LiveRanks } from './live-ranks.ts';
import { WHOLE_ROWS } from './merged-index-cursor.ts';
import { RankedCursor, type RankedKeys } from './ranked-cursor.ts';
import type { TableIndex, TableRow } from './table-index.ts';
import { BLOCK_RANKS } from './table-index-rows.ts';
import { NEVER } from './versioned-entries.ts';

export class TableIndexCursor<K, V> extends RankedCursor<IndexRow<K>, unknown> {
  /** An index does not store versions. */
  readonly version = 0;
  deadline = NEVER;
  readonly #index: TableIndex<K, V>;
  readonly #live: LiveRanks;
  /** The rank of the current row, and the row itself once it has been read. */
  #rank = -1;
  #row: TableRow<K, V> | undefined;

  constructor(index: TableIndex<K, V>, range: KeyRange, outlivesChanges: boolean) {
    const live = index.liveRanks(outlivesChanges);
    super(liveRows(index, live), range, WHOLE_ROWS);
    this.#index = index;
    this.#live = live;
  }

  get key(): TableRow<K, V> {
    return (this.#row ??= this.#index.rowAt(this.#rank));
  }

  get value(): unknown {
    return this.key.stored;
  }

  advance(now: number): boolean {
    while (this.remaining > 0) {
      const rank = this.#live.rankOf(this.isReverse ? --this.boundary : this.boundary++);
      const block = Math.floor(rank / BLOCK_RANKS);
      if (this.#index.rows.latest[block] <= now) {
        // Skip the whole block, because all its rows are due.
        const end = this.#live.countBefore((this.isReverse ? block : block + 1) * BLOCK_RANKS);
        this.boundary = Math.min(Math.max(end, this.from), this.to);
        continue;
      }
      this.deadline = this.#index.deadlineAt(rank);
      if (this.deadline <= now) continue;
      if (rank !== this.#rank) this.#row = undefined;
      this.#rank = rank;
      return true;
    }
    return false;
  }
}

/** Returns the sortable rows that are not masked. A search decodes O(log n) entries. */
function liveRows<K, V>(index: TableIndex<K, V>, live: LiveRanks): RankedKeys {
  const { unsortableFrom, earliest } = index.rows;
  return {
    size: live.countBefore(unsortableFrom),
    countWhile: (test) =>
      live.countBefore(countWhile(unsortableFrom, (rank) => test(index.rowAt(rank)))),
    visitDue(now, from, to, visit) {
      for (let position = from; position < to; ) {
        const rank = live.rankOf(position++);
        let block = Math.floor(rank / BLOCK_RANKS);
        if (earliest[block] > now) {
          while (block < earliest.length && earliest[block] > now) block++;
          position = live.countBefore(block * BLOCK_RANKS);
          continue;
        }
        const deadline = index.deadlineAt(rank);
        if (deadline <= now && !visit(index.rowAt(rank), deadline)) return false;
      }
      return true;
    },
  };
}
