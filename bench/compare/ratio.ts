/**
 * Estimates one metric's ratio B/A, with a confidence interval, from a few repeats in runs A and B.
 *
 * The method is Welch's t-test on the logarithms, because noise is multiplicative and one run may be
 * noisier than the other.
 */

/** A confidence interval needs at least this many repeats in each run. */
export const REPEATS_MIN = 3;

/** The 97.5 % quantile of the standard normal distribution. */
const NORMAL_QUANTILE = 1.959964;
/**
 * The smallest standard deviation that is assumed, as a fraction of the value. Histograms have three
 * significant digits, so repeats that report identical values may really differ by this much.
 */
const DEVIATION_MIN = 0.001;

export interface Ratio {
  /** The geometric means of the repeats in A and in B. */
  readonly a: number;
  readonly b: number;
  /** `b / a`. */
  readonly ratio: number;
  /** The 95 % confidence interval of `ratio`. Undefined if a run has fewer than REPEATS_MIN repeats. */
  readonly interval?: { readonly low: number; readonly high: number };
}

/** Compares the values of a metric in two runs. Each run needs at least one, and all must be positive. */
export function ratioOf(a: readonly number[], b: readonly number[]): Ratio {
  const [ofA, ofB] = [a, b].map((values) => values.map(Math.log));
  const [meanA, meanB] = [meanOf(ofA), meanOf(ofB)];
  const difference = meanB - meanA;
  const means = { a: Math.exp(meanA), b: Math.exp(meanB), ratio: Math.exp(difference) };
  if (Math.min(a.length, b.length) < REPEATS_MIN) return means;
  // The squared standard errors of the means, and the Welch-Satterthwaite degrees of freedom.
  const errorA = varianceOf(ofA, meanA) / a.length;
  const errorB = varianceOf(ofB, meanB) / b.length;
  const error = errorA + errorB;
  const degreesOfFreedom =
    error ** 2 / (errorA ** 2 / (a.length - 1) + errorB ** 2 / (b.length - 1));
  const halfWidth = studentT(degreesOfFreedom) * Math.sqrt(error);
  const interval = {
    low: Math.exp(difference - halfWidth),
    high: Math.exp(difference + halfWidth),
  };
  return { ...means, interval };
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

function varianceOf(values: readonly number[], mean: number): number {
  const squares = values.reduce((sum, value) => sum + (value - mean) ** 2, 0);
  return Math.max(squares / (values.length - 1), DEVIATION_MIN ** 2);
}

/**
 * Returns the 97.5 % quantile of Student's t-distribution. Uses the Cornish-Fisher expansion (Abramowitz
 * and Stegun, 26.7.5), which is accurate to 1 % for two or more degrees of freedom.
 */
export function studentT(degreesOfFreedom: number): number {
  const z = NORMAL_QUANTILE;
  const terms = [
    z,
    (z ** 3 + z) / 4,
    (5 * z ** 5 + 16 * z ** 3 + 3 * z) / 96,
    (3 * z ** 7 + 19 * z ** 5 + 17 * z ** 3 - 15 * z) / 384,
    (79 * z ** 9 + 776 * z ** 7 + 1482 * z ** 5 - 1920 * z ** 3 - 945 * z) / 92_160,
  ];
  return terms.reduce((sum, term, power) => sum + term / degreesOfFreedom ** power, 0);
}
