/**
 * A cursor over a range of a sorted tree. It works by rank, an entry's zero-based index in sorted order, so
 * counting, skipping and seeking are O(log n). Skipping also visits each skipped entry that is due.
 */
import { compareKeys } from '../collections/key-order.ts';
import type { SortedNode } from '../collections/sorted-node.ts';
import { isAbove, isBelow, type KeyRange } from './key-range.ts';
import { type Cursor, countConsecutiveDue } from './versioned-entries.ts';

/** Interprets the keys of a tree, which are either map keys or the rows of an index. */
export interface RowShape {
  /** Returns the part of the row that range bounds are compared with. */
  bound(row: unknown): unknown;
  /** Returns the map key of the row. */
  key(row: unknown): unknown;
}

/** What a range query needs from a cursor. RangeCursor documents the members. */
export interface RankedCursor<K, V> extends Cursor<K, V> {
  readonly remaining: number;
  skip(count: number, now: number, onDue: (key: K, deadline: number) => void): number;
  seek(bound: unknown): void;
}

const KEYS: RowShape = { bound: (row) => row, key: (row) => row };

/** Applies a range's bounds and direction; the caller applies offset and limit. The tree must not change. */
export class RangeCursor<K, V> implements RankedCursor<K, V> {
  readonly #root: SortedNode<unknown>;
  readonly #shape: RowShape;
  readonly #isReverse: boolean;
  /** The ranks within the bounds are [#from, #to). */
  readonly #from: number;
  readonly #to: number;
  /** The cursor lies between two entries. This is the number of entries that sort before the cursor. */
  boundary: number;
  /** The leaf of the current entry, the ranks that the leaf covers, and the entry's index in the leaf. */
  #leaf: SortedNode<unknown>;
  #leafFrom = 0;
  #leafTo = 0;
  #row = 0;

  constructor(root: SortedNode<unknown>, range: KeyRange, shape = KEYS) {
    this.#root = this.#leaf = root;
    this.#shape = shape;
    this.#isReverse = range.reverse === true;
    const { gte, gt, lte, lt, prefix } = range;
    const hasLow = gte !== undefined || gt !== undefined || prefix !== undefined;
    const hasHigh = lte !== undefined || lt !== undefined || prefix !== undefined;
    this.#from = hasLow ? root.countWhile((row) => isBelow(shape.bound(row), range)) : 0;
    const to = hasHigh ? root.countWhile((row) => !isAbove(shape.bound(row), range)) : root.size;
    this.#to = Math.max(this.#from, to);
    this.boundary = this.#isReverse ? this.#to : this.#from;
  }

  get key(): K {
    return this.#shape.key(this.#leaf.keys[this.#row]) as K;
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

  /** The number of remaining entries, including the entries that are due. */
  get remaining(): number {
    return this.#isReverse ? this.boundary - this.#from : this.#to - this.boundary;
  }

  advance(now: number): boolean {
    const step = this.#isReverse ? -1 : 1;
    while (this.remaining > 0) {
      const rank = this.#isReverse ? --this.boundary : this.boundary++;
      if ((rank < this.#leafFrom || rank >= this.#leafTo) && !this.#descend(rank, now)) continue;
      this.#row = rank - this.#leafFrom;
      const { deadlines } = this.#leaf;
      if (deadlines === undefined || deadlines[this.#row] > now) return true;
      this.boundary +=
        step *
        Math.min(this.remaining, countConsecutiveDue(deadlines, this.#row + step, step, now));
    }
    return false;
  }

  /**
   * Skips `count` entries, or all remaining entries. Calls `onDue` for each skipped entry that is due, and
   * returns the number of such entries.
   */
  skip(count: number, now: number, onDue?: (key: K, deadline: number) => void): number {
    const skipped = Math.min(count, this.remaining);
    const from = this.#isReverse ? this.boundary - skipped : this.boundary;
    this.boundary += this.#isReverse ? -skipped : skipped;
    let due = 0;
    this.#root.visitDue(now, from, from + skipped, (row, deadline) => {
      onDue?.(this.#shape.key(row) as K, deadline);
      due++;
      return true;
    });
    return due;
  }

  /** Skips `count` entries, not counting the entries that are due. Stops at the end of the range. */
  skipLive(count: number, now: number): void {
    for (let rest = count; rest > 0 && this.advance(now); ) rest = this.skip(rest - 1, now);
  }

  /** Implements RangeIterator.seek(). `bound` must have been normalized by normalizeKey(). */
  seek(bound: unknown): void {
    const boundary = this.#root.countWhile((row) => {
      const order = compareKeys(this.#shape.bound(row), bound);
      return order < 0 || (order === 0 && this.#isReverse);
    });
    this.boundary = Math.min(Math.max(boundary, this.#from), this.#to);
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
      this.boundary = this.#isReverse ? Math.max(from, this.#from) : Math.min(to, this.#to);
      return false;
    }
    this.#leaf = node;
    this.#leafFrom = from;
    this.#leafTo = from + node.keys.length;
    return true;
  }
}
