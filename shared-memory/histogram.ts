/** Times in nanoseconds, to three digits. A histogram that is sent to another thread is shared with it. */
// Not by name: other runtimes lack createHistogram, and must be able to load this module.
import perfHooks, { type RecordableHistogram } from 'node:perf_hooks';

export type Histogram = RecordableHistogram;

export function newHistogram(): Histogram {
  return perfHooks.createHistogram();
}

/** Node takes whole numbers from 1 on, and a clock may not tell two moments apart. */
export function recordMs(histogram: Histogram, ms: number): void {
  histogram.record(ms > 1e-6 ? Math.round(ms * 1e6) : 1);
}
