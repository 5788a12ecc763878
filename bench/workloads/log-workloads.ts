/** Workloads on the log itself: appends, reads, fills and stream playback. */

import { UsageError } from '../../cli/text/option-values.ts';
import type { OpenOptions } from '../../index.ts';
import type { LinkKind } from '../../runtime/log/client-options.ts';
import { appendAll } from '../harness/append-window.ts';
import { type BenchLog, roundRobin } from '../harness/bench-log.ts';
import type { Point } from '../sweep/trial.ts';
import type { ClientTask } from './client-tasks.ts';
import { type AppendTask, CALLBACK_BATCH } from './clients/append-client.ts';
import { HOLES_PER_BATCH } from './clients/fill-client.ts';
import { PLAYED_BY, type PlayedBy } from './clients/playback-client.ts';
import * as knob from './knobs.ts';
import { CALLS, type Durability, numberOf, wordOf } from './knobs.ts';
import { measureLoad } from './measure-load.ts';
import { checkLogOptions, logBytesFor, logOptions, openTrialLog } from './trial-log.ts';
import { resultOf } from './trial-result.ts';
import type { KnobDefinition, Workload } from './workload.ts';

const streamsOfEntry: KnobDefinition = {
  name: 'streams',
  description: 'streams that each entry belongs to',
  defaultValue: 1,
  values: { min: 0, max: 32 },
};

const interleavedStreams: KnobDefinition = {
  name: 'streams',
  description: 'streams whose entries are interleaved in the log',
  defaultValue: 16,
  values: { min: 1, max: 1024 },
};

/** Determines whether the sequencer and the storage units share threads or have a thread each. */
const actorThreads: KnobDefinition = {
  name: 'actorThreads',
  description: 'threads that host the sequencer and the storage units; 0: the default of open()',
  defaultValue: 0,
  values: { min: 0, max: 64 },
};

const playedBy: KnobDefinition = {
  name: 'by',
  description: 'the call that plays the stream; scan: iterate over the whole log instead',
  defaultValue: 'playSync',
  values: PLAYED_BY,
};

const APPEND_KNOBS = [
  knob.clients,
  knob.window,
  knob.entryBytes,
  streamsOfEntry,
  knob.replicas,
  knob.units,
  knob.link,
  knob.logBytes,
  knob.durability,
  {
    ...knob.call,
    description:
      'usual: appendSync if the window is 1; promise: append; callback: the internal LogClient',
    values: [...CALLS, 'callback'],
  },
  actorThreads,
];

/**
 * The clients trim the log as they go, up to 4 MiB per storage unit at a time, and a trim counts towards
 * the latency of the append before it. Measured on two cores, as the median of 200 trims:
 *
 *   entries of 64 B    0.8 ms once per 37,000 appends, or 2 % of the time
 *   entries of 4 KiB   0.2 ms once per 1,000 appends, or 13 % of the time, which shows in the p99.9
 */
export const append: Workload = {
  name: 'append',
  summary: 'append entries to a log that is trimmed continuously',
  knobs: APPEND_KNOBS,
  check(point) {
    knob.checkKnobs(point, APPEND_KNOBS);
    checkLogOptions(point, appendOptions(point));
  },
  async run(trial, warmUpMs) {
    const { point } = trial;
    append.check(point);
    const durability = wordOf<Durability>(point, 'durability');
    await using bench = await openTrialLog(appendOptions(point), durability);
    const window = numberOf(point, 'window');
    const call = wordOf<AppendTask['call']>(point, 'call');
    const usesCallbacks = call === 'callback';
    const tasks = tasksOf(point, bench, () => ({
      kind: 'append',
      entryBytes: numberOf(point, 'entryBytes'),
      streams: numberOf(point, 'streams'),
      call,
      window,
    }));
    const measured = await measureLoad({
      trial,
      tasks,
      window: usesCallbacks ? 1 : window,
      warmUpMs,
    });
    const { full = 0 } = measured.counts;
    const notes = [measured.blocked ? 'Measured: appendSync, which blocks.' : 'Measured: append.'];
    if (usesCallbacks) {
      const count = CALLBACK_BATCH.toLocaleString('en-US');
      notes[0] = `Measured: appends with callbacks. The latency is for a batch of ${count} appends.`;
    }
    if (full > 0) notes.push(`${full} appends found the log full and were retried after a trim.`);
    return resultOf(trial, measured, { operations: 'appends', notes });
  },
};

function appendOptions(point: Point): OpenOptions {
  const threads = numberOf(point, 'actorThreads');
  return logOptions(point, threads === 0 ? {} : { actorThreads: threads });
}

const READ_KNOBS = [
  knob.clients,
  knob.entryBytes,
  knob.entries,
  knob.replicas,
  knob.units,
  knob.link,
];

