/** A workload in which all clients read and write one object, in tangolog or in another store. */

import { UsageError } from '../../cli/text/option-values.ts';
import type { OpenOptions } from '../../index.ts';
import type { Distribution } from '../harness/random.ts';
import { kindKnob, type ObjectKind } from '../stores/keyed-calls.ts';
import { checkInstalled, openLocations, type Store } from '../stores/open-locations.ts';
import type { Point, Trial } from '../sweep/trial.ts';
import { type ClientThread, startClient } from './client-threads.ts';
import type { ObjectLocation, ObjectTask } from './clients/object-client.ts';
import * as knob from './knobs.ts';
import { type Call, type Durability, numberOf, wordOf } from './knobs.ts';
import { measureLoad } from './measure-load.ts';
import { checkLogOptions, keysLogBytes, logOptions } from './trial-log.ts';
import { resultOf } from './trial-result.ts';
import type { KnobDefinition, Workload } from './workload.ts';

export const STORES = [
  'tangolog',
  'lmdb',
  'sqlite',
  'level',
  'postMessage',
  'redis',
  'zookeeper',
] satisfies Store[];

const DURABILITIES: readonly Durability[] = ['memory', 'disk', 'later'];
/** The default warm-up of the additional writer. */
const WRITER_WARM_UP_MS = 300;

const KNOBS: readonly KnobDefinition[] = [
  knob.clients,
  knob.window,
  kindKnob,
  {
    name: 'writeRatio',
    description: 'fraction of the operations that are writes',
    defaultValue: 0.5,
    values: { min: 0, max: 1 },
    isFraction: true,
  },
  knob.keys,
  knob.distribution,
  knob.link,
  {
    name: 'store',
    description: 'the store that holds the object',
    defaultValue: 'tangolog',
    values: STORES,
  },
  {
    ...knob.durability,
    description: `${knob.durability.description}; later: in memory, and flushed afterwards`,
    values: DURABILITIES,
  },
  knob.call,
  {
    name: 'burst',
    description: 'operations per call, writes first; async calls run the writes concurrently',
    defaultValue: 1,
    values: { min: 1, max: 10_000 },
  },
  {
    name: 'writesPerSecond',
    description: 'target rate of an additional client that only writes; 0: no such client',
    defaultValue: 0,
    values: { min: 0, max: 1e9 },
  },
];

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
 * postMessage supports all except `ledgers`.
 */
