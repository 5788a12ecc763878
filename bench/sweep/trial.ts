/**
 * The basic types of a sweep. Every combination of knob values and target rates is a point. Each point is
 * measured in several trials, and each trial runs in a new process:
 *
 *   --clients 1,2 --window 1,16 --repeat 3   ──▶   4 points   ──▶   12 trials, in random order
 */

/** The value of a knob, as in `--clients 2` or `--link direct`. */
export type KnobValue = number | string;
export type Values = Readonly<Record<string, KnobValue>>;
/** The distinct values of each knob in the order given, by knob name. `rate` lists the target rates. */
export type KnobLists = Readonly<Record<string, readonly KnobValue[]>>;

export interface Point {
  /** The name of a workload in workloads.ts, such as `append`. */
  readonly workload: string;
  /** The knobs that apply, by camel-case name (`entryBytes`), in the order of `Workload.knobs`. */
  readonly knobs: Values;
  /** The knobs that were set to 0, which stands for the machine's default. `knobs` has their real values. */
  readonly requested?: Values;
  /** The target rate of the point's trials. See `Trial.rate`. */
  readonly rate?: number;
  /** The effective properties, if the workload takes `-P` and `-p`. */
  readonly properties?: Values;
}

/** Tables and charts show `Point.rate` as a knob of this name. No real knob has an underscore. */
export const TARGET_RATE = 'target_rate';
/** A target rate counts as reached if `sustainedRate` is at least this fraction of it. */
export const REACHED_SHARE = 0.99;

export interface Trial {
  readonly point: Point;
  /** The number of the repeat, starting at 1. */
  readonly repeat: number;
  readonly seconds: number;
  /**
   * The target operations per second of all clients together. If undefined, the clients run at full speed.
   */
  readonly rate?: number;
  /** If true, the default rule of the warm-up is `short` instead of `steady`. */
  readonly hasShortWarmUp?: boolean | undefined;
}

/**
 * When a warm-up ends: after a number of milliseconds, when its rate has stopped rising (`steady`), or after
 * a number of operations (`short`).
 */
export type WarmUpRule = number | 'steady' | 'short';

export interface WarmUp {
  readonly rule: WarmUpRule;
  /** How long the warm-up took. */
  readonly ms: number;
  /** True if the rule `steady` reached its limit before the rate had stopped rising. */
  readonly isRising: boolean;
  readonly rates: readonly RateSample[];
}

/** The rate of the measured clients in one interval of a warm-up. */
export interface RateSample {
  /** The end of the interval, measured from the start of the warm-up. */
  readonly ms: number;
  readonly perSecond: number;
}

/** One interval of a trial that kills or replaces threads. */
export interface TimelineRow {
  /** The end of the interval, measured from the start of the load. */
  readonly ms: number;
  /** The number of operations that completed in the interval. */
  readonly operations: number;
  /** The event in the interval, such as `sequencer killed`. */
  readonly event?: string;
}

export interface TrialResult {
  /**
   * The measured values, which become columns of results.csv. A name ends with its unit, if it has one:
   * `rate_per_s`, `latency_p50_us`, `service_p99_us`, `count`, `aborted`.
   */
  readonly figures: Readonly<Record<string, number>>;
  /**
   * HdrHistograms in nanoseconds, in compressed base64 form. With a target rate, `latency` is measured from
   * the scheduled start of an operation, and `service` from its actual start.
   */
  readonly histograms: Readonly<Record<string, string>>;
  /** The number of operations that completed in each tenth of a second. */
  readonly tenths: readonly number[];
  readonly timeline?: readonly TimelineRow[];
  /** Absent from failed trials, and from the files of version 0.2.0 and earlier. */
  readonly warmUp?: WarmUp;
  /** Sentences for the reader, for example that the target rate was not reached. */
  readonly notes: readonly string[];
}

/**
 * Returns the names of the knobs that differ between the points, in their order. Within one workload, a knob
 * does not differ merely because it does not apply to some points. `units` is omitted if it follows from
 * `chains`, because it would split every curve into single points.
 */
export function varyingKnobs(points: readonly Point[]): string[] {
  const names = new Set(points.flatMap(({ knobs }) => Object.keys(knobs)));
  if (points.every(({ knobs }) => !('units' in knobs) || hasChains(knobs))) names.delete('units');
  const isMixed = points.some(({ workload }) => workload !== points[0].workload);
  return [...names, TARGET_RATE].filter((name) => {
    const values = new Set(points.map((point) => knobValue(point, name)));
    if (!isMixed) values.delete(undefined);
    return values.size > 1;
  });
}

/** Returns true if the knob `chains` is present and agrees with `units` and `replicas`. */
export function hasChains({ chains, replicas, units }: Values): boolean {
  return Number(chains) * Number(replicas) === units;
}

/** Returns the knobs or the properties that have the same value in all points that have them. */
export function fixedValues(points: readonly Point[], part: 'knobs' | 'properties'): Values {
  const own = points.filter(({ workload }) => workload === points[0].workload);
  const all: Values = Object.assign({}, ...own.map((point) => point[part]));
  const fixed = Object.entries(all).filter(([name, value]) =>
    points.every((point) => (point[part]?.[name] ?? value) === value),
  );
  return Object.fromEntries(fixed);
}

/** Returns the distinct target rates of the points, lowest first. There are none at full speed. */
export function targetRates(points: readonly Point[]): number[] {
  return [...new Set(points.flatMap(({ rate }) => rate ?? []))].sort((a, b) => a - b);
}

/**
 * Returns the rate by which a target is judged: the trial's rate, or its rate after the first tenth of a
 * second if that is higher. Otherwise, slow calls that are on schedule would miss the target, because none
 * completes at the start.
 */
export function sustainedRate(
  perSecond: number,
  tenths: readonly number[],
  seconds: number,
): number {
  const all = tenths.reduce((sum, count) => sum + count, 0);
  if (all === 0 || seconds < 0.2) return perSecond;
  const laterOperations = perSecond * seconds * (1 - tenths[0] / all);
  return Math.max(perSecond, laterOperations / (seconds - 0.1));
}

/** Returns a label that distinguishes a point within its sweep, such as `clients=1 window=16`. */
export function labelOf(point: Point, varying: readonly string[]): string {
  const assignments = varying
    .filter((name) => knobValue(point, name) !== undefined)
    .map((name) => `${name}=${knobValue(point, name)}`);
  return assignments.length === 0 ? point.workload : assignments.join(' ');
}

/** Returns a knob's value. `workload` counts as a knob, because a paper's experiment may mix workloads. */
export function knobValue({ workload, knobs, rate }: Point, name: string): KnobValue | undefined {
  if (name === TARGET_RATE) return rate;
  return name === 'workload' ? workload : knobs[name];
}

/** The default duration and number of trials per point, and their values with `--quick`. */
export const DEFAULT_TRIALS = { seconds: 1, repeats: 5 } as const;
export const QUICK_TRIALS = { seconds: 0.1, repeats: 1 } as const;

/** The options of a sweep and of a paper's experiment. */
export interface CommonFlags {
  readonly seconds?: number;
  readonly repeat?: number;
  readonly out?: string;
  readonly escapeFormulas?: boolean;
  readonly quick?: boolean;
  readonly seed?: number;
}
