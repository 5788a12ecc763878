/** Counts by binary search the elements that satisfy `isWanted`. They must form a prefix of `list`. */
export function countOf<T>(list: readonly T[], isWanted: (element: T) => boolean): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isWanted(list[middle])) low = middle + 1;
    else high = middle;
  }
  return low;
}
