/** Plots the rate over time for trials in which a thread was killed or replaced. */
import { spreadOf } from '../harness/measure.ts';
import type { MeasuredRun } from '../sweep/measured-run.ts';
import type { TimelineRow } from '../sweep/trial.ts';
import { type Chart, type Panel, type Section, withSharedScales } from './chart.ts';
import { capitalize, describeKnobs, operationsOf, showMetric } from './words.ts';

/** The maximum number of trials that get a chart, to limit the size of the page. */
const TRIALS_MAX = 60;
const TIME = 'time_ms';

export function timelineSection({ points, varying }: MeasuredRun): Section {
  const all = points
    .flatMap(({ point, trials }) =>
      trials.map(({ repeat, timeline = [] }) => ({ point, repeat, timeline })),
    )
    .filter(({ timeline }) => timeline.length > 1)
    .slice(0, TRIALS_MAX)
    .map(({ point, repeat, timeline }) => {
      const name = [describeKnobs(point, varying), `repeat ${repeat}`].filter(Boolean).join(', ');
      return timelineChart(name, operationsOf(point.workload), timeline);
    });
  const charts = all.some(hasEvents) ? all : [];
  return { id: 'timeline', title: 'Rate during failures', choice: 'Trial', charts };
}

export function hasEvents({ panels: [{ events = [] }] }: Chart): boolean {
  return events.length > 0;
}

function timelineChart(name: string, operations: string, rows: readonly TimelineRow[]): Chart {
  const lengths = rows.map(({ ms }, index) => ms - (rows[index - 1]?.ms ?? 0));
  const rates = rows.map((row, i) => ({
    x: row.ms,
    y: (row.operations * 1000) / Math.max(lengths[i], 1e-3),
  }));
  const outages = outagesOf(rows);
  const panel: Panel = {
    x: { name: TIME, label: 'Time since the start', scale: 'linear' },
    y: { name: 'rate_per_s', label: capitalize(operations), scale: 'linear' },
    curves: [{ name: '', style: 'steps', points: [{ ...rates[0], x: 0 }, ...rates] }],
    events: outages.map(({ atMs, event }) => ({ x: atMs, text: event })),
  };
  const findings = [...new Set(outages.map(({ event }) => event))].map((event) => {
    const own = outages.filter((outage) => outage.event === event);
    const times = own.length === 1 ? '' : ` ${own.length} times, first`;
    const pause = describePauses(
      own.map(({ ms }) => ms),
      operations,
      'at least ',
    );
    const end = own.some(({ isToTheEnd }) => isToTheEnd) ? ', until the end of the trial' : '';
    return `${capitalize(event)}${times} at ${showMetric(own[0].atMs, TIME)}: ${pause}${end}.`;
  });
  const step = showMetric(spreadOf(lengths).median, TIME);
  return {
    name,
    panels: withSharedScales([panel]),
    findings: findings.length > 0 ? findings : ['No thread was killed or replaced.'],
    caption: `Each step is an interval of ${step}. An event is marked at the start of its interval.`,
  };
}

/** For example `no appends for 10 ms to 40 ms`. `qualifier` precedes the duration if there is only one. */
export function describePauses(
  pausesMs: readonly number[],
  operations: string,
  qualifier = '',
): string {
  const { min, max } = spreadOf(pausesMs);
  if (max === 0) return `no pause in ${operations} was detected`;
  const [least, most] = [showMetric(min, TIME), showMetric(max, TIME)];
  return `no ${operations} for ${least === most ? qualifier : `${least} to `}${most}`;
}

interface Outage {
  readonly event: string;
  readonly atMs: number;
  /** The longest time without a completed operation between this event and the next. May be 0. */
  ms: number;
  /** True if that time lasted until the end of the trial. */
  isToTheEnd: boolean;
}

/**
 * Returns the outage after each event. Only intervals without any completed operation count, so the result
 * is a lower bound: the outage may extend into the neighbouring intervals.
 */
export function outagesOf(rows: readonly TimelineRow[]): Outage[] {
  const outages: Outage[] = [];
  let idleSinceMs = 0;
  for (const [index, { ms, operations, event }] of rows.entries()) {
    if (event !== undefined) {
      idleSinceMs = rows[index - 1]?.ms ?? 0;
      outages.push({ event, atMs: idleSinceMs, ms: 0, isToTheEnd: false });
    }
    if (operations > 0) idleSinceMs = ms;
    const outage = outages.at(-1);
    if (outage === undefined || ms - idleSinceMs <= outage.ms) continue;
    outage.ms = ms - idleSinceMs;
    outage.isToTheEnd = index === rows.length - 1;
  }
  return outages;
}
