/** Latencies in shared memory. Not a histogram of perf_hooks: Deno cannot send one to another thread. */

/** Buckets per power of two: a time is reported within 0.3 %. */
const STEPS = 128;
/** From a nanosecond to 18 minutes. */
const BUCKETS = 40 * STEPS;

/** A count for each bucket. One thread records; any thread may read. */
export function newLatencies(): Float64Array {
  return new Float64Array(new SharedArrayBuffer(BUCKETS * Float64Array.BYTES_PER_ELEMENT));
}

export function recordLatency(counts: Float64Array, ms: number): void {
  counts[Math.min(Math.round(Math.log2(Math.max(ms * 1e6, 1)) * STEPS), BUCKETS - 1)]++;
}

/** The nanoseconds that `percent` of all latencies do not exceed; 0 if there are none. */
export function percentileOf(threads: readonly Float64Array[], percent: number): number {
  let total = 0;
  const upTo = Array.from({ length: BUCKETS }, (_, bucket) => {
    for (const counts of threads) total += counts[bucket];
    return total;
  });
  return total === 0 ? 0 : 2 ** (upTo.findIndex((sum) => sum * 100 >= total * percent) / STEPS);
}
