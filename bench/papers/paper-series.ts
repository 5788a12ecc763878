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

/** The description of a series, without its values. */
export type SeriesDescription = Omit<PaperSeries, 'points' | 'isReadOff'>;

/** Creates a series from values that were read from a plot. */
export function readOff(
  description: SeriesDescription,
  xs: readonly number[],
  ys: readonly number[],
): PaperSeries {
  return { ...description, isReadOff: true, points: zip(xs, ys) };
}

/** Creates a series from values that the paper's text states. */
export function stated(
  description: SeriesDescription,
  xs: readonly number[],
  ys: readonly number[],
): PaperSeries {
  return { ...description, isReadOff: false, points: zip(xs, ys) };
}

function zip(xs: readonly number[], ys: readonly number[]): (readonly [number, number])[] {
  if (xs.length !== ys.length) {
    throw new RangeError(`xs and ys differ in length: xs=${xs.length}, ys=${ys.length}`);
  }
  return xs.map((x, index) => [x, ys[index]]);
}
