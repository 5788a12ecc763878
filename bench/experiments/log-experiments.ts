/**
 * Experiments on the log itself: appends on both links, reads and playback. Most results have a limit,
 * which is the speed of the underlying mailboxes or memory copies alone.
 * A "bare" mailbox carries records that no actor interprets (see mailboxes/bare-ring.ts).
 */
import type { LinkKind } from '../../runtime/log/client-options.ts';
import type { Histogram } from '../../shared-memory/histogram.ts';
import { noteCoreContention } from '../harness/experiment.ts';
import { measureCopy, measurePieceCopies } from '../harness/limits.ts';
import { latencyResult, recordWarm } from '../harness/measure.ts';
import { randomNumbers } from '../harness/random.ts';
import { PLAYED_BY } from '../workloads/clients/playback-client.ts';
import { HEADER_RECORDS, ringLatency, ringRate } from './mailboxes/bare-ring.ts';
import { pingMessages, startWorker } from './mailboxes/mailbox-bench-protocol.ts';
import { pointsExperiment, type Row } from './points-experiment.ts';

const MIB = 2 ** 20;
const REPLICAS = 2;
/** The postMessage benchmark does not use the ring, so any valid size will do. */
const SMALLEST_RING_WORDS = 64;
/** An append makes one round trip for the token and one for each replica. */
const ROUND_TRIPS = 1 + REPLICAS;
/** From this payload size on, copying dominates the cost of an append. */
const COPY_BYTES_MIN = 4096;
const PAYLOAD_BYTES = { quick: [4096, 64], full: [4096, 64] } as const;
const LIMIT_ROUNDS = { quick: { warmUp: 0, rounds: 1 }, full: { warmUp: 2, rounds: 5 } } as const;

interface AppendLimits {
  /** The appends per second that bare mailboxes could carry, by window (the appends in flight). */
  readonly byWindow: ReadonlyMap<number, number>;
  readonly copyBytesPerSecond: number;
}

/** Measures bare mailboxes and memcpy. `trips` is the number of mailbox round trips per timed round. */
async function measureAppendLimits(
  windows: readonly number[],
  trips: number,
): Promise<AppendLimits> {
  const rounds = roundsOf(trips);
  const byWindow = new Map<number, number>();
  for (const window of windows) {
    const rate = await ringRate(HEADER_RECORDS, { window, perRound: trips }, rounds);
    byWindow.set(window, rate / ROUND_TRIPS);
  }
  return { byWindow, copyBytesPerSecond: await measureCopy(rounds) };
}

const LIMIT_TRIPS = { quick: 1500, full: 600_000 } as const;

/** Returns how many rounds to run for a limit. Infers a quick run from a small `count` of operations. */
function roundsOf(count: number): { readonly warmUp: number; readonly rounds: number } {
  return LIMIT_ROUNDS[count < 10_000 ? 'quick' : 'full'];
}

interface AppendLoad {
  readonly link: LinkKind;
  readonly entryBytes: number;
  readonly window: number;
  readonly clients: number;
}

/**
 * Returns a row for the append rate and, for large entries, a row for the copy rate with memcpy as its
 * limit.
 */
function appendRows(
  name: string,
  call: string,
  { link, entryBytes, window, clients }: AppendLoad,
  { byWindow, copyBytesPerSecond }: AppendLimits,
): Row[] {
  const parameters = { payloadBytes: entryBytes, window, clients, link };
  const knobs = { entryBytes, window, clients, link, call, streams: 0, logBytes: 256 * MIB };
  const base = { workload: 'append', knobs, parameters };
  const limit = byWindow.get(window);
  const rate: Row = {
    ...base,
    name,
    unit: 'appends/s',
    ...(limit === undefined ? {} : { limit }),
  };
  if (entryBytes < COPY_BYTES_MIN) return [rate];
  const factor = REPLICAS * entryBytes;
  return [
    rate,
    { ...base, name: `${name}, copied`, unit: 'B/s', factor, limit: copyBytesPerSecond },
  ];
}

