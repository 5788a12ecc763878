/** A run with its trials grouped by point, and the spread of each metric over the repeats. */
import { spreadOf } from '../harness/measure.ts';
import type { RunFile, RunTrial } from '../sweep/run-file.ts';
import type { KnobValue, Point } from '../sweep/trial.ts';

/** Measured points that can be plotted together. */
export interface Points {
  readonly points: readonly MeasuredPoint[];
  /** The knobs that have more than one value, in the workload's order. */
  readonly varying: readonly Knob[];
}

/** A run whose `points` omit the points without a successful trial. `file.points` has all points. */
export interface MeasuredRun extends Points {
  /** The folder that contains the run's histograms. */
  readonly folder: string;
  readonly file: RunFile;
}

export interface MeasuredPoint {
  readonly point: Point;
  readonly trials: readonly RunTrial[];
  /** The metrics by name, such as `rate_per_s`. */
  readonly figures: Readonly<Record<string, Spread>>;
}

/** The spread of a metric over the repeats of a point. */
export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

export interface Knob {
  readonly name: string;
  /** Numbers are sorted. Words are in the order in which they were given. */
  readonly values: readonly KnobValue[];
  readonly isNumeric: boolean;
}

export function summarizeRun(folder: string, file: RunFile): MeasuredRun {
  const points = file.points
    .map((point, index) => measuredPoint(point, trialsOf(file, index)))
    .filter(({ trials }) => trials.length > 0);
  return { folder, file, points, varying: varyingKnobs(file.points) };
}

/** A point has reached the target rate if its rate is at least this fraction of the target. */
const REACHED_FRACTION = 0.99;

/** Returns true if the point reached the run's target rate, or if the run has none. */
export function reachesRate({ file }: MeasuredRun, { figures }: MeasuredPoint): boolean {
  return (figures.rate_per_s?.median ?? 0) >= (file.rate ?? 0) * REACHED_FRACTION;
}

/** Returns false for a failed trial. */
export function hasMetrics({ figures }: RunTrial): boolean {
  return Object.values(figures).some(Number.isFinite);
}

function trialsOf({ trials }: RunFile, index: number): RunTrial[] {
  return trials
    .filter((trial) => trial.point === index && hasMetrics(trial))
    .sort((a, b) => a.repeat - b.repeat);
}

function measuredPoint(point: Point, trials: readonly RunTrial[]): MeasuredPoint {
  const names = new Set(trials.flatMap(({ figures }) => Object.keys(figures)));
  const figures: Record<string, Spread> = {};
  for (const name of names) {
    const values = trials.map((trial) => trial.figures[name]).filter(Number.isFinite);
    if (values.length > 0) figures[name] = spreadOf(values);
  }
  return { point, trials, figures };
}

/** Returns a knob's value. `workload` counts as a knob, because a paper's experiment may mix workloads. */
export function knobValue({ workload, knobs }: Point, name: string): KnobValue | undefined {
  return name === 'workload' ? workload : knobs[name];
}

export function varyingKnobs(points: readonly Point[]): Knob[] {
  const names = new Set(['workload', ...points.flatMap(({ knobs }) => Object.keys(knobs))]);
  const knobs = Array.from(names, (name) => {
    const all = new Set(points.map((point) => knobValue(point, name)));
    const values = [...all].filter((value) => value !== undefined);
    const isNumeric = values.every((value) => typeof value === 'number');
    if (isNumeric) values.sort((a, b) => Number(a) - Number(b));
    return { name, values, isNumeric };
  });
  return knobs.filter(({ values }) => values.length > 1);
}

/** Returns the point with the highest median of a metric, or undefined if no point has that metric. */
export function highest(
  points: readonly MeasuredPoint[],
  metric: string,
): MeasuredPoint | undefined {
  let best: MeasuredPoint | undefined;
  for (const point of points) {
    const median = point.figures[metric]?.median ?? Number.NEGATIVE_INFINITY;
    if (median > (best?.figures[metric].median ?? Number.NEGATIVE_INFINITY)) best = point;
  }
  return best;
}
