/** The plan of a trial: its clients, its limits and the options of its log. */
import { hint } from '../../common/arguments.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { checkOpenOptions } from '../../runtime/options/open-options.ts';
import type { KnobValues, WorkloadDefinition } from '../define-workload.ts';
import type { Point } from '../sweep/trial.ts';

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
export function planOf(definition: WorkloadDefinition, point: Point, url: string) {
  const knobs = point.knobs as KnobValues<{ entryBytes: number; warmUpMs: number }>;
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