const KINDS: Partial<Record<Store, readonly ObjectKind[]>> = {
  lmdb: [...BASIC_KINDS, 'list', 'queue', 'sorted-map'],
  sqlite: [...BASIC_KINDS, 'list', 'queue', 'sorted-map'],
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

export const objects: Workload = {
  name: 'objects',
  summary: 'read and write one object, in tangolog or in another store',
  knobs: KNOBS,
  check(point) {
    knob.checkKnobs(point, KNOBS);
    const store = wordOf<Store>(point, 'store');
    checkInstalled(store);
    checkSupported(store, point);
    if (store === 'tangolog') checkLogOptions(point, objectLogOptions(point));
  },
  async run(trial, warmUpMs) {
    const { point } = trial;
    objects.check(point);
    const store = wordOf<Store>(point, 'store');
    const options = store === 'tangolog' ? objectLogOptions(point) : {};
    await using locations = await openLocations(store, point, options);
    const clients = numberOf(point, 'clients');
    const tasks = Array.from({ length: clients }, (_, client) =>
      taskOf(point, locations.next(), client),
    );
    const window = numberOf(point, 'window');
    await using writer = new Writer(trial, () => ({
      ...taskOf(point, locations.next(), clients),
      writeRatio: 1,
    }));
    const before = { bytes: 0, syncs: 0 };
    const measured = await measureLoad({
      trial,
      tasks,
      window,
      warmUpMs,
      prepare: async () => {
        await writer.start(warmUpMs);
        Object.assign(before, locations.written?.());
      },
      duringLoad: (_threads, startMs) => writer.run(startMs),
    });
    const { bytes, syncs } = locations.written?.() ?? before;
    const survives = DURABILITY_NOTES[store][wordOf<Durability>(point, 'durability')];
    const call = measured.blocked ? 'Measured: blocking calls.' : 'Measured: async calls.';
    return resultOf(trial, measured, {
      operations: 'operations',
      figures: {
        ...(writer.writes > 0 ? { writes_per_s: writer.writes / trial.seconds } : {}),
        ...(wordOf(point, 'object') === 'queue'
          ? { taken_per_s: measured.counts.found / trial.seconds }
          : {}),
        ...(syncs > before.syncs
          ? {
              syncs_per_s: (syncs - before.syncs) / trial.seconds,
              sync_bytes: (bytes - before.bytes) / (syncs - before.syncs),
            }
          : {}),
      },
      notes: [call, survives, IMPLEMENTATION_NOTES[store]].filter((note) => note !== undefined),
    });
  },
};

/** An additional client that only writes. It does nothing if `writesPerSecond` is 0. */
class Writer implements AsyncDisposable {
  /** The number of writes during the measured load. */
  writes = 0;
  readonly #taskOf: () => ObjectTask;
  readonly #trial: Trial;
  #thread: ClientThread | undefined;

  constructor(trial: Trial, taskOf: () => ObjectTask) {
    this.#trial = trial;
    this.#taskOf = taskOf;
  }

  async start(warmUpMs = WRITER_WARM_UP_MS): Promise<void> {
    if (this.#perSecond === 0) return;
    const ms = this.#trial.seconds * 1000;
    this.#thread = await startClient(this.#taskOf(), { ms, intervalMs: ms });
    await this.#thread.run({ ms: warmUpMs, window: 1 });
  }

  async run(startMs: number): Promise<void> {
    const thread = this.#thread;
    if (thread === undefined) return;
    const share = { perSecond: this.#perSecond, clients: 1, client: 0 };
    const ms = this.#trial.seconds * 1000;
    const { operations } = await thread.run({ startMs, ms, window: 1, share });
    this.writes = operations;
    await thread.close();
    this.#thread = undefined;
  }

  /** Kills the thread unless `run()` has already closed it. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#thread?.kill();
  }

  get #perSecond(): number {
    return numberOf(this.#trial.point, 'writesPerSecond');
  }
}

/** Returns the options of `open()`. Throws a UsageError if the keys do not fit (see keysLogBytes). */
function objectLogOptions(point: Point): OpenOptions {
  return logOptions(point, { logBytes: keysLogBytes(point, 1, 1) });
}

/** Throws a UsageError if the store does not support the point. */
function checkSupported(store: Store, point: Point): void {
  const durability = wordOf<Durability>(point, 'durability');
  const survives = DURABILITY_NOTES[store];
  if (survives[durability] === undefined) {
    const supported = Object.keys(survives).join(' or ');
    throw new UsageError(`durability must be ${supported} for ${store}: durability=${durability}`);
  }
  const window = numberOf(point, 'window');
  if (store === 'sqlite' && window > 1) {
    throw new UsageError(
      `sqlite has only blocking calls, so the window must be 1: window=${window}`,
    );
  }
  const object = wordOf<ObjectKind>(point, 'object');
  if (store === 'level' && object === 'counter') {
    throw new UsageError(
      'level has no transactions, so threads cannot share a counter: object=counter',
    );
  }
  if (KINDS[store]?.includes(object) === false || (object === 'ledgers' && store !== 'tangolog')) {
    throw new UsageError(`${store} does not support this kind of object: object=${object}`);
  }
  const supportsStringKeys = object === 'map' && ['tangolog', 'lmdb', 'sqlite'].includes(store);
  if (wordOf(point, 'distribution') === 'strings' && !supportsStringKeys) {
    const given = `store=${store}, object=${object}`;
    throw new UsageError(`string keys need a map in tangolog, lmdb or sqlite: ${given}`);
  }
  if (store !== 'tangolog' && wordOf(point, 'link') !== knob.link.defaultValue) {
    throw new UsageError(`link applies only to tangolog: store=${store}, link=mailbox`);
  }
}

function taskOf(point: Point, location: ObjectLocation, client: number): ObjectTask {
  return {
    ...location,
    kind: 'object',
    object: wordOf<ObjectKind>(point, 'object'),
    writeRatio: numberOf(point, 'writeRatio'),
    keys: numberOf(point, 'keys'),
    distribution: wordOf<Distribution>(point, 'distribution'),
    call: wordOf<Call>(point, 'call'),
    burst: numberOf(point, 'burst'),
    client,
  };
}
