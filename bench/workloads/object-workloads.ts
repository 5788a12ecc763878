/** Workloads on objects. Most of them run in tangolog or in another store. */

import { openNumberMap, openStore } from '../stores/open-store.ts';
import { startStore, storeSettings } from '../stores/start-store.ts';
import {
  BLOCKING_STORES,
  type Calls,
  KINDS as OBJECTS,
  type ObjectKind,
  type StoreName,
} from '../stores/store.ts';
import type { CounterTask } from './clients/counter-client.ts';
import { fill, type ObjectTask } from './clients/object-client.ts';
import type { StartupTask } from './clients/startup-client.ts';
import { sumOfValues, type TransactionTask } from './clients/transaction-client.ts';
import { ENTRIES, type ViewTask } from './clients/view-client.ts';
import { choice, type Durability, distribution, keys, range } from './knobs.ts';
import { keysLogBytes } from './trial-log.ts';
import { builtIn, checkAtLeast, type Workload } from './workload.ts';

export const STORES = [
  'tangolog',
  'lmdb',
  'sqlite',
  'level',
  'postMessage',
  'redis',
  'zookeeper',
] satisfies StoreName[];

/** The kinds of object in which a read may find nothing. */
const MAY_BE_EMPTY: readonly ObjectKind[] = ['set', 'queue', 'jobs', 'lock'];

/**
 * The durabilities that each store supports, with a note on what a completed operation survives. Results
 * are comparable only between stores that survive the same failures.
 */
const DURABILITY_NOTES: Readonly<Record<StoreName, Partial<Record<Durability, string>>>> = {
  tangolog: {
    memory: 'tangolog: two replicas in memory; survives a thread crash but not a process crash.',
    disk: 'tangolog: two replicas in memory; durable before an operation completes.',
    later: 'tangolog: two replicas in memory; flushed to disk after an operation completes.',
  },
  lmdb: {
    memory: 'lmdb: an unsynced file in memory; survives a process crash but not a reboot.',
    disk: 'lmdb: durable before an operation completes.',
  },
  sqlite: {
    memory: 'SQLite: an unsynced file in memory; survives a process crash but not a reboot.',
    disk: 'SQLite: durable before an operation completes (synchronous=FULL).',
  },
  level: {
    memory: 'level: unsynced files in memory; survives a process crash but not a reboot.',
    disk: 'level: durable before an operation completes (sync).',
  },
  postMessage: { memory: 'postMessage: a Map in one thread; does not survive a crash.' },
  redis: {
    memory: "redis: one server's memory; survives a client crash but not a server crash.",
    disk: 'redis: durable before an operation completes (appendfsync=always).',
  },
  zookeeper: {
    memory: 'ZooKeeper: one unreplicated server with an unsynced folder in memory.',
  },
};

const BASIC_KINDS = ['map', 'set', 'counter', 'register'] as const;
/**
 * The object kinds that each store supports. Two stores are not listed: tangolog supports all kinds, and
 * postMessage supports all except `jobs` and `ledgers`.
 */
const KINDS: Partial<Record<StoreName, readonly ObjectKind[]>> = {
  lmdb: [...BASIC_KINDS, 'list', 'queue', 'sorted-map'],
  sqlite: [...BASIC_KINDS, 'list', 'queue', 'jobs', 'sorted-map'],
  level: ['map', 'set', 'register'],
  redis: BASIC_KINDS,
  zookeeper: BASIC_KINDS,
};

/** Notes on how the benchmark implements the object, for stores in which there are several ways. */
const IMPLEMENTATION_NOTES: Partial<Record<StoreName, string>> = {
  level: "level: all threads share the files, and each thread's concurrent writes form one batch.",
  redis:
    'redis: each client maintains a copy from a stream of changes; before a read it catches up ' +
    'with the end of the stream.',
};

