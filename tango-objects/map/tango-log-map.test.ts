/**
 * Tests what is specific to maps with `values: 'log'`: data that exceeds the heap, and a bounded log under
 * endless overwrites. testing/contract/log-map-contract.ts tests the behaviour that all maps share. Set
 * CASE to run only the cases whose names contain it.
 */
import { once } from 'node:events';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IS_LONG, inLongRun } from '../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import type { Tango } from '../tango.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import { type ChurnMap, checkChurnValue, churn } from '../testing/support/churn-values.ts';
import { heapBytes } from '../testing/support/heap-bytes.ts';
import { LINKS, OpenedLogs } from '../testing/support/opened-logs.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
const logs = new OpenedLogs();
const cases = withCaseFilter(suite('log maps'));

cases.after.each(() => logs.close());

interface Person {
  readonly city?: string;
  readonly age: number;
}

const INDEXED = { values: 'log', indexes: { byCity: ({ city }: Person) => city } } as const;

cases('treats the values option as part of the type of a name', async () => {
  const tango = await logs.open({ logBytes: MIB });
  await tango.map('in the log', { values: 'log' });
  await tango.map('in memory', { values: 'memory' });
  assert.is(await codeOf(() => tango.map('in the log')), 'ERR_TYPE_MISMATCH');
  assert.is(await codeOf(() => tango.map('in memory', { values: 'log' })), 'ERR_TYPE_MISMATCH');
  const nowhere = { values: 'nowhere' } as unknown as { values: 'memory' };
  assert.is(await codeOf(() => tango.map('x', nowhere)), 'ERR_INVALID_ARGUMENT');
  const sorted = tango.sortedMap('sorted', { values: 'log' });
  assert.is(await codeOf(() => sorted), 'ERR_INVALID_ARGUMENT');
});

cases('finds entries by index although their values are only in the log', async () => {
  const tango = await logs.open({ logBytes: MIB, compaction: false, link: 'direct' });
  const map = await tango.map<string, Person>('m', INDEXED);
  map.setSync('ann', { city: 'Ulm', age: 1 });
  map.setSync('ben', { city: 'Rome', age: 2 });
  map.setSync('cid', { city: 'Ulm', age: 3 });
  map.setSync('dan', { age: 4 });
  await tango.forget(await tango.checkpoint());
  map.setSync('ben', { city: 'Ulm', age: 5 });
  map.deleteSync('ann');
  const found = [
    ['ben', { city: 'Ulm', age: 5 }],
    ['cid', { city: 'Ulm', age: 3 }],
  ];
  const other = await logs.attach(tango);
  // This view starts from the checkpoint, which contains no values.
  const same = await other.map<string, Person>('m', INDEXED);
  const early = await other.transact(() => {
    same.setSync('eva', { city: 'Ulm', age: 6 });
    same.setSync('ben', { city: 'Oslo', age: 7 });
    return same.find('byCity', 'Ulm');
  });
  assert.equal(early, [found[1], ['eva', { city: 'Ulm', age: 6 }]]);
  assert.equal(same.find('byCity', 'Oslo'), [['ben', { city: 'Oslo', age: 7 }]]);
  assert.equal(map.find('byCity', 'Ulm'), early);
  assert.equal(map.find('byCity', undefined), []);
  // The changes of a failed transaction must not remain in the index.
  await codeOf(() =>
    other.transact(() => {
      same.setSync('fay', { city: 'Ulm', age: 8 });
      assert.is(same.find('byCity', 'Ulm').length, 3);
      throw new TypeError('given up');
    }),
  ).catch(() => {});
  assert.equal(same.find('byCity', 'Ulm'), early);
  await tango.forget(await tango.checkpoint());
  assert.equal(same.find('byCity', 'Ulm'), early, 'the values have moved');
});

inLongRun(cases)('uses heap for the keys but not for the values', async () => {
  const KEYS = IS_LONG ? 100_000 : 20_000;
  const VALUE = 'v'.repeat(500);
  const tango = await logs.open({ logBytes: 128 * MIB, link: 'direct' });
  const map = await tango.map<number, string>('m', { values: 'log' });
  const before = heapBytes();
  for (let key = 0; key < KEYS;) {
    const batch: Promise<void>[] = [];
    for (const end = key + 1000; key < end; key++) batch.push(map.set(key, VALUE + key));
    await Promise.all(batch);
  }
  assert.is(map.size, KEYS);
  const taken = heapBytes() - before;
  assert.ok(taken < (KEYS * VALUE.length) / 2, `${Math.round(taken / KEYS)} bytes a key`);
  for (let key = 0; key < KEYS; key += 997) assert.is(map.get(key), VALUE + key);
  let count = 0;
  for (const [key, value] of map) if (value === VALUE + key) count++;
  assert.is(count, KEYS);
  assert.ok(heapBytes() - before < (KEYS * VALUE.length) / 2);
});