export const read: Workload = {
  name: 'read',
  summary: 'read entries at random positions',
  knobs: READ_KNOBS,
  check(point) {
    knob.checkKnobs(point, READ_KNOBS);
    checkLogOptions(point, logOptions(point));
    logBytesFor(point, 0); // Throws if the entries do not fit.
  },
  async run(trial, warmUpMs) {
    const { point } = trial;
    read.check(point);
    await using bench = await openTrialLog(logOptions(point, { logBytes: logBytesFor(point, 0) }));
    const tail = appendEntries(bench, point, []);
    const entryBytes = numberOf(point, 'entryBytes');
    const tasks = tasksOf(point, bench, (seed) => ({ kind: 'read', entryBytes, tail, seed }));
    const measured = await measureLoad({ trial, tasks, window: 1, warmUpMs });
    return resultOf(trial, measured, { operations: 'reads', notes: ['Measured: readSync.'] });
  },
};

const FILL_KNOBS = [knob.clients, knob.replicas, knob.units, knob.link];
/** A `holeFillMs` so long that the housekeeper leaves all holes to the clients. */
const NO_FILLING_MS = 3_600_000;

export const fill: Workload = {
  name: 'fill',
  summary: 'fill holes: positions whose token was granted but that were never written',
  knobs: FILL_KNOBS,
  check(point) {
    knob.checkKnobs(point, FILL_KNOBS);
    checkLogOptions(point, logOptions(point));
  },
  async run(trial, warmUpMs) {
    const { point } = trial;
    fill.check(point);
    await using bench = await openTrialLog(logOptions(point, { holeFillMs: NO_FILLING_MS }));
    const tasks = tasksOf(point, bench, () => ({ kind: 'fill' }));
    const measured = await measureLoad({ trial, tasks, window: 1, warmUpMs });
    const holes = HOLES_PER_BATCH.toLocaleString('en-US');
    const notes = [
      `Measured: fillSync. Clients create ${holes} holes at a time, and that work is not timed.`,
    ];
    return resultOf(trial, measured, { operations: 'fills', notes });
  },
};

const PLAYBACK_KNOBS = [
  knob.clients,
  interleavedStreams,
  knob.entryBytes,
  knob.entries,
  knob.replicas,
  knob.units,
  knob.link,
  playedBy,
];

export const playback: Workload = {
  name: 'playback',
  summary: 'play one of several streams from its start; the rate counts entries',
  knobs: PLAYBACK_KNOBS,
  check(point) {
    knob.checkKnobs(point, PLAYBACK_KNOBS);
    checkLogOptions(point, logOptions(point));
    logBytesFor(point, 1); // Throws if the entries do not fit.
    const entries = numberOf(point, 'entries');
    const streams = numberOf(point, 'streams');
    if (entries >= streams) return;
    const given = `entries=${entries}, streams=${streams}`;
    throw new UsageError(`entries must be at least streams: ${given}`);
  },
  async run(trial, warmUpMs) {
    const { point } = trial;
    playback.check(point);
    await using bench = await openTrialLog(logOptions(point, { logBytes: logBytesFor(point, 1) }));
    const streams = numberOf(point, 'streams');
    const ids = Array.from({ length: streams }, (_, stream) => stream + 1);
    appendEntries(bench, point, ids);
    const by = wordOf<PlayedBy>(point, 'by');
    const totalEntries = numberOf(point, 'entries');
    const tasks = tasksOf(point, bench, (client) => {
      const stream = client % streams;
      const entries = by === 'scan' ? totalEntries : Math.ceil((totalEntries - stream) / streams);
      return { kind: 'playback', stream: ids[stream], entries, by };
    });
    const measured = await measureLoad({ trial, tasks, window: 1, warmUpMs });
    const calls = by === 'scan' ? 'entries()' : `syncSync and ${by}`;
    const notes = [
      `The rate counts entries, and the latency is for a whole ${by === 'scan' ? 'log' : 'stream'}. ` +
        `Measured: ${calls}. The last playback counts only up to the end of the trial.`,
    ];
    return resultOf(trial, measured, { operations: 'entries', notes });
  },
};

/** Like `Omit`, but applied to each member of a union. */
type Without<T, K extends PropertyKey> = T extends unknown ? Omit<T, K> : never;

/** Returns one task per client, and adds the log's handle and the point's link to each task. */
function tasksOf(
  point: Point,
  { tango }: BenchLog,
  taskOf: (client: number) => Without<ClientTask, 'handle' | 'link'>,
): ClientTask[] {
  const { handle } = tango;
  const link = wordOf<LinkKind>(point, 'link');
  return Array.from({ length: numberOf(point, 'clients') }, (_, client) => ({
    ...taskOf(client),
    handle,
    link,
  }));
}

/**
 * Appends the point's entries and returns the tail. Entry i belongs to `streams[i % streams.length]`.
 * Blocks.
 */
function appendEntries(bench: BenchLog, point: Point, streams: readonly number[]): number {
  const payload = new Uint8Array(numberOf(point, 'entryBytes')).fill(1);
  appendAll(bench, {
    count: numberOf(point, 'entries'),
    window: 256,
    payload,
    streams: roundRobin(streams),
  });
  return bench.tango.log.tailSync();
}
