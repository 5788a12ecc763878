/**
 * The interface of a workload. A sweep calls `run` in a new process for each trial:
 *
 *   open a log ──▶ start clients ──▶ warm up ──▶ measure for `trial.seconds` ──▶ close everything
 *
 * In the benchmarks, a "store" is the database under test: tangolog, in memory or on disk, or a peer.
 */
import type { KnobValue, Point, Trial, TrialResult } from '../sweep/trial.ts';

export interface KnobDefinition {
  /**
   * The name in camel case, such as `entryBytes`. The flag is the same name in kebab case: `--entry-bytes`.
   */
  readonly name: string;
  /** A short description for the help text. */
  readonly description: string;
  readonly defaultValue: KnobValue;
  /** Either an inclusive range, of integers unless `isFraction` is set, or a list of allowed words. */
  readonly values: { readonly min: number; readonly max: number } | readonly string[];
  /** True if the value is a size, written as 4096 or 64KiB. */
  readonly isBytes?: boolean;
  /** True if the value may have decimals, such as 0.5. */
  readonly isFraction?: boolean;
}

/** Knob values by name. Knobs that are not listed have their defaults. */
export type Knobs = Readonly<Record<string, KnobValue>>;

/** Builds a point from the workload's default knobs and the given overrides. */
export function pointOf({ name, knobs }: Workload, given: Knobs = {}): Point {
  const defaults = Object.fromEntries(knobs.map((knob) => [knob.name, knob.defaultValue]));
  return { workload: name, knobs: { ...defaults, ...given } };
}

export interface Workload {
  readonly name: string;
  /** A short description for the help text. */
  readonly summary: string;
  readonly knobs: readonly KnobDefinition[];
  /**
   * Throws a UsageError with a one-line message if the knobs are incompatible or a store is not installed.
   * Must be cheap, because it is called for every point BEFORE the first trial runs. `rate` is the
   * target rate of the trials, if they have one.
   */
  check(point: Point, rate?: number): void;
  /**
   * Runs one trial. Closes everything that it started, even if it rejects.
   * Tests and smoke runs pass `warmUpMs` to shorten the warm-up (see `WARM_UP` in measure-load.ts).
   */
  run(trial: Trial, warmUpMs?: number): Promise<TrialResult>;
}
