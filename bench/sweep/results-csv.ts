/**
 * Formats results as RFC 4180 CSV, with one row per trial and one column per knob or metric. A metric's
 * name ends with its unit, if it has one. Knob names are in snake case: --entry-bytes becomes entry_bytes.
 */
import type { RunFile, RunTrial } from './run-file.ts';
import type { Point } from './trial.ts';

type Cell = string | number | undefined;

/** Returns the text of results.csv. The metric cells of a failed trial are empty. */
export function resultsCsv({ points, trials }: Pick<RunFile, 'points' | 'trials'>): string {
  const knobs = namesOf(points.map((point) => point.knobs));
  const metrics = namesOf(trials.map((trial) => trial.figures));
  const heads = ['workload', ...knobs.map(columnOf), 'point', 'repeat', ...metrics, 'other_load'];
  return csv([
    heads,
    ...trials.map(({ point, repeat, figures, otherLoad }) => [
      ...knobCells(points[point], knobs),
      point,
      repeat,
      ...metrics.map((name) => figures[name]),
      otherLoad,
    ]),
  ]);
}

/** Returns the text of timeline.csv, or undefined if no trial has a timeline. */
export function timelineCsv(trials: readonly RunTrial[]): string | undefined {
  const rows = trials.flatMap(({ point, repeat, timeline = [] }) =>
    timeline.map(({ ms, operations, event }) => [point, repeat, ms, operations, event]),
  );
  if (rows.length === 0) return undefined;
  return csv([['point', 'repeat', 'end_ms', 'operations', 'event'], ...rows]);
}

/**
 * Returns the distinct keys of all records. Each key is inserted after the key that precedes it in the first
 * record that has it.
 */
export function namesOf(records: readonly object[]): string[] {
  const names: string[] = [];
  for (const record of records) {
    let before = -1;
    for (const name of Object.keys(record)) {
      const at = names.indexOf(name);
      if (at < 0) names.splice(before + 1, 0, name);
      before = at < 0 ? before + 1 : at;
    }
  }
  return names;
}

function columnOf(knob: string): string {
  return knob.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

function knobCells({ workload, knobs }: Point, names: readonly string[]): Cell[] {
  return [workload, ...names.map((name) => knobs[name])];
}

/** Formats rows as CSV. Missing values and non-finite numbers become empty cells. */
export function csv(rows: readonly (readonly Cell[])[]): string {
  return rows.map((row) => `${row.map(cellText).join(',')}\r\n`).join('');
}

function cellText(cell: Cell): string {
  if (cell === undefined || (typeof cell === 'number' && !Number.isFinite(cell))) return '';
  const text = String(cell);
  return /[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
