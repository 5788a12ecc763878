/** The charts that every sweep has: latency by throughput, the effect of each knob, and percentiles. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { unlessMissing } from '../../runtime/store/files/disk-folder.ts';
import { spreadOf } from '../harness/measure.ts';
import {
  fastestPoint,
  type Knob,
  latenciesOf,
  type MeasuredPoint,
  type MeasuredRun,
  metricNames,
} from '../sweep/measured-run.ts';
import { knobValue } from '../sweep/trial.ts';
import {
  type Curve,
  type CurvePoint,
  facetPanels,
  mainKnob,
  metricPanels,
  type Section,
} from './chart.ts';
import { knobChart } from './knob-chart.ts';
import { capitalize, describeMetric, latencySubject, showKnob, wordsOf } from './words.ts';

const RATE = 'rate_per_s';
export const ABORTS = 'aborted_percent';
/** The main metric of a workload that kills threads: the time without operations after a kill. */
const GAP = 'gap_median_ms';
/** A percentile is unreliable if fewer values than this lie above it. */
const VALUES_ABOVE_MIN = 10;
/** The vertices of a percentile curve for each additional nine (90 %, 99 %, 99.9 % …). */
const STEPS_PER_NINE = 6;

function isPaced({ file }: MeasuredRun): boolean {
  return file.points.some(({ rate }) => rate !== undefined);
}

/** Plots latency against throughput. Has no charts if the run had a target rate or only one point. */
export function loadSection(run: MeasuredRun): Section {
  const { repeats } = run;
  const along = mainKnob(run);
  const labels = along ? `, labelled with the ${wordsOf(along.name)}` : '';
  const points =
    repeats === 1 ? `single trials${labels}` : `medians${labels}; faint dots are single repeats`;
  const latencies = !isPaced(run) && run.points.length > 1 ? latenciesOf(run) : [];
  const charts = latencies.map((latency) => ({
    name: describeMetric(latency).replace(' latency', ''),
    panels: metricPanels(run, RATE, latency),
    caption: `The lower right corner is best. Points are ${points}.`,
  }));
  return { id: 'load', title: 'Throughput and latency', choice: 'Latency', charts };
}

/** Plots the main metric against each knob, and lets the reader select any other metric. */
export function knobSection(run: MeasuredRun): Section {
  const metrics = [...new Set([mainMetric(run), ...metricNames(run)])];
  const knobs = knobsFrom(run, 'clients');
  const charts = knobs.map((name) => knobChart(run, name, metrics[0]));
  const points = run.points.map((point) => ({ ...point, trials: [] }));
  const results = { points, varying: run.varying, repeats: run.repeats, metrics, knobs };
  return { id: 'knobs', title: 'Effect of each knob', choice: 'By', charts, results };
}

/** Has no charts unless the workload counts its aborts. */
export function abortSection(run: MeasuredRun): Section {
  const charts = knobsFrom(run, 'keys').map((name) => knobChart(run, name, ABORTS));
  return { id: 'aborts', title: 'Aborted attempts', choice: 'By', charts };
}

/** Returns the names of the varying knobs: `first`, then the numeric ones, then the others. */
function knobsFrom({ varying }: MeasuredRun, first: string): string[] {
  const rank = ({ name, isNumeric }: Knob) => (name === first ? 0 : isNumeric ? 1 : 2);
  return varying.toSorted((a, b) => rank(a) - rank(b)).map(({ name }) => name);
}

/**
 * Chooses the metric to plot: the tail latency if the run had a target rate, otherwise the gap after a
 * failure if it was measured, and otherwise the rate. Without any of these, chooses the first metric.
 */
function mainMetric(run: MeasuredRun): string {
  const names = metricNames(run);
  const tails = isPaced(run) ? ['latency_p99_us', ...latenciesOf(run).reverse()] : [];
  return [...tails, GAP, RATE].find((name) => names.includes(name)) ?? names[0] ?? RATE;
}

/**
 * Plots latency by percentile, from the histograms in `folder`. A run with a target rate also gets curves
 * for the service time, which excludes the time by which an operation started late.
 */
