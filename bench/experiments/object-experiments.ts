/** Experiments that read and write objects. Most compare tangolog with other stores. */
import { closeSync, fdatasyncSync, openSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MIB } from '../harness/bench-log.ts';
import { measureCheckedGets } from '../harness/limits.ts';
import { randomNumbers } from '../harness/random.ts';
import type { ObjectKind } from '../stores/store.ts';
import { ENTRIES } from '../workloads/clients/view-client.ts';
import { TrialFolder } from '../workloads/trial-log.ts';
import type { Knobs } from '../workloads/workload.ts';
import { type PointSpec, pointsExperiment, type Row } from './points-experiment.ts';

/** A target rate that no thread reaches, so the writer runs at full speed. */
const UNLIMITED_RATE = 1e9;
/** Reads are timed in bursts, because reading the clock can cost as much as a read. */
const READS_PER_BURST = 64;

const pointOn = (knobs: Knobs): PointSpec => ({ workload: 'objects', knobs });

/**
 * Returns the equivalent points for lmdb and SQLite. SQLite has only blocking calls, so it runs the
 * operations of a window as one transaction. They then share one commit, as in the other stores.
 */
function filePeers(knobs: Knobs): Record<string, PointSpec> {
  const { window = 1 } = knobs;
  const grouped = window === 1 ? {} : { window: 1, burst: window };
  return {
    lmdb: pointOn({ ...knobs, store: 'lmdb' }),
    'better-sqlite3': pointOn({ ...knobs, ...grouped, store: 'sqlite' }),
  };
}

/** Every get sees all writes that completed before it, in the peers as well. */
export const objectGet = pointsExperiment({
  name: 'object-get',
  title: 'Linearizable reads of a view',
  description: 'get() with and without a concurrent writer, compared with lmdb and SQLite.',
  parameters: {
    keys: { quick: [1000], full: [1000, 100_000] },
    gets: { quick: 1000, full: 200_000 },
    writesPerSecond: { quick: 100_000, full: 100_000 },
    writesAtOnce: { quick: 100, full: 100 },
  },
  async rows({ keys: keyCounts, gets, writesPerSecond, writesAtOnce }, report) {
    report.note(
      'The limit is the rate of Map.get with the same keys, plus two atomic loads per call.',
    );
    const rows: Row[] = [];
    for (const keys of keyCounts) {
      const limit = await measureCheckedGets(randomNumbers(gets, keys), keys);
      const parameters = { keys };
      const readOnly = { keys, writeRatio: 0, burst: READS_PER_BURST };
      const withWriter = { ...readOnly, writesPerSecond, burst: writesAtOnce, call: 'promise' };
      const read = { unit: 'gets/s', parameters, limit };
      const meanwhile = { parameters, ...pointOn(withWriter) };
      rows.push(
        { name: 'get', ...read, ...pointOn(readOnly), peers: filePeers(readOnly) },
        { name: 'get, while another sets', ...read, ...meanwhile, peers: filePeers(withWriter) },
        { name: 'set, meanwhile', unit: 'sets/s', ...meanwhile, figure: 'writes_per_s' },
      );
    }
    return rows;
  },
});

/**
 * A blind set writes a key without reading it. The sets of one event-loop tick (`setsPerTurn`) are awaited
 * together. lmdb and SQLite run them as one transaction.
 */
export const objectSet = pointsExperiment({
  name: 'object-set',
  title: 'Blind sets',
  description: 'Map sets, awaited once per tick, on both links, compared with lmdb and SQLite.',
  parameters: {
    keys: { quick: 1000, full: 100_000 },
    links: { quick: ['direct', 'mailbox'], full: ['direct', 'mailbox'] },
    setsPerTurn: { quick: [100], default: [1, 100], full: [1, 100, 1000] },
  },
  rows({ keys, links, setsPerTurn: burstSizes }) {
    return burstSizes.flatMap((setsPerTurn) => {
      const sets = { keys, writeRatio: 1, burst: setsPerTurn, call: 'promise' };
      // In 'set, then get', each burst ends with one get. `factor` excludes that get from the rate.
      const setFraction = setsPerTurn / (setsPerTurn + 1);
      const thenGet = { ...sets, burst: setsPerTurn + 1, writeRatio: setFraction };
      return links.flatMap((link): Row[] => {
        const base = { unit: 'sets/s', parameters: { setsPerTurn, link } };
        return [
          { name: 'set', ...base, ...pointOn({ ...sets, link }), peers: filePeers(sets) },
          {
            name: 'set, then get',
            ...base,
            ...pointOn({ ...thenGet, link }),
            factor: setFraction,
            peers: filePeers(thenGet),
          },
        ];
      });
    });
  },
});

