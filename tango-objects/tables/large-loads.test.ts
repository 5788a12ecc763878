/** Tests loading large maps: which become tables, what close() leaves, and how many bytes changes cost. */
import { deepStrictEqual } from 'node:assert';
import { setTimeout } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { until } from '../../shared-memory/testing/within.ts';
import type { Tango } from '../tango.ts';
import { OpenedLogs, viewsOf } from '../testing/support/opened-logs.ts';
import { entriesOf } from '../testing/support/view-entries.ts';
import { PackedRow } from './packed-rows.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '200000';

const logs = new OpenedLogs();
const test = logs.suite('large loads');

const numbers = (length: number): number[] => Array.from({ length }, (_, n) => n);
const checkpointsOf = (tango: Tango): number =>
  viewsOf(tango).client.memory.counters.sumOf('checkpoints');

async function load(tango: Tango, count: number, valueFor: (n: number) => unknown) {
  const map = await tango.map('map');
  await Promise.all(numbers(count).map((n) => map.set(`key${n}`, valueFor(n))));
  return map;
}

test('a few large values make a map shared, and objects() reports its size at once', async () => {
  const tango = await logs.open({ compaction: false });
  await (await tango.map('small')).set(1, 1);
  await tango.objects();
  await load(tango, 2000, (n) => (n === 777 ? 'x'.repeat(250_000) : n));
  assert.ok((await tango.objects())[1].bytes > 250_000);
  await tango.checkpoint();
  assert.equal(
    (await tango.objects()).map(({ shared }) => shared),
    [undefined, true],
  );
});

for (const loader of ['the owner', 'another client']) {
  test(`a store that ${loader} has loaded opens with all its entries in a table`, async () => {
    const { directory } = logs;
    const tango = await logs.openWithThreads({ directory });
    await load(loader === 'the owner' ? tango : await logs.attach(tango), 5000, (n) => ({
      n,
      text: 'x'.repeat(200),
    }));
    await logs.close();
    const reopened = await logs.openWithThreads({ directory, compaction: false });
    assert.is(entriesOf(await reopened.map('map')).rows?.table.size, 5000);
  });
}

test('pauses between bursts of changes do not cause a checkpoint each', async () => {
  const tango = await logs.open();
  const map = await load(tango, 4000, () => 'x'.repeat(200));
  await tango.checkpoint();
  const before = checkpointsOf(tango);
  for (let burst = 0; burst < 4; burst++) {
    await Promise.all(numbers(300).map((n) => map.set(`key${n}`, `${burst}`.repeat(200))));
    // Long enough for the log to count as idle.
    await setTimeout(400);
  }
  assert.is(checkpointsOf(tango), before);
});

for (const kind of ['map', 'sortedMap'] as const) {
  test(`a large ${kind} applies every kind of set without decoding its value`, async () => {
    const tango = await logs.open({ compaction: false });
    const map = await tango[kind]<unknown, unknown>('map');
    await map.set('large', 'x'.repeat(300_000));
    const keys = ['short', 'é'.repeat(100), 7, -0.5, 2n ** 70n, [1, 'a'], new Uint8Array([1, 2])];
    const valueFor = (step: number) => ({ step, list: [[{ step }], new Map([[1, new Date(2)]])] });
    const ttl = { ttlMs: 3_600_000 };
    for (const hasTable of [false, true]) {
      for (const key of keys) {
        assert.is(await map.setIfAbsent(key, valueFor(1), ttl), !hasTable);
        assert.is(await map.setIfAbsent(key, valueFor(2)), false);
        const version = map.versionOf(key)!;
        assert.is(await map.setIfVersion(key, valueFor(3), version, ttl), true);
        assert.is(await map.setIfVersion(key, valueFor(4), version), false);
        assert.ok(map.expiresAt(key));
        assert.instance(entriesOf(map).get?.(key), PackedRow);
        deepStrictEqual(map.get(key), valueFor(3));
      }
      await tango.checkpoint();
      await until(
        'the rebase',
        () => !viewsOf(tango).compaction.isBusy && entriesOf(map).added?.size === 0,
      );
    }
    const other = await (await logs.attach(tango))[kind]<unknown, unknown>('map');
    assert.is(other.size, keys.length + 1);
    for (const key of keys)
      deepStrictEqual([other.get(key), other.expiresAt(key)], [valueFor(3), map.expiresAt(key)]);
  });
}

test.run();
