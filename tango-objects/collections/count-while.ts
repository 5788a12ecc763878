/**
 * Returns how many leading indexes pass `test`, which must fail for all later indexes. It is a binary
 * search that probes the last index first, because insertions often belong at the end.
 */
export function countWhile(length: number, test: (index: number) => boolean): number {
  let low = 0;
  for (let high = length, at = high - 1; low < high; at = (low + high) >>> 1) {
    if (test(at)) low = at + 1;
    else high = at;
  }
  return low;
}