const LOOP_KEYS = 1000;
/**
 * The workload point for each loop. `turn` makes async sets and awaits them together, once per event-loop
 * tick. Gets and sets run in bursts, so that the cost of reading the clock is negligible.
 */
const LOOPS = {
  get: pointOn({ writeRatio: 0, burst: LOOP_KEYS }),
  setSync: pointOn({ writeRatio: 1, burst: LOOP_KEYS }),
  transaction: { workload: 'transactions', knobs: { reads: 0, writes: 0, updates: 1 } },
  turn: pointOn({ writeRatio: 1, burst: LOOP_KEYS, call: 'promise' }),
};

export const plainLoops = pointsExperiment({
  name: 'plain-loops',
  title: 'Single calls with warm code',
  description: 'Reads, sets and small transactions of one thread, compared with lmdb and SQLite.',
  parameters: {
    loops: { quick: ['turn'], full: ['get', 'setSync', 'transaction', 'turn'] } as const,
    keys: { quick: ['strings'], full: ['strings', 'integers'] },
    seconds: { quick: 0.01, default: 0.5, full: 1 },
  },
  rows: ({ loops, keys: kinds }) =>
    loops.flatMap((name) =>
      kinds.map((keys): Row => {
        const { workload, knobs } = LOOPS[name];
        const distribution = keys === 'strings' ? keys : 'uniform';
        const pointIn = (store: string): PointSpec => ({
          workload,
          knobs: { ...knobs, keys: LOOP_KEYS, distribution, store },
        });
        const peers = { lmdb: pointIn('lmdb'), 'better-sqlite3': pointIn('sqlite') };
        return { name, unit: 'ops/s', parameters: { keys }, ...pointIn('tangolog'), peers };
      }),
    ),
});

export const durableSet = pointsExperiment({
  name: 'durable-set',
  title: 'Sets on disk',
  description: 'Durable sets, compared with lmdb, SQLite and the raw disk.',
  parameters: {
    keys: { quick: 1000, full: 100_000 },
    /** The numbers of sets in flight. */
    underWay: { quick: [1, 64], full: [1, 64, 1024] },
    syncs: { quick: 10, full: 1000 },
  },
  rows({ keys, underWay: windowSizes, syncs }, report) {
    report.note(
      'The limit is the rate if each flush cost only a plain write of the same size and an fdatasync. ' +
        'SQLite commits the sets in flight as one transaction, because its calls block.',
    );
    const onDisk = { keys, writeRatio: 1, durability: 'disk' };
    const rows = windowSizes.flatMap((underWay) =>
      (underWay === 1 ? [true, false] : [false]).map((blocks): Row => {
        const knobs = { ...onDisk, window: underWay, call: blocks ? 'usual' : 'promise' };
        return {
          name: 'set',
          unit: 'sets/s',
          parameters: { underWay, blocks },
          ...pointOn(knobs),
          peers: filePeers(knobs),
          // The syncs per second of the raw disk, times the sets that tangolog flushed per sync.
          limit: ({ rate_per_s, syncs_per_s, sync_bytes }) =>
            (measureSyncRate(Math.ceil(sync_bytes), syncs) * rate_per_s) / syncs_per_s,
        };
      }),
    );
    const inMemory = { keys, writeRatio: 1, window: Math.max(...windowSizes) };
    return [
      ...rows,
      {
        name: 'set that does not wait',
        unit: 'sets/s',
        parameters: { underWay: Math.max(...windowSizes) },
        ...pointOn({ ...inMemory, durability: 'later' }),
        peers: { 'in memory': pointOn(inMemory) },
      },
    ];
  },
});

/** Returns how many writes of `bytes` per second the disk completes if each is synced. Blocks. */
function measureSyncRate(bytes: number, syncs: number): number {
  using folder = new TrialFolder(tmpdir());
  const batch = new Uint8Array(bytes).fill(1);
  const file = openSync(join(folder.path, 'raw'), 'w+');
  try {
    // Preallocate the file, as the journal does.
    writeSync(file, new Uint8Array(bytes * syncs));
    fdatasyncSync(file);
    const startMs = performance.now();
    for (let i = 0; i < syncs; i++) {
      writeSync(file, batch, 0, bytes, i * bytes);
      fdatasyncSync(file);
    }
    return (syncs * 1000) / (performance.now() - startMs);
  } finally {
    closeSync(file);
  }
}

