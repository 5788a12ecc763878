/** A cursor over a range of a sorted tree. */

import { isAbove, isBelow, type KeyRange, type Ranks } from './key-range.ts';
import { KEYS, RankedCursor } from './ranked-cursor.ts';
import type { SortedNode } from './sorted-node.ts';

/** The tree must not change while the cursor is in use. */
export class RangeCursor<K, V> extends RankedCursor<K, V> {
  readonly #root: SortedNode<unknown>;
  /** The leaf of the current entry, the ranks that the leaf covers, and the entry's index in the leaf. */
  #leaf: SortedNode<unknown>;
  #leafFrom = 0;
  #leafTo = 0;
  #row = 0;

  constructor(
    root: SortedNode<unknown>,
    range: KeyRange,
    shape = KEYS,
    ranks = ranksInTree(root, range, shape),
  ) {
    super(root, ranks, range.reverse === true, shape);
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

  protected get sortedBy(): unknown {
    return this.shape.bound(this.#leaf.keys[this.#row]);
  }

  protected ranksIn(range: KeyRange): Ranks {
    return ranksInTree(this.#root, range, this.shape);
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

/** Returns the ranks of a tree that are within the bounds of a range. */
export function ranksInTree(root: SortedNode<unknown>, range: KeyRange, shape = KEYS): Ranks {
  const { gte, gt, lte, lt, prefix } = range;
  const hasLow = gte !== undefined || gt !== undefined || prefix !== undefined;
  const hasHigh = lte !== undefined || lt !== undefined || prefix !== undefined;
  const isBefore = (row: unknown): boolean => isBelow(shape.bound(row), range);
  const isUpToEnd = (row: unknown): boolean => !isAbove(shape.bound(row), range);
  if (hasLow && hasHigh) return root.ranksBetween(isBefore, isUpToEnd);
  const from = hasLow ? root.countWhile(isBefore) : 0;
  return { from, to: hasHigh ? root.countWhile(isUpToEnd) : root.size };
}