for (const link of LINKS) {
  inLongRun(cases)(`overwrites values endlessly in a bounded log, ${link}`, async () => {
    const workload = { keys: 120, valueBytes: 4 * KIB, rounds: 250 };
    const tango = await logs.openWithThreads({ logBytes: 2 * MIB, link });
    const map: ChurnMap = await tango.map('m', { values: 'log' });
    const worker = start(tango, link, { ...workload, writer: 1 });
    const exited = once(worker, 'exit');
    await within(60_000, 'the changes', churn(map, { ...workload, writer: 2 }));
    assert.is((await within(60_000, 'the other thread', exited))[0], 0);
    // Four times the capacity of the log was appended.
    assert.ok(tango.stats().all.checkpoints > 3);
    await assertConsistent(tango, map, workload);
  });
}

inLongRun(cases)(
  'stays consistent when a thread is killed while it writes and compacts',
  async () => {
    const workload = { keys: 100, valueBytes: 4 * KIB, rounds: 1e9 };
    const tango = await logs.openWithThreads({ logBytes: 2 * MIB });
    const map: ChurnMap = await tango.map('m', { values: 'log' });
    for (let round = 0; round < (IS_LONG ? 3 : 1); round++) {
      const worker = start(tango, round % 2 === 0 ? 'direct' : 'mailbox', {
        ...workload,
        writer: round,
      });
      const before = tango.stats().log.tail;
      const enough = new Promise<void>((resolve) => {
        worker.on('message', () => {
          // Kill the thread at varying points, sometimes during compaction.
          if (tango.stats().log.tail > before + 350 + 40 * round) resolve();
        });
      });
      await within(30_000, 'changes of the thread', enough);
      await worker.terminate();
      await churn(map, { ...workload, rounds: 50, writer: 10 + round });
    }
    assert.ok(tango.stats().all.checkpoints > (IS_LONG ? 2 : 0));
    await assertConsistent(tango, map, workload);
  },
);

cases('relocates values that span several log entries', async () => {
  const workload = { keys: 4, valueBytes: 100 * KIB, rounds: 40 };
  const tango = await logs.open({ logBytes: 4 * MIB, entryBytesMax: 32 * KIB, link: 'direct' });
  const map: ChurnMap = await tango.map('m', { values: 'log' });
  await within(60_000, 'the changes', churn(map, { ...workload, writer: 1 }));
  await assertConsistent(tango, map, workload);
});

cases('indexes and iterators follow relocated values, also in a transaction', async () => {
  const tango = await logs.open();
  const map = await tango.map<string, Person>('m', INDEXED);
  for (const city of ['Ulm', 'Bonn']) await map.set(city, { city, age: 1 });
  const range = () => map.range({ index: 'byCity' });
  const cities = (rows: Iterable<[string, Person]>) => Array.from(rows, ([, { city }]) => city);
  const earlier = [range(), map.entries()];
  const written = map.versionOf('Bonn') as number;
  await tango.vacuum();
  assert.is((await tango.log.read(written)).kind, 'trimmed');
  assert.equal(await tango.transact(() => [range(), ...earlier].map(cities), { retries: 0 }), [
    ['Bonn', 'Ulm'],
    ['Bonn', 'Ulm'],
    ['Ulm', 'Bonn'],
  ]);
  const rows = range();
  await map.delete('Ulm');
  assert.equal(cities(rows), ['Bonn', 'Ulm'], 'the rows refer to the copies');
});

function start(tango: Tango, link: 'mailbox' | 'direct', workload: Parameters<typeof churn>[1]) {
  const path = `../testing/objects/log-map-worker${extname(import.meta.url)}`;
  const file = fileURLToPath(new URL(path, import.meta.url));
  return new Worker(file, { workerData: { handle: tango.handle, link, wear: workload } });
}

/** Checks that every value is intact, and that a newly opened view has the same contents. */
async function assertConsistent(
  tango: Tango,
  map: ChurnMap,
  { keys, valueBytes }: { keys: number; valueBytes: number },
): Promise<void> {
  const late: ChurnMap = await (await logs.attach(tango)).map('m', { values: 'log' });
  assert.ok(map.size <= keys);
  for (let key = 0; key < keys; key++) {
    checkChurnValue(key, map.get(key), valueBytes);
    assert.equal(late.get(key), map.get(key));
    assert.is(late.versionOf(key), map.versionOf(key));
  }
}

cases.run();