/** The second part of a result's name, by the contents of each log entry. */
const ENTRY_NAMES = {
  change: 'one change an entry',
  'hundred-changes': 'a hundred changes an entry',
  transaction: 'one transaction an entry',
} as const;

export const objectPlayback = pointsExperiment({
  name: 'object-playback',
  title: 'Playing a view',
  description: 'Changes and transactions of a map, played from the beginning of the log.',
  parameters: {
    keys: { quick: 100, full: 10_000 },
    changes: { quick: 500, full: 100_000 },
  },
  rows: ({ keys, changes }) =>
    ENTRIES.flatMap((entry) =>
      Object.entries({ played: 'old', opened: 'new' }).map(
        ([name, view]): Row => ({
          name: `${name}, ${ENTRY_NAMES[entry]}`,
          unit: 'changes/s',
          parameters: { keys, changes },
          workload: 'views',
          knobs: { keys, changes, entry, view },
        }),
      ),
    ),
});

/**
 * An idle view plays the log only when it has fallen far behind (`LAG_MAX` in idle-playback.ts). A view
 * that is read every millisecond plays every change promptly, so its thread competes for the cores.
 */
export const objectViews = pointsExperiment({
  name: 'object-views',
  title: 'The cost of additional views',
  description: 'Sets of one thread while 0 to 4 other threads have the map open, idle or reading.',
  parameters: {
    keys: { quick: 100, full: 10_000 },
    setsPerTurn: { quick: 100, full: 100 },
    views: { quick: [0, 1], full: [0, 1, 2, 4] },
  },
  rows({ keys, setsPerTurn: burst, views: viewCounts }) {
    const sets = { keys, burst, call: 'promise' };
    return viewCounts.flatMap((views): Row[] => {
      const base = { unit: 'sets/s', parameters: { views } };
      const idleViews = { name: 'set, views at rest', ...base };
      if (views === 0) return [{ ...idleViews, ...pointOn({ ...sets, writeRatio: 1 }) }];
      const readerKnobs = { clients: views, writeRatio: 0, writesPerSecond: UNLIMITED_RATE };
      const writer = { ...pointOn({ ...sets, ...readerKnobs }), figure: 'writes_per_s' };
      return [
        // `rate` paces the readers. Idle readers make at most one burst in the whole trial, and active
        // readers make one burst per millisecond each.
        { ...idleViews, ...writer, rate: 1 },
        { name: 'set, views read', ...base, ...writer, rate: 1000 * burst * views },
      ];
    });
  },
});

/** The target operations per second of each reader and of the writer in 'read by the clock'. */
const PACED_RATE = 10_000;

export const registerViews = pointsExperiment({
  name: 'register-views',
  title: 'A register with several views',
  description: 'Reads by 1 to 8 threads while another thread writes up to 40,000 times per second.',
  parameters: {
    writesPerSecond: { quick: [0, 10_000], full: [0, 1_000, 5_000, 10_000, 20_000, 40_000] },
    readers: { quick: [1], full: [1, 2, 4, 8] },
  },
  rows({ writesPerSecond: writeRates, readers: readerCounts }) {
    const reads = { object: 'register', writeRatio: 0 };
    const unpaced = writeRates.flatMap((writesPerSecond): Row[] => {
      const base = {
        parameters: { writesPerSecond },
        ...pointOn({ ...reads, burst: 16, writesPerSecond }),
      };
      const read = { name: 'read', unit: 'reads/s', ...base };
      if (writesPerSecond === 0) return [read];
      const written = { name: 'write, meanwhile', unit: 'writes/s', figure: 'writes_per_s' };
      return [read, { ...written, ...base, limit: writesPerSecond }];
    });
    const paced = readerCounts.map(
      (readers): Row => ({
        name: 'read by the clock',
        unit: 'reads/s',
        parameters: { readers },
        // One burst per millisecond.
        ...pointOn({ ...reads, clients: readers, burst: 10, writesPerSecond: PACED_RATE }),
        rate: readers * PACED_RATE,
        limit: readers * PACED_RATE,
      }),
    );
    return [...unpaced, ...paced];
  },
});

interface ObjectCase {
  readonly object: ObjectKind;
  readonly knobs: Knobs;
  /** The numbers of calls in flight. 0 selects blocking calls. */
  readonly windows: readonly number[];
  readonly row?: Pick<Row, 'factor' | 'figure'>;
}

const ALL_WINDOWS = [0, 1, 64];
/** Reads skip a window of 1, which would only add the cost of an await to each read. */
const READ_WINDOWS = [0, 64];
const WRITES = { writeRatio: 1 };
const READS = { writeRatio: 0 };

