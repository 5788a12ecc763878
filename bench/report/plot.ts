/**
 * What a plot is made of, between the figures of a run and the page that draws them.
 *
 *   Figure ── views to choose from ──▶ View ── one plot, or up to three side by side ──▶ Panel ──▶ Curve
 */

export interface Figure {
  /** In the address of the page: `report.html#latency`. */
  readonly id: string;
  readonly title: string;
  /** What the views differ in: `Latency`, `By`. */
  readonly choice: string;
  readonly views: readonly View[];
  /** Index of the view that is shown first. */
  readonly first: number;
}

export interface View {
  readonly name: string;
  readonly panels: readonly Panel[];
  /** What the plot shows, with its numbers. */
  readonly findings?: readonly string[];
  /** How to read the plot. */
  readonly key: string;
  /** Where there are too many curves for one plot; a curve has a value for each. */
  readonly filters?: readonly Filter[];
}

/** A knob of which the reader chooses values. */
export interface Filter {
  readonly label: string;
  readonly values: readonly string[];
  /** Of the values, for a legend: `2 clients`. */
  readonly names: readonly string[];
  /** Indexes of the values that are chosen first. */
  readonly chosen: readonly number[];
}

export interface Panel {
  readonly heading?: string;
  /** Below the heading: what the values were measured on. */
  readonly note?: string;
  readonly x: Axis;
  readonly y: Axis;
  readonly curves: readonly Curve[];
  readonly events?: readonly PlotEvent[];
  /** What the labels of the points are values of: `window`. */
  readonly labels?: string;
}

/** A moment that is marked across the plot. */
export interface PlotEvent {
  readonly x: number;
  readonly text: string;
}

export interface Axis {
  readonly label: string;
  /** As showValue has it. */
  readonly unit: string;
  /** `percentile`: from 0 to 100, and each further nine is as far as the one before. */
  readonly scale: 'linear' | 'log' | 'percentile' | 'words';
  /** Only these are labelled: the values of a knob. */
  readonly ticks?: readonly number[];
  /** What the axis includes beside the curves, so that two panels have the same one. */
  readonly includes?: readonly number[];
  /** Of `words`: what 0, 1, 2 … stand for. */
  readonly words?: readonly string[];
}

export interface Curve {
  readonly name: string;
  /** From 0; the page has a colour for each, and a quiet one for -1. */
  readonly colour: number;
  readonly style: 'solid' | 'dashed' | 'dotted';
  /** The medians. */
  readonly line: readonly CurvePoint[];
  /** Every repeat. */
  readonly dots?: readonly (readonly [x: number, y: number])[];
  readonly isStepped?: boolean;
  /** Indexes in the values of the filters of the view. */
  readonly values?: readonly number[];
  /** A line to compare with, which was not measured and does not stretch the axes. */
  readonly isGuide?: boolean;
}

export interface CurvePoint {
  readonly x: number;
  readonly y: number;
  /** Least and most of the repeats. */
  readonly spread?: readonly [min: number, max: number];
  /** Beside the point: `256`. */
  readonly label?: string;
}