/** All clients read and write one object. */
export const objects = builtIn('object', {
  name: 'objects',
  summary: 'read and write one object, in tangolog or in another store',
  knobs: {
    clients: 1,
    window: 1,
    object: choice('the kind of object', OBJECTS),
    writeRatio: range('fraction of the operations that are writes', 0.5, 0, 1),
    keys,
    distribution,
    link: 'direct',
    store: choice('the store that holds the object', STORES),
    durability: 'memory',
    call: 'usual',
    burst: range('operations per call, writes first; async writes run concurrently', 1, 1, 10_000),
    writesPerSecond: range('target rate of an additional client that only writes', 0, 0, 1e9),
  },
  check({ store, durability, window, object, distribution, link }) {
    const supported = Object.keys(DURABILITY_NOTES[store]);
    if (!supported.includes(durability)) {
      return `durability must be ${supported.join(' or ')} for ${store}: durability=${durability}`;
    }
    if (store === 'sqlite' && window > 1) {
      return `sqlite has only blocking calls, so the window must be 1: window=${window}`;
    }
    if (
      KINDS[store]?.includes(object) === false ||
      (store === 'postMessage' && (object === 'jobs' || object === 'ledgers'))
    ) {
      return `${store} does not support this kind of object: object=${object}`;
    }
    const supportsStrings = object === 'map' && ['tangolog', 'lmdb', 'sqlite'].includes(store);
    if (distribution === 'strings' && !supportsStrings) {
      return `string keys need a map in tangolog, lmdb or sqlite: store=${store}, object=${object}`;
    }
    if (store === 'tangolog' || link === 'direct') return undefined;
    return `link applies only to tangolog: store=${store}, link=${link}`;
  },
  settings: (knobs) => ({
    ...storeSettings(knobs.store, () => ({ logBytes: keysLogBytes(knobs, 1, 1) })),
    extraClientRate: knobs.writesPerSecond,
  }),
  async setUp(context) {
    const { knobs } = context;
    const next = await startStore(context);
    context.afterLoad(async ({ allCounts }) => {
      if (knobs.object !== 'counter') return;
      await using store = await openStore(next(), 'counter');
      const value = await (store.awaited ?? store.blocking)?.get(0);
      checkAtLeast('counter', Number(value), allCounts.writes);
    });
    const ratioOf = (index: number): number => (index < knobs.clients ? knobs.writeRatio : 1);
    return (index: number): ObjectTask => ({ ...knobs, ...next(), writeRatio: ratioOf(index) });
  },
  verify({
    knobs: { store, object, durability },
    counts,
    succeeded,
    extraOperations,
    stats,
    seconds,
  }) {
    const { found, writes } = counts;
    if (!MAY_BE_EMPTY.includes(object)) checkAtLeast('values read', found, succeeded - writes);
    if (store === 'tangolog') checkAtLeast('appends', stats.appends, Math.min(1, writes));
    const { syncs, bytes } = stats;
    const figures = {
      ...(extraOperations > 0 && { writes_per_s: extraOperations / seconds }),
      ...((object === 'queue' || object === 'jobs') && { taken_per_s: found / seconds }),
      ...(syncs > 0 && { syncs_per_s: syncs / seconds, sync_bytes: bytes / syncs }),
    };
    const notes = [DURABILITY_NOTES[store][durability], IMPLEMENTATION_NOTES[store]];
    return { figures, notes: notes.filter((note) => note !== undefined) };
  },
});

/** The other stores use one map and only blocking calls, so these knobs must have their defaults. */
const PEER_KNOBS = { window: 1, sharePercent: 0, link: 'direct' } as const;

