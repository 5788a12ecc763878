/**
 * Compares a store with plain collections under seeded changes, at a threshold that causes many interim
 * checkpoints. Each round opens the store with random options and indexes, and ends with close() or a crash.
 */
import { deepEqual, ok } from 'node:assert/strict';
import { Random } from '../../../actors/simulation/random.ts';
import { amount, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { sleep } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { cacheBytes } from '../support/file-tables.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { checkpointsDuring, copyOpenStore, settled } from './interim-store.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '4000';

const logs = new OpenedLogs();
const test = logs.suite('model of interim checkpoints');
const [SLOTS, ROUNDS, TTL_MS, HOUR_MS] = [1200, 4, 40, 3_600_000];
/** The first changes only set keys. */
const LOAD = 3 * SLOTS;

interface Value {
  readonly n: number;
  readonly group: number;
  readonly tags: readonly number[];
}

type Entry = [key: string, value: Value];
type MapName = 'map' | 'sorted' | 'small';
type IndexName = keyof typeof INDEXES;
type Objects = Awaited<ReturnType<typeof openObjects>>;

const INDEXES = {
  group: { by: 'group' },
  tags: { each: (value: Value) => value.tags, version: 1, stored: true },
  twice: { by: (value: Value) => 2 * value.group, version: 1 },
  odd: (value: Value) => (value.n % 2 ? value.n % 59 : undefined),
} as const;
const INDEX_VALUES: Record<IndexName, (value: Value) => readonly number[]> = {
  group: ({ group }) => [group],
  tags: ({ tags }) => [...new Set(tags)],
  twice: ({ group }) => [2 * group],
  odd: ({ n }) => (n % 2 ? [n % 59] : []),
};

async function openObjects(tango: Tango, random: Random) {
  const hasAll = random.chance(2 / 3);
  const names = (Object.keys(INDEXES) as IndexName[]).filter(() => hasAll || random.chance(0.5));
  const indexes = Object.fromEntries(names.map((name) => [name, INDEXES[name]]));
  const options = { indexes: indexes as typeof INDEXES };
  return {
    tango,
    names,
    map: await tango.map<string, Value>('map', options),
    sorted: await tango.sortedMap<string, Value>('sorted', options),
    small: await tango.map<string, Value>('small'),
    set: await tango.set<string>('set'),
  };
}

class Model {
  count = 0;
  readonly #maps: Record<MapName, Map<string, Value>> = {
    map: new Map(),
    sorted: new Map(),
    small: new Map(),
  };
  readonly #set = new Set<string>();
  /** The names and keys that were last written with a deadline. */
  readonly #lasting = new Set<string>();
  readonly #generations = new Uint32Array(SLOTS);
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Makes one change in the model and in the store. */
  change(objects: Objects): Promise<unknown> {
    const random = this.#random;
    const n = ++this.count;
    // Some phases leave a map unchanged, or change only a few hot keys.
    const phase = n < LOAD ? -1 : Math.floor(n / 400) % 7;
    const large = ['map', 'sorted', 'set'] as const;
    const name = phase === 6 ? 'small' : phase === 3 ? 'map' : random.pick(large);
    const slot = random.below(name === 'small' ? 5 : phase === 5 ? 40 : SLOTS);
    const [key, kind] = [this.#keyOf(slot), n < LOAD ? 990 : random.below(1000)];
    if (n > LOAD && random.chance(1 / 8000)) {
      (name === 'set' ? this.#set : this.#maps[name]).clear();
      return objects[name].clear();
    }
    if (name !== 'set') return this.#changeMap(objects, name, slot, kind);
    this.#set[kind < 300 ? 'delete' : 'add'](key);
    return objects.set[kind < 300 ? 'delete' : 'add'](key);
  }

  #changeMap(objects: Objects, name: MapName, slot: number, kind: number): Promise<unknown> {
    const [random, model, map, key] = [
      this.#random,
      this.#maps[name],
      objects[name],
      this.#keyOf(slot),
    ];
    if (kind < 150) {
      model.delete(key);
      return map.delete(key);
    }
    if (kind < 155 && name === 'sorted') {
      const range = { gte: key, lt: this.#keyOf(Math.min(SLOTS - 1, slot + random.below(60))) };
      for (const other of model.keys())
        if (other >= range.gte && other < range.lt) model.delete(other);
      return objects.sorted.clear(range);
    }
    if (kind < 200) {
      this.#lasting.add(name + key);
      return map.touch(key, HOUR_MS);
    }
    if (kind < 230 && name !== 'small') {
      // The key is never used again, so the moment of its expiry does not matter.
      model.delete(key);
      this.#generations[slot]++;
      return map.touch(key, TTL_MS);
    }
    const n = this.count;
    const tags = Array.from({ length: random.below(4) }, () => random.below(60));
    const shape = { [`p${random.below(3) + (n >> 9)}`]: '.'.repeat(random.below(60)) };
    const value = { n, group: random.below(30), tags, ...shape };
    const options = kind < 300 ? { ttlMs: HOUR_MS } : undefined;
    model.set(key, value);
    this.#lasting[options ? 'add' : 'delete'](name + key);
    if (kind <= 990) return map.set(key, value, options);
    return objects.tango.transact(() => [map.get(key), map.setSync(key, value)]);
  }

  entries(name: MapName): Entry[] {
    const entries = [...this.#maps[name]];
    return name === 'sorted' ? entries.sort(([a], [b]) => (a < b ? -1 : 1)) : entries;
  }

  async check(all: readonly Objects[], random: Random): Promise<void> {
    await sleep(TTL_MS + 5);
    for (const objects of all) {
      deepEqual([...objects.set], [...this.#set]);
      deepEqual([...objects.small], this.entries('small'));
      for (const name of ['map', 'sorted'] as const) this.#checkMap(objects, name, random);
    }
  }

  #checkMap(objects: Objects, name: 'map' | 'sorted', random: Random): void {
    const [map, model, entries] = [objects[name], this.#maps[name], this.entries(name)];
    deepEqual([...map], entries);
    for (let i = 0; i < 50; i++) {
      const key = this.#keyOf(random.below(SLOTS));
      const isLasting = model.has(key) && this.#lasting.has(name + key);
      deepEqual([map.get(key), map.expiresAt(key) !== undefined], [model.get(key), isLasting]);
    }
    for (const index of objects.names) {
      const valuesOf = ([, value]: Entry) => INDEX_VALUES[index](value);
      const gte = random.below(60);
      const range = { index, gte, lt: gte + 1 + random.below(60) };
      const rows = entries
        .flatMap((entry) => valuesOf(entry).map((by) => ({ by, entry })))
        .filter(({ by }) => by >= gte && by < range.lt)
        .sort((a, b) => a.by - b.by)
        .map(({ entry }) => entry);
      const [reverse, offset] = [random.chance(0.5), random.below(200)];
      const page = (reverse ? rows.toReversed() : rows).slice(offset, offset + 40);
      const found = entries.filter((entry) => valuesOf(entry).includes(gte));
      deepEqual([map.find(index, gte), map.count(range)], [found, rows.length]);
      deepEqual([...map.range({ ...range, reverse, offset, limit: 40 })], page);
    }
  }

  #keyOf(slot: number): string {
    return `k${String(slot).padStart(4, '0')}-${this.#generations[slot]}`;
  }
}

/** Runs one round, and returns the directory for the next one. */
async function round(model: Model, random: Random, directory: string): Promise<string> {
  const processes = random.chance(0.5);
  const open = (cacheShare: number): Promise<Tango> =>
    logs.openWithThreads({
      directory,
      processes,
      durability: 'later',
      ...((model.count === 0 || random.chance(cacheShare)) && { cacheBytes }),
      ...(random.chance(0.5) && { historyBytes: 0 }),
    });
  const tango = await open(0.8);
  const all = [await openObjects(tango, random)];
  await model.check(all, random);
  all.push(await openObjects(await (processes ? open(0.7) : logs.attach(tango)), random));
  const changeSome = (objects: Objects): Promise<unknown> =>
    Promise.all(Array.from({ length: 1 + random.below(40) }, () => model.change(objects)));
  if (model.count === 0) {
    while (model.count < LOAD) await changeSome(all[0]);
    await tango.checkpoint();
  }
  const end = model.count + 500 + random.below(2000);
  for (let writer = all[0]; model.count < end;) {
    await changeSome(writer);
    if (random.chance(1 / 20)) writer = random.pick(all);
    if (random.chance(1 / 10)) await settled(writer.tango);
    if (!random.chance(1 / 60)) continue;
    await model.check(all, random);
    const [iterator, entries] = [writer.sorted.entries(), model.entries('sorted')];
    for (let i = 0; i < 10; i++) await changeSome(writer);
    deepEqual([...iterator], entries);
  }
  await model.check(all, random);
  const next = random.chance(0.3) ? directory : temporaryDirectory();
  if (next !== directory) {
    // A copy of a file that is being written would not be a crash.
    for (const objects of all) await settled(objects.tango);
    for (const objects of all) await objects.tango.flush();
    copyOpenStore(directory, next);
  }
  await logs.close();
  return next;
}

for (const seed of seedsOf(amount('SEEDS', { short: 1, long: 30 }))) {
  test(`the store equals its model. To repeat: SEED=${seed} node ${process.argv[1]}`, async () => {
    const random = new Random(seed);
    const model = new Model(random.fork('changes'));
    let { directory } = logs;
    const [interims] = await checkpointsDuring(async () => {
      for (let i = 0; i < ROUNDS; i++) directory = await round(model, random, directory);
    });
    ok(interims > 0);
  });
}

test.run();
