/**
 * Compares a map, a sorted map and a set with a model while they grow and shrink across the table threshold.
 * Changes and nested transactions overlap with checkpoints and rebases. Iterators, snapshots and a sleeping
 * thread outlive their tables, and the store is restarted. `SEED=` reproduces the calls, but not the timing.
 */

import { deepEqual, equal } from 'node:assert/strict';
import { setImmediate as nextTick } from 'node:timers/promises';
import { Random } from '../../../actors/simulation/random.ts';
import { amount, IS_LONG, SEED } from '../../../shared-memory/testing/amounts.ts';
import { unblock } from '../../../shared-memory/testing/block.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { MapView } from '../../map/map-view.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { moduleUrl } from '../processes/peer.ts';
import { changesOf } from '../support/map-kinds.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import {
  type Collection,
  dump,
  KEYS,
  KINDS,
  type Kind,
  keyOf,
  openCollection,
  valueFor,
} from './collections.ts';
import { expectTableEvents, rebased, setTableThreshold } from './observed-tables.ts';

const ROUNDS = amount('ROUNDS', { short: 2, long: 10 });
const STEPS_PER_ROUND = 30;
/** The size of a few entries. */
const THRESHOLD_BYTES = 150;
const DAY = { ttlMs: 86_400_000 };
const ABANDONED = new Error('the transaction function throws');

/** Maps the number of each key to the number of its value, and whether the entry has a deadline. */
type Model = Map<number, { readonly n: number; readonly isTimed: boolean }>;

interface Client {
  readonly tango: Tango;
  readonly collection: Collection;
}

const logs = new OpenedLogs();
const models = logs.suite('models with tables');

models.before(() => setTableThreshold(THRESHOLD_BYTES));

/** Makes random changes to a collection and its model. */
class ModelRun {
  readonly #kind: Kind;
  readonly #random = new Random(SEED);
  #model: Model = new Map();

  constructor(kind: Kind) {
    this.#kind = kind;
  }

