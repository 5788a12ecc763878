/**
 * Plots latency by percentile. A run with a target rate also gets curves for the service time, which
 * excludes the time by which an operation started late.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { unlessMissing } from '../../runtime/store/disk-folder.ts';
import { spreadOf } from '../harness/measure.ts';
import { combine, filtersOf, mainKnob } from './combinations.ts';
import {
  highest,
  type Knob,
  knobValue,
  type MeasuredPoint,
  type MeasuredRun,
} from './measured-run.ts';
import { type PercentileTable, parsePercentiles, valueAt } from './percentile-table.ts';
import type { Curve, CurvePoint, Figure, View } from './plot.ts';
import { capitalize, latencySubject, operationsIn, showKnob, wordsOf } from './words.ts';

/** The axis ends at 99.99999 %. */
const NINES_MAX = 7;
/**
 * The vertices of a curve per additional nine (90 %, 99 %, 99.9 % …). A run with more than FEW_POINTS
 * points has coarse curves, to limit the size of the page.
 */
const STEPS = { fine: 10, coarse: 5 };
const FEW_POINTS = 100;

/** For each point and histogram name, such as `latency`, one table per repeat. */
type Tables = ReadonlyMap<MeasuredPoint, Readonly<Record<string, readonly PercentileTable[]>>>;

export function percentileFigure(run: MeasuredRun): Figure | undefined {
  const tables = readTables(run);
  if (tables.size === 0) return undefined;
  const knob = mainKnob(run);
  // If only one knob varies, its curves fit into a single view.
  const along = run.varying.length > 1 ? knob : undefined;
  const values = along?.values ?? [undefined];
  const views = values.map((value) => percentileView(run, tables, along, value));
  const best = highest(run.points, 'rate_per_s');
  const first = along && best ? along.values.indexOf(knobValue(best.point, along.name) ?? '') : 0;
  return {
    id: 'percentiles',
    title: 'Latency by percentile',
    choice: along ? capitalize(wordsOf(along.name)) : '',
    first: Math.max(first, 0),
    views,
  };
}

/** Reads the histograms of all points. Skips a histogram that is empty or whose file is missing. */
function readTables(run: MeasuredRun): Tables {
  const all = new Map<MeasuredPoint, Record<string, PercentileTable[]>>();
  for (const point of run.points) {
    const found: Record<string, PercentileTable[]> = {};
    const files = point.trials.flatMap(({ histogramFiles }) => Object.entries(histogramFiles));
    for (const [name, path] of files) {
      const text = unlessMissing(() => readFileSync(join(run.folder, path), 'utf8'));
      const table = parsePercentiles(text ?? '');
      if (table !== undefined) (found[name] ??= []).push(table);
    }
    if (found.latency !== undefined) all.set(point, found);
  }
  return all;
}

function percentileView(
  run: MeasuredRun,
  tables: Tables,
  along: Knob | undefined,
  value: Knob['values'][number] | undefined,
): View {
  const hasRate = run.file.rate !== undefined;
  const chosen = (points: readonly MeasuredPoint[]) =>
    along ? points.filter(({ point }) => knobValue(point, along.name) === value) : points;
  const styles = hasRate || !along ? 'one style' : 'styles';
  const combinations = combine(run, along, styles);
  const curves = combinations.flatMap(({ appearance, points }): Curve[] => {
    const [point] = chosen(points);
    const found = point && tables.get(point);
    if (!found) return [];
    const steps = run.points.length > FEW_POINTS ? STEPS.coarse : STEPS.fine;
    const latency: Curve = { ...appearance, line: lineOf(found.latency, steps) };
    if (!hasRate || !found.service) return [latency];
    const line = lineOf(found.service, steps);
    const name = (what: string) => (appearance.name === '' ? what : `${appearance.name}, ${what}`);
    const service = { ...appearance, name: name('service time'), style: 'dashed' as const, line };
    return [{ ...latency, name: name('latency') }, service];
  });
  const operations = operationsIn(run.points);
  const timed =
    operations === 'operations' ? operations : latencySubject(run.points[0].point.workload);
  const caption = [
    ...(run.file.repeats === 1 ? [] : ['Curves are medians of the repeats.']),
    `A curve ends at the last percentile that has at least ten ${timed} above it.`,
    ...(hasRate
      ? ['Latency is measured from the scheduled start, service time from the actual start.']
      : []),
  ].join(' ');
  return {
    name: along && value !== undefined ? showKnob(along.name, value) : 'all',
    panels: [
      {
        x: { label: 'Percentile', unit: 'percent', scale: 'percentile' },
        y: { label: hasRate ? 'Time' : 'Latency', unit: 'us', scale: 'log' },
        curves: curves.filter(({ line }) => line.length > 0),
      },
    ],
    ...filtersOf(run, along, highest(run.points, 'rate_per_s'), styles),
    caption,
  };
}

function lineOf(tables: readonly PercentileTable[], steps: number): CurvePoint[] {
  const line: CurvePoint[] = [];
  for (let step = 0; step <= NINES_MAX * steps; step++) {
    const quantile = 1 - 10 ** (-step / steps);
    const value = medianAt(tables, quantile);
    if (value === undefined) break;
    if (value > 0) line.push({ x: Number((quantile * 100).toFixed(7)), y: value });
  }
  return line;
}

/**
 * Returns the median of the repeats at a quantile. Returns undefined unless every repeat has enough values,
 * because the curve would jump where the number of repeats changes.
 */
function medianAt(tables: readonly PercentileTable[], quantile: number): number | undefined {
  const values = tables.map((table) => valueAt(table, quantile));
  const known = values.filter((value) => value !== undefined);
  return known.length < values.length ? undefined : spreadOf(known).median;
}
