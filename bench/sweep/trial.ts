/**
 * The basic types of a sweep. Every combination of knob values is a point. Each point is measured in
 * several trials, and each trial runs in a new process:
 *
 *   --clients 1,2 --window 1,16 --repeat 3   ──▶   4 points   ──▶   12 trials, in random order
 */

/** The value of a knob, as in `--clients 2` or `--link direct`. */
export type KnobValue = number | string;

export interface Point {
  /** The name of a workload in workloads.ts, such as `append`. */
  readonly workload: string;
  /** The value of every knob, by camel-case name (`entryBytes`), in the order of `Workload.knobs`. */
  readonly knobs: Readonly<Record<string, KnobValue>>;
}

export interface Trial {
  readonly point: Point;
  /** The number of the repeat, starting at 1. */
  readonly repeat: number;
  readonly seconds: number;
  /**
   * The target operations per second of all clients together. If undefined, the clients run at full speed.
   */
  readonly rate?: number;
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
  /** Sentences for the reader, for example that the target rate was not reached. */
  readonly notes: readonly string[];
}

/** Returns the names of the knobs that differ between the points, in their order. */
export function varyingKnobs(points: readonly Point[]): string[] {
  const names = new Set(points.flatMap(({ knobs }) => Object.keys(knobs)));
  return [...names].filter((name) => new Set(points.map(({ knobs }) => knobs[name])).size > 1);
}

/** Returns a label that distinguishes a point within its sweep, such as `clients=1 window=16`. */
export function labelOf({ workload, knobs }: Point, varying: readonly string[]): string {
  const assignments = varying
    .filter((name) => name in knobs)
    .map((name) => `${name}=${knobs[name]}`);
  return assignments.length === 0 ? workload : assignments.join(' ');
}

/** Returns a knob's value. `workload` counts as a knob, because a paper's experiment may mix workloads. */
export function knobValue({ workload, knobs }: Point, name: string): KnobValue | undefined {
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
  readonly quick?: boolean;
  readonly seed?: number;
}
