/**
 * Searches sorted values in their encoded form: the keys of a sorted table, or the distinct values of a
 * stored index. Each search returns the *rank* of its bound, which is the number of values that it passes.
 */
import type { EncodedBytes } from '../../runtime/objects/values/value-format.ts';
import type { KeyRange, Ranks } from '../collections/key-range.ts';
import { type Passes, SearchBound } from '../collections/search-bound.ts';
import { copyBytes } from './table-layout.ts';

/**
 * A thread copies the values for the first steps of a search, its *pivots*. Each would otherwise occupy two
 * blocks of the cache, or two pages of memory. These limits allow 800 KiB.
 * Benchmark: `tangolog bench large-maps`, rows "query" and "query, cache".
 */
const [PIVOTS_MAX, PIVOT_BYTES_MAX] = [4096, 200];
/** The end of a range is first sought in steps of up to this many values, which halves a short query. */
const NEAR_STEP_MAX = 27;

export class EncodedSearch {
  readonly #size: number;
  readonly #valueAt: (rank: number) => EncodedBytes;
  /** The start and the end of each pivot in #pivotBytes, in breadth-first order from 1. 0 means unknown. */
  #pivots: Uint32Array | undefined;
  #pivotBytes = Buffer.allocUnsafeSlow(0);
  #pivotsEnd = 0;

  /** @param valueAt Returns a range of a Buffer, which must be valid until the next read of any table. */
  constructor(size: number, valueAt: (rank: number) => EncodedBytes) {
    this.#size = size;
    this.#valueAt = valueAt;
  }

  /** Returns the values within the bounds of a range, like isBelow() and isAbove(). */
  ranksIn({ gte, gt, lte, lt, prefix }: KeyRange): Ranks {
    let from = 0;
    let to = this.#size;
    if (gte !== undefined) from = this.rankOf(new SearchBound(gte, 'below'));
    if (gt !== undefined) from = this.rankOf(new SearchBound(gt, 'equal'));
    if (prefix !== undefined) {
      const bound = new SearchBound(prefix, 'below prefix');
      const first = this.rankOf(bound);
      to = bound.hasMetEqual ? this.#endOf(first + 1, to, prefix, 'prefixed') : first;
      from = Math.max(from, first);
      to = Math.max(from, to);
    }
    if (lte !== undefined) to = this.#endOf(from, to, lte, 'equal');
    if (lt !== undefined) to = this.#endOf(from, to, lt, 'below');
    return { from, to };
  }

  rankOf(bound: SearchBound): number {
    const pivots = (this.#pivots ??= new Uint32Array(2 * PIVOTS_MAX));
    let low = 0;
    let high = this.#size;
    for (let node = 1; node < PIVOTS_MAX && low < high;) {
      const middle = (low + high) >>> 1;
      const isPassed =
        pivots[2 * node + 1] > 0
          ? bound.passes(this.#pivotBytes, pivots[2 * node], pivots[2 * node + 1])
          : this.#passesNewPivot(pivots, node, middle, bound);
      if (isPassed) low = middle + 1;
      else high = middle;
      node = 2 * node + (isPassed ? 1 : 0);
    }
    return this.rankBetween(low, high, bound);
  }

  /** Searches only the values [low, high). Returns `high` if all of them are passed. */
  rankBetween(low: number, high: number, bound: SearchBound): number {
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#passes(middle, bound)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Like rankBetween(), in O(log d) if the result is d above `low`. */
  rankAbove(low: number, high: number, bound: SearchBound): number {
    for (let step = 1; ; low += step, step *= 2) {
      const last = Math.min(high, low + step - 1);
      if (last === high || !this.#passes(last, bound)) return this.rankBetween(low, last, bound);
    }
  }

  /** Like rankBetween(), in O(log d) if the result is d below `high`. */
  rankBelow(low: number, high: number, bound: SearchBound): number {
    for (let step = 1; ; high -= step, step *= 2) {
      const first = Math.max(low, high - step + 1);
      if (first === low || this.#passes(first - 1, bound))
        return this.rankBetween(first, high, bound);
    }
  }

  /** Like rankBetween(), but faster if the result is close to `low`, as the end of a short range is. */
  #endOf(low: number, high: number, value: unknown, passes: Passes): number {
    const bound = new SearchBound(value, passes);
    for (let step = 1; step <= NEAR_STEP_MAX; low += step, step *= 3) {
      const last = Math.min(high, low + step - 1);
      if (last === high || !this.#passes(last, bound)) return this.rankBetween(low, last, bound);
    }
    return Math.min(high, this.rankOf(new SearchBound(value, passes)));
  }

  #passes(rank: number, bound: SearchBound): boolean {
    const { bytes, start, end } = this.#valueAt(rank);
    return bound.passes(bytes as Buffer, start, end);
  }

  /** Like #passes(), but also copies the value unless it is too long. */
  #passesNewPivot(pivots: Uint32Array, node: number, rank: number, bound: SearchBound): boolean {
    const { bytes, start, end } = this.#valueAt(rank);
    if (end - start <= PIVOT_BYTES_MAX) {
      const to = (pivots[2 * node] = this.#pivotsEnd);
      if (to + end - start > this.#pivotBytes.length) {
        const capacity = Math.min(2 * (to + end - start), PIVOTS_MAX * PIVOT_BYTES_MAX);
        this.#pivotBytes = Buffer.concat([this.#pivotBytes], capacity);
      }
      pivots[2 * node + 1] = this.#pivotsEnd = copyBytes(bytes, start, end, this.#pivotBytes, to);
    }
    return bound.passes(bytes as Buffer, start, end);
  }
}
