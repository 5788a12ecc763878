/** Tests that the threads of a process share the changes since a table (protocol.md#shared-changes). */

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import { OwnTables, TableRequest } from '../../actors/table-registry.ts';
import { amount } from '../../shared-memory/testing/amounts.ts';
import { errorOf } from '../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import type { TangoMap } from '../map/tango-map.ts';
import type { PackedRow } from '../tables/packed-rows.ts';
import type { Tango } from '../tango.ts';
import { atLocation, LogLocations } from '../testing/contract/places.ts';
import { withoutWriteChecks } from '../testing/support/index-queries.ts';
import { OpenedLogs, viewsOf } from '../testing/support/opened-logs.ts';
import { fill, type Item, KEYS, keysOf, openIndexed } from '../testing/support/rest-index.ts';
import { entriesOf } from '../testing/support/view-entries.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const logs = new OpenedLogs({ compaction: false });
const locations = new LogLocations();
const test = logs.suite('shared changes');
const KILLS = amount('KILLS', { short: 3, long: 40 });
const TOO_MANY_BYTES = 2 ** 52;

test.after(() => locations.close());

async function filled(place = 'in memory'): Promise<Tango> {
  return fill(await logs.openWithThreads(await locations.newLog(place)));
}

async function indexed(owner: Tango, version = 1, divisor?: number) {
  const client = await openIndexed(await logs.attach(owner), version, divisor);
  // Count only the calls that maintain the index.
  withoutWriteChecks(client.map);
  return client;
}

function rowOf(map: TangoMap<number, Item>, entry: number): PackedRow {
  map.has(entry);
  return entriesOf(map).rows!.row(entry) as PackedRow;
}

function isShared({ page }: PackedRow): boolean {
  return page.bytes.buffer instanceof SharedArrayBuffer;
}

for (const place of ['in memory', 'over etcd']) {
  const testHere = atLocation(place, test);

  testHere(`a change is indexed once, by the first client that queries it, ${place}`, async () => {
    const tango = await filled(place);
    const clients = [await indexed(tango), await indexed(tango), await indexed(tango, 2, 200)];
    const calls = (): number[] => clients.map(({ counts }) => counts.calls);
    for (const { map, counts } of clients) {
      keysOf(map, 'rest', 7);
      counts.calls = 0;
    }
    await Promise.all(
      [7, 9, 9, KEYS].map((key, i) => clients[1].map.set(key, { n: i < 2 ? 8 : 107 })),
    );
    for (const { map } of clients) assert.equal(map.get(9), { n: 107 });
    assert.equal(calls(), [0, 0, 0]);
    for (const { map } of clients.slice(0, 2))
      assert.equal(keysOf(map, 'rest', 7), [9, 107, 207, 307, KEYS]);
    assert.equal(keysOf(clients[2].map, 'rest', 7), [207]);
    assert.equal(calls(), [3, 0, 3]);
    const rows = clients.map(({ map }) => rowOf(map, 9));
    assert.ok(rows.every((row) => isShared(row) && row.start === rows[0].start));
  });

  testHere(`queries include the changes that the full caches have rejected, ${place}`, async () => {
    const tango = await filled(place);
    const clients = [await indexed(tango), await indexed(tango)];
    const keys = Array.from({ length: 3 * KEYS }, (_, key) => key);
    await Promise.all([...keys, 0].map((key) => clients[0].map.set(key, { n: key % 3 })));
    const sorted = keys.toSorted((one, other) => (one % 3) - (other % 3));
    for (const { map } of clients) {
      assert.equal([...map.keys({ index: 'rest' })], sorted);
      assert.equal(keysOf(map, 'rest', 0), sorted.slice(0, KEYS));
      assert.equal([rowOf(map, 0), rowOf(map, 1)].map(isShared), [false, true]);
    }
    const { calls } = clients[1].counts;
    assert.ok(calls > 0 && calls < keys.length, `only some changes are cached: calls=${calls}`);
  });

  testHere(
    `a transaction shares each of its updates, but only if it commits, ${place}`,
    async () => {
      const owner = await filled(place);
      const [{ tango, map }, other] = [await indexed(owner), await indexed(owner)];
      const setAndQuery = (n: number): void => {
        for (const key of [1, 2]) map.setSync(key, { n: n + key });
        assert.is(keysOf(map, 'rest', n + 2)[0], 2);
      };
      const failing = (): never => {
        setAndQuery(10);
        throw new Error('roll back');
      };
      assert.throws(() => tango.transactSync(failing), /roll back/);
      await tango.transact(() => [20, 30].forEach(setAndQuery));
      for (const one of [map, other.map])
        assert.equal(
          [12, 22, 31, 32].map((rest) => keysOf(one, 'rest', rest)[0]),
          [12, 22, 1, 2],
        );
      assert.is(other.counts.calls, 0);
    },
  );

  testHere(`queries agree with the map while querying threads are killed, ${place}`, async () => {
    const tango = await filled(place);
    const { map } = await indexed(tango);
    const startReader = async () =>
      (await logs.attachThread(tango)).start(async ({ tango, report }) => {
        const indexes = { rest: { by: ({ n }: Item) => n % 100, version: 1 } };
        const map = await tango.map<number, Item>('items', { indexes });
        for (;;) {
          const rests = Array.from(map.range({ index: 'rest' }), ([, { n }]) => n % 100);
          report(rests.length === map.size && rests.every((rest, i) => !(rest > rests[i + 1])));
          await new Promise((resolve) => setTimeout(resolve));
        }
      });
    const readers = [await startReader()];
    for (let round = 0, n = 0; round < KILLS; round++) {
      readers.push(await startReader());
      await readers[round + 1].reported();
      const write = async (): Promise<void> => {
        for (let i = 0; i < 10; i++)
          await Promise.all(Array.from({ length: 10 }, () => map.set((++n * 7) % KEYS, { n })));
      };
      await Promise.all([write(), tango.checkpoint()]);
      await Promise.all([write(), readers[round].kill()]);
      const expected = [...map].sort(([, one], [, other]) => (one.n % 100) - (other.n % 100));
      assert.equal([...map.range({ index: 'rest' })], expected);
    }
    assert.ok(readers.every(({ reports }) => !reports.includes(false)));
  });
}

