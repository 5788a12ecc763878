/**
 * Rates and latencies. A rate is measured in several rounds after a warm-up and told as median, min
 * and max of the rounds, since a single figure hides what else the machine was doing.
 */
import { type Histogram, newHistogram, recordMs } from '../../shared-memory/histogram.ts';
import type { ParameterValue, Result } from './experiment.ts';

const NANOSECONDS_PER_MS = 1e6;
/** Each with the values that it takes: ten of them are beyond it. */
const PERCENTILES = [
  ['p50', 50, 20],
  ['p90', 90, 100],
  ['p99', 99, 1000],
  ['p99.9', 99.9, 10_000],
] as const;

export interface Rounds {
  /** Rounds that are run first and forgotten. */
  readonly warmUp: number;
  /** At least one. */
  readonly rounds: number;
}

/** Operations per second. */
export interface Rate {
  readonly median: number;
  readonly min: number;
  readonly max: number;
  readonly rounds: readonly number[];
}

/** Milliseconds since some fixed moment; never goes back. */
export type Clock = () => number;

/** `round` does the work once and returns how many operations that was. */
export async function measureRate(
  round: () => number | Promise<number>,
  { warmUp, rounds }: Rounds,
  clock: Clock = () => performance.now(),
): Promise<Rate> {
  const rates: number[] = [];
  for (let number = 0; number < warmUp + rounds; number++) {
    const startMs = clock();
    const operations = await round();
    const elapsedMs = clock() - startMs;
    if (number >= warmUp) rates.push((operations * 1000) / elapsedMs);
  }
  return { ...spreadOf(rates), rounds: rates };
}

/** Median (the mean of the middle two of an even count), min and max; `values` is not empty. */
export function spreadOf(values: readonly number[]): { median: number; min: number; max: number } {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  const median =
    sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
  return { median, min: sorted[0], max: sorted[sorted.length - 1] };
}

/** Runs `operation` `count` times and records the nanoseconds each one takes. */
export function recordLatencies(
  histogram: Histogram,
  count: number,
  operation: () => void,
  clock: Clock = () => performance.now(),
): void {
  for (let number = 0; number < count; number++) {
    const startMs = clock();
    operation();
    recordMs(histogram, clock() - startMs);
  }
}

/** As recordLatencies, for an operation that ends with a promise. */
export async function recordLatenciesAsync(
  histogram: Histogram,
  count: number,
  operation: () => Promise<void>,
  clock: Clock = () => performance.now(),
): Promise<void> {
  for (let number = 0; number < count; number++) {
    const startMs = clock();
    await operation();
    recordMs(histogram, clock() - startMs);
  }
}

/** Runs `body` for a tenth of `count`, while its code is compiled, forgets that, and runs it in full. */
export async function recordWarm(
  count: number,
  body: (histogram: Histogram, count: number) => unknown,
): Promise<Histogram> {
  const histogram = newHistogram();
  await body(histogram, Math.ceil(count / 10));
  histogram.reset();
  await body(histogram, count);
  return histogram;
}

/** By name, as `p99.9`, those that so many values can tell: further out it is chance what is found. */
export function percentilesOf(
  count: number,
  valueAt: (percent: number) => number,
): Record<string, number> {
  const known = PERCENTILES.filter(([, , countMin]) => count >= countMin);
  return Object.fromEntries(known.map(([name, percent]) => [name, valueAt(percent)]));
}

/**
 * The median of single times, and their tail: exact, for events of which there are some hundred at most. Two
 * moments that a late look could not tell apart are 1 ns from each other.
 */
export function latencySpread(
  name: string,
  timesMs: readonly number[],
  parameters: Labels,
): Result {
  const sorted = timesMs
    .map((ms) => Math.max(1, ms * NANOSECONDS_PER_MS))
    .sort((one, other) => one - other);
  return latencyTail(name, sorted.length, parameters, (percent) => {
    return sorted[Math.ceil((percent * sorted.length) / 100) - 1];
  });
}

type Labels = Readonly<Record<string, ParameterValue>>;

/** The median as the value, min and max as details. `unit` as `records/s`. */
export function rateResult(name: string, unit: string, rate: Rate, parameters: Labels): Result {
  const { median, min, max } = rate;
  return { name, unit, value: median, parameters, details: { min, max } };
}

/** The median as the value, the tail as details; nanoseconds. */
export function latencyResult(name: string, histogram: Histogram, parameters: Labels): Result {
  return latencyTail(name, histogram.count, parameters, (one) => histogram.percentile(one));
}

/** The same of `count` values, of which `valueAt` gives the percentiles. */
export function latencyTail(
  name: string,
  count: number,
  parameters: Labels,
  valueAt: (percent: number) => number,
): Result {
  const { p50: _value, ...tail } = percentilesOf(count, valueAt);
  const details = { ...tail, max: valueAt(100), count };
  return { name, unit: 'ns', value: valueAt(50), parameters, details };
}
