/** Latency by percentile, from the histograms, and service time beside it where the load had a rate. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { unlessMissing } from '../../runtime/journal/disk-folder.ts';
import { spreadOf } from '../harness/measure.ts';
import { combine, filtersOf, mainKnob, sentence, withKnobs } from './combinations.ts';
import { type Knob, knobValue, type MeasuredPoint, type MeasuredRun } from './measured-run.ts';
import { showValue } from './page/numbers.ts';
import { type PercentileTable, parsePercentiles, valueAt } from './percentile-table.ts';
import type { Curve, CurvePoint, Figure, View } from './plot.ts';
import { highest } from './trend.ts';
import { capital, operationsIn, showKnob, timedOf, wordsOf } from './words.ts';

/** Up to 99.99999 %. */
const NINES_MAX = 7;
/** Steps for each nine: many curves have fewer, so that the page stays small. */
const STEPS = { few: 10, many: 5 };
const FEW_POINTS = 100;

type Tables = ReadonlyMap<MeasuredPoint, Readonly<Record<string, readonly PercentileTable[]>>>;

export function percentileFigure(run: MeasuredRun): Figure | undefined {
  const tables = readTables(run);
  if (tables.size === 0) return undefined;
  const knob = mainKnob(run);
  // The curves of a single knob are few enough to stand together.
  const along = run.varying.length > 1 ? knob : undefined;
  const values = along?.values ?? [undefined];
  const views = values.map((value) => percentileView(run, tables, along, value));
  const best = highest(run.points, 'rate_per_s');
  const first = along && best ? along.values.indexOf(knobValue(best.point, along.name) ?? '') : 0;
  return {
    id: 'percentiles',
    title: 'Latency by percentile',
    choice: along ? capital(wordsOf(along.name)) : '',
    first: Math.max(first, 0),
    views,
  };
}

/** Those that are there: a histogram may be empty, or its file may not have been copied along. */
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
  const curves = combinations.flatMap(({ look, points }): Curve[] => {
    const [point] = chosen(points);
    const found = point && tables.get(point);
    if (!found) return [];
    const steps = run.points.length > FEW_POINTS ? STEPS.many : STEPS.few;
    const latency: Curve = { ...look, line: lineOf(found.latency, steps) };
    if (!hasRate || !found.service) return [latency];
    const line = lineOf(found.service, steps);
    const name = (what: string) => (look.name === '' ? what : `${look.name}, ${what}`);
    const service = { ...look, name: name('service time'), style: 'dashed' as const, line };
    return [{ ...latency, name: name('latency') }, service];
  });
  const points = chosen(run.points).filter((point) => tables.has(point));
  const operations = operationsIn(run.points);
  const timed = operations === 'entries' ? timedOf('playback') : operations;
  const reach = `as far as at least ten ${timed} of each took longer.`;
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
    findings: percentileFindings(run, tables, points),
    key: `${run.file.repeats === 1 ? 'Drawn' : 'Medians of the repeats,'} ${reach}${
      hasRate ? ' Latency counts from the planned start, service time from the actual one.' : ''
    }`,
  };
}

function lineOf(tables: readonly PercentileTable[], steps: number): CurvePoint[] {
  const line: CurvePoint[] = [];
  for (let step = 0; step <= NINES_MAX * steps; step++) {
    const share = 1 - 10 ** (-step / steps);
    const value = medianAt(tables, share);
    if (value === undefined) break;
    if (value > 0) line.push({ x: Number((share * 100).toFixed(7)), y: value });
  }
  return line;
}

/** Undefined unless every repeat carries it: a curve that changed its repeats on the way would jump. */
function medianAt(tables: readonly PercentileTable[], share: number): number | undefined {
  const values = tables.map((table) => valueAt(table, share));
  const known = values.filter((value) => value !== undefined);
  return known.length < values.length ? undefined : spreadOf(known).median;
}

const TAIL = [0.5, 0.9, 0.99, 0.999, 0.9999, 0.99999];

/** Of the point that does the most: how long the tail is, and how much of it is waiting. */
function percentileFindings(
  run: MeasuredRun,
  tables: Tables,
  points: readonly MeasuredPoint[],
): string[] {
  const best = highest(points, 'rate_per_s') ?? points[0];
  const found = best && tables.get(best);
  if (!found) return [];
  const carried = TAIL.filter((share) => medianAt(found.latency, share) !== undefined).slice(-2);
  if (carried.length === 0) return [];
  // The figures of the trials are exact, and so the same here as in the table.
  const timeAt = (kind: 'latency' | 'service', share: number) =>
    best.figures[`${kind}_p${String(share).slice(2).padEnd(2, '0')}_us`]?.median ??
    medianAt(found[kind] ?? [], share);
  const show = (kind: 'latency' | 'service', share: number) =>
    showValue(timeAt(kind, share) ?? Number.NaN, 'us');
  const percent = (share: number) => `${Number((share * 100).toFixed(5))}\u00a0%`;
  const timed = timedOf(best.point.workload);
  const parts = carried.map((share, index) =>
    index === 0
      ? `${percent(share)} of the ${timed} end within ${show('latency', share)}`
      : `${percent(share)} within ${show('latency', share)}`,
  );
  const findings = [sentence(withKnobs(best, run.varying), `${parts.join(', ')}.`)];
  const [share] = carried;
  if (run.file.rate === undefined || !found.service) return findings;
  const service = timeAt('service', share);
  if (service === undefined) return findings;
  const waits = (timeAt('latency', share) ?? 0) > service * 1.5;
  const rest = waits ? 'the rest is waiting for a late start' : 'hardly any starts late';
  return [
    ...findings,
    `From their actual start, ${percent(share)} take ${show('service', share)} at most: ${rest}.`,
  ];
}