export function percentileSection(run: MeasuredRun, folder: string): Section {
  const hasTarget = isPaced(run);
  const caption = [
    run.repeats > 1 ? 'Curves are medians of the repeats.' : '',
    `A curve ends at the last percentile that has at least ten ${latencySubject(run.file.points)} above it.`,
    hasTarget
      ? 'Latency (solid) is measured from the scheduled start, service time (dashed) from the actual start.'
      : '',
  ].join(' ');
  const axes = {
    x: { name: 'percentile', label: 'Percentile', scale: 'percentile' },
    y: { name: 'latency_us', label: hasTarget ? 'Time' : 'Latency', scale: 'log' },
  } as const;
  const curvesOf = (name: string, [point]: readonly MeasuredPoint[]): Curve[] => [
    { name, style: 'solid', points: percentilesOf(folder, point, 'latency') },
    {
      name,
      style: 'dashed',
      points: hasTarget ? percentilesOf(folder, point, 'service', 'service time') : [],
    },
  ];
  // If only one knob varies, its curves fit into a single chart.
  const along = run.varying.length > 1 ? mainKnob(run) : undefined;
  const nameOf = ({ point }: MeasuredPoint) =>
    along ? showKnob(along.name, knobValue(point, along.name)) : '';
  const charts = [...new Set(run.points.map(nameOf))].flatMap((name) => {
    const points = run.points.filter((point) => nameOf(point) === name);
    const panels = facetPanels({ ...run, points }, along, axes, curvesOf);
    return panels.length > 0 ? [{ name, panels, caption }] : [];
  });
  const best = fastestPoint({ ...run, points: run.points.filter(({ isBehind }) => !isBehind) });
  const first = Math.max(
    charts.findIndex(({ name }) => best && name === nameOf(best)),
    0,
  );
  const choice = capitalize(wordsOf(along?.name ?? ''));
  return { id: 'percentiles', title: 'Latency by percentile', choice, first, charts };
}

/**
 * Returns the medians of a point's histograms. The curve ends as soon as one repeat has too few values,
 * because it would jump where the number of repeats changes.
 */
function percentilesOf(
  folder: string,
  { trials }: MeasuredPoint,
  histogram: string,
  title?: string,
): CurvePoint[] {
  const tables = trials
    .flatMap(({ histogramFiles }) => histogramFiles[histogram] ?? [])
    .map((path) => readPercentiles(join(folder, path)))
    .filter((rows) => rows.length > 0);
  if (tables.length === 0) return [];
  const count = Math.min(...tables.map((rows) => rows[rows.length - 1].count));
  const steps = Math.floor(Math.log10(count / VALUES_ABOVE_MIN) * STEPS_PER_NINE + 1e-9);
  return Array.from({ length: steps + 1 }, (_, step) => {
    const x = Number((10 ** (step / STEPS_PER_NINE)).toPrecision(4));
    const { median } = spreadOf(tables.map((rows) => valueAt(rows, 1 - 1 / x)));
    return { x, y: Number(median.toPrecision(4)), ...(title && { title }) };
  }).filter(({ y }) => y > 0);
}

/** Returns the rows of an HdrHistogram's percentile output. Returns no rows if the file is missing. */
function readPercentiles(path: string) {
  const text = unlessMissing(() => readFileSync(path, 'utf8')) ?? '';
  return Array.from(text.matchAll(/^ *([\d.]+) +([\d.]+) +(\d+)/gm), (row) => {
    const [, value, quantile, count] = row.map(Number);
    return { value, quantile, count };
  });
}

/** Returns the value at a quantile from 0 to 1, interpolated linearly between rows. */
function valueAt(rows: ReturnType<typeof readPercentiles>, quantile: number): number {
  const next = rows.findIndex((row) => row.quantile >= quantile);
  if (next < 1) return rows[0].value;
  const [low, high] = [rows[next - 1], rows[next]];
  return (
    low.value +
    ((high.value - low.value) * (quantile - low.quantile)) / (high.quantile - low.quantile)
  );
}