/**
 * The cases by result name. In 'queue: push, shift', one thread pushes and shifts in turn. In 'queue: push
 * and take', one thread pushes while another shifts, and 'jobs: add and work' does the same with jobs. In
 * 'lock: handed on' and 'counter: add, both', two threads use the same object.
 */
const CASES: Readonly<Record<string, ObjectCase>> = {
  'set: add, delete': { object: 'set', knobs: WRITES, windows: ALL_WINDOWS },
  'set: has': { object: 'set', knobs: READS, windows: READ_WINDOWS },
  'list: append': { object: 'list', knobs: WRITES, windows: ALL_WINDOWS },
  'list: at': { object: 'list', knobs: READS, windows: READ_WINDOWS },
  'queue: push, shift': {
    object: 'queue',
    knobs: { writeRatio: 0.5, burst: 2 },
    windows: ALL_WINDOWS,
    row: { factor: 0.5 },
  },
  'queue: push and take': {
    object: 'queue',
    knobs: { ...READS, writesPerSecond: UNLIMITED_RATE },
    windows: ALL_WINDOWS,
    row: { figure: 'taken_per_s' },
  },
  'jobs: add and work': {
    object: 'jobs',
    knobs: { ...READS, writesPerSecond: UNLIMITED_RATE },
    windows: [1],
    row: { figure: 'taken_per_s' },
  },
  'sorted map: set': { object: 'sorted-map', knobs: WRITES, windows: ALL_WINDOWS },
  'sorted map: range': { object: 'sorted-map', knobs: READS, windows: READ_WINDOWS },
  'lock: acquire, release': { object: 'lock', knobs: WRITES, windows: [0, 1] },
  // The two threads wait for each other. With a larger window, a thread would also wait for itself.
  'lock: handed on': { object: 'lock', knobs: { ...WRITES, clients: 2 }, windows: [1] },
  'counter: add': { object: 'counter', knobs: WRITES, windows: ALL_WINDOWS },
  'counter: add, both': {
    object: 'counter',
    knobs: { ...WRITES, clients: 2 },
    windows: ALL_WINDOWS,
  },
  'register: set': { object: 'register', knobs: WRITES, windows: ALL_WINDOWS },
  'register: get': { object: 'register', knobs: READS, windows: READ_WINDOWS },
};

export const objects = pointsExperiment({
  name: 'objects',
  title: 'Object types, compared with other stores',
  description:
    'Collections, locks, counters and registers, compared with lmdb, SQLite and postMessage.',
  parameters: {
    keys: { quick: 100, full: 10_000 },
    /** 0 selects blocking calls. A case that supports none of these windows uses its own first window. */
    windows: { quick: [0], default: [0], full: ALL_WINDOWS },
    postMessage: { quick: true, default: false, full: true },
    seconds: { quick: 0.01, full: 0.2 },
    repeats: { quick: 1, full: 2 },
  },
  rows({ keys, windows, postMessage }, report) {
    report.note(
      'A range query reads ten entries. A queue element counts once, when it is removed. ' +
        'With a window of 64, SQLite runs 64 operations in one transaction, because its calls block.',
    );
    return Object.entries(CASES).flatMap(([name, { object, knobs, windows: supported, row }]) => {
      const chosen = supported.filter((window) => windows.some((wanted) => wanted === window));
      return (chosen.length > 0 ? chosen : supported.slice(0, 1)).map((inFlight): Row => {
        const window = Math.max(1, inFlight);
        const { clients = 1, writesPerSecond } = knobs;
        const threads = writesPerSecond === undefined ? clients : 2;
        const call = inFlight === 0 ? 'usual' : 'promise';
        const allKnobs = { keys, object, ...knobs, window, call };
        const peers = filePeers(allKnobs);
        if (postMessage) peers.postMessage = pointOn({ ...allKnobs, store: 'postMessage' });
        return {
          name,
          unit: 'operations/s',
          parameters: { threads, call: inFlight === 0 ? 'blocking' : 'awaited', window },
          ...pointOn(allKnobs),
          ...row,
          peers,
        };
      });
    });
  },
});

/** The results that are reported for each point. */
const RESULTS = [
  { name: 'warm', unit: 'calls/s', remark: fairnessOf('') },
  { name: 'cold', unit: 'calls/s', figure: 'cold_rate_per_s', remark: fairnessOf('cold_') },
  { name: 'longest call, warm', unit: 'ns', figure: 'latency_max_us', factor: 1000 },
  { name: 'longest call, cold', unit: 'ns', figure: 'cold_latency_max_us', factor: 1000 },
  { name: 'RSS', unit: 'MiB', figure: 'rss_bytes', factor: 1 / MIB },
] as const;

