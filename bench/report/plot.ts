/**
 * The data model of the plots. It is built from a run's metrics and drawn by the page.
 *
 *   Figure ── views to choose from ──▶ View ── one plot, or up to three side by side ──▶ Panel ──▶ Curve
 *
 * A Figure is a section of the report, unlike the `figures` of a trial, which are its metrics. A View is
 * unrelated to the view of an object.
 */

export interface Figure {
  /** The fragment identifier in the page's URL, as in `report.html#latency`. */
  readonly id: string;
  readonly title: string;
  /** The label of the view selector, such as `Latency` or `By`. */
  readonly choice: string;
  readonly views: readonly View[];
  /** The index of the view that is shown initially. */
  readonly first: number;
}

export interface View {
  readonly name: string;
  readonly panels: readonly Panel[];
  /** Results that cannot be read from the plot, as sentences. */
  readonly findings?: readonly string[];
  /** Explains how to read the plot. */
  readonly caption: string;
  /** Present if there are too many curves for one plot. Each curve has one value per filter. */
  readonly filters?: readonly Filter[];
}

/** A knob whose values the reader can select. */
export interface Filter {
  readonly label: string;
  readonly values: readonly string[];
  /** The legend text of each value, such as `2 clients`. */
  readonly names: readonly string[];
  /** The indexes of the values that are selected initially. */
  readonly chosen: readonly number[];
}

export interface Panel {
  readonly heading?: string;
  /** Describes the hardware. Shown below the heading. */
  readonly note?: string;
  readonly x: Axis;
  readonly y: Axis;
  readonly curves: readonly Curve[];
  readonly events?: readonly PlotEvent[];
  /** The knob whose values label the points, such as `window`. */
  readonly labelKnob?: string;
}

/** A point in time that is marked with a vertical line. */
export interface PlotEvent {
  readonly x: number;
  readonly text: string;
}

export interface Axis {
  readonly label: string;
  /** A unit that `showValue` accepts. */
  readonly unit: string;
  /**
   * A `percentile` scale spaces 90 %, 99 %, 99.9 % and so on evenly. A `words` scale shows categories, such
   * as the values of the knob `link`.
   */
  readonly scale: 'linear' | 'log' | 'percentile' | 'words';
  /** If present, only these values are labelled. Used for the values of a knob. */
  readonly ticks?: readonly number[];
  /** Extra values that the axis must cover, so that two panels can have the same axis. */
  readonly includes?: readonly number[];
  /** On a `words` scale, the labels of the coordinates 0, 1, 2 … */
  readonly words?: readonly string[];
}

export interface Curve {
  readonly name: string;
  /** An index into the page's palette, or -1 for grey. */
  readonly colour: number;
  readonly style: 'solid' | 'dashed' | 'dotted';
  /** The points that the line connects. In a sweep, they are the medians of the repeats. */
  readonly line: readonly CurvePoint[];
  /** The results of the individual repeats, which are drawn as faint dots. */
  readonly dots?: readonly (readonly [x: number, y: number])[];
  /** True if each y value is drawn as a horizontal step over the interval that ends at its x value. */
  readonly isStepped?: boolean;
  /** For each filter of the view, an index into `Filter.values`, or -1 if the workload lacks that knob. */
  readonly values?: readonly number[];
  /** True for a reference line, which is not measured and may run off the plot. */
  readonly isGuide?: boolean;
}

export interface CurvePoint {
  readonly x: number;
  readonly y: number;
  /** The minimum and maximum of the repeats. */
  readonly spread?: readonly [min: number, max: number];
  /** Text shown next to the point, such as `256`. */
  readonly label?: string;
}
