/** Tests how a file regains the space of its next checkpoint after a close or a vacuum. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { copyFileSync, linkSync } from 'node:fs';
import { join } from 'node:path';
import { journalThread } from '../../../actors/placement.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { countCalls } from '../support/call-counts.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { MIB, SlowStore } from './slow-store.ts';

const logs = new OpenedLogs();
const test = logs.suite('deferred growth');

async function vacuumed(dataBytes: number, options: SlowStore['options']): Promise<SlowStore> {
  const store = await new SlowStore(logs, { durability: 'commit', ...options }).open();
  const value = 'x'.repeat(dataBytes / 100);
  await Promise.all(Array.from({ length: 100 }, (_, key) => store.map.set(`${key}`, value)));
  await store.writer.vacuum();
  return store;
}

/** Makes small changes until the space is regained. Resolves to how often they have waited for the file. */
function regain({ map, views: { client } }: SlowStore): Promise<number> {
  const { fileUsage } = client.memory;
  const isDue = () => client.fileSpace.unrequestedBytes() > client.space.reserveBytes;
  return countCalls(client, 'allocateInFile', async () => {
    while (fileUsage.deferral() && !isDue()) await map.set('a', 'x'.repeat(200));
    await until('the space is regained', () => !fileUsage.deferral());
  });
}

for (const processes of [false, true])
  for (const isReopened of [false, true])
    test(`happens in the background: processes=${processes}, isReopened=${isReopened}`, async () => {
      const store = await vacuumed(9 * MIB, { processes });
      if (isReopened) await store.reopen();
      const before = store.fileBytes;
      await store.map.set('a', 1);
      ok(store.fileBytes <= before + 2 * MIB, 'one small change does not need the space');
      ok((await regain(store)) <= 1, 'a change waits at most for the reserve');
      ok(store.fileBytes > before + 9 * MIB);
      const { threads, sizes } = store.views.client.memory;
      ok(!threads.hasStandIn(journalThread(sizes)), 'a thread has grown the file');
    });

test('a writer of a shared store leaves the growth to the maintainer', async () => {
  const { map, views } = await new SlowStore(logs, { processes: true }).open();
  const change = () => map.set('large', 'x'.repeat(3 * MIB));
  const grows = (bytes: number) => bytes > views.client.space.allocated();
  equal(await countCalls(views.client.sharedStore!, 'allocate', change, grows), 0);
});

test('a process defers the space that the vacuum of another process has returned', async () => {
  const store = await vacuumed(9 * MIB, { processes: true });
  await regain(store);
  const other = await logs.openWithThreads(store.options);
  await other.map('map');
  await other.vacuum();
  await until('it has noticed', () => store.views.client.memory.fileUsage.deferral() !== undefined);
});

test('a close and a vacuum leave headroom in a large file, but a crash does not', async () => {
  // The segments of this store have 64 KiB. The link prevents a rewrite with larger segments.
  const sizes = { entryBytesMax: 4096, logBytes: MIB };
  await (await logs.openWithThreads({ directory: logs.directory, ...sizes })).close();
  linkSync(join(logs.directory, 'log'), join(logs.directory, 'link'));
  const store = await vacuumed(4.5 * MIB, { logBytes: Infinity });
  const headroom = (tango = store.writer) =>
    viewsOf(tango).client.memory.fileUsage.deferral()?.headroomSegments;
  const seen = [headroom()];
  await store.reopen();
  seen.push(headroom());
  const directory = temporaryDirectory();
  await store.map.set('a', 1);
  copyFileSync(join(logs.directory, 'log'), join(directory, 'log'));
  linkSync(join(directory, 'log'), join(directory, 'link'));
  seen.push(headroom(await logs.openWithThreads({ ...store.options, directory })));
  await store.reopen();
  await regain(store);
  await store.reopen();
  seen.push(headroom());
  await store.writer.vacuum();
  deepEqual([...seen, headroom()], [2, 2, 0, 2, 2]);
});

test.run();
