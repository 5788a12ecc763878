/**
 * A latency histogram in shared memory. perf_hooks histograms are not used because Deno cannot send them to
 * another thread.
 */

/** Buckets per power of two, which gives a precision of 0.3 %. */
const BUCKETS_PER_OCTAVE = 128;
/** The number of buckets. They cover latencies from one nanosecond to 18 minutes. */
const BUCKETS = 40 * BUCKETS_PER_OCTAVE;

/**
 * Allocates a histogram with one count per bucket. One thread records into it, and any thread may read it.
 */
export function newLatencies(): Float64Array {
  return new Float64Array(new SharedArrayBuffer(BUCKETS * Float64Array.BYTES_PER_ELEMENT));
}

export function recordLatency(counts: Float64Array, ms: number): void {
  counts[
    Math.min(Math.round(Math.log2(Math.max(ms * 1e6, 1)) * BUCKETS_PER_OCTAVE), BUCKETS - 1)
  ]++;
}

/** Returns a percentile of the combined histograms in nanoseconds, or 0 if they are empty. */
export function percentileOf(threads: readonly Float64Array[], percent: number): number {
  let total = 0;
  const cumulative = Array.from({ length: BUCKETS }, (_, bucket) => {
    for (const counts of threads) total += counts[bucket];
    return total;
  });
  return total === 0
    ? 0
    : 2 ** (cumulative.findIndex((sum) => sum * 100 >= total * percent) / BUCKETS_PER_OCTAVE);
}
