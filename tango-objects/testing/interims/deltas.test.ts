/** Tests interim checkpoints, and the stacks of deltas that they create. SEED=n chooses the changes. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { TableLostError } from '../../../runtime/objects/base/table-bytes.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { SEED } from '../../../shared-memory/testing/amounts.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { tableViewOf } from '../support/file-tables.ts';
import { forgetVerdicts, OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import {
  apply,
  checkpointsDuring,
  deltasOf,
  InterimStore,
  itemsOf,
  saved,
  settled,
  stalledInterim,
  unsavedOf,
} from './interim-store.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const logs = new OpenedLogs();
const test = logs.suite(`deltas, SEED=${SEED}`);
const HOUR_MS = 3_600_000;

class Sum extends TangoObject<number> {
  static readonly typeName = 'sum';
  static readonly version = 1;
  #sum = 0;

  add(amount: number): Promise<unknown> {
    return this.update(amount);
  }

  protected apply(amount: number): void {
    this.#sum += amount;
  }

  protected checkpoint(): number {
    return this.#sum;
  }

  protected restore(sum: number): void {
    this.#sum = sum;
  }
}

for (const processes of [false, true]) {
  test(`views read up to four deltas, and start from them: processes=${processes}`, async () => {
    const store = await InterimStore.filled(logs, { processes });
    const reader = await logs.attach(store.tango);
    await itemsOf(reader);
    const depths: number[] = [];
    for (const count of [1200, 560, 280, 130, 60, 60]) {
      await store.change(count);
      depths.push(await deltasOf(reader));
      for (const tango of [store.tango, reader]) await store.check(tango);
    }
    deepEqual([...depths.slice(0, 4), Math.max(...depths)], [1, 2, 3, 4, 4]);
    await store.change(5);
    for (const tango of [await logs.attach(store.tango), await store.crashed()]) {
      await store.check(tango);
      equal(unsavedOf(tango).updates, 5, 'the view has played only the last changes');
    }
  });

  test(`close() adds a delta instead of a full checkpoint: processes=${processes}`, async () => {
    const store = await InterimStore.filled(logs, { processes });
    await store.change(400);
    await store.change(15);
    deepEqual(await checkpointsDuring(() => store.tango.close()), [1, 0]);
    const tango = await store.open();
    await store.check(tango);
    equal(unsavedOf(tango).updates, 0);
  });
}

test('close() writes a full checkpoint if a delta would omit many changes of another thread', async () => {
  const store = await InterimStore.filled(logs);
  await store.change(400);
  const other = await logs.attach(store.tango);
  const map = await other.map('other');
  for (let key = 0; key < 130; key++) await map.set(key % 10, '.'.repeat(5000));
  await settled(other);
  await other.close();
  equal((await checkpointsDuring(() => store.tango.close()))[1], 1);
});

test('close() writes a full checkpoint if only that has space', async () => {
  const store = await InterimStore.filled(logs, { logBytes: 8 * 2 ** 20, historyBytes: 0 });
  await store.change(400);
  await store.change(15);
  const { watch } = viewsOf(store.tango).compaction;
  const { state } = watch;
  // Only an interim checkpoint has to leave space for the history.
  watch.state = (close) => ({ ...state.call(watch, close), history: Infinity });
  deepEqual(await checkpointsDuring(() => store.tango.close()), [0, 1]);
});

test('a process without cacheBytes writes no interim checkpoint', async () => {
  const store = await InterimStore.filled(logs, { cacheBytes: undefined });
  const [interims] = await checkpointsDuring(async () => {
    await apply(store.tango, store.plan(400));
    await viewsOf(store.tango).run(viewsOf(store.tango).compaction.run());
    await store.tango.close();
  });
  equal(interims, 0);
});

test('a process without cacheBytes reads a store with deltas, and ignores them', async () => {
  const store = await InterimStore.filled(logs, { processes: true });
  const early = await store.open({ cacheBytes: undefined });
  for (const count of [400, 100, 5]) await store.change(count);
  equal(await deltasOf(store.tango), 2);
  for (const tango of [early, await store.crashed({ cacheBytes: undefined })]) {
    await store.check(tango);
    equal(await deltasOf(tango), 0);
  }
  await early.checkpoint();
  equal(await deltasOf(store.tango), 0);
  await store.check();
});

test('the members of a shared store take turns, and move onto the deltas of each other', async () => {
  const store = await InterimStore.filled(logs, { processes: true });
  const other = await store.open();
  for (const [i, count] of [400, 180, 80].entries()) {
    const writer = i % 2 === 0 ? other : store.tango;
    deepEqual(await checkpointsDuring(() => store.change(count, writer)), [1, 0]);
    for (const tango of [other, store.tango]) {
      equal(await deltasOf(tango), i + 1);
      await store.check(tango);
    }
  }
});

test('an omitted view retains its last delta, and its later changes still count', async () => {
  const store = await InterimStore.filled(logs);
  await store.change(100);
  await store.change(10);
  const { playedBytes } = tableViewOf(store.tango);
  const other = await logs.attach(store.tango);
  const small = await other.map('small');
  const [interims] = await checkpointsDuring(async () => {
    await Promise.all(Array.from({ length: 100 }, (_, key) => small.set(key, key)));
    await saved(other, 'small');
  });
  await settled(store.tango);
  deepEqual([interims > 0, tableViewOf(store.tango).playedBytes], [true, playedBytes]);
  const tango = await store.crashed();
  await store.check(tango);
  deepEqual([unsavedOf(tango).updates, (await tango.map('small')).size], [10, 100]);
});

test('views that are reloaded together may have their newest states in different checkpoints', async () => {
  const store = await InterimStore.filled(logs);
  const counts = await store.tango.map<number, number>('counts');
  await Promise.all(Array.from({ length: 300 }, (_, key) => counts.set(key, 0)));
  await store.tango.checkpoint();
  await settled(store.tango);
  const reader = await logs.attach(store.tango);
  const [, seen] = [await itemsOf(reader), await reader.map('counts')];
  await store.change(100);
  // This change is too small for a delta.
  const [key] = store.model.keys();
  store.model.delete(key);
  await apply(store.tango, [[key]]);
  await Promise.all(Array.from({ length: 100 }, (_, key) => counts.set(key, 1)));
  await saved(store.tango, 'counts');
  await settled(reader);
  for (const name of ['counts', 'items'])
    tableViewOf(reader, name).file!.onFailure!(new TableLostError(0));
  await store.check(reader);
  deepEqual([...seen], [...counts]);
});

test('a new view decides the commits that conflict with entries before its checkpoint', async () => {
  const store = await InterimStore.filled(logs, { link: 'mailbox' });
  const clients = [store.tango, await logs.attach(store.tango), await logs.attach(store.tango)];
  const increment = async (tango: Tango): Promise<void> => {
    const map = await itemsOf(tango);
    const add = () => map.set(0, { group: map.get(0)!.group + 1, text: '' });
    for (let i = 0; i < 100; i++) await tango.transact(() => void add(), { retries: 1000 });
  };
  const [interims] = await checkpointsDuring(async () => {
    await Promise.all(clients.map(increment));
    for (const tango of clients) await settled(tango);
  });
  ok(interims > 0 && store.tango.stats().all.conflicts > 0, 'there were conflicts and deltas');
  forgetVerdicts(store.tango);
  for (const tango of [await logs.attach(store.tango), await store.crashed()])
    equal((await itemsOf(tango)).get(0)!.group, 300);
});

test('a map with values in the log starts from an interim checkpoint, and survives a trim', async () => {
  const store = await InterimStore.filled(logs, { historyBytes: 0 });
  const blobsOf = (tango: Tango) => tango.map<number, string>('blobs', { values: 'log' });
  const blobs = await blobsOf(store.tango);
  const entries = Array.from({ length: 60 }, (_, key) => [key, `${key}`.repeat(99)] as const);
  await store.tango.transact(() => {
    for (const [key, text] of entries) blobs.setSync(key, text);
  });
  await saved(store.tango, 'blobs');
  const tango = await store.crashed();
  deepEqual([[...(await blobsOf(tango))], unsavedOf(tango, 'blobs').updates], [entries, 0]);
  await tango.vacuum();
  deepEqual([...(await blobsOf(tango))], entries);
});

test('a class with a version starts from a full checkpoint', async () => {
  const store = await InterimStore.filled(logs);
  const sum = await store.tango.object(Sum, 'sum');
  for (let i = 0; i < 10; i++) await sum.add(1);
  await store.change(100);
  const tango = await store.crashed();
  await tango.object(Sum, 'sum');
  ok(unsavedOf(tango, 'sum').updates >= 10);
});

test('an object that replaces a dropped one does not start from its deltas', async () => {
  const store = await InterimStore.filled(logs);
  await store.change(100);
  await store.tango.drop('items');
  store.model.clear();
  await store.change(5);
  await store.check(await store.crashed());
});

test('entries expire by the deadlines in the highest delta that has them', async () => {
  const store = await InterimStore.filled(logs);
  const { model, tango } = store;
  const map = await itemsOf(tango);
  const keys = (from: number) => Array.from({ length: 40 }, (_, i) => from + 3 * i);
  const [overwritten, shortened, added] = [keys(0), keys(1), keys(5000)];
  await Promise.all(overwritten.map((key) => map.touch(key, 300)));
  await Promise.all(shortened.map((key) => map.touch(key, HOUR_MS)));
  await tango.checkpoint();
  await settled(tango);
  const item = { group: 3, text: 'x'.repeat(60) };
  await tango.transact(() => {
    // A key that has expired meanwhile would move to the end, so these move in any case.
    for (const key of overwritten) map.deleteSync(key);
    for (const key of overwritten) map.setSync(key, item);
    for (const key of shortened) map.touchSync(key, 300);
    for (const key of added) map.setSync(key, item, { ttlMs: 300 });
  });
  for (const key of [...shortened, ...overwritten]) model.delete(key);
  for (const key of overwritten) model.set(key, item);
  await until('a delta', async () => (await deltasOf(tango)) > 0);
  const restarted = await store.crashed();
  for (const one of [tango, restarted]) {
    const view = await itemsOf(one);
    await until('the entries are swept', () => view.size === model.size);
    await store.check(one);
    await until('no sweep is due', () => !playerHasDeadline(one));
  }
});

function playerHasDeadline(tango: Tango): boolean {
  const players = [...viewsOf(tango).playback.players.values()];
  return players.some((player) => player.nextDeadline!() <= Date.now());
}

test('iterators and snapshots retain their entries across a merge and a full checkpoint', async () => {
  const store = await InterimStore.filled(logs, { historyBytes: 0 });
  for (const count of [300, 100, 5]) await store.change(count);
  const map = await itemsOf(store.tango);
  const entries = [...store.model];
  const rows = [1, 2].flatMap((group) => entries.filter(([, item]) => item.group === group));
  const iterators = [map.entries(), map.range({ index: 'group', gte: 1, lte: 2 })];
  const seen = iterators.map((iterator) => [iterator.next().value]);
  const position = await store.tango.sync();
  equal(await deltasOf(store.tango), 2);
  await store.change(400);
  equal(await deltasOf(store.tango), 1);
  for (const [i, iterator] of iterators.entries()) seen[i].push(iterator.next().value);
  {
    using snapshot = await store.tango.at(position);
    deepEqual([...(await snapshot.map('items'))], entries);
  }
  await store.tango.checkpoint();
  equal(await deltasOf(store.tango), 0);
  deepEqual([...seen[0], ...iterators[0]], entries);
  deepEqual([...seen[1], ...iterators[1]], rows);
  await store.check();
});

function secrets(): number {
  return readFileSync(join(logs.directory, 'log'), 'latin1').split('secret').length - 1;
}

test('a vacuum erases a deleted value, and its property names, from the deltas', async () => {
  const store = await InterimStore.filled(logs);
  const map = await itemsOf(store.tango);
  const item = { group: 99, text: 'secret', 'secret name': 1 };
  await map.set(-1, item);
  await store.change(200);
  await store.tango.flush();
  equal(secrets(), 4);
  await map.delete(-1);
  await store.change(60);
  await store.tango.vacuum();
  equal(secrets(), 0);
  await store.change(60);
  await store.tango.flush();
  equal(secrets(), 0);
  await store.check();
});

// The writer notices the vacuum before it appends the first part. After that, only the log can reject it.
for (const step of ['size', 'part'] as const) {
  test(`a delta that appends its ${step} after a vacuum does not bring a value back`, async () => {
    const store = await InterimStore.filled(logs, { processes: true });
    const other = await store.open();
    const changes = [[-1, { group: 99, text: 'secret' }] as const, ...store.plan(100)];
    const resume = await stalledInterim(other, changes, step);
    await (await itemsOf(store.tango)).delete(-1);
    await store.tango.vacuum();
    await resume();
    await other.flush();
    equal(secrets(), 0);
    await store.check(other);
  });
}

test.run();
