/**
 * Experiments on the log itself: appends on both links, reads and playback. Most results have a limit,
 * which is the speed of the underlying mailboxes or memory copies alone.
 * A "bare" mailbox carries records that no actor interprets (see mailboxes/bare-ring.ts).
 */
import type { LinkKind } from '../../runtime/log/client-options.ts';
import { MIB } from '../harness/bench-log.ts';
import { measureCopy, measurePieceCopies } from '../harness/limits.ts';
import { latencyResult } from '../harness/measure.ts';
import { randomNumbers } from '../harness/random.ts';
import { PLAYED_BY } from '../workloads/clients/playback-client.ts';
import { ringLatency, ringRate } from './mailboxes/bare-ring.ts';
import { HEADER_RECORDS, messageLatency } from './mailboxes/mailbox-bench-protocol.ts';
import { type PointSpec, pointsExperiment, type Row } from './points-experiment.ts';

const REPLICAS = 2;
/** An append makes one round trip for the token and one for each replica. */
const ROUND_TRIPS = 1 + REPLICAS;
/** From this payload size on, copying dominates the cost of an append. */
const COPY_BYTES_MIN = 4096;
/** The number of entries per call of `appendMany`. One call is in flight at a time. */
const BATCH = 256;
const LINKS = ['direct', 'mailbox'] as const;

/** Returns how many rounds to run for a limit. Infers a quick run from a small `count` of operations. */
function roundsOf(count: number): { readonly warmUp: number; readonly rounds: number } {
  return count < 10_000 ? { warmUp: 0, rounds: 1 } : { warmUp: 2, rounds: 5 };
}

/**
 * Returns an experiment that measures the public calls on both links, and then the internal callback
 * interface on `callbackLink`. The parameter `window` of a result is the number of entries in flight.
 */
function appendExperiment(name: string, callbackLink: LinkKind, windows: readonly number[]) {
  return pointsExperiment({
    name,
    title: 'Appends to two replicas',
    description: `append, appendSync and appendMany on both links, and internal ${callbackLink} appends.`,
    parameters: {
      payloadBytes: { quick: [4096, 64], full: [64, 4096] },
      windows: { quick: [256], default: [256], full: windows },
      /** The numbers of clients that use the internal interface. The public calls have one client. */
      clients: { quick: [2], default: [1], full: [1, 2] },
      limitTrips: { quick: 1500, default: 200_000, full: 600_000 },
    },
    async rows({ payloadBytes, windows, clients: clientCounts, limitTrips }, report) {
      report.note(
        'The limit for single appends on the mailbox link is the rate of one client that makes three ' +
          'round trips through bare mailboxes per append, so batching can exceed it. ' +
          'The limit for B/s is the speed of memcpy. ' +
          'The results named "callback" use an internal interface that applications cannot call.',
      );
      const rounds = roundsOf(limitTrips);
      const copyLimit = await measureCopy(rounds);
      const ringLimits = new Map<number, number>();
      for (const window of new Set([1, ...windows])) {
        const perRound = window === 1 ? limitTrips / 10 : limitTrips;
        const trips = await ringRate(HEADER_RECORDS, { window, perRound }, rounds);
        ringLimits.set(window, trips / ROUND_TRIPS);
      }
      const rowsOf = (name: string, load: AppendLoad): Row[] => {
        const { link, entryBytes, call, window, clients = 1, batch = 1 } = load;
        const labels = { payloadBytes: entryBytes, window: window * batch, clients, link };
        const parameters = call === 'callback' ? { ...labels, api: 'internal' } : labels;
        const point = { ...appendPoint(load), parameters };
        const limit = link === 'mailbox' && batch === 1 ? ringLimits.get(window) : undefined;
        const copied = { unit: 'B/s', factor: REPLICAS * entryBytes, limit: copyLimit };
        return [
          { ...point, name, unit: 'appends/s', ...(limit === undefined ? {} : { limit }) },
          ...(entryBytes < COPY_BYTES_MIN
            ? []
            : [{ ...point, name: `${name}, copied`, ...copied }]),
          ...(call === 'usual' ? [{ ...point, name: `${name} latency`, unit: 'ns' }] : []),
        ];
      };
      const publicRows = payloadBytes.flatMap((entryBytes) =>
        LINKS.flatMap((link) => {
          const load = { link, entryBytes, call: 'promise', window: 1 };
          return [
            ...windows.flatMap((window) => rowsOf('promise', { ...load, window })),
            ...rowsOf('appendSync', { ...load, call: 'usual' }),
            ...rowsOf('appendMany', { ...load, batch: BATCH }),
          ];
        }),
      );
      const internalRows = payloadBytes.flatMap((entryBytes) => {
        const load = { link: callbackLink, entryBytes, call: 'callback' };
        return clientCounts.flatMap((clients) =>
          windows.flatMap((window) => rowsOf('callback', { ...load, window, clients })),
        );
      });
      return [...publicRows, ...internalRows];
    },
  });
}

/** The knobs of the workload `append` that these experiments vary. */
type AppendLoad = Record<'link' | 'call', string> &
  Record<'entryBytes' | 'window', number> &
  Partial<Record<'clients' | 'batch' | 'actorThreads', number>>;

function appendPoint(load: AppendLoad): PointSpec {
  return { workload: 'append', knobs: { ...load, streams: 0, logBytes: 256 * MIB } };
}

export const appendThroughput = appendExperiment('append-throughput', 'mailbox', [1, 16, 64, 256]);
/** A direct append completes before its call returns, so a single window size is enough. */
export const directAppendThroughput = appendExperiment('direct-append-throughput', 'direct', [256]);

