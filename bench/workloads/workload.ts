/** Turns a `WorkloadDefinition` into the `Workload` that sweeps and experiments run. */
import { extname } from 'node:path';
import { hint } from '../../common/arguments.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { checkOpenOptions } from '../../runtime/options/open-options.ts';
import type { KnobSpecs, KnobValues, WorkloadDefinition } from '../define-workload.ts';
import type { KnobValue, Point, Trial, TrialResult } from '../sweep/trial.ts';
import { checkKnobs, type KnobDefinition, knobsOf } from './knobs.ts';
import { explain } from './module-calls.ts';

export type { KnobDefinition } from './knobs.ts';

/** Knob values by name. Knobs that are not listed have their defaults. */
export type Knobs = Readonly<Record<string, KnobValue>>;

export interface Workload {
  readonly name: string;
  /** A short description for the help text. */
  readonly summary: string;
  readonly knobs: readonly KnobDefinition[];
  /**
   * Throws a UsageError with a one-line message if the knobs are incompatible or a store is not installed.
   * Must be cheap, because it is called for every point BEFORE the first trial runs.
   */
  check(point: Point, rate?: number): void;
  /** Runs one trial, and closes everything that it started. Tests pass `warmUpMs` to shorten the warm-up. */
  run(trial: Trial, warmUpMs?: number): Promise<TrialResult>;
}

/** The built-in workloads may prepare millions of keys, so only the deadline of the trial limits them. */
const BUILT_IN_TIMEOUT_MS = 1e9;

/** Builds a point from the workload's default knobs and the given overrides. */
export function pointOf({ name, knobs }: Workload, given: Knobs = {}): Point {
  const defaults = Object.fromEntries(knobs.map((knob) => [knob.name, knob.defaultValue]));
  return { workload: name, knobs: { ...defaults, ...given } };
}

/** `url` names the module whose default export is `definition`, or that `definition.client` names. */
export function workloadOf(
  definition: WorkloadDefinition & { name: string },
  url: string,
): Workload {
  const { name, summary = 'a custom workload' } = definition;
  const knobs = knobsOf(definition);
  const check = (point: Point, rate?: number): TrialPlan => {
    checkKnobs(point, knobs);
    try {
      const reason = definition.check?.(point.knobs as never, rate);
      if (reason) throw new UsageError(reason);
      return planOf(definition, point, url);
    } catch (error) {
      throw error instanceof UsageError ? error : explain('check or settings', error, url);
    }
  };
  const run = async (trial: Trial, warmUpMs?: number): Promise<TrialResult> => {
    const plan = check(trial.point, trial.rate);
    const { runWorkload } = await import('./run-workload.ts');
    const isShortened = warmUpMs !== undefined && plan.warmUpMs !== 0;
    return runWorkload(definition, isShortened ? { ...plan, warmUpMs } : plan, trial);
  };
  return { name, summary, knobs, check, run };
}

export type TrialPlan = ReturnType<typeof planOf>;

/** A client may attach twice. The extra attachments are for threads that are not clients. */
const THREADS_PER_CLIENT = 2;
const EXTRA_THREADS = 8;
const DEFAULT_ENTRY_BYTES_MAX = 64 * 1024;
const DEFAULTS = { intervalMs: 100, timeoutMs: 20_000, attach: true };
const SETTINGS = [
  ...Object.keys(DEFAULTS),
  ...'clients clientsAs window log warmUpMs kinds calls extraClientRate otherThreads'.split(' '),
];

/**
 * Combines the knobs of a point and the settings of its workload into the plan of a trial. Throws a
 * UsageError if the log cannot be opened as planned. `url` names the workload's module.
 */
function planOf(definition: WorkloadDefinition, point: Point, url: string) {
  const knobs = point.knobs as KnobValues<{ entryBytes: number }>;
  const { clients = 1, window = 1, clientsAs = 'threads', durability = 'memory', link } = knobs;
  const given = definition.settings?.(knobs as never);
  const unknown = Object.keys(given ?? {}).find((name) => !SETTINGS.includes(name));
  if (unknown) throw new UsageError(`settings has no field ${unknown}${hint(unknown, SETTINGS)}`);
  const plan = { ...DEFAULTS, clients, window, clientsAs, durability, knobs, url, ...given };
  if (plan.log === false) return { ...plan, log: undefined };
  const log = {
    link,
    replicas: knobs.replicas,
    storageUnits: knobs.units,
    logBytes: knobs.logBytes,
    entryBytesMax: Math.max(DEFAULT_ENTRY_BYTES_MAX, Number(knobs.entryBytes) || 0),
    attachMax: THREADS_PER_CLIENT * plan.clients + EXTRA_THREADS,
    ...plan.log,
  };
  const { replicas = 2, storageUnits: units = 2 } = log;
  if (units % replicas !== 0) {
    throw new UsageError(
      `units must be a multiple of replicas: units=${units}, replicas=${replicas}`,
    );
  }
  if (plan.clientsAs === 'processes' && log.link === 'mailbox') {
    throw new UsageError(
      'processes append to the file, so they use no mailboxes: link=mailbox; use --link direct',
    );
  }
  try {
    checkOpenOptions(log);
  } catch (error) {
    throw new UsageError(`${point.workload} has invalid log options: ${(error as Error).message}`);
  }
  return { ...plan, log };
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
