/** Tests that a new field index is stored, although no change waits for it. */
import { equal, ok } from 'node:assert/strict';
import { extname } from 'node:path';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { SlowStore } from './slow-store.ts';
import { query } from './wait-tasks.ts';

const module = new URL(`./wait-tasks${extname(import.meta.filename)}`, import.meta.url);

const logs = new OpenedLogs();
const test = logs.suite('a new index');
process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

/** Returns a reopened store, whose map 'users' is a table without the index. */
async function withoutIndex(): Promise<SlowStore> {
  const store = await new SlowStore(logs).open();
  const users = await store.writer.map('users');
  await Promise.all(Array.from({ length: 500 }, (_, id) => users.set(id, { city: id % 10 })));
  await store.writer.checkpoint();
  await store.reopen();
  return store;
}

async function checkStored(store: SlowStore): Promise<void> {
  await store.reopen();
  ok(await store.writer.dropIndex(await store.writer.map('users'), 'city'), 'it is stored');
}

test('does not make a change wait for its checkpoint', async () => {
  const store = await withoutIndex();
  const { writer, map } = store;
  await query(writer);
  ok(!viewsOf(writer).compaction.isOverdue());
  await map.set('a', 1);
  await checkStored(store);
});

test('is stored by an attached thread that closes at once', async () => {
  const store = await withoutIndex();
  const other = await logs.attach(store.owner);
  equal(await query(other), 50);
  await other.close();
  await checkStored(store);
});

for (const closer of ['pool', 'log', 'log beside a writer'])
  test(`is stored by a task that only reads, before the ${closer} closes`, async () => {
    const store = await withoutIndex();
    const pool = store.owner.pool({ module, maxThreads: 1 });
    const users = await store.writer.map('users');
    const change = () => users.set(1, { city: 1, at: performance.now() }).catch(() => {});
    const timer = closer.includes('writer') ? setInterval(change, 2) : undefined;
    equal(await pool.run('query'), 50);
    await (closer === 'pool' ? pool : store.owner).close().finally(() => clearInterval(timer));
    await checkStored(store);
  });

test.run();
