/** The definition of a paper's experiment, which is measured, modelled or both, and its published results. */

import type { Point } from '../sweep/trial.ts';
import type { ModelParameters } from './model/parameters.ts';

export interface PaperExperiment {
  /** `C1` to `C10` for CORFU, or `T1` to `T14` for Tango. */
  readonly name: string;
  readonly title: string;
  /** Sentences that describe the paper's setup (`paper`) and how this experiment differs (`here`). */
  readonly paper: string;
  readonly here: string;
  /** The points of a sweep. Knobs that are not listed have their default values. */
  readonly sweep?: readonly Point[];
  /** The names of the ordinary experiments (bench/experiments) to run after the sweep. */
  readonly experiments?: readonly string[];
  /** The results of `experiments` that have a counterpart in the paper or the model. */
  readonly compared?: readonly ComparedResults[];
  readonly model?: Model;
  /** Returns constants of this implementation, with the paper's values. They need no measurement. */
  readonly constants?: () => readonly Constant[];
}

/** Selects the results of an experiment that belong in one of the paper's plots. */
export interface ComparedResults {
  /** Result names, such as `multi-get`. */
  readonly names: readonly string[];
  /** The axes of the plot, named as described in `PaperSeries`. */
  readonly x: string;
  readonly y: string;
  /** The name of the entry in `Result.parameters` that is plotted as x. Undefined if there is none. */
  readonly parameter?: string;
}

export interface Model {
  readonly parameters: ModelParameters;
  /** A sentence that describes the load: the operations in flight and the choice of keys. */
  readonly load: string;
  readonly series: readonly ModelSeries[];
}

/** A curve to compute: either one of the paper's curves at the paper's points, or an additional curve. */
export type ModelSeries = PaperCurve | ExtraCurve;

interface PaperCurve {
  /** The name of the series in corfu-values.ts or tango-values.ts. */
  readonly series: string;
  /** Distinguishes several modelled curves for the same series. */
  readonly variant?: string;
  /** A subset of the paper's x values. Defaults to all of them. */
  readonly xs?: readonly number[];
  /** Runs the model and returns the y value at `x`. */
  readonly at: (x: number) => number;
}

/** A curve that the paper does not have. Its `series` is only a label. */
interface ExtraCurve extends PaperCurve {
  readonly xs: readonly number[];
  /** The names of the axes, as described in `PaperSeries`. */
  readonly axes: { readonly x: string; readonly y: string };
}

/** A row of the table of constants: a description, the paper's value, and tangolog's value. */
export interface Constant {
  readonly what: string;
  readonly paper: string;
  readonly here: string;
}

/** A published result: a curve, or a single value from the paper's text. */
export interface PaperSeries {
  /** The name of a PaperExperiment, such as `T5`. */
  readonly experiment: string;
  /** If the name ends in `less than`, `at most` or `more than`, the values are bounds. */
  readonly series: string;
  /**
   * The names of the axes. Each is a knob or a metric, named as in results.csv if it occurs there
   * (`clients`, `rate_per_s`). A name ends with its unit, if it has one.
   */
  readonly x: string;
  readonly y: string;
  /** A description of the paper's hardware. */
  readonly setup: string;
  /** True if the values were estimated from a plot, and false if the paper's text states them. */
  readonly isReadOff: boolean;
  /** Sorted by x. Points with the same x mark the ends of a range or a sudden change. */
  readonly points: readonly (readonly [x: number, y: number])[];
}

type Plot = Omit<PaperSeries, 'series' | 'points' | 'isReadOff'>;
/** The y values by series name. All series share the same x values. */
type Curves = Readonly<Record<string, readonly number[]>>;

/** Creates series from values that were read from a plot. */
export function readOff(plot: Plot, xs: readonly number[], curves: Curves): PaperSeries[] {
  return Object.entries(curves).map(([series, ys]) => {
    if (xs.length !== ys.length)
      throw new RangeError(`xs and ys differ in length: xs=${xs.length}, ys=${ys.length}`);
    return { ...plot, series, isReadOff: true, points: xs.map((x, index) => [x, ys[index]]) };
  });
}

/** Creates series from values that the paper's text states. */
export function stated(plot: Plot, xs: readonly number[], curves: Curves): PaperSeries[] {
  return readOff(plot, xs, curves).map((series) => ({ ...series, isReadOff: false }));
}
