/** The headline of a report: its main result in one sentence. */
import { spreadOf } from '../harness/measure.ts';
import type { TimelineRow } from '../sweep/trial.ts';
import { latenciesOf } from './load-figure.ts';
import {
  highest,
  knobValue,
  type MeasuredPoint,
  type MeasuredRun,
  reachesRate,
} from './measured-run.ts';
import { showValue } from './page/numbers.ts';
import { outagesOf } from './timeline-figure.ts';
import {
  capitalize,
  describeKnob,
  describeMetric,
  latencySubject,
  listWords,
  operationsOf,
} from './words.ts';

/** Describes the outage if a thread failed, and otherwise the rate. Returns undefined if there is neither. */
export function headlineOf(run: MeasuredRun): string | undefined {
  const outage = describeOutage(run);
  if (outage !== undefined) return outage;
  const best = highest(run.points, 'rate_per_s');
  if (best === undefined) return undefined;
  if (run.file.rate !== undefined) return describePacedRun(run, run.file.rate, best);
  const rate = showRate(best.figures.rate_per_s.median, best);
  return `Highest rate: ${rate}${withKnobs(run, best)}${showLatency(best, latenciesOf(run)[0])}.`;
}

/** Describes how long no operation completed after a failure. Returns undefined if nothing failed. */
function describeOutage(run: MeasuredRun): string | undefined {
  const withFailure = run.points.filter(({ trials }) =>
    trials.some(({ timeline }) => eventOf(timeline)),
  );
  if (withFailure.length === 0) return undefined;
  const operations = operationsOf(run.points[0].point.workload);
  const events = new Set(
    withFailure.flatMap(({ trials }) => trials.flatMap((one) => eventOf(one.timeline) ?? [])),
  );
  const event = events.size === 1 ? capitalize([...events][0]) : 'After a failure';
  const lengths = withFailure.map((point) => gapOf(point));
  const [least, most] = [Math.min(...lengths), Math.max(...lengths)].map((ms) =>
    showValue(ms, 'ms'),
  );
  if (Math.max(...lengths) === 0) return `${event}: no pause in ${operations} was detected.`;
  return `${event}: no ${operations} for ${least === most ? most : `${least} to ${most}`}.`;
}

function eventOf(timeline: readonly TimelineRow[] = []): string | undefined {
  return timeline.find(({ event }) => event !== undefined)?.event;
}

/**
 * Returns the median outage in milliseconds: `gap_median_ms`, or else the median over the trials of the
 * outage after each timeline's first event.
 */
function gapOf({ figures, trials }: MeasuredPoint): number {
  if (figures.gap_median_ms) return figures.gap_median_ms.median;
  return spreadOf(trials.map(({ timeline }) => outagesOf(timeline ?? [])[0]?.ms ?? 0)).median;
}

/**
 * Describes a run with a target rate. Of the points that reached it, names the point with the lowest tail
 * latency. If no point did, gives the rate of `best`.
 */
function describePacedRun(run: MeasuredRun, rate: number, best: MeasuredPoint): string {
  const target = `The target of ${showRate(rate, best)}`;
  const reached = run.points.filter((point) => reachesRate(run, point));
  if (reached.length === 0) {
    const most = showValue(best.figures.rate_per_s.median, 'per_s');
    return `${target} was not reached. The highest rate was ${most}.`;
  }
  const latencies = latenciesOf(run);
  const tail = latencies.find((name) => name.includes('_p99_')) ?? latencies[0];
  const tailLatencyOf = (point: MeasuredPoint) =>
    point.figures[tail]?.median ?? Number.POSITIVE_INFINITY;
  const [lowest] = reached.toSorted((a, b) => tailLatencyOf(a) - tailLatencyOf(b));
  return `${target} was reached${withKnobs(run, lowest)}${showLatency(lowest, tail)}.`;
}

/** For example `1.93 M appends/s`. */
function showRate(perSecond: number, { point }: MeasuredPoint): string {
  const [count] = showValue(perSecond, 'per_s').split('/');
  return `${count} ${operationsOf(point.workload)}/s`;
}

/** For example ` with 2 clients and a window of 256`. Empty if no knob varies. */
function withKnobs({ varying }: MeasuredRun, { point }: MeasuredPoint): string {
  const values = varying
    .filter(({ name }) => name !== 'workload')
    .map(({ name }) => describeKnob(name, knobValue(point, name)));
  return values.length === 0 ? '' : ` with ${listWords(values)}`;
}

/** For example `; the median latency is 120 µs`. Empty if the point lacks that metric. */
function showLatency({ point, figures }: MeasuredPoint, name: string | undefined): string {
  if (name === undefined || figures[name] === undefined) return '';
  const { phrase, unit } = describeMetric(name);
  const timed = latencySubject(point.workload);
  const subject = timed === operationsOf(point.workload) ? '' : ` of ${timed}`;
  return `; the ${phrase}${subject} is ${showValue(figures[name].median, unit)}`;
}