/** The Tango paper's transactions: on one shared map, on one map per client, or on separate keys. */
const transactionLoad = builtIn('transaction', {
  name: 'transactions',
  summary: 'read some keys of a map and write others, in one transaction',
  knobs: {
    clients: 1,
    window: 1,
    reads: range('keys that a transaction reads', 3, 0, 100),
    writes: range('other keys that a transaction writes', 3, 0, 100),
    keys,
    distribution,
    objects: choice(
      'shared: one map; own: one map per client; own-keys: one map, with --keys separate keys per client',
      ['shared', 'own', 'own-keys'],
    ),
    sharePercent: range('transactions whose last read and write go to a common map', 0, 0, 100),
    link: 'direct',
    durability: ['memory', 'disk'],
    updates: range('additional keys that a transaction reads and increments', 0, 0, 100),
    store: choice('the store that holds the keys', BLOCKING_STORES),
  },
  check(knobs) {
    const { keys, store } = knobs;
    const used = knobs.reads + knobs.writes + knobs.updates;
    if (used === 0) return 'a transaction must read or write: reads=0, writes=0, updates=0';
    if (used > keys)
      return `keys must be at least reads + writes + updates, which is ${used}: keys=${keys}`;
    if (store === 'tangolog') return undefined;
    if (knobs.objects === 'own')
      return `only tangolog has a map per client: store=${store}, objects=own; use own-keys`;
    const names = Object.keys(PEER_KNOBS) as (keyof typeof PEER_KNOBS)[];
    const name = names.find((one) => knobs[one] !== PEER_KNOBS[one]);
    return name && `${name} applies only to tangolog: store=${store}, ${name}=${knobs[name]}`;
  },
  settings(knobs) {
    const common = knobs.sharePercent > 0 ? 1 : 0;
    const maps = common + (knobs.objects === 'shared' ? 1 : knobs.clients);
    return storeSettings(knobs.store, () => ({ logBytes: keysLogBytes(knobs, maps, 1 + common) }));
  },
  async setUp(context): Promise<TransactionTask> {
    const { knobs } = context;
    const task = { ...knobs, ...(await startStore(context))() };
    context.afterLoad(async ({ operations }) => {
      // Every write stores a positive value. Without writes, the values count the updates.
      const sum = await sumOfValues(task, knobs.clients);
      const updates = operations * knobs.updates;
      if (knobs.writes > 0) checkAtLeast('sum', sum, Math.min(1, operations));
      else if (sum !== updates)
        throw new Error(`updates were lost: sum=${sum}, updates=${updates}`);
    });
    return task;
  },
  // `aborted` counts attempts, and `retried` counts the transactions that needed more than one attempt.
  verify({ knobs: { store }, counts: { aborted, retried }, succeeded, seconds }) {
    const percent = (part: number, whole: number): number => (100 * part) / Math.max(1, whole);
    const figures = {
      attempts_per_s: (succeeded + aborted) / seconds,
      aborted,
      aborted_percent: percent(aborted, succeeded + aborted),
      retried_percent: percent(retried, succeeded),
    };
    const peerNote = `${store} runs one transaction at a time and never aborts one.`;
    return { figures, notes: [store === 'tangolog' ? 'The rate counts commits.' : peerNote] };
  },
});

export const transactions: Workload = {
  ...transactionLoad,
  help: `--link mailbox --window 64 gives each client the Tango paper's transactions in
flight. Only the transactions of different clients abort each other. Unlike in
the paper, a thread gets priority after two conflicts: the other threads wait
for it, which limits the aborts when there are few keys.`,
};

/** A workload that measures how fast a view plays the changes of an object. */
export const views = builtIn('view', {
  name: 'views',
  summary: 'play the changes of a map; the rate counts changes',
  knobs: {
    clients: 1,
    keys,
    changes: range('changes per playback; must be a multiple of 100', 10_000, 100, 1_000_000),
    entry: choice('what each log entry contains', ENTRIES),
    view: choice('old: an open view plays new changes; new: a new view plays all', ['old', 'new']),
    link: 'direct',
    logBytes: 2 ** 30,
  },
  check: ({ changes }) =>
    changes % 100 ? `changes must be a multiple of 100: changes=${changes}` : undefined,
  // Without compaction, no checkpoint shortens the playback of a new view.
  settings: ({ view }) => ({ log: { compaction: view === 'old' } }),
  setUp: ({ knobs }): ViewTask => knobs,
  verify: () => ({ notes: ['The rate counts changes, and the latency is for a whole playback.'] }),
});

