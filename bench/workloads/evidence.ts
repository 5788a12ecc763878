/** Checks that a trial ran on the path that its knobs name, and computes the results that show it. */
import { availableParallelism } from 'node:os';
import { actorThreadsFor } from '../../actors/placement.ts';
import type { Tango } from '../../index.ts';
import type { Findings, Outcome } from '../define-workload.ts';
import type { TrialPlan } from './trial-plan.ts';

export type Counts = Readonly<Record<string, number>>;
type Measured = Pick<Outcome<unknown>, 'succeeded' | 'counts' | 'stats'>;

/**
 * The log's own appends may reach this number, plus a share of the operations, plus one per `bytes` that were
 * appended. The last term covers a checkpoint, whose parts of 32 KiB can outnumber the operations.
 */
const OWN_APPENDS = { count: 64, share: 0.1, bytes: 16 * 1024 } as const;
/** The log's own messages on the direct link stay below these numbers plus one per two appends. */
const OWN_MESSAGES = { count: 1000, perTrim: 4 } as const;

/** Throws if the statistics contradict the knobs. */
export function evidenceOf(plan: TrialPlan, measured: Measured, isBlocking: boolean): Findings {
  const { succeeded, counts, stats } = measured;
  const { received = 0, conflicts = 0, disturbedAppends = 0, appends = 0 } = stats;
  const { failed = 0, retried = conflicts + disturbedAppends } = counts;
  if (failed > 0 && succeeded <= 0) throw new Error(`every operation failed: failed=${failed}`);
  const mismatch = mismatchOf(plan, measured, isBlocking);
  if (mismatch) throw new Error(`the load did not run as labelled: ${mismatch}`);
  const cores = availableParallelism();
  const { link, actorThreads = actorThreadsFor(cores) } = plan.log ?? {};
  const clients = plan.clients + (plan.extraClientRate ? 1 : 0);
  const actors = link === 'mailbox' && received > 0 ? actorThreads : 0;
  const diskThreads = appends > 0 && plan.durability !== 'memory' ? 1 : 0;
  const busy = clients + actors + diskThreads + (plan.otherThreads ?? 0);
  const notes = [`Measured: ${isBlocking ? 'blocking' : 'async'} calls.`];
  if (link === 'mailbox' && received === 0) {
    notes.push('The link had no effect: the load only read shared memory, and sent no messages.');
  }
  const figures = {
    succeeded,
    failed,
    retried,
    messages_per_operation: received / Math.max(1, succeeded + failed),
    busy_threads: busy,
    cores,
    is_oversubscribed: Number(busy > cores),
  };
  return { figures, notes };
}

function mismatchOf(plan: TrialPlan, { succeeded, stats }: Measured, isBlocking: boolean) {
  // `call=promise` selects the async calls of another store only if it has any. A note says which calls ran.
  if (plan.log === undefined) return undefined;
  if (isBlocking && plan.knobs.call === 'promise')
    return 'call=promise, but the client has only callSync';
  const { received, appends, sparedAppends, fills, trims, syncs, reconfigurations } = stats;
  const { link = 'direct' } = plan.log;
  const found = `link=${link}, appends=${appends}, sparedAppends=${sparedAppends}, messages=${received}`;
  if (link === 'mailbox') {
    const parts = stats.appendedBytes / OWN_APPENDS.bytes;
    if (sparedAppends > OWN_APPENDS.count + OWN_APPENDS.share * succeeded + parts) return found;
    if (received === 0 && appends - sparedAppends + fills > OWN_APPENDS.count) return found;
  } else if (
    reconfigurations === 0 &&
    plan.durability === 'memory' &&
    plan.clientsAs !== 'processes'
  ) {
    // With a directory, the disk thread exchanges messages with the clients on either link.
    if (received > OWN_MESSAGES.count + OWN_MESSAGES.perTrim * trims + appends / 2) return found;
  }
  const isUnsynced = plan.durability === 'disk' && syncs === 0 && appends > OWN_APPENDS.count;
  return isUnsynced ? `durability=disk, appends=${appends}, syncs=0` : undefined;
}

export function statsOf(tango: Tango | undefined): Counts {
  if (tango === undefined) return {};
  const { all, disk } = tango.stats();
  return { ...all, syncs: disk?.syncs ?? 0, bytes: disk?.bytes ?? 0 };
}

export function difference(after: Counts, before: Counts): Counts {
  return Object.fromEntries(Object.entries(after).map(([name, n]) => [name, n - before[name]]));
}

export function sumByName(all: readonly Counts[]): Counts {
  const sums: Record<string, number> = {};
  for (const [name, n] of all.flatMap(Object.entries)) sums[name] = (sums[name] ?? 0) + n;
  return sums;
}
