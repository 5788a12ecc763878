/**
 * Histograms of durations in nanoseconds, with three significant digits. A histogram that is sent to
 * another thread is shared, not copied.
 */
// Not a named import: runtimes other than Node may lack createHistogram, but must be able to load this
// module.
import perfHooks, { type RecordableHistogram } from 'node:perf_hooks';

export type Histogram = RecordableHistogram;

export function newHistogram(): Histogram {
  return perfHooks.createHistogram();
}

/** Records a duration given in milliseconds. Zero is recorded as 1 ns, the least value that Node accepts. */
export function recordMs(histogram: Histogram, ms: number): void {
  histogram.record(ms > 1e-6 ? Math.round(ms * 1e6) : 1);
}