/**
 * A workload that measures the first calls of a new process or thread. It has no warm-up, because
 * short-lived programs exit before V8 has optimized their code.
 */
export const startup = builtIn('startup', {
  name: 'startup',
  summary: 'call a store from a newly started process or thread',
  knobs: {
    store: choice('the store that holds the keys', BLOCKING_STORES),
    operation: choice('a transaction that reads a key and writes it, or a set', [
      'transaction',
      'set',
    ]),
    fresh: choice('what is newly started: the whole process, or a thread', ['process', 'thread']),
    calls: range(
      'calls whose latency is recorded at full speed; the rate counts all calls',
      100_000,
      1000,
      1e6,
    ),
    keys: { ...keys, defaultValue: 1000 },
  },
  settings: ({ store, fresh, calls }) => ({
    ...storeSettings(store),
    ...(fresh === 'process' && { clientsAs: 'processes', log: false }),
    calls,
    warmUpMs: 0,
  }),
  async setUp(context): Promise<StartupTask> {
    const { knobs } = context;
    if (knobs.store === 'tangolog' && knobs.fresh === 'process') return knobs;
    return { ...knobs, location: (await startStore(context))() };
  },
  verify: ({ counts }) => ({ figures: counts }),
});

/** A workload in which several processes open the same directory, and update or read random counters. */
export const processes = builtIn('counter', {
  name: 'processes',
  summary: 'update or read keys from several processes that share a directory',
  knobs: {
    processes: range('processes that generate the load', 4, 1, 32),
    window: 1,
    durability: choice('disk: an update waits until it is durable; later: it does not', [
      'disk',
      'later',
    ]),
    operation: choice('an atomic read-modify-write of a key, or a linearizable read', [
      'update',
      'read',
    ]),
    store: choice('the store that holds the keys', BLOCKING_STORES),
    keys: range('number of keys', 1000, 1, 100_000),
    workUs: range('other work after each call, in microseconds', 0, 0, 10_000),
    extraUpdates: range('updates per second by one more process', 0, 0, 100_000),
    // Four processes on two cores need about 10 s until V8 has optimized tangolog's code.
    warmUpMs: range('duration of the load before the measurement', 11_000, 10, 60_000),
  },
  check({ operation, window, workUs }) {
    if (workUs > 0 && window > 1) return `other work needs a window of 1: window=${window}`;
    if (operation === 'update' || window === 1) return undefined;
    return `read needs a window of 1, because reads block: window=${window}`;
  },
  settings({ store, processes: clients, warmUpMs, extraUpdates: extraClientRate }) {
    const load = { clients, warmUpMs, extraClientRate };
    return { ...storeSettings(store), attach: true, clientsAs: 'processes', ...load };
  },
  async setUp(context): Promise<CounterTask> {
    const { knobs, tango, afterLoad } = context;
    // Each process opens the log's directory itself.
    const location =
      knobs.store === 'tangolog' ? { store: knobs.store } : (await startStore(context))();
    const task = { ...knobs, ...location };
    await using created = await openNumberMap(task, tango);
    await fill(created, { ...task, object: 'map', distribution: 'uniform' });
    afterLoad(async (outcome) => {
      await using counters = await openNumberMap(task, outcome.tango);
      const measured = knobs.operation === 'update' ? outcome.operations : 0;
      const updates = measured + (outcome.allCounts.extraUpdates ?? 0);
      checkSum(counters.blocking, knobs.keys, updates);
      return { figures: { verified_updates: updates } };
    });
    return task;
  },
});

export function checkSum(counters: Pick<Calls, 'get'>, keys: number, updates: number): void {
  let sum = 0;
  for (let key = 0; key < keys; key++) sum += Number(counters.get(key));
  if (sum !== updates)
    throw new Error(`updates were lost or repeated: sum=${sum}, updates=${updates}`);
}
