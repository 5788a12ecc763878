/** A workload in which all clients read and write one object, in tangolog or in another store. */
import { KINDS as OBJECTS, type ObjectKind } from '../stores/keyed-calls.ts';
import type { Store } from '../stores/open-locations.ts';
import { type ObjectTask, openAccess } from './clients/object-client.ts';
import { choice, type Durability, distribution, keys, range } from './knobs.ts';
import { startStore, storeSettings } from './store-locations.ts';
import { keysLogBytes } from './trial-log.ts';
import { builtIn, checkAtLeast } from './workload.ts';

export const STORES = [
  'tangolog',
  'lmdb',
  'sqlite',
  'level',
  'postMessage',
  'redis',
  'zookeeper',
] satisfies Store[];

/** The kinds of object in which a read may find nothing. */
const MAY_BE_EMPTY: readonly ObjectKind[] = ['set', 'queue', 'jobs', 'lock'];

/**
 * The durabilities that each store supports, with a note on what a completed operation survives. Results
 * are comparable only between stores that survive the same failures.
 */
const DURABILITY_NOTES: Readonly<Record<Store, Partial<Record<Durability, string>>>> = {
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
const KINDS: Partial<Record<Store, readonly ObjectKind[]>> = {
  lmdb: [...BASIC_KINDS, 'list', 'queue', 'sorted-map'],
  sqlite: [...BASIC_KINDS, 'list', 'queue', 'jobs', 'sorted-map'],
  level: ['map', 'set', 'register'],
  redis: BASIC_KINDS,
  zookeeper: BASIC_KINDS,
};

/** Notes on how the benchmark implements the object, for stores in which there are several ways. */
const IMPLEMENTATION_NOTES: Partial<Record<Store, string>> = {
  level: "level: all threads share the files, and each thread's concurrent writes form one batch.",
  redis:
    'redis: each client maintains a copy from a stream of changes; before a read it catches up ' +
    'with the end of the stream.',
};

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
      await using access = await openAccess(next(), 'counter');
      const value = await (access.awaited ?? access.blocking)?.read(0);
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
