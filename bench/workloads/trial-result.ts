/** Turns the recorded operations of a trial into its metrics, histograms and notes. */

import hdr, { type Histogram } from 'hdr-histogram-js';
import { grouped } from '../../common/text/numbers.ts';
import type { Findings } from '../define-workload.ts';
import { percentilesOf } from '../harness/measure.ts';
import { operationsOf } from '../report/words.ts';
import { REACHED_SHARE, sustainedRate, type Trial, type TrialResult } from '../sweep/trial.ts';
import { emptyHistogram, type LoadTotals } from './load-record.ts';

const NANOSECONDS_PER_US = 1000;
const NANOSECONDS_PER_MS = 1e6;
const TENTH_OF_SECOND_MS = 100;

/** `intervalMs` is the length of each interval of `totals.ended`. */
export function resultOf(
  { point, seconds, rate }: Trial,
  { latency, service, kinds, calls, callsByKind, backlog, ended }: LoadTotals,
  findings: Findings = {},
  intervalMs = TENTH_OF_SECOND_MS,
): TrialResult {
  const perSecond = ended.reduce((sum, count) => sum + count, 0) / seconds;
  const figures: Record<string, number> = { rate_per_s: perSecond };
  const histograms = { latency, ...(rate !== undefined && { service }), ...kinds };
  for (const [name, histogram] of Object.entries(histograms)) {
    Object.assign(figures, latencyMetrics(name, histogram));
    if (name in kinds) figures[`${name}_count`] = callsByKind[name];
  }
  const notes = [...(findings.notes ?? [])];
  const tenths = sumsOf(ended, TENTH_OF_SECOND_MS / intervalMs);
  if (rate !== undefined && sustainedRate(perSecond, tenths, seconds) < REACHED_SHARE * rate) {
    const [target, reached] = [rate, perSecond].map(grouped);
    notes.push(
      `The target was ${target} ${operationsOf(point.workload)} per second, but only ${reached} ` +
        'completed. Latency is measured from the scheduled start, so it grows as the clients fall behind.',
    );
    if (backlog > 0) {
      notes.push(
        `${grouped(backlog)} calls were due but never started. Each counts with the time ` +
          'that it had waited at the end, so the latencies are lower bounds.',
      );
    }
  }
  const encoded: Record<string, string> = {};
  for (const [name, histogram] of [...Object.entries(histograms), ...timeHistograms(findings)]) {
    encoded[name] = hdr.encodeIntoCompressedBase64(histogram);
  }
  return {
    figures: { ...figures, count: calls, ...findings.figures },
    histograms: encoded,
    tenths,
    ...(findings.timeline && { timeline: findings.timeline }),
    notes,
  };
}

function* timeHistograms({ times = {} }: Findings): Iterable<[string, Histogram]> {
  for (const [name, values] of Object.entries(times)) {
    const histogram = emptyHistogram();
    for (const ms of values)
      histogram.recordValue(Math.max(1, Math.round(ms * NANOSECONDS_PER_MS)));
    if (values.length > 0) yield [name, histogram];
  }
}

function latencyMetrics(name: string, histogram: Histogram): Record<string, number> {
  const { totalCount, mean, maxValue } = histogram;
  if (totalCount === 0) return {};
  const figures: Record<string, number> = { [`${name}_mean_us`]: mean / NANOSECONDS_PER_US };
  const percentiles = percentilesOf(totalCount, (percent) =>
    histogram.getValueAtPercentile(percent),
  );
  for (const [percentile, value] of Object.entries(percentiles)) {
    figures[`${name}_${percentile.replace('.', '')}_us`] = value / NANOSECONDS_PER_US;
  }
  figures[`${name}_max_us`] = maxValue / NANOSECONDS_PER_US;
  return figures;
}

/** Returns the sum of each group of `length` consecutive counts. */
export function sumsOf(counts: readonly number[], length: number): number[] {
  const sums: number[] = new Array(Math.ceil(counts.length / length)).fill(0);
  for (const [i, count] of counts.entries()) sums[Math.floor(i / length)] += count;
  return sums;
}