/**
 * An append has three steps: it acquires a token and writes to each of two replicas. On the mailbox link,
 * each step is a round trip. On the direct link, the client performs the steps itself.
 */
export const appendLatency = pointsExperiment({
  name: 'append-latency',
  title: 'One append at a time',
  description: 'Latency of blocking and awaited appends, compared with mailboxes and postMessage.',
  parameters: {
    payloadBytes: { quick: [64, 4096], full: [64, 4096] },
    trips: { quick: 200, full: 500_000 },
    messages: { quick: 100, full: 50_000 },
  },
  async rows({ payloadBytes, trips, messages }, report) {
    const ring = await ringLatency(ROUND_TRIPS, trips);
    const limit = ring.percentile(50);
    const bare = latencyResult('three round trips, bare mailboxes', ring, {});
    report.add(bare, { succeeded: ring.count, threads: 2 });
    const posted = latencyResult('one round trip, postMessage', await messageLatency(messages), {});
    report.add(posted, { succeeded: messages, threads: 2 });
    report.note(
      'The limit is the median time for three consecutive round trips through bare mailboxes, ' +
        'with the fastest of three worker threads.',
    );
    const row = (name: string, call: string, link: LinkKind, entryBytes: number): Row => ({
      name,
      unit: 'ns',
      parameters: { payloadBytes: entryBytes, link },
      ...appendPoint({ entryBytes, link, call, window: 1 }),
      limit,
    });
    return [
      ...payloadBytes.flatMap((bytes) => [
        row('appendSync', 'usual', 'mailbox', bytes),
        row('await append', 'promise', 'mailbox', bytes),
      ]),
      ...payloadBytes.map((bytes) => row('appendSync', 'usual', 'direct', bytes)),
    ];
  },
});

/** The knobs for each placement. The key says which threads serve the storage units. */
const PLACEMENTS = {
  "the clients' own": { link: 'direct', actorThreads: 1 },
  'one thread': { link: 'mailbox', actorThreads: 1 },
  'a thread each': { link: 'mailbox', actorThreads: 1 + REPLICAS },
} as const;

export const coLocation = pointsExperiment({
  name: 'co-location',
  title: 'Placement of storage units on threads',
  description: 'Appends with the units served by the clients, by one thread, or by a thread each.',
  parameters: {
    payloadBytes: { quick: 64, full: 64 },
    windows: { quick: [16], default: [1, 256], full: [1, 16, 256] },
    clients: { quick: [1, 2], full: [1, 2] },
  },
  rows: ({ payloadBytes, windows, clients: counts }) =>
    Object.entries(PLACEMENTS).flatMap(([units, placement]) =>
      windows.flatMap((window) =>
        counts.map((clients): Row => {
          const load = { ...placement, window, clients, entryBytes: payloadBytes, call: 'promise' };
          const parameters = { units, payloadBytes, window, clients, link: placement.link };
          return { name: 'append', unit: 'appends/s', parameters, ...appendPoint(load) };
        }),
      ),
    ),
});

/** Once every replica has stored an entry, reading it only accesses shared memory and sends no message. */
export const randomRead = pointsExperiment({
  name: 'random-read',
  title: 'Reads of random positions',
  description: 'Reads of complete entries from shared memory, compared with plain copies.',
  parameters: {
    payloadBytes: { quick: [64, 4096], full: [64, 4096] },
    /** The number of entries for each element of `payloadBytes`. */
    entries: { quick: [1000, 100], full: [1_500_000, 48_000] },
    copies: { quick: 2000, full: 500_000 },
  },
  async rows({ payloadBytes, entries, copies }, report) {
    report.note(
      'The limit is the rate of plain memory copies of the same size from random offsets.',
    );
    const rows: Row[] = [];
    for (const [i, pieceBytes] of payloadBytes.entries()) {
      const pieces = entries[i];
      const order = randomNumbers(copies, pieces);
      const limit = await measurePieceCopies({ pieceBytes, pieces, order }, roundsOf(copies));
      const parameters = { payloadBytes: pieceBytes, entries: pieces };
      const knobs = { entryBytes: pieceBytes, entries: pieces };
      const base = { name: 'readSync', unit: 'entries/s', parameters, limit };
      rows.push({ ...base, workload: 'read', knobs });
    }
    return rows;
  },
});

/** The result names of `playback`, by the knob `by`. */
const PLAYBACK_NAMES = {
  readnextSync: 'sync, readnextSync',
  playSync: 'sync, playSync',
  scan: 'entries()',
} as const;

/**
 * Plays streams from their start: follows the backpointers to find the positions, then reads them in order.
 */
export const playback = pointsExperiment({
  name: 'playback',
  title: 'Playing streams',
  description: 'Playing one stream, alone and among others, and scanning the whole log.',
  parameters: {
    payloadBytes: { quick: 64, full: 64 },
    entries: { quick: 3000, full: 500_000 },
    interleaved: { quick: 16, full: 16 },
  },
  async rows({ payloadBytes: entryBytes, entries, interleaved }, report) {
    const pieces = { pieceBytes: entryBytes, pieces: entries };
    const limit = await measurePieceCopies(pieces, roundsOf(entries));
    report.note('The limit is the rate of plain memory copies of the same payloads, in order.');
    return [1, interleaved].flatMap((streams) =>
      PLAYED_BY.map(
        (by): Row => ({
          name: PLAYBACK_NAMES[by],
          unit: 'entries/s',
          parameters: { streams, entries },
          workload: 'playback',
          knobs: { entryBytes, entries, streams, by },
          limit,
        }),
      ),
    );
  },
});
