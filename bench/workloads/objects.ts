/** The workload of one object that all clients read and write, in tangolog or in another store. */

import { UsageError } from '../../cli/text/option-values.ts';
import type { OpenOptions } from '../../index.ts';
import type { Distribution } from '../harness/random.ts';
import { kindKnob, type ObjectKind } from '../stores/keyed-calls.ts';
import { checkInstalled, openPlaces, type Store } from '../stores/open-places.ts';
import type { Point, Trial } from '../sweep/trial.ts';
import { type ClientThread, startClient } from './client-threads.ts';
import type { ObjectPlace, ObjectTask } from './clients/object-client.ts';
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
/** Of the client that only writes, if nothing else is asked for. */
const WRITER_WARM_UP_MS = 300;

const KNOBS: readonly KnobDefinition[] = [
  knob.clients,
  knob.window,
  kindKnob,
  {
    name: 'writeRatio',
    what: 'share of the operations that change something',
    usual: 0.5,
    values: { min: 0, max: 1 },
    isFraction: true,
  },
  knob.keys,
  knob.distribution,
  knob.link,
  { name: 'store', what: 'where the object is', usual: 'tangolog', values: STORES },
  {
    ...knob.durability,
    what: `${knob.durability.what}; later: on the disk some time after that`,
    values: DURABILITIES,
  },
  knob.call,
  {
    name: 'burst',
    what: 'operations that a client makes in one go, the writes first; those with a promise at once',
    usual: 1,
    values: { min: 1, max: 10_000 },
  },
  {
    name: 'writesPerSecond',
    what: 'writes of one more client, which does nothing else, begun by the clock; 0: there is none',
    usual: 0,
    values: { min: 0, max: 1e9 },
  },
];

/** What an operation that has ended survives: figures of stores that differ in it are no match. */
const SURVIVES: Readonly<Record<Store, Partial<Record<Durability, string>>>> = {
  tangolog: {
    memory: 'tangolog: two replicas in memory, which survive threads and not the process.',
    disk: 'tangolog: two replicas in memory, and on the disk before an operation ends.',
    later: 'tangolog: two replicas in memory, and on the disk some time after an operation ends.',
  },
  lmdb: {
    memory: 'lmdb: a file in memory, never synced, which survives the process and not the machine.',
    disk: 'lmdb: on the disk before an operation ends.',
  },
  sqlite: {
    memory:
      'SQLite: a file in memory, never synced, which survives the process and not the machine.',
    disk: 'SQLite: on the disk before an operation ends (synchronous=FULL).',
  },
  level: {
    memory: 'level: files in memory, never synced, which survive the process and not the machine.',
    disk: 'level: on the disk before an operation ends (sync).',
  },
  postMessage: { memory: 'postMessage: the Map of a thread, which survives nothing.' },
  redis: {
    memory: 'redis: the memory of one server, which survives the threads and not the server.',
    disk: 'redis: on the disk before an operation ends (appendfsync=always).',
  },
  zookeeper: {
    memory: 'ZooKeeper: one server without replicas, a folder in memory, never synced.',
  },
};

const OF_KEYS = ['map', 'set', 'counter', 'register'] as const;
/** Kinds of objects; absent: all of them. */
const KINDS: Partial<Record<Store, readonly ObjectKind[]>> = {
  lmdb: [...OF_KEYS, 'list', 'queue', 'sorted-map'],
  sqlite: [...OF_KEYS, 'list', 'queue', 'sorted-map'],
  level: ['map', 'set', 'register'],
  redis: OF_KEYS,
  zookeeper: OF_KEYS,
};

/** How the object is made of what the store has, where there are other ways. */
const MADE_OF: Partial<Record<Store, string>> = {
  level: 'level: all threads have the files open, and what each writes in one turn is one batch.',
  redis:
    'redis: each client has a copy, which follows a stream of changes; before a read it catches up ' +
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
    checkAbilities(store, point);
    if (store === 'tangolog') checkLogOptions(point, objectLogOptions(point));
  },
  async run(trial, warmUpMs) {
    const { point } = trial;
    objects.check(point);
    const store = wordOf<Store>(point, 'store');
    const options = store === 'tangolog' ? objectLogOptions(point) : {};
    await using places = await openPlaces(store, point, options);
    const clients = numberOf(point, 'clients');
    const tasks = Array.from({ length: clients }, (_, client) =>
      taskOf(point, places.next(), client),
    );
    const window = numberOf(point, 'window');
    await using writer = new Writer(trial, () => ({
      ...taskOf(point, places.next(), clients),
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
        Object.assign(before, places.written?.());
      },
      meanwhile: (_threads, startMs) => writer.run(startMs),
    });
    const { bytes, syncs } = places.written?.() ?? before;
    const survives = SURVIVES[store][wordOf<Durability>(point, 'durability')];
    const call = measured.blocked
      ? 'Measured: calls that block.'
      : 'Measured: calls with a promise.';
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
      notes: [call, survives, MADE_OF[store]].filter((note) => note !== undefined),
    });
  },
};

/** The client that only writes, beside those that are measured; none where there is nothing to write. */
class Writer implements AsyncDisposable {
  /** In its load. */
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

  /** Ends one whose load has failed. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#thread?.kill();
  }

  get #perSecond(): number {
    return numberOf(this.#trial.point, 'writesPerSecond');
  }
}

/** Throws a UsageError if there is no room for so many keys. */
function objectLogOptions(point: Point): OpenOptions {
  return logOptions(point, { logBytes: keysLogBytes(point, 1, 1) });
}

/** Throws a UsageError if the store cannot do what is asked. */
function checkAbilities(store: Store, point: Point): void {
  const durability = wordOf<Durability>(point, 'durability');
  const survives = SURVIVES[store];
  if (survives[durability] === undefined) {
    const only = survives.disk === undefined ? 'in memory only' : 'in memory or on the disk';
    throw new UsageError(`${store} is measured ${only}: durability=${durability}`);
  }
  const window = numberOf(point, 'window');
  if (store === 'sqlite' && window > 1) {
    throw new UsageError(`sqlite makes one operation after the other: window=${window}`);
  }
  const object = wordOf<ObjectKind>(point, 'object');
  if (store === 'level' && object === 'counter') {
    throw new UsageError(
      'level has no transactions, so threads cannot share a counter: object=counter',
    );
  }
  if (KINDS[store]?.includes(object) === false) {
    throw new UsageError(`${store} is measured without such an object: object=${object}`);
  }
  if (store !== 'tangolog' && wordOf(point, 'link') !== knob.link.usual) {
    throw new UsageError(`only tangolog has a choice of links: store=${store}, link=mailbox`);
  }
}

function taskOf(point: Point, place: ObjectPlace, client: number): ObjectTask {
  return {
    ...place,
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
