/** Binary search, over the elements of an array or over a range of indexes. */

/** Counts by binary search the elements that satisfy `isWanted`. They must form a prefix of `list`. */
export function countOf<T>(list: readonly T[], isWanted: (element: T) => boolean): number {
  return countWhile(list.length, (index) => isWanted(list[index]));
}

/** Returns how many leading indexes pass `test`, which must fail for all later indexes, in O(log n). */
export function countWhile(length: number, test: (index: number) => boolean): number {
  let low = 0;
  for (let high = length; low < high;) {
    const at = (low + high) >>> 1;
    if (test(at)) low = at + 1;
    else high = at;
  }
  return low;
}
