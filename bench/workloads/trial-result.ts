/** Turns the recorded operations of a trial into its metrics, histograms and notes. */

import hdr, { type Histogram } from 'hdr-histogram-js';
import { percentilesOf } from '../harness/measure.ts';
import type { Trial, TrialResult } from '../sweep/trial.ts';
import { emptyTotals } from './load-record.ts';
import { type Measured, TENTH_OF_SECOND_MS } from './measure-load.ts';

const NANOSECONDS_PER_US = 1000;
const NANOSECONDS_PER_MS = 1e6;
/** A target rate counts as reached if the measured rate is at least this fraction of it. */
const REACHED_SHARE = 0.99;

export interface ResultParts {
  /** The plural name of the operation, such as `appends`. */
  readonly operations: string;
  /** The workload's own metrics, in addition to the rate, the latencies and the count of calls. */
  readonly figures?: Readonly<Record<string, number>>;
  readonly notes?: readonly string[];
  readonly timeline?: TrialResult['timeline'];
  /** Additional times in milliseconds, by histogram name. Empty lists are omitted. */
  readonly times?: Readonly<Record<string, readonly number[]>>;
  /** The length of each interval of `measured.ended`. Defaults to a tenth of a second. */
  readonly intervalMs?: number;
}

export function resultOf(trial: Trial, measured: Measured, parts: ResultParts): TrialResult {
  const { seconds, rate } = trial;
  const { latency, service, ended } = measured;
  const perSecond = ended.reduce((sum, count) => sum + count, 0) / seconds;
  const isPaced = rate !== undefined;
  const notes = [...(parts.notes ?? [])];
  if (isPaced && perSecond < REACHED_SHARE * rate)
    notes.push(missedRateNote(perSecond, rate, parts));
  return {
    figures: {
      rate_per_s: perSecond,
      ...latencyMetrics('latency', latency),
      ...(isPaced ? latencyMetrics('service', service) : {}),
      count: latency.totalCount,
      ...parts.figures,
    },
    histograms: {
      latency: hdr.encodeIntoCompressedBase64(latency),
      ...(isPaced ? { service: hdr.encodeIntoCompressedBase64(service) } : {}),
      ...timeHistograms(parts.times),
    },
    tenths: tenthsOf(ended, parts.intervalMs ?? TENTH_OF_SECOND_MS),
    ...(parts.timeline === undefined ? {} : { timeline: parts.timeline }),
    notes,
  };
}

function timeHistograms(times: ResultParts['times'] = {}): Record<string, string> {
  const nonEmpty = Object.entries(times).filter(([, values]) => values.length > 0);
  return Object.fromEntries(
    nonEmpty.map(([name, values]) => {
      const { latency } = emptyTotals();
      for (const ms of values)
        latency.recordValue(Math.max(1, Math.round(ms * NANOSECONDS_PER_MS)));
      return [name, hdr.encodeIntoCompressedBase64(latency)];
    }),
  );
}

function missedRateNote(perSecond: number, rate: number, { operations }: ResultParts): string {
  const show = (value: number): string => Math.round(value).toLocaleString('en-US');
  return (
    `The target was ${show(rate)} ${operations} per second, but only ${show(perSecond)} completed. ` +
    'Latency is measured from the scheduled start, so it grows as the clients fall behind.'
  );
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

/** Sums the operations per interval into operations per tenth of a second. */
function tenthsOf(ended: readonly number[], intervalMs: number): number[] {
  const perTenth = TENTH_OF_SECOND_MS / intervalMs;
  const tenths: number[] = [];
  for (const [i, operations] of ended.entries()) {
    const tenth = Math.floor(i / perTenth);
    tenths[tenth] = (tenths[tenth] ?? 0) + operations;
  }
  return tenths;
}
