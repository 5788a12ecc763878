/** The type of a paper's published results: a curve, or a single value from its text. */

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