for (const [fate, code] of [
  ['dies', 'process.exit()'],
  ['blocks', 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)'],
]) {
  test(`another thread indexes a change if the thread that has claimed it ${fate}`, async () => {
    const tango = await filled();
    const { map, counts } = await indexed(tango);
    await Promise.all([1, 2, 3].map((key) => map.set(key, { n: 1000 * key + 7 })));
    const source = `
      const { parentPort, workerData } = require('node:worker_threads');
      const by = ({ n }) => (n === 2007 ? (parentPort.postMessage(0), ${code}) : n % 100);
      import(workerData.url)
        .then(({ attach }) => attach(workerData.handle))
        .then((tango) => tango.map('items', { indexes: { rest: { by, version: 1 } } }))
        .then((map) => map.find('rest', 7));`;
    const workerData = { url: import.meta.resolve('tangolog'), handle: tango.handle };
    const worker = new Worker(source, { eval: true, workerData });
    try {
      await within(60_000, 'the claim', once(worker, 'message'));
      assert.equal(keysOf(map, 'rest', 7), [1, 2, 3, 7, 107, 207, 307]);
      assert.is(counts.calls, KEYS + 2);
    } finally {
      await worker.terminate();
    }
  });
}

test('the error of an index function is not shared', async () => {
  const tango = await filled();
  const clients = [await indexed(tango), await indexed(tango)];
  // The function throws, because it mixes a bigint and a number.
  await clients[0].map.set(7, { n: 7n as never });
  for (const { map } of clients) {
    const { code, key, cause } = await errorOf(() => keysOf(map, 'rest', 7));
    assert.equal([code, key, cause instanceof TypeError], ['ERR_NOT_INDEXED', 7, true]);
  }
});

for (const cache of ['values', 'rows']) {
  test(`a map opens and rebases if its cache of ${cache} cannot be allocated`, async () => {
    const { directory } = logs;
    await (await fill(await logs.openWithThreads({ directory }))).close();
    const tango = await logs.openWithThreads({ directory });
    // Use the owner's own allocation, even if the registries have started.
    const tables = new OwnTables();
    viewsOf(tango).client.ownTables = () => tables;
    tables.bufferOf = (id, allocate) => allocate(id.name === cache ? TOO_MANY_BYTES : id.bytes);
    const { map } = await openIndexed(tango, 1);
    for (const key of [2, 1]) {
      await map.set(key, { n: 7 });
      assert.equal([keysOf(map, 'rest', 7)[0], isShared(rowOf(map, key))], [key, false]);
      await tango.checkpoint();
      await until('the rebase', () => rowOf(map, key) === undefined);
    }
  });
}

test('a registry replies if it cannot allocate the memory', async () => {
  const { handle } = await logs.openWithThreads();
  const id = { object: 1, position: 1, name: 'values', bytes: TOO_MANY_BYTES };
  const request = new TableRequest(handle.buffers.tableChannel!, id);
  try {
    await until('the reply', () => {
      request.send();
      return request.poll();
    });
    assert.is(request.buffer, undefined);
  } finally {
    request.close();
  }
});

test.run();
