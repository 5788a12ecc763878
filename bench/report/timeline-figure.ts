/** Plots the rate over time for trials in which a thread was killed or replaced. */
import type { RunTrial } from '../sweep/run-file.ts';
import type { TimelineRow } from '../sweep/trial.ts';
import { knobValue, type MeasuredPoint, type MeasuredRun } from './measured-run.ts';
import { showValue } from './page/numbers.ts';
import type { CurvePoint, Figure, View } from './plot.ts';
import { capitalize, describeKnob, operationsOf } from './words.ts';

/** The maximum number of trials that get a plot, to limit the size of the page. */
const TRIALS_MAX = 60;

export function timelineFigure(run: MeasuredRun): Figure | undefined {
  const views = run.points
    .flatMap((point) => point.trials.map((trial) => ({ point, trial })))
    .filter(({ trial }) => trial.timeline && trial.timeline.length > 1)
    .slice(0, TRIALS_MAX)
    .map(({ point, trial }) => timelineView(run, point, trial, trial.timeline ?? []));
  if (!views.some(({ panels }) => panels[0].events?.length)) return undefined;
  return { id: 'timeline', title: 'Rate during failures', choice: 'Trial', first: 0, views };
}

function timelineView(
  run: MeasuredRun,
  { point }: MeasuredPoint,
  { repeat }: RunTrial,
  rows: readonly TimelineRow[],
): View {
  const operations = operationsOf(point.workload);
  const knobs = run.varying.map(({ name }) => describeKnob(name, knobValue(point, name)));
  const line = rows.map((row, index): CurvePoint => {
    const start = index === 0 ? 0 : rows[index - 1].ms;
    return { x: row.ms, y: (row.operations * 1000) / Math.max(row.ms - start, 1e-3) };
  });
  const events = rows.flatMap((row, index) =>
    row.event === undefined ? [] : [{ x: startOf(rows, index), text: row.event }],
  );
  const step = showValue(medianIntervalMs(rows), 'ms');
  return {
    name: [...knobs, `repeat ${repeat}`].join(', '),
    panels: [
      {
        x: { label: 'Time since the start', unit: 'ms', scale: 'linear' },
        y: { label: capitalize(operations), unit: 'per_s', scale: 'linear' },
        curves: [{ name: '', colour: 0, style: 'solid', line, isStepped: true }],
        events,
      },
    ],
    findings:
      events.length > 0
        ? describeOutages(outagesOf(rows), operations)
        : ['No thread was killed or replaced.'],
    caption: `Each step is an interval of ${step}. An event is marked at the start of its interval.`,
  };
}

function startOf(rows: readonly TimelineRow[], index: number): number {
  return index === 0 ? 0 : rows[index - 1].ms;
}

function medianIntervalMs(rows: readonly TimelineRow[]): number {
  const lengths = rows.map(({ ms }, index) => ms - startOf(rows, index)).sort((a, b) => a - b);
  return lengths[lengths.length >> 1];
}

export interface Outage {
  readonly event: string;
  readonly atMs: number;
  /** The longest time without a completed operation between this event and the next. May be 0. */
  readonly ms: number;
  /** True if the outage lasted until the end of the trial. */
  readonly isToTheEnd: boolean;
}

/**
 * Returns the outage after each event. Only intervals without any completed operation count, so the result
 * is a lower bound: the outage may extend into the neighbouring intervals.
 */
export function outagesOf(rows: readonly TimelineRow[]): Outage[] {
  return rows.flatMap(({ event }, index) => {
    if (event === undefined) return [];
    const next = rows.findIndex((row, i) => i > index && row.event !== undefined);
    const end = next < 0 ? rows.length : next;
    let longest = 0;
    let isToTheEnd = false;
    for (let first = index; first < end; first++) {
      let last = first;
      while (last < end && rows[last].operations === 0) last++;
      if (last === first) continue;
      const length = rows[last - 1].ms - startOf(rows, first);
      if (length > longest) isToTheEnd = last === rows.length;
      longest = Math.max(longest, length);
      first = last;
    }
    return [{ event, atMs: startOf(rows, index), ms: longest, isToTheEnd }];
  });
}

/** Returns one sentence per kind of event. */
function describeOutages(outages: readonly Outage[], operations: string): string[] {
  return [...new Set(outages.map(({ event }) => event))].map((event) => {
    const ofEvent = outages.filter((one) => one.event === event);
    const first = `at ${showValue(ofEvent[0].atMs, 'ms')}`;
    const when = ofEvent.length === 1 ? first : `${ofEvent.length} times, first ${first}`;
    const what = `${capitalize(event)} ${when}`;
    const lengths = ofEvent.map(({ ms }) => ms);
    const [least, most] = [Math.min(...lengths), Math.max(...lengths)];
    if (most === 0) return `${what}: no pause in ${operations} was detected.`;
    const end = ofEvent.some(({ isToTheEnd }) => isToTheEnd) ? ', until the end of the trial' : '';
    const length = showValue(least, 'ms');
    const range = least === most ? `at least ${length}` : `${length} to ${showValue(most, 'ms')}`;
    return `${what}: no ${operations} for ${range}${end}.`;
  });
}
