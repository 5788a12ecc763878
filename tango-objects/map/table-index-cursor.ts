/** A cursor over a range of the rows of a TableIndex that are not masked. RangeCursor documents the methods. */
import { compareKeys } from '../collections/key-order.ts';
import type { IndexRow } from './index-values.ts';
import { isAbove, isBelow, type KeyRange } from './key-range.ts';
import { firstFailing, type LiveRanks } from './live-ranks.ts';
import type { RowCursor } from './merged-index-cursor.ts';
import type { TableIndex, TableRow } from './table-index.ts';
import { BLOCK_RANKS } from './table-index-rows.ts';
import { NEVER } from './versioned-entries.ts';

export class TableIndexCursor<K, V> implements RowCursor<K> {
  readonly #index: TableIndex<K, V>;
  readonly #live: LiveRanks;
  readonly #isReverse: boolean;
  /** The live positions within the bounds are [#from, #to). */
  readonly #from: number;
  readonly #to: number;
  /** The number of live rows that sort before the cursor. */
  boundary: number;
  deadline = NEVER;
  /** The rank of the current row, and the row itself once it has been read. */
  #rank = -1;
  #row: TableRow<K, V> | undefined;

  constructor(index: TableIndex<K, V>, range: KeyRange, outlivesChanges: boolean) {
    this.#index = index;
    this.#live = index.liveRanks(outlivesChanges);
    this.#isReverse = range.reverse === true;
    const { gte, gt, lte, lt, prefix } = range;
    const hasLow = gte !== undefined || gt !== undefined || prefix !== undefined;
    const hasHigh = lte !== undefined || lt !== undefined || prefix !== undefined;
    this.#from = hasLow ? this.#countWhile((value) => isBelow(value, range)) : 0;
    const to = hasHigh
      ? this.#countWhile((value) => !isAbove(value, range))
      : this.#live.countBefore(index.rows.unsortableFrom);
    this.#to = Math.max(this.#from, to);
    this.boundary = this.#isReverse ? this.#to : this.#from;
  }

  get key(): TableRow<K, V> {
    return (this.#row ??= this.#index.rowAt(this.#rank));
  }

  get value(): unknown {
    return this.key.stored;
  }

  get remaining(): number {
    return this.#isReverse ? this.boundary - this.#from : this.#to - this.boundary;
  }

  advance(now: number): boolean {
    while (this.remaining > 0) {
      const rank = this.#live.rankOf(this.#isReverse ? --this.boundary : this.boundary++);
      const block = Math.floor(rank / BLOCK_RANKS);
      if (this.#index.rows.latest[block] <= now) {
        // The whole block is due.
        this.#moveTo(this.#live.countBefore((this.#isReverse ? block : block + 1) * BLOCK_RANKS));
        continue;
      }
      this.deadline = this.#deadlineAt(rank);
      if (this.deadline <= now) continue;
      if (rank !== this.#rank) this.#row = undefined;
      this.#rank = rank;
      return true;
    }
    return false;
  }

  skip(count: number, now: number, onDue: (row: IndexRow<K>, deadline: number) => void): number {
    const skipped = Math.min(count, this.remaining);
    const from = this.#isReverse ? this.boundary - skipped : this.boundary;
    this.boundary += this.#isReverse ? -skipped : skipped;
    const { earliest } = this.#index.rows;
    let due = 0;
    for (let position = from; position < from + skipped; ) {
      const rank = this.#live.rankOf(position++);
      let block = Math.floor(rank / BLOCK_RANKS);
      if (earliest[block] > now) {
        while (block < earliest.length && earliest[block] > now) block++;
        position = this.#live.countBefore(block * BLOCK_RANKS);
      } else if (this.#deadlineAt(rank) <= now) {
        onDue(this.#index.rowAt(rank), this.#deadlineAt(rank));
        due++;
      }
    }
    return due;
  }

  seek(bound: unknown): void {
    this.#moveTo(
      this.#countWhile((value) => {
        const order = compareKeys(value, bound);
        return order < 0 || (order === 0 && this.#isReverse);
      }),
    );
  }

  #moveTo(position: number): void {
    this.boundary = Math.min(Math.max(position, this.#from), this.#to);
  }

  #deadlineAt(rank: number): number {
    const { table, rows } = this.#index;
    return table.entries.deadline(rows.entries[rows.sorted[rank]]);
  }

  /** Counts the leading live rows whose index values pass `test`. It decodes O(log n) entries. */
  #countWhile(test: (value: unknown) => boolean): number {
    const index = this.#index;
    const end = firstFailing(index.rows.unsortableFrom, (rank) => test(index.rowAt(rank).value));
    return this.#live.countBefore(end);
  }
}
