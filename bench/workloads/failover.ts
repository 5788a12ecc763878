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

import { UsageError } from '../../cli/text/option-values.ts';
import type { LinkKind } from '../../runtime/log/client-options.ts';
import { type BenchLog, fillLog } from '../harness/bench-log.ts';
import { spreadOf } from '../harness/measure.ts';
import type { Point, TimelineRow } from '../sweep/trial.ts';
import type { ClientTask } from './client-tasks.ts';
import { type Death, Deaths, VICTIMS, type Victim } from './deaths.ts';
import * as knob from './knobs.ts';
import { numberOf, wordOf } from './knobs.ts';
import { measureLoad } from './measure-load.ts';
import { checkLogOptions, logBytesFor, logOptions, openTrialLog } from './trial-log.ts';
import { resultOf } from './trial-result.ts';
import type { KnobDefinition, Workload } from './workload.ts';

const KNOBS: readonly KnobDefinition[] = [
  { ...knob.clients, defaultValue: 2 },
  knob.window,
  {
    name: 'operation',
    description: 'the call to make; transaction: three reads and three writes',
    defaultValue: 'append',
    values: ['append', 'transaction', 'read'],
  },
  {
    name: 'kill',
    description:
      'the thread to kill; none: no failures; handover: replace the sequencer without a kill',
    defaultValue: 'sequencer',
    values: VICTIMS,
  },
  {
    name: 'killEveryMs',
    description: 'milliseconds between two kills, or longer if the log has not yet recovered',
    defaultValue: 200,
    values: { min: 10, max: 60_000 },
  },
  knob.entryBytes,
  knob.replicas,
  knob.units,
  knob.link,
  {
    ...knob.entries,
    description: 'entries in the log before the load starts; appending clients retain as many',
    defaultValue: 0,
    values: { min: 0, max: 10_000_000 },
  },
];

/** Completed operations are counted in intervals of this length. A gap is accurate to two intervals. */
const INTERVAL_MS = 0.1;
/** The length of one row of the timeline. */
const ROW_MS = 5;
/** Actor threads in addition to one per storage unit: one for the sequencer and one that starts idle. */
const EXTRA_ACTOR_THREADS = 2;
const TRANSACTION = {
  reads: 3,
  writes: 3,
  updates: 0,
  keys: 10_000,
  distribution: 'uniform',
  own: 'nothing',
  sharePercent: 0,
} as const;

export const failover: Workload = {
  name: 'failover',
  summary: 'append, read or transact while threads are killed',
  knobs: KNOBS,
  check(point) {
    knob.checkKnobs(point, KNOBS);
    checkLogOptions(point, optionsOf(point));
    const victim = wordOf<Victim>(point, 'kill');
    if (victim === 'client' && numberOf(point, 'clients') === 1) {
      throw new UsageError('clients must be two or more if a client is killed: clients=1');
    }
    if (wordOf(point, 'operation') === 'read' && numberOf(point, 'entries') === 0) {
      throw new UsageError('entries must be one or more if the operation is read: entries=0');
    }
    if (victim === 'unit' && numberOf(point, 'replicas') === 1) {
      throw new UsageError('replicas must be two or more if a unit is killed: replicas=1');
    }
  },
  async run(trial, warmUpMs) {
    const { point } = trial;
    failover.check(point);
    await using bench = await openTrialLog(optionsOf(point));
    fillLog(bench, numberOf(point, 'entryBytes'), numberOf(point, 'entries'));
    const tasks = Array.from({ length: numberOf(point, 'clients') }, (_, client) =>
      taskOf(point, bench, client),
    );
    const deaths = new Deaths(trial, bench, tasks);
    const measured = await measureLoad({
      trial,
      tasks: deaths.survivors,
      clients: tasks.length,
      window: numberOf(point, 'window'),
      warmUpMs,
      intervalMs: INTERVAL_MS,
      prepare: (threads) => deaths.prepare(threads),
      duringLoad: (threads, startMs) => deaths.run(threads, startMs),
    });
    const times = timesOf(measured.ended, deaths.all);
    const { gap, copied } = times;
    const gapMetrics = (): Record<string, number> => {
      const { median, max } = spreadOf(gap);
      return { gap_median_ms: median, gap_max_ms: max };
    };
    return resultOf(trial, measured, {
      operations: OPERATIONS[wordOf<keyof typeof OPERATIONS>(point, 'operation')],
      figures: {
        ...(gap.length > 0 ? gapMetrics() : {}),
        kills: deaths.kills,
        ...(copied.length > 0 ? { copied_per_s: spreadOf(copied).median } : {}),
      },
      intervalMs: INTERVAL_MS,
      timeline: timelineOf(measured.ended, deaths),
      // The copy rates are not times, so they get no histogram.
      times: { ...times, copied: [] },
      notes: [
        `A gap is the longest time in which no operation completed, accurate to ${2 * INTERVAL_MS} ms.`,
      ],
    });
  },
};

function optionsOf(point: Point) {
  const actorThreads = numberOf(point, 'units') + EXTRA_ACTOR_THREADS;
  const hasEntries = numberOf(point, 'entries') > 0;
  return logOptions(point, {
    actorThreads,
    ...(hasEntries && { logBytes: logBytesFor(point, 1) }),
  });
}

function taskOf(point: Point, { tango }: BenchLog, client: number): ClientTask {
  const { handle } = tango;
  const link = wordOf<LinkKind>(point, 'link');
  if (wordOf(point, 'operation') === 'append') {
    const entryBytes = numberOf(point, 'entryBytes');
    const retainedEntries = numberOf(point, 'entries');
    const defaults = { streams: 1, call: 'usual', window: 1 } as const;
    return { kind: 'append', handle, link, entryBytes, ...defaults, retainedEntries };
  }
  if (wordOf(point, 'operation') === 'read') {
    const tail = tango.log.tailSync();
    return {
      kind: 'read',
      handle,
      link,
      entryBytes: numberOf(point, 'entryBytes'),
      tail,
      seed: client,
    };
  }
  return { kind: 'transaction', store: 'tangolog', handle, link, client, ...TRANSACTION };
}

const OPERATIONS = { append: 'appends', read: 'reads', transaction: 'transactions' } as const;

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

function timelineOf(completedCounts: readonly number[], { all, event }: Deaths): TimelineRow[] {
  const intervalsPerRow = ROW_MS / INTERVAL_MS;
  const rows: TimelineRow[] = [];
  for (let first = 0; first < completedCounts.length; first += intervalsPerRow) {
    const operations = completedCounts
      .slice(first, first + intervalsPerRow)
      .reduce((sum, count) => sum + count, 0);
    const ms = (first / intervalsPerRow + 1) * ROW_MS;
    const hasEvent =
      event !== undefined && all.some(({ atMs }) => atMs >= ms - ROW_MS && atMs < ms);
    rows.push({ ms, operations, ...(hasEvent ? { event } : {}) });
  }
  return rows;
}
