/**
 * Formats the points of a sweep as a text table, with the median, minimum and maximum of the repeats.
 *
 *   clients                         rate                 latency p99
 *         1   310 K/s (301 K/s–315 K/s)   4.10 µs (3.90 µs–5.20 µs)
 */
import { humanise } from '../../common/text/numbers.ts';
import { textTable } from '../../common/text/table.ts';
import { spreadOf } from '../harness/measure.ts';
import { varyingKnobs } from './points.ts';
import { namesOf } from './results-csv.ts';
import type { RunTrial } from './run-file.ts';
import type { Point } from './trial.ts';

/**
 * For each suffix of a metric's name: the unit that `humanise` accepts, and the factor that converts to it.
 */
const UNITS: readonly (readonly [suffix: string, unit: string, factor: number])[] = [
  ['_per_s', '/s', 1],
  ['_ns', 'ns', 1],
  ['_us', 'ns', 1e3],
  ['_ms', 'ns', 1e6],
  ['_s', 'ns', 1e9],
  ['_bytes', 'bytes', 1],
  ['_percent', '%', 1],
];

interface Column {
  readonly head: string;
  readonly cells: readonly string[];
}

/** Returns the table. If it is wider than `width` characters, it is split into several tables. */
export function sweepTable(
  points: readonly Point[],
  trials: readonly RunTrial[],
  width: number,
): string {
  const knobs = varyingKnobs(points).map((name) => ({
    head: name,
    cells: points.map((point) => String(point.knobs[name] ?? '')),
  }));
  const workloads = new Set(points.map(({ workload }) => workload));
  const names = { head: 'workload', cells: points.map(({ workload }) => workload) };
  const fixed = workloads.size > 1 || knobs.length === 0 ? [names, ...knobs] : knobs;
  const metrics = namesOf(trials.map((trial) => trial.figures));
  const columns = metrics.map((name) => metricColumn(name, points, trials));
  return splitIntoTables(fixed, columns, width).join('\n\n');
}

/** Formats a metric's name without its unit: `latency_p99_us` becomes `latency p99`. */
export function metricName(metric: string): string {
  return metric.slice(0, metric.length - unitOf(metric)[0].length).replaceAll('_', ' ');
}

/** Formats a value in the unit that the metric's name ends with. */
export function showMetric(value: number, metric: string): string {
  const [, unit, factor] = unitOf(metric);
  return humanise(value * factor, unit);
}

function unitOf(metric: string): (typeof UNITS)[number] {
  return UNITS.find(([suffix]) => metric.endsWith(suffix)) ?? ['', '', 1];
}

function metricColumn(name: string, points: readonly Point[], trials: readonly RunTrial[]): Column {
  const show = (value: number): string => showMetric(value, name);
  const cells = points.map((_point, index) => {
    const values = trials
      .filter(({ point }) => point === index)
      .map(({ figures }) => figures[name])
      .filter(Number.isFinite);
    if (values.length === 0) return '-';
    const { median, min, max } = spreadOf(values);
    return min === max ? show(median) : `${show(median)} (${show(min)}–${show(max)})`;
  });
  return { head: metricName(name), cells };
}

/** Splits the columns into tables. Each table has the fixed columns and at least one other column. */
function splitIntoTables(
  fixed: readonly Column[],
  columns: readonly Column[],
  width: number,
): string[] {
  const tables: string[] = [];
  let pending: Column[] = [];
  for (const column of columns) {
    const lines = tableOf([...fixed, ...pending, column]).split('\n');
    const isTooWide = lines.some(({ length }) => length > width);
    if (isTooWide && pending.length > 0) {
      tables.push(tableOf([...fixed, ...pending]));
      pending = [];
    }
    pending.push(column);
  }
  return [...tables, tableOf([...fixed, ...pending])];
}

function tableOf(columns: readonly Column[]): string {
  const rows = columns[0].cells.map((_cell, row) => columns.map(({ cells }) => cells[row]));
  return textTable(
    columns.map(({ head }) => head),
    rows,
  );
}
