/**
 * A workload that repeatedly kills a thread during the load:
 *
 *   operations   |||||||||||         ||||||||||||||||||||        |||||||||||||
 *                           ^ killed                    ^ killed
 *                           ·· gap ··                   ·· gap ·
 *
 * The victim is a thread that hosts only the sequencer or only one storage unit, or a client thread, which
 * is then replaced. With `handover`, the sequencer is replaced without a kill. With `none`, the same
 * schedule runs without failures and shows the gaps that the machine itself causes.
 */
import type { Findings } from '../define-workload.ts';
import { spreadOf } from '../harness/measure.ts';
import type { CLIENTS } from './clients/failover-client.ts';
import type { TransactionTask } from './clients/transaction-client.ts';
import { type Death, injectFailures, VICTIMS, type Victim } from './deaths.ts';
import { choice, entryBytes, range } from './knobs.ts';
import { appendEntries, appendTaskOf } from './log-workloads.ts';
import { logBytesFor } from './trial-log.ts';
import { sumsOf } from './trial-result.ts';
import { builtIn, checkAtLeast } from './workload.ts';

/** Completed operations are counted in intervals of this length. A gap is accurate to two intervals. */
const INTERVAL_MS = 0.1;
/** The length of one row of the timeline. */
const ROW_MS = 5;
/** Actor threads in addition to one per storage unit: one for the sequencer and one that starts idle. */
const EXTRA_ACTOR_THREADS = 2;
const OPERATIONS = ['append', 'transaction', 'read'] satisfies (keyof typeof CLIENTS)[];
const TRANSACTION = { reads: 3, writes: 3, updates: 0, keys: 10_000, sharePercent: 0 };

export const failover = builtIn('failover', {
  name: 'failover',
  summary: 'append, read or transact while threads are killed',
  knobs: {
    clients: 2,
    window: 1,
    operation: choice('the call to make; transaction: three reads and three writes', OPERATIONS),
    kill: choice('the thread to kill; handover: replace the sequencer without a kill', VICTIMS),
    killEveryMs: range('time between two kills, unless recovery takes longer', 200, 10, 60_000),
    entryBytes,
    replicas: 2,
    units: 2,
    link: 'direct',
    entries: range('initial entries; appending clients retain as many', 0, 0, 10_000_000),
  },
  check({ kill, clients, operation, entries, replicas, window }) {
    if (kill === 'client' && clients === 1)
      return 'clients must be two or more if a client is killed: clients=1';
    if (operation === 'read' && (entries === 0 || window > 1)) {
      return `read needs entries and a window of 1: entries=${entries}, window=${window}`;
    }
    if (kill !== 'unit' || replicas > 1) return undefined;
    return 'replicas must be two or more if a unit is killed: replicas=1';
  },
  settings(knobs) {
    const logBytes = knobs.entries > 0 ? logBytesFor(knobs, 1) : undefined;
    const log = { actorThreads: knobs.units + EXTRA_ACTOR_THREADS, logBytes };
    return { log, intervalMs: INTERVAL_MS, attach: knobs.operation !== 'transaction' };
  },
  async setUp({ knobs, tango, duringLoad, afterLoad }) {
    const { operation, entries: retained, link } = knobs;
    const readTask = await appendEntries(tango, knobs, 0);
    const deaths: Death[] = [];
    duringLoad(async (load) => deaths.push(...(await injectFailures(knobs, load))));
    afterLoad(({ tango: { log }, ended, operations }) => {
      const appended = { append: operations, transaction: Math.min(1, operations), read: 0 };
      checkAtLeast('appends', log.tailSync() - readTask.tail, appended[operation]);
      return findingsOf(ended, deaths, knobs.kill);
    });
    if (operation === 'read') return readTask;
    const appends = { ...knobs, streams: 1, batch: 1, call: 'usual', retained };
    if (operation === 'append') return await appendTaskOf(tango, appends);
    const location = { store: 'tangolog', handle: tango.handle, link } as const;
    return {
      ...location,
      ...TRANSACTION,
      distribution: 'uniform',
      objects: 'shared',
    } satisfies TransactionTask;
  },
});

function findingsOf(ended: readonly number[], deaths: readonly Death[], kill: Victim): Findings {
  const { copied, ...times } = timesOf(ended, deaths);
  const gap = times.gap.length > 0 ? spreadOf(times.gap) : undefined;
  const figures = {
    ...(gap && { gap_median_ms: gap.median, gap_max_ms: gap.max }),
    kills: kill === 'none' || kill === 'handover' ? 0 : deaths.length,
    ...(copied.length > 0 && { copied_per_s: spreadOf(copied).median }),
  };
  const event = kill === 'handover' ? 'sequencer replaced' : `${kill} killed`;
  const timeline = sumsOf(ended, ROW_MS / INTERVAL_MS).map((operations, row) => {
    const hasEvent =
      kill !== 'none' && deaths.some(({ atMs }) => Math.floor(atMs / ROW_MS) === row);
    return { ms: (row + 1) * ROW_MS, operations, ...(hasEvent && { event }) };
  });
  const note = gap
    ? `A gap is the longest time in which no operation completed, accurate to ${2 * INTERVAL_MS} ms.`
    : 'The trial ended before the first failure was due: increase --seconds.';
  return { figures, times, timeline, notes: [note] };
}

/**
 * Returns these lists, with one element per failure that has the value. Times are in milliseconds.
 *
 *   gap         the longest time without a completed operation, up to the next failure
 *   noticed     from the kill until the thread has exited
 *   projected   from the exit, or the start of a handover, until the next projection is installed
 *   resumed     from the installation until the next operation completes
 *   whole       from the installation until the chain has all its replicas again
 *   copied      the entries per second that were copied to the spare
 */
function timesOf(completedCounts: readonly number[], deaths: readonly Death[]) {
  const phases = deaths.map((death, i) => {
    const { atMs, exitedMs, installedMs, rebuiltMs, copiedPerSecond } = death;
    const resumed =
      installedMs === undefined
        ? undefined
        : completedCounts.findIndex((count, at) => count > 0 && at * INTERVAL_MS >= installedMs);
    return {
      gap: gapAfter(completedCounts, atMs, deaths[i + 1]?.atMs),
      noticed: exitedMs && exitedMs - atMs,
      projected: installedMs && Math.max(0, installedMs - (exitedMs ?? atMs)),
      resumed: resumed && installedMs && resumed * INTERVAL_MS - installedMs,
      whole: rebuiltMs && installedMs && rebuiltMs - installedMs,
      copied: copiedPerSecond,
    };
  });
  const valuesOf = (name: keyof (typeof phases)[number]): number[] =>
    phases.flatMap((durations) => durations[name] ?? []);
  return {
    gap: valuesOf('gap'),
    noticed: valuesOf('noticed'),
    projected: valuesOf('projected'),
    resumed: valuesOf('resumed').filter((ms) => ms > 0),
    whole: valuesOf('whole'),
    copied: valuesOf('copied'),
  };
}

/** Returns the longest time between `fromMs` and `toMs` in which no operation completed. */
function gapAfter(
  completedCounts: readonly number[],
  fromMs: number,
  toMs = completedCounts.length * INTERVAL_MS,
): number {
  let longest = 0;
  let emptyIntervals = 0;
  for (let i = Math.floor(fromMs / INTERVAL_MS); i < Math.floor(toMs / INTERVAL_MS); i++) {
    emptyIntervals = completedCounts[i] === 0 ? emptyIntervals + 1 : 0;
    longest = Math.max(longest, emptyIntervals);
  }
  return longest * INTERVAL_MS;
}
