/** Tests that new keys do not count as garbage, and that garbage does (protocol.md#when-to-checkpoint). */
import { equal, ok } from 'node:assert/strict';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

/** A checkpoint needs 1/32 of `logBytes` as garbage. No map becomes large, so none is written early. */
const logs = new OpenedLogs({ logBytes: 16 * 2 ** 20, historyBytes: 0, link: 'direct' });
const test = logs.suite('new keys');
const KIB = 'x'.repeat(1024);

/** Calls `change` for 0 to `count` - 1, and returns the number of checkpoints that the changes cause. */
async function checkpointsOf(tango: Tango, count: number, change: (n: number) => void) {
  const before = tango.stats().all.checkpoints;
  for (let n = 0; n < count; n++) {
    change(n);
    const { compaction } = viewsOf(tango);
    if (compaction.isRunning) await until('the compaction has ended', () => !compaction.isRunning);
  }
  return tango.stats().all.checkpoints - before;
}

for (const kind of ['map', 'sortedMap'] as const) {
  test(`a load of a ${kind} causes only the first checkpoint, and overwrites cause the next`, async () => {
    const tango = await logs.open();
    const map = await tango[kind]('map');
    equal(await checkpointsOf(tango, 3000, (n) => map.setSync(n, KIB)), 1);
    ok((await checkpointsOf(tango, 3 * 3000, (n) => map.setSync(n % 3000, KIB))) > 0);
  });
}

test('a load that continues after a restart causes no checkpoint', async () => {
  const first = await logs.open({ directory: logs.directory });
  const loaded = await first.map('map');
  await Promise.all(Array.from({ length: 100 }, (_, n) => loaded.set(-1 - n, KIB)));
  await first.checkpoint();
  await first.close();
  const tango = await logs.open({ directory: logs.directory, durability: 'later' });
  const map = await tango.map('map');
  equal(await checkpointsOf(tango, 2000, (n) => map.setSync(n, KIB)), 0);
});

test('with cacheBytes, new keys delay no checkpoint', async () => {
  const options = { directory: logs.directory, durability: 'later', cacheBytes: 2 ** 20 } as const;
  const tango = await logs.open(options);
  const map = await tango.map('map');
  ok((await checkpointsOf(tango, 3000, (n) => map.setSync(n, KIB))) > 1);
});

test('while memory is low, new keys delay no checkpoint', async () => {
  const tango = await logs.open();
  const map = await tango.map('map');
  viewsOf(tango).compaction.watch.checkMemory = function () {
    this.memory.isLow = true;
  };
  ok((await checkpointsOf(tango, 3000, (n) => map.setSync(n, KIB))) > 1);
});

test('small new keys do not hide the overwrites of large values', async () => {
  const tango = await logs.open();
  const map = await tango.map('map');
  map.setSync('large', KIB.repeat(50));
  await tango.checkpoint();
  for (let n = 0; n < 200; n++) map.setSync(n, n);
  ok((await checkpointsOf(tango, 60, () => map.setSync('large', KIB.repeat(50)))) >= 3);
});

test('new keys that are deleted again are garbage', async () => {
  const tango = await logs.open();
  const map = await tango.map('map');
  const rotate = (n: number): void => {
    map.setSync(n, KIB);
    map.deleteSync(n - 10);
  };
  ok((await checkpointsOf(tango, 3000, rotate)) >= 3);
});

test.run();
