/**
 * Converts between the ranks of a sorted list and its live positions, which count only the ranks that are not
 * masked.
 *
 *   rank            0  1  2  3  4  5
 *   masked             x  x     x
 *   live position   0        1     2
 */
import { countWhile } from '../collections/count-while.ts';
import type { SortedNode } from '../collections/sorted-node.ts';
import { FULL_RANGE } from './key-range.ts';
import { RangeCursor } from './range-cursor.ts';
import { BEFORE_ALL_DEADLINES } from './versioned-entries.ts';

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
