/** A log rejects the positions of other logs. cli/store-tools/restored-stores.test.ts covers the tools. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs();
const test = logs.suite('restored logs');

async function changesFrom(tango: Tango, from: number): Promise<unknown[]> {
  return Array.fromAsync(tango.changes({ objects: ['idle'], from, to: await tango.sync() }));
}

async function tokenOf(tango: Tango): Promise<number> {
  await using hold = await (await tango.lock('lock')).acquire();
  return hold.token;
}

test('a backup skips the positions and tokens of its source, once', async () => {
  const [source, { directory }] = [await logs.open(), logs];
  const idle = await source.map('idle');
  await tokenOf(source);
  await source.backup(directory);
  await idle.set('lost', 1);
  const [token, position] = [await tokenOf(source), await source.sync()];
  let restored = await logs.openWithThreads({ directory });
  const first = await tokenOf(restored);
  ok(first > token && (await restored.sync()) > position);
  await rejects(changesFrom(restored, position), { code: 'ERR_TRIMMED' });
  await restored.forget(await restored.checkpoint());
  await rejects(changesFrom(restored, position), { code: 'ERR_TRIMMED' });
  await restored.close();
  restored = await logs.openWithThreads({ directory });
  equal(await tokenOf(restored), first + 1);
});

test('a feed cannot start beyond the tail', async () => {
  const tango = await logs.open();
  const tail = await tango.sync();
  deepEqual(await changesFrom(tango, tail), []);
  const feeds = [
    tango.changes({ from: tail + 1 }),
    tango.changes({ from: { position: tail, index: 1 } }),
    tango.log.entries({ from: tail + 1, live: true }),
  ];
  await (await tango.counter('later')).add(1);
  for (const feed of feeds)
    await rejects(feed[Symbol.asyncIterator]().next(), { code: 'ERR_UNWRITTEN' });
});

test.run();
