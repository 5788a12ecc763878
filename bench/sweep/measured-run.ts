/** A run with its trials grouped by point, and the spread of each metric over the repeats. */

import { spreadOf } from '../harness/measure.ts';
import type { RunFile, RunTrial } from './run-file.ts';
import {
  type KnobValue,
  knobValue,
  type Point,
  REACHED_SHARE,
  sustainedRate,
  varyingKnobs,
} from './trial.ts';

export interface MeasuredPoints {
  readonly points: readonly MeasuredPoint[];
  /** The knobs that have more than one value, in the workload's order. */
  readonly varying: readonly Knob[];
}

/** A run whose `points` omit the points without a successful trial. `file.points` has all points. */
export interface MeasuredRun extends MeasuredPoints {
  readonly file: RunFile;
  /** The most successful trials that a point has. After an interrupt, this can be below `file.repeats`. */
  readonly repeats: number;
}

export interface MeasuredPoint {
  readonly point: Point;
  readonly trials: readonly RunTrial[];
  /** The median, minimum and maximum of the repeats, by the name of the metric, such as `rate_per_s`. */
  readonly metrics: Readonly<Record<string, ReturnType<typeof spreadOf>>>;
  /** True if the point has a target rate, and its median rate did not reach it. */
  readonly isBehind?: boolean;
  /** True if the rate of a trial was still rising at the limit of its warm-up. */
  readonly isRising?: boolean;
}

export interface Knob {
  readonly name: string;
  /** Numbers are sorted. Words are in the order in which they were given. */
  readonly values: readonly KnobValue[];
  readonly isNumeric: boolean;
}

export function summarizeRun(file: RunFile): MeasuredRun {
  const points = measurePoints(file).filter(({ trials }) => trials.length > 0);
  const repeats = Math.max(0, ...points.map(({ trials }) => trials.length));
  return { file, points, repeats, varying: knobsOf(file.points) };
}

/** Returns every point of the run with its successful trials. */
export function measurePoints(file: RunFile): MeasuredPoint[] {
  return file.points.map((point, index) => {
    const trials = file.trials.filter((trial) => trial.point === index && hasMetrics(trial));
    const metrics: Record<string, ReturnType<typeof spreadOf>> = {};
    for (const name of new Set(trials.flatMap(({ figures }) => Object.keys(figures)))) {
      const values = trials.map(({ figures }) => figures[name]).filter(Number.isFinite);
      if (values.length > 0) metrics[name] = spreadOf(values);
    }
    const { rate } = point;
    const rates = trials.map((trial) =>
      sustainedRate(trial.figures.rate_per_s, trial.tenths, file.seconds),
    );
    const isBehind =
      rate !== undefined && rates.length > 0 && spreadOf(rates).median < REACHED_SHARE * rate;
    const isRising = trials.some(({ warmUp }) => warmUp?.isRising);
    return { point, trials, metrics, isBehind, isRising };
  });
}

/** Returns false for a failed trial. */
export function hasMetrics({ figures }: RunTrial): boolean {
  return Object.values(figures).some(Number.isFinite);
}

/** Returns the names of all metrics, in the order in which the trials report them. */
export function metricNames({ points }: MeasuredPoints): string[] {
  return [...new Set(points.flatMap(({ metrics }) => Object.keys(metrics)))];
}

/** Returns the knobs that have more than one value in these points. */
export function knobsOf(points: readonly Point[]): Knob[] {
  return ['workload', ...varyingKnobs(points)].flatMap((name) => {
    const values = [...new Set(points.flatMap((point) => knobValue(point, name) ?? []))];
    const isNumeric = values.every((value) => typeof value === 'number');
    if (isNumeric) values.sort((a, b) => Number(a) - Number(b));
    return values.length > 1 ? [{ name, values, isNumeric }] : [];
  });
}

/** Returns the point with the highest median rate, or undefined if no point has a rate. */
export function fastestPoint({ points }: MeasuredPoints): MeasuredPoint | undefined {
  return points
    .filter(({ metrics }) => 'rate_per_s' in metrics)
    .sort((a, b) => b.metrics.rate_per_s.median - a.metrics.rate_per_s.median)[0];
}

/** Returns the names of the latency percentiles that the points have, lowest first. */
export function latenciesOf(run: MeasuredPoints): string[] {
  const quantileOf = (name: string) => Number(`0.${/\d+/.exec(name)}`);
  return metricNames(run)
    .filter((name) => /^latency_p\d+_us$/.test(name))
    .sort((a, b) => quantileOf(a) - quantileOf(b));
}

const NUMBERS = /\d+(?:[.,]\d+)*/g;

/**
 * Returns each note once. Notes that differ only in their numbers are merged, with a range for each number.
 * A note that occurs in several trials, but not in all, is followed by the number of those trials.
 */
export function mergeNotes(trials: readonly Pick<RunTrial, 'notes'>[]): string[] {
  const kinds = new Map<string, string[]>();
  for (const note of trials.flatMap(({ notes }) => notes)) {
    const kind = note.replace(NUMBERS, '0');
    kinds.getOrInsert(kind, []).push(note);
  }
  return Array.from(kinds.values(), (notes) => {
    const ranges = rangesOf(notes);
    return notes.length === 1 || notes.length === trials.length
      ? ranges
      : `${ranges} (${notes.length} trials)`;
  });
}

function rangesOf(notes: readonly string[]): string {
  const numbers = notes.map((note) => note.match(NUMBERS) ?? []);
  let numberIndex = 0;
  return notes[0].replace(NUMBERS, () => {
    const values = numbers.map((found) => found[numberIndex]);
    numberIndex++;
    const sorted = values.sort((a, b) => parseNumber(a) - parseNumber(b));
    const [least, most] = [sorted[0], sorted[sorted.length - 1]];
    return least === most ? least : `${least} to ${most}`;
  });
}

/** Parses a number such as `9,850.5`. */
function parseNumber(number: string): number {
  return Number(number.replaceAll(',', ''));
}
