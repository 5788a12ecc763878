/** A cursor over a range of a sorted tree. */

import type { KeyRange } from './key-range.ts';
import { RankedCursor, type RowShape } from './ranked-cursor.ts';
import type { SortedNode } from './sorted-node.ts';

/** The tree must not change while the cursor is in use. */
export class RangeCursor<K, V> extends RankedCursor<K, V> {
  readonly #root: SortedNode<unknown>;
  /** The leaf of the current entry, the ranks that the leaf covers, and the entry's index in the leaf. */
  #leaf: SortedNode<unknown>;
  #leafFrom = 0;
  #leafTo = 0;
  #row = 0;

  constructor(root: SortedNode<unknown>, range: KeyRange, shape?: RowShape) {
    super(root, range, shape);
    this.#root = this.#leaf = root;
  }

  get key(): K {
    return this.shape.key(this.#leaf.keys[this.#row]) as K;
  }

  get value(): V {
    return this.#leaf.values[this.#row] as V;
  }

  get version(): number {
    return this.#leaf.numbers[this.#row];
  }

  get deadline(): number {
    return this.#leaf.deadline(this.#row);
  }

  advance(now: number): boolean {
    while (this.remaining > 0) {
      const rank = this.isReverse ? --this.boundary : this.boundary++;
      if ((rank < this.#leafFrom || rank >= this.#leafTo) && !this.#descend(rank, now)) continue;
      this.#row = rank - this.#leafFrom;
      const { deadlines } = this.#leaf;
      if (deadlines === undefined || deadlines[this.#row] > now) return true;
    }
    return false;
  }

  /**
   * Finds the leaf that contains `rank`. If every entry of a node on the path is due, skips that whole node
   * instead and returns false.
   */
  #descend(rank: number, now: number): boolean {
    let node = this.#root;
    let from = 0;
    while (!node.isLeaf) {
      let row = 0;
      while (rank >= from + node.numbers[row]) from += node.numbers[row++];
      const to = from + node.numbers[row];
      node = node.child(row);
      if (node.latest > now) continue;
      this.boundary = this.isReverse ? Math.max(from, this.from) : Math.min(to, this.to);
      return false;
    }
    this.#leaf = node;
    this.#leafFrom = from;
    this.#leafTo = from + node.keys.length;
    return true;
  }
}
