/** Tests the types of keys and values on every way out of a store, and the hidden names in an import. */
import { deepStrictEqual } from 'node:assert';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import type { TangoSnapshot } from '../../tango-objects/tango-snapshot.ts';
import { OpenedLogs } from '../../tango-objects/testing/support/opened-logs.ts';
import { importStore } from './import-store.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '64';

const test = suite('value types');
const logs = new OpenedLogs({ compaction: false });
const root = temporaryDirectory();
test.after.each(() => logs.close());

/** In the order of a sorted map. */
const KEYS: unknown[] = [
  ...[null, true, 1, 1n, '1', Buffer.of(1), Uint8Array.of(2), new Date(1)],
  [Buffer.of(1), Uint8Array.of(1), [Buffer.of()]],
];
const VALUE = {
  keys: KEYS,
  bytes: [new ArrayBuffer(1), new DataView(new ArrayBuffer(2)), Float64Array.of(-0)],
  others: [undefined, -0, /a/u, new Map([[Buffer.of(1), new Set([Buffer.of(2)])]])],
};
const ENTRIES = KEYS.map((key) => [key, VALUE]);
const indexes = { all: () => 1, isBuffer: (_: unknown, key: unknown) => Buffer.isBuffer(key) };

async function objectsOf(from: Tango | TangoSnapshot) {
  const tango = from as Tango;
  const sorted = await tango.sortedMap('sorted', { indexes });
  const logMap = await tango.map('log-map', { indexes, values: 'log' });
  return {
    sorted,
    maps: [sorted, logMap, await tango.map('map', { indexes })],
    set: await tango.set('set'),
    list: await tango.list('list'),
    queue: await tango.queue('queue'),
    register: await tango.register('register'),
    nodes: await tango.namespace('nodes'),
    jobs: await tango.jobs('jobs'),
    ledgers: await tango.ledgers('ledgers'),
  };
}

async function fill(tango: Tango): Promise<void> {
  const { maps, set, list, queue, register, nodes, jobs, ledgers } = await objectsOf(tango);
  for (const key of KEYS) {
    await Promise.all([...maps.map((map) => map.set(key, VALUE)), set.add(key)]);
    await Promise.all([list.push(key), queue.push(key)]);
  }
  await Promise.all([register.set(VALUE), nodes.create('/a', VALUE), jobs.add(VALUE)]);
  const ledger = await ledgers.create();
  for (const bytes of KEYS.slice(5, 7)) await ledgers.append(ledger, bytes as Uint8Array);
}

async function check(from: Tango | TangoSnapshot): Promise<void> {
  const { sorted, maps, set, list, queue, register, nodes, jobs, ledgers } = await objectsOf(from);
  for (const map of maps) {
    for (const found of [map, map.find('all', 1), map.range({ index: 'all' })])
      deepStrictEqual([...found], ENTRIES);
    deepStrictEqual(map.find('isBuffer', true), [ENTRIES[5]]);
  }
  for (const keys of [sorted.keys(), set, list, queue]) deepStrictEqual([...keys], KEYS);
  deepStrictEqual([...sorted.range({ gte: Uint8Array.of(1) })], ENTRIES.slice(5));
  deepStrictEqual([sorted.floor(Buffer.of(2)), sorted.last()], [ENTRIES[6], ENTRIES[8]]);
  for (const value of [register.get(), nodes.get('/a').data, jobs.list('waiting')[0].data])
    deepStrictEqual(value, VALUE);
  deepStrictEqual(ledgers.read(0), KEYS.slice(5, 7));
}

inLongRun(test)(
  'views, feeds, snapshots, tables, a reopened store and an import return the same types',
  async () => {
    const [directory, copy] = [join(root, 'store'), join(root, 'copy')];
    const tango = await logs.openWithThreads({ directory, durability: 'later' });
    await fill(tango);
    await tango.upgrade({ step1: () => {} });
    await check(tango);
    await check(await tango.at(await tango.sync()));
    const changes: unknown[] = [];
    for await (const { updates } of tango.changes({
      from: 0,
      to: await tango.sync(),
      objects: ['sorted'],
    }))
      changes.push(...updates.map(({ operation }) => operation));
    deepStrictEqual(
      changes,
      KEYS.map((key) => ({ set: key, value: VALUE })),
    );
    await tango.forget(await tango.checkpoint());
    await check(await logs.attach(tango));
    await importStore(copy, Readable.from(tango.export(), { objectMode: false }));
    await logs.close();
    for (const path of [directory, copy]) {
      await using reopened = await open({ directory: path });
      await check(reopened);
      await reopened.upgrade({ step1: () => assert.unreachable('the step ran again') });
    }
  },
);

for (const isTable of [false, true]) {
  test(`a Buffer and a Uint8Array are one key of a sorted map: isTable=${isTable}`, async () => {
    const owner = await logs.open();
    await fill(owner);
    if (isTable) await owner.forget(await owner.checkpoint());
    const tango = await logs.attach(owner);
    const [{ sorted }, other] = [await objectsOf(tango), await objectsOf(owner)];
    assert.is(Reflect.get(sorted, 'stored').rows !== undefined, isTable);
    const aliases = [
      Uint8Array.of(1),
      Buffer.of(2),
      [Uint8Array.of(1), Buffer.of(1), [Buffer.of()]],
    ];
    for (const [i, key] of [KEYS[5], KEYS[6], KEYS[8]].entries()) {
      const alias = aliases[i];
      assert.is(await sorted.setIfAbsent(alias, 0), false);
      await sorted.set(alias, VALUE);
      await check(tango);
      for (const [read, written] of [
        [key, alias],
        [alias, key],
      ]) {
        const conflicting = (): void => {
          sorted.setSync('other', sorted.get(read));
          other.sorted.setSync(written, VALUE);
        };
        assert.is(
          await codeOf(() => tango.transactSync(conflicting, { retries: 0 })),
          'ERR_CONFLICT',
        );
      }
    }
    for (const alias of aliases) assert.is(await sorted.delete(alias), true);
    assert.is(sorted.find('all', 1).length, KEYS.length - 3);
    await sorted.set(aliases[0], 0);
    deepStrictEqual(sorted.ceiling(Buffer.of(1)), [aliases[0], 0]);
  });
}

inLongRun(test)(
  'an import rejects a hidden name, except for the count of upgrade steps',
  async () => {
    const lines = [
      { object: '\0locks', class: 'map' },
      { object: '\0locks', class: 'register' },
      { object: '\0locks', class: 'locks', state: '' },
      { object: '\0upgrades', class: 'set' },
    ];
    for (const line of lines) {
      const source = Readable.from([Buffer.from(`${JSON.stringify(line)}\n`)]);
      const error = await importStore(join(root, 'rejected'), source).catch(String);
      assert.match(error as string, /line 1: the name is reserved/);
    }
  },
);

test.run();
