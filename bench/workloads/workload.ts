/** Turns a `WorkloadDefinition` into the `Workload` that sweeps and experiments run. */
import { extname } from 'node:path';
import { UsageError } from '../../common/text/option-values.ts';
import type { KnobSpecs, WorkloadDefinition } from '../define-workload.ts';
import type { AppliedProperties, GivenProperties } from '../sweep/property-options.ts';
import type { KnobLists, Point, Trial, TrialResult, Values } from '../sweep/trial.ts';
import { checkKnobs, type KnobDefinition, knobsOf, optionalKnobs, WARM_UP_KNOB } from './knobs.ts';
import { explain } from './module-calls.ts';
import { planOf, type TrialPlan } from './trial-plan.ts';

export type { KnobDefinition } from './knobs.ts';

/** Knob values by name. Knobs that are not listed have their defaults. */
export type Knobs = Values;

export interface Workload {
  readonly name: string;
  /** A short description for the help text. */
  readonly summary: string;
  /** A paragraph for the end of the help text. */
  readonly help?: string;
  readonly knobs: readonly KnobDefinition[];
  /**
   * Throws a UsageError with a one-line message if the knobs are incompatible or a store is not installed.
   * Must be cheap, because it is called for every point BEFORE the first trial runs.
   */
  check(point: Point, rate?: number): void;
  /**
   * Runs one trial, and closes everything that it started. `warmUpMs` replaces the duration of the warm-up,
   * unless the workload has no warm-up.
   */
  run(trial: Trial, warmUpMs?: number): Promise<TrialResult>;
  /** The additional time that a trial may need to load and verify a large data set. */
  loadingMs?(point: Point): number;
  /** Gives a point the knobs and properties that take effect on a machine, by default on this one. */
  normalize?(point: Point, cores?: number): Point;
  /**
   * Present if the workload takes `-P` and `-p`. `flags` has the knobs that the command line sets, which
   * override the properties. Throws a UsageError for a value that the workload cannot follow.
   */
  applyProperties?(given: GivenProperties, flags: KnobLists): AppliedProperties;
}

/** The built-in workloads may prepare millions of keys, so only the deadline of the trial limits them. */
const BUILT_IN_TIMEOUT_MS = 1e9;

/** Builds a point from the workload's default knobs and the given overrides. */
export function pointOf(
  workload: Workload,
  given: Knobs = {},
  rest: Pick<Point, 'rate' | 'properties'> = {},
  cores?: number,
): Point {
  const point = withDefaults({ ...rest, workload: workload.name, knobs: given }, workload.knobs);
  return workload.normalize?.(point, cores) ?? point;
}

function withDefaults(point: Point, knobs: readonly KnobDefinition[]): Point {
  const defaults = Object.fromEntries(knobs.map((knob) => [knob.name, knob.defaultValue]));
  return { ...point, knobs: { ...defaults, ...point.knobs } };
}

/** `url` names the module whose default export is `definition`, or that `definition.client` names. */
export function workloadOf(
  definition: WorkloadDefinition & { name: string },
  url: string,
): Workload {
  const { name, summary = 'a custom workload' } = definition;
  const knobs = knobsOf(definition);
  const check = (given: Point, rate?: number): TrialPlan => {
    const filled = withDefaults(given, knobs);
    const optional = optionalKnobs(knobs).filter((knob) => filled.knobs[knob.name] !== undefined);
    const warmUpMs = optional.includes(WARM_UP_KNOB) ? filled.knobs.warmUpMs : undefined;
    checkKnobs(filled, [...knobs, ...optional]);
    // The definition's functions get the properties together with the knobs.
    const point = { ...filled, knobs: { ...filled.knobs, ...given.properties } };
    try {
      const reason = definition.check?.(point.knobs as never, rate);
      if (reason) throw new UsageError(reason);
      return withWarmUp(planOf(definition, point, url), warmUpMs as number | undefined);
    } catch (error) {
      throw error instanceof UsageError ? error : explain('check or settings', error, url);
    }
  };
  const run = async (trial: Trial, warmUpMs?: number): Promise<TrialResult> => {
    const plan = check(trial.point, trial.rate);
    const { runWorkload } = await import('./run-workload.ts');
    return runWorkload(definition, withWarmUp(plan, warmUpMs), trial);
  };
  return { name, summary, knobs, check, run };
}

/** Replaces the duration of the warm-up, unless the workload measures cold code. */
function withWarmUp(plan: TrialPlan, warmUpMs: number | undefined): TrialPlan {
  return warmUpMs === undefined || plan.warmUpMs === 0 ? plan : { ...plan, warmUpMs };
}

/** Builds a built-in workload. Its clients load only the module `clients/<client>-client.ts`. */
export function builtIn<const K extends KnobSpecs, D>(
  client: string,
  given: Omit<WorkloadDefinition<K, D>, 'client'> & { name: string },
): Workload {
  const url = new URL(`./clients/${client}-client${extname(import.meta.url)}`, import.meta.url);
  const settings = (knobs: never) => ({
    timeoutMs: BUILT_IN_TIMEOUT_MS,
    ...given.settings?.(knobs),
  });
  return workloadOf({ ...given, standardKnobs: false, settings, client: url } as never, url.href);
}

/** Fails a trial unless a count that shows its work has at least the expected value. */
export function checkAtLeast(what: string, found: number, expected: number): void {
  if (found >= expected) return;
  throw new Error(`the work was not done: ${what}=${found}, expected=${expected}`);
}
