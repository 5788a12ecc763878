/**
 * Measures rates and latencies. A rate is measured in several rounds after a warm-up and is reported as
 * their median, minimum and maximum, because a single value hides disturbances.
 */
import { type Histogram, newHistogram, recordMs } from '../../shared-memory/histogram.ts';
import type { ParameterValue, Result } from './experiment.ts';

const NANOSECONDS_PER_MS = 1e6;
/**
 * The reported percentiles: the name, the percent, and the minimum number of samples. That minimum leaves
 * ten samples above the percentile.
 */
const PERCENTILES = [
  ['p50', 50, 20],
  ['p90', 90, 100],
  ['p99', 99, 1000],
  ['p99.9', 99.9, 10_000],
] as const;

export interface Rounds {
  /** The number of initial rounds that are discarded. */
  readonly warmUp: number;
  /** The number of measured rounds, at least 1. */
  readonly rounds: number;
}

export type Spread = ReturnType<typeof spreadOf>;

/** The operations per second of the measured rounds. */
export interface Rate extends Spread {
  /** The number of operations in all rounds, including the warm-up. */
  readonly operations: number;
}

/** A monotonic clock in milliseconds. */
export type Clock = () => number;

/**
 * Measures the rate of `round`, which does the work once and returns its number of operations. `afterEach`
 * runs after each round and is not timed.
 */
export async function measureRate(
  round: () => number | Promise<number>,
  { warmUp, rounds, afterEach }: Rounds & { readonly afterEach?: () => Promise<unknown> },
  clock: Clock = () => performance.now(),
): Promise<Rate> {
  const rates: number[] = [];
  let operations = 0;
  for (let number = 0; number < warmUp + rounds; number++) {
    const startMs = clock();
    const count = await round();
    const elapsedMs = clock() - startMs;
    operations += count;
    if (number >= warmUp) rates.push((count * 1000) / elapsedMs);
    await afterEach?.();
  }
  return { ...spreadOf(rates), operations };
}

/** The number of blocking calls per clock reading. Reading the clock can cost as much as a call. */
const CALLS_PER_CLOCK_READ = 16;

/** A loop of calls. Every loop makes at least one call, unless `callsMax` is 0. */
export interface CallsPlan {
  readonly ms: number;
  /** The number of calls in flight. Defaults to 1. `callForSync` ignores it. */
  readonly window?: number;
  /** The maximum number of calls. By default, only the time limits them. */
  readonly callsMax?: number;
}

/**
 * Makes calls, numbered from 0, for `ms`. Each completed call starts the next one. Resolves to the number
 * of calls once all have completed, and rejects with the first error.
 */
export async function callFor(
  { ms, window = 1, callsMax = Number.POSITIVE_INFINITY }: CallsPlan,
  call: (number: number) => unknown,
): Promise<number> {
  const endMs = performance.now() + ms;
  let calls = 0;
  const callRepeatedly = async (): Promise<void> => {
    while (calls < callsMax && (calls === 0 || performance.now() < endMs)) await call(calls++);
  };
  await Promise.all(Array.from({ length: window }, callRepeatedly));
  return calls;
}

/** The variant of `callFor` for blocking calls. */
export function callForSync(
  { ms, callsMax = Number.POSITIVE_INFINITY }: CallsPlan,
  call: (number: number) => void,
): number {
  const endMs = performance.now() + ms;
  let calls = 0;
  while (calls < callsMax && (calls === 0 || performance.now() < endMs)) {
    for (let i = 0; i < CALLS_PER_CLOCK_READ && calls < callsMax; i++) call(calls++);
  }
  return calls;
}

/** Resolves to the duration of `work` in milliseconds. */
export async function timeMs(work: () => unknown): Promise<number> {
  const startMs = performance.now();
  const pending = work();
  if (pending instanceof Promise) await pending;
  return performance.now() - startMs;
}

/** Returns the median, minimum and maximum of a non-empty list. An even count averages the middle two. */
export function spreadOf(values: readonly number[]): { median: number; min: number; max: number } {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  const median =
    sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
  return { median, min: sorted[0], max: sorted[sorted.length - 1] };
}

/** Runs `operation` `count` times and records each duration in nanoseconds. */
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

/** Runs `record` with a tenth of `count` as a warm-up, and returns the histogram of a second, full run. */
export async function recordWarm(
  count: number,
  record: (histogram: Histogram, count: number) => unknown,
): Promise<Histogram> {
  const histogram = newHistogram();
  await record(histogram, Math.ceil(count / 10));
  histogram.reset();
  await record(histogram, count);
  return histogram;
}

/**
 * Returns the percentiles by name, such as `p99.9`. Omits any percentile for which `count` samples are too
 * few (see `PERCENTILES`).
 */
export function percentilesOf(
  count: number,
  valueAt: (percent: number) => number,
): Record<string, number> {
  const supported = PERCENTILES.filter(([, , countMin]) => count >= countMin);
  return Object.fromEntries(supported.map(([name, percent]) => [name, valueAt(percent)]));
}

/**
 * Builds the same result as `latencyResult` from a list of durations, with exact percentiles. A duration of
 * zero, which occurs when one poll observes two events, is reported as 1 ns.
 */
export function latencySpread(
  name: string,
  timesMs: readonly number[],
  parameters: Labels,
): Result {
  const sorted = timesMs.map((ms) => Math.max(1, ms * NANOSECONDS_PER_MS)).sort((a, b) => a - b);
  return latencyFromPercentiles(name, sorted.length, parameters, (percent) => {
    return sorted[Math.ceil((percent * sorted.length) / 100) - 1];
  });
}

type Labels = Readonly<Record<string, ParameterValue>>;

/** Builds a result with the median as its value, and min and max as details. `unit` ends in `/s`. */
export function rateResult(name: string, unit: string, rate: Spread, parameters: Labels): Result {
  const { median, min, max } = rate;
  return { name, unit, value: median, parameters, details: { min, max } };
}

/** Builds a result in nanoseconds, with the median as its value and the tail percentiles as details. */
export function latencyResult(name: string, histogram: Histogram, parameters: Labels): Result {
  return latencyFromPercentiles(name, histogram.count, parameters, (percent) =>
    histogram.percentile(percent),
  );
}

/** Builds the same result as `latencyResult` from `count` samples whose percentiles `valueAt` returns. */
export function latencyFromPercentiles(
  name: string,
  count: number,
  parameters: Labels,
  valueAt: (percent: number) => number,
): Result {
  const { p50: _value, ...tail } = percentilesOf(count, valueAt);
  const details = { ...tail, max: valueAt(100), count };
  return { name, unit: 'ns', value: valueAt(50), parameters, details };
}