/** Describes the longest call, and the calls of the slowest process as a share of the mean. */
function fairnessOf(prefix: string): NonNullable<Row['remark']> {
  return (figures) => {
    const longestMs = Math.ceil(figures[`${prefix}latency_max_us`] / 1000);
    return `${longestMs} ms, ${Math.round(100 * figures[`${prefix}slowest_share`])} %`;
  };
}

/** The experiment on processes that share a directory, compared with lmdb and SQLite. */
export const processes = pointsExperiment({
  name: 'processes',
  title: 'Processes that share a directory',
  description: 'Updates and reads by several processes, compared with lmdb and SQLite.',
  parameters: {
    processes: { quick: 2, full: 4 },
    /** Additional numbers of processes for unsynced updates with a window of 1. */
    fewerProcesses: { quick: [], default: [], full: [1, 2] },
    windows: { quick: [1], default: [1], full: [1, 64] },
    durabilities: { quick: ['later'], full: ['disk', 'later'] },
    /** Adds reads without and with a writer, updates between other work, and 100,000 keys. */
    otherLoads: { quick: true, default: false, full: true },
    /** The same for every store. Four processes on two cores need 10 s until V8 has optimized tangolog. */
    warmUpMs: { quick: 2000, default: 11_000, full: 11_000 },
    seconds: { quick: 0.1, default: 1.5, full: 3 },
    repeats: { quick: 1, full: 1 },
  },
  rows({ processes: count, fewerProcesses, windows, durabilities, otherLoads, warmUpMs }) {
    const plain = { processes: count, durability: 'later', window: 1, keys: 1000 };
    const update = { operation: 'update', ...plain, workUs: 0, extraUpdates: 0 };
    const others = [
      { operation: 'read' },
      { operation: 'read', extraUpdates: 1000 },
      { workUs: 50 },
      { durability: 'disk', window: 64, keys: 100_000 },
    ];
    const points: Knobs[] = [
      ...durabilities.flatMap((durability) =>
        windows.map((window) => ({ ...update, durability, window })),
      ),
      ...fewerProcesses.map((fewer) => ({ ...update, processes: fewer })),
      ...(otherLoads ? others.map((other) => ({ ...update, ...other })) : []),
    ];
    return RESULTS.flatMap((result) =>
      points.map((knobs): Row => {
        const pointIn = (store: string) => ({
          workload: 'processes',
          knobs: { ...knobs, store, warmUpMs },
        });
        const peers = { lmdb: pointIn('lmdb'), sqlite: pointIn('sqlite') };
        return { ...result, parameters: knobs, ...pointIn('tangolog'), peers };
      }),
    );
  },
});

export const ycsb = experimentOf('ycsb', 'threads', 'memory');
export const ycsbProcesses = experimentOf('ycsb-processes', 'processes', 'later');

/** YCSB's core workloads, by threads and by processes, compared with lmdb and SQLite. */
function experimentOf(name: string, clientsAs: string, durability: string) {
  return pointsExperiment({
    name,
    title: `YCSB by ${clientsAs}`,
    description: `YCSB's core workloads A to F by ${clientsAs}, compared with lmdb and SQLite.`,
    parameters: {
      mixes: { quick: ['a'], full: ['a', 'b', 'c', 'd', 'e', 'f'] },
      clients: { quick: 1, full: 2 },
      records: { quick: 100, default: 1000, full: 10_000 },
      /** A target rate in calls per second. Unless it is 0, the result is the p99 latency at this rate. */
      rate: { quick: 0, full: 0 },
      warmUpMs: { quick: 0, default: 1000, full: 5000 },
      repeats: { quick: 1, full: 1 },
    },
    rows: ({ mixes, clients, records, rate, warmUpMs }) =>
      mixes.map((mix): Row => {
        const parameters = { mix, clients, records, durability };
        const knobs = { ...parameters, clientsAs, warmUpMs };
        const pointIn = (store: string) => ({
          workload: 'ycsb',
          knobs: { ...knobs, store },
          ...(rate > 0 && { rate }),
        });
        const peers = { lmdb: pointIn('lmdb'), sqlite: pointIn('sqlite') };
        const p99 = { name: 'YCSB, p99', unit: 'ns', figure: 'latency_p99_us', factor: 1000 };
        return {
          ...(rate > 0 ? p99 : { name: 'YCSB', unit: 'operations/s' }),
          parameters,
          peers,
          ...pointIn('tangolog'),
          ...(clientsAs === 'processes' && { remark: fairnessOf('') }),
        };
      }),
  });
}
