/** Returns how many leading indexes pass `test`, which must fail for all later indexes, in O(log n). */
export function countWhile(length: number, test: (index: number) => boolean): number {
  let low = 0;
  for (let high = length; low < high; ) {
    const at = (low + high) >>> 1;
    if (test(at)) low = at + 1;
    else high = at;
  }
  return low;
}