export const appendThroughput = pointsExperiment({
  name: 'append-throughput',
  title: 'Appends to two replicas',
  description: 'Callback, promise and blocking appends, compared with bare mailboxes and memcpy.',
  parameters: {
    payloadBytes: PAYLOAD_BYTES,
    windows: { quick: [1, 256], full: [1, 16, 64, 256] },
    clients: { quick: [2], full: [1, 2] },
    limitTrips: LIMIT_TRIPS,
  },
  async rows({ payloadBytes, windows, clients, limitTrips }, report) {
    const limits = await measureAppendLimits(windows, limitTrips);
    noteCoreContention(report, 1 + Math.max(...clients));
    report.note(
      'The limit for appends/s is the rate of one client that makes three round trips through ' +
        'bare mailboxes per append. The limit for B/s is the speed of memcpy.',
    );
    return payloadBytes.flatMap((entryBytes) => {
      const base = { link: 'mailbox', entryBytes, clients: 1 } as const;
      const [blocking, ...copied] = appendRows(
        'appendSync',
        'usual',
        { ...base, window: 1 },
        limits,
      );
      const { limit: _rateLimit, ...latency } = blocking;
      return [
        ...clients.flatMap((count) =>
          windows.flatMap((window) =>
            appendRows('callback', 'callback', { ...base, window, clients: count }, limits),
          ),
        ),
        ...windows.flatMap((window) =>
          appendRows('promise', 'promise', { ...base, window }, limits),
        ),
        blocking,
        ...copied,
        {
          ...latency,
          name: 'appendSync latency',
          unit: 'ns',
          parameters: { payloadBytes: entryBytes },
        },
      ];
    });
  },
});

/**
 * A direct append completes before its call returns, so appends never overlap. The window only changes how
 * many promises are pending at a time, and a single window size is enough.
 */
export const directAppendThroughput = pointsExperiment({
  name: 'direct-append-throughput',
  title: 'Appends to two replicas on the direct link',
  description: 'Callback and promise appends, compared with bare mailboxes and memcpy.',
  parameters: {
    payloadBytes: PAYLOAD_BYTES,
    window: { quick: 256, full: 256 },
    clients: { quick: [1, 2], full: [1, 2] },
    limitTrips: LIMIT_TRIPS,
  },
  async rows({ payloadBytes, window, clients, limitTrips }, report) {
    const limits = await measureAppendLimits([window], limitTrips);
    report.note(
      'The limit for appends/s assumes three mailbox round trips per append. The direct link makes ' +
        'none, so it can exceed that limit. The limit for B/s is the speed of memcpy.',
    );
    return payloadBytes.flatMap((entryBytes) => {
      const base = { link: 'direct', entryBytes, window, clients: 1 } as const;
      return [
        ...clients.flatMap((count) =>
          appendRows('callback', 'callback', { ...base, clients: count }, limits),
        ),
        ...appendRows('promise', 'promise', base, limits),
      ];
    });
  },
});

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
    report.add(latencyResult('three round trips, bare mailboxes', ring, {}));
    report.add(latencyResult('one round trip, postMessage', await measureMessages(messages), {}));
    report.note(
      'The limit is the median time for three consecutive round trips through bare mailboxes, ' +
        'with the fastest of three worker threads.',
    );
    const row = (name: string, call: string, link: LinkKind, entryBytes: number): Row => ({
      name,
      unit: 'ns',
      parameters: { payloadBytes: entryBytes, link },
      workload: 'append',
      knobs: { entryBytes, link, call, streams: 0, logBytes: 256 * MIB },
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

async function measureMessages(count: number): Promise<Histogram> {
  await using benchWorker = await startWorker('message echo', SMALLEST_RING_WORDS);
  return await recordWarm(count, (histogram, times) => pingMessages(benchWorker, histogram, times));
}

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
    windows: { quick: [16], full: [1, 16, 256] },
    clients: { quick: [1, 2], full: [1, 2] },
  },
  rows({ payloadBytes, windows, clients: counts }, report) {
    noteCoreContention(report, PLACEMENTS['a thread each'].actorThreads + Math.max(...counts));
    return Object.entries(PLACEMENTS).flatMap(([units, { link, actorThreads }]) =>
      windows.flatMap((window) =>
        counts.map((clients): Row => {
          const knobs = {
            link,
            actorThreads,
            window,
            clients,
            entryBytes: payloadBytes,
            streams: 0,
          };
          const parameters = { units, payloadBytes, window, clients, link };
          const base = { workload: 'append', knobs: { ...knobs, call: 'callback' }, parameters };
          return { ...base, name: 'append', unit: 'appends/s' };
        }),
      ),
    );
  },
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
