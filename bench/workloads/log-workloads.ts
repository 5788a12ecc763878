/** Workloads on the log itself: appends, reads, fills and stream playback. */
import { availableParallelism } from 'node:os';
import { actorThreadsFor } from '../../actors/placement.ts';
import type { Tango } from '../../index.ts';
import { appendAll } from '../harness/append-window.ts';
import { attachClient, entriesPerTrim, roundRobin } from '../harness/bench-log.ts';
import { type AppendTask, CALLBACK_BATCH } from './clients/append-client.ts';
import type { FillTask } from './clients/fill-client.ts';
import { PLAYED_BY, type PlaybackTask } from './clients/playback-client.ts';
import type { ReadTask } from './clients/read-client.ts';
import { choice, entries, entryBytes, LOG_KNOBS, range } from './knobs.ts';
import { logBytesFor } from './trial-log.ts';
import { builtIn, checkAtLeast, type Workload } from './workload.ts';

/** A `holeFillMs` so long that the housekeeper leaves all holes to the clients. */
const NO_FILLING_MS = 3_600_000;
/** More than an entry needs in a storage unit besides its payload, so that a batch surely fits. */
const ENTRY_OVERHEAD_BYTES = 128;
/** The log's own appends that may be in flight when the statistics are read. */
const OWN_APPENDS_MAX = 16;

const appends = builtIn('append', {
  name: 'append',
  summary: 'append entries to a log that is trimmed continuously',
  knobs: {
    clients: 1,
    window: 1,
    entryBytes,
    streams: range('streams that each entry belongs to', 1, 0, 32),
    ...LOG_KNOBS,
    logBytes: 64 * 2 ** 20,
    durability: ['memory', 'disk'],
    call: choice(
      'usual: blocking calls at a window of 1; promise: async calls; callback: internal, not for programs',
      ['usual', 'promise', 'callback'],
    ),
    actorThreads: range('threads that host the sequencer and the units; 0: the default', 0, 0, 64),
    batch: range('entries per call; above 1: appendMany or appendManySync', 1, 1, 4096),
  },
  check({ batch, call, entryBytes, logBytes }) {
    if (batch > 1 && call === 'callback') return `batch must be 1 with callbacks: batch=${batch}`;
    if (batch === 1 || 4 * batch * (entryBytes + ENTRY_OVERHEAD_BYTES) <= logBytes)
      return undefined;
    return `a batch must fit into a quarter of the log: batch=${batch}, entryBytes=${entryBytes}`;
  },
  settings: ({ actorThreads, call }) => ({
    log: { actorThreads: actorThreads || undefined },
    ...(call === 'callback' && { window: 1 }),
  }),
  setUp: ({ knobs, tango }) => appendTaskOf(tango, { ...knobs, retained: 0 }),
  verify({ knobs: { call, batch, link }, tango, operations, succeeded, stats, counts }) {
    checkAtLeast('tail', tango.log.tailSync(), operations);
    const onLink = stats.appends - (link === 'mailbox' ? stats.sparedAppends - OWN_APPENDS_MAX : 0);
    checkAtLeast(`appends on the ${link} link`, onLink, succeeded);
    const perCall = call === 'callback' ? CALLBACK_BATCH : batch;
    const notes = perCall > 1 ? [`The latency is for a batch of ${perCall} appends.`] : [];
    if (call === 'callback') notes.push('Internal: programs cannot call the callback interface.');
    return { figures: { retried: (counts.retried ?? 0) + stats.disturbedAppends }, notes };
  },
});

export const append: Workload = {
  ...appends,
  normalize(point, cores = availableParallelism()) {
    if (point.knobs.actorThreads !== 0) return point;
    const knobs = { ...point.knobs, actorThreads: actorThreadsFor(cores) };
    return { ...point, knobs, requested: { actorThreads: 0 } };
  },
};

export const read = builtIn('read', {
  name: 'read',
  summary: 'read entries at random positions',
  knobs: { clients: 1, entryBytes, entries, ...LOG_KNOBS },
  settings: (knobs) => ({ log: { logBytes: logBytesFor(knobs, 0) } }),
  setUp: ({ knobs, tango }): Promise<ReadTask> => appendEntries(tango, knobs, 0),
});

export const fill = builtIn('fill', {
  name: 'fill',
  summary: 'fill holes: positions whose token was granted but that were never written',
  knobs: { clients: 1, ...LOG_KNOBS },
  settings: () => ({ log: { holeFillMs: NO_FILLING_MS } }),
  setUp: (): FillTask => ({ holesPerBatch: 4096 }),
  verify({ stats, succeeded, counts }) {
    checkAtLeast('fills', stats.fills, succeeded - counts.trimmed);
    return { notes: ['Creating the holes is not timed.'] };
  },
});

export const playback = builtIn('playback', {
  name: 'playback',
  summary: 'play one of several streams from its start; the rate counts entries',
  knobs: {
    clients: 1,
    streams: range('streams whose entries are interleaved in the log', 16, 1, 1024),
    entryBytes,
    entries,
    ...LOG_KNOBS,
    by: choice('the call that plays the stream; scan: iterate over the whole log', PLAYED_BY),
  },
  check: ({ entries, streams }) =>
    entries < streams
      ? `entries must be at least streams: entries=${entries}, streams=${streams}`
      : undefined,
  settings: (knobs) => ({ log: { logBytes: logBytesFor(knobs, 1) } }),
  async setUp({ knobs, tango }): Promise<PlaybackTask> {
    await appendEntries(tango, knobs, knobs.streams);
    return knobs;
  },
  verify: () => ({ notes: ['The rate counts entries, and the latency is for a whole playback.'] }),
});

export async function appendTaskOf(
  tango: Tango,
  task: Omit<AppendTask, 'trimEvery'>,
): Promise<AppendTask> {
  await using bench = await attachClient(tango.handle);
  return { ...task, trimEvery: entriesPerTrim(bench.client, task.entryBytes, task.streams) };
}

/** Appends the initial entries, and assigns them round-robin to the streams from 1 to `streams`. */
export async function appendEntries(
  tango: Tango,
  { entries, entryBytes }: Record<'entries' | 'entryBytes', number>,
  streams: number,
): Promise<ReadTask> {
  await using bench = await attachClient(tango.handle);
  const payload = new Uint8Array(entryBytes).fill(1);
  const ids = roundRobin(Array.from({ length: streams }, (_, stream) => stream + 1));
  appendAll(bench, { count: entries, window: 256, payload, streams: ids });
  return { entries, entryBytes, tail: tango.log.tailSync() };
}
