/** The definition of a paper's experiment, which is measured on real threads, modelled, or both. */
import type { KnobValue } from '../sweep/trial.ts';
import type { ModelParameters } from './model/parameters.ts';

export interface PaperExperiment {
  /** `C1` to `C10` for CORFU, or `T1` to `T14` for Tango. */
  readonly name: string;
  readonly title: string;
  /** Sentences that describe the paper's setup (`paper`) and how this experiment differs (`here`). */
  readonly paper: string;
  readonly here: string;
  /** The points of a sweep. Knobs that are not listed have their default values. */
  readonly sweep?: readonly SweepPoint[];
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
  /** The axes of the plot, named as described in paper-series.ts. */
  readonly x: string;
  readonly y: string;
  /** The name of the entry in `Result.parameters` that is plotted as x. Undefined if there is none. */
  readonly parameter?: string;
}

/** One point of a sweep. */
export interface SweepPoint {
  readonly workload: string;
  readonly knobs: Readonly<Record<string, KnobValue>>;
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
  /** The names of the axes, as described in paper-series.ts. */
  readonly axes: { readonly x: string; readonly y: string };
}

/** A row of the table of constants: a description, the paper's value, and tangolog's value. */
export interface Constant {
  readonly what: string;
  readonly paper: string;
  readonly here: string;
}
