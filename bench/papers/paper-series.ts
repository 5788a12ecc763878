/** The shape of what a paper measured: a curve, or a single figure of its text. */

export interface PaperSeries {
  /** `T5`. */
  readonly experiment: string;
  /** Where it ends in `less than`, `at most` or `more than`, its values are limits. */
  readonly series: string;
  /**
   * A knob or a figure, named as in results.csv where there is one (`clients`, `rate_per_s`). The end of the
   * name is the unit.
   */
  readonly x: string;
  readonly y: string;
  readonly setup: string;
  /** Read off a plot, and so as exact as a ruler; otherwise the text of the paper has it. */
  readonly isReadOff: boolean;
  /** In the order of x. Points of the same x are the ends of a range, or a sudden change. */
  readonly points: readonly (readonly [x: number, y: number])[];
}

/** What a file of values says once for all series of an experiment. */
export type SeriesOf = Omit<PaperSeries, 'points' | 'isReadOff'>;

/** Values read off a plot. */
export function readOff(of: SeriesOf, xs: readonly number[], ys: readonly number[]): PaperSeries {
  return { ...of, isReadOff: true, points: pair(xs, ys) };
}

/** Values that the text of the paper states. */
export function stated(of: SeriesOf, xs: readonly number[], ys: readonly number[]): PaperSeries {
  return { ...of, isReadOff: false, points: pair(xs, ys) };
}

function pair(xs: readonly number[], ys: readonly number[]): (readonly [number, number])[] {
  if (xs.length !== ys.length) {
    throw new RangeError(`a y for each x was expected: xs=${xs.length}, ys=${ys.length}`);
  }
  return xs.map((x, index) => [x, ys[index]]);
}