  /** Returns what an iterator must yield. */
  elements(): unknown[] {
    const entries = [...this.#model];
    if (this.#kind === 'sorted map') entries.sort(([a], [b]) => a - b);
    if (this.#kind === 'set') return entries.map(([i]) => keyOf(this.#kind, i));
    return entries.map(([i, { n }]) => [keyOf(this.#kind, i), valueFor(n)]);
  }

  check({ collection }: Client): void {
    const elements = this.elements();
    deepEqual([...collection], elements);
    if ('add' in collection) return;
    const indexed = (elements as [unknown, number][]).filter(([, one]) => typeof one === 'number');
    const found = [0, 1, 2].map((rest) => indexed.filter(([, value]) => value % 3 === rest));
    deepEqual(collection.find('rest', 1), found[1]);
    deepEqual([...collection.range({ index: 'rest' })], found.flat());
  }

  /** Changes the collection through random clients while a checkpoint is written, and then trims. */
  async round(clients: readonly Client[]): Promise<void> {
    const { tango } = this.#random.pick(clients);
    const changeMeanwhile = async () => {
      for (let i = 0; i < STEPS_PER_ROUND; i++) {
        this.#step(this.#random.pick(clients), 0);
        if (this.#random.chance(0.3)) await nextTick();
      }
    };
    const [covered] = await Promise.all([tango.checkpoint(), changeMeanwhile()]);
    await tango.forget(covered);
    for (const client of clients) this.check(client);
  }

  /** Deletes every key by itself, so that the view retains its table until the next checkpoint. */
  async empty({ tango, collection }: Client): Promise<void> {
    await Promise.all([...this.#model.keys()].map((i) => collection.delete(keyOf(this.#kind, i))));
    this.#model.clear();
    await tango.checkpoint();
    await rebased(tango, collection);
  }

  #step(client: Client, depth: number): void {
    if (depth < 2 && this.#random.chance(0.15)) this.#transact(client, depth + 1);
    else this.#change(client.collection, depth);
    const { collection } = client;
    const i = this.#random.below(KEYS);
    const [key, entry] = [keyOf(this.#kind, i), this.#model.get(i)];
    deepEqual([collection.has(key), collection.size], [entry !== undefined, this.#model.size]);
    if ('add' in collection) return;
    deepEqual(collection.get(key), entry && valueFor(entry.n));
    equal(collection.expiresAt(key) !== undefined, entry?.isTimed ?? false);
  }

  #transact(client: Client, depth: number): void {
    const before = new Map(this.#model);
    try {
      client.tango.transactSync(() => {
        this.#model = new Map(before);
        for (let i = 0; i < 4; i++) this.#step(client, depth);
        this.check(client);
        if (this.#random.chance(0.5)) throw ABANDONED;
      });
    } catch (error) {
      if (error !== ABANDONED) throw error;
      this.#model = before;
    }
  }

  #change(collection: Collection, depth: number): void {
    const [model, random] = [this.#model, this.#random];
    const [i, n, percent] = [random.below(KEYS), random.below(1000), random.below(100)];
    const [key, entry] = [keyOf(this.#kind, i), model.get(i)];
    if (percent < 2 && depth > 0) {
      collection.clearSync();
      model.clear();
    } else if (percent < 25) {
      equal(collection.deleteSync(key), model.delete(i));
    } else if ('add' in collection) {
      equal(collection.addSync(key), entry === undefined);
      model.set(i, { n, isTimed: false });
    } else if (percent < 35) {
      equal(collection.touchSync(key, DAY.ttlMs), entry !== undefined);
      if (entry) model.set(i, { ...entry, isTimed: true });
    } else {
      collection.setSync(key, valueFor(n), percent < 50 ? DAY : undefined);
      model.set(i, { n, isTimed: percent < 50 });
    }
  }
}

for (const kind of KINDS) {
  models(`a ${kind} matches its model through rebases and restarts, SEED=${SEED}`, async () => {
    const run = new ModelRun(kind);
    const options = { directory: logs.directory, durability: 'later' } as const;
    const clientOf = async (tango: Tango) => ({
      tango,
      collection: await openCollection(tango, kind),
    });
    let beforeRestart: unknown[] = [];
    for (let restarts = 0; restarts < 2; restarts++) {
      const owner = await clientOf(await logs.openWithThreads(options));
      const { tango, collection } = owner;
      deepEqual(dump(collection), beforeRestart);
      const clients = [owner, await clientOf(await logs.attach(tango))];
      const kept: [old: Iterable<unknown>, elements: unknown[]][] = [];
      await run.round(clients);
      const wake = IS_LONG && restarts > 0 ? await startSleeper(owner, kind) : undefined;
      for (let round = 0; round < ROUNDS; round++) {
        if (round % 6 === 1) await run.empty(owner);
        const past = await openCollection(await tango.at(await tango.sync()), kind);
        deepEqual(dump(past), dump(collection));
        kept.push([collection[Symbol.iterator](), run.elements()], [past, run.elements()]);
        await run.round(clients);
      }
      await wake?.();
      for (const [old, elements] of kept) deepEqual([...old], elements);
      beforeRestart = dump(collection);
      deepEqual(dump(clients[1].collection), beforeRestart);
      await logs.close();
    }
    expectTableEvents('restored', 'rebased', 'shrunk');
  });
}

for (const kind of KINDS.slice(0, 2)) {
  models(`the entries in the table of a ${kind} expire, and a feed reports each once`, async () => {
    const tango = await logs.open();
    const map = (await openCollection(tango, kind)) as TangoMap;
    const keys = Array.from({ length: 600 }, (_, i) => i);
    await Promise.all(keys.map((i) => map.set(i, i, i % 3 > 0 ? DAY : undefined)));
    await tango.checkpoint();
    await rebased(tango, map);
    await Promise.all([map.touch(1, 3 * DAY.ttlMs), map.touch(3, DAY.ttlMs), map.set(2, 2)]);
    const remaining = keys.filter((i) => i < 3 || (i % 3 === 0 && i > 3));
    const [from, realNow] = [await tango.sync(), Date.now];
    Date.now = () => realNow() + 2 * DAY.ttlMs;
    try {
      const isSwept = () => MapView.storedCountOf(map) === remaining.length;
      await until('the sweep has deleted the due entries', isSwept);
      deepEqual([...map.keys()], remaining);
    } finally {
      Date.now = realNow;
    }
    equal((await changesOf(tango, kind, from)).length, keys.length - remaining.length);
    expectTableEvents('rebased');
  });
}

models.run();

/** Starts a thread that blocks with an open iterator. Resolves to a function that wakes and checks it. */
async function startSleeper({ tango, collection }: Client, kind: Kind) {
  const [elements, signal] = [[...collection], new SharedArrayBuffer(4)];
  const peer = (await logs.attachThread(tango)).start(
    async ({ tango, load, report, blockUntilNotified }, url, kind, signal) => {
      const { openCollection, dump } = await load<typeof import('./collections.ts')>(url);
      const collection = await openCollection(tango, kind);
      const iterator = collection[Symbol.iterator]();
      report();
      blockUntilNotified(signal);
      report([[...iterator], dump(collection)]);
    },
    moduleUrl('low-threshold/collections'),
    kind,
    signal,
  );
  await peer.reported();
  return async () => {
    unblock(signal);
    deepEqual(await peer.reported(2), [elements, dump(collection)]);
    await peer.kill();
  };
}
