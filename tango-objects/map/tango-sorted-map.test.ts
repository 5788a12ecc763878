/** Tests what the shared object contract does not cover for sorted maps: unusual keys and versions. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import type { RangeOptions } from '../collections/key-range.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';

const MIB = 1024 * 1024;
const logs = new OpenedLogs({ logBytes: 4 * MIB, attachMax: 8, link: 'direct' });
const maps = suite('sorted map');

maps.after.each(() => logs.close());

async function twoMaps() {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const map = await tango.sortedMap<unknown, unknown>('map');
  const same = await other.sortedMap<unknown, unknown>('map');
  return { tango, other, map, same };
}

maps('rejects invalid ranges and unordered keys before anything is appended', async () => {
  const { tango, map } = await twoMaps();
  const before = tango.log.tailSync();
  for (const call of [
    () => map.range({ gte: 1, gt: 1 }),
    () => map.range({ lte: 1, lt: 1 }),
    () => map.range({ limit: -1 }),
    () => map.range({ limit: 1.5 }),
    () => map.range({ reverse: 1 as unknown as boolean }),
    () => map.range({ from: 1 } as unknown as RangeOptions<unknown>),
    () => map.range({ gte: {} }),
    () => map.range(5 as unknown as RangeOptions<unknown>),
    () => map.set(undefined, 1),
    () => map.setSync({ a: 1 }, 1),
    () => map.setIfAbsent(Symbol('s'), 1),
    () => map.delete(new Map()),
    () =>
      map.update(
        () => 1,
        () => 1,
      ),
    () => map.get([{}]),
    () => map.floor(undefined),
  ]) {
    assert.is(await codeOf(call), 'ERR_INVALID_ARGUMENT', String(call));
  }
  assert.is(tango.log.tailSync(), before);
});

maps('detects conflicts between equal keys with different representations', async () => {
  const { tango, map, same } = await twoMaps();
  const shared = [1];
  for (const [key, equal] of [
    [Uint8Array.of(1), Buffer.of(1)],
    [
      [shared, shared],
      [[1], [1]],
    ],
    [[-0], [0]],
    [-0, 0],
  ]) {
    let runs = 0;
    tango.transactSync(() => {
      map.get(key);
      if (runs++ === 0) same.setSync(equal, 1);
      map.setSync('seen', runs);
    });
    assert.is(runs, 2);
    assert.is(map.get(key), 1);
  }
});

maps('restores the same entries and versions from a checkpoint', async () => {
  const { tango, map } = await twoMaps();
  for (const key of [3, [1, 'a'], Buffer.of(1), new Date(1), 1n, 'a', 1]) map.setSync(key, key);
  await tango.checkpoint();
  map.setSync(2, 2);
  const late = await (await logs.attach(tango)).sortedMap<unknown, unknown>('map');
  assert.equal([...late], [...map]);
  assert.equal([...late.keys()].slice(0, 4), [1, 2, 3, 1n]);
  assert.is(late.versionOf([1, 'a']), map.versionOf([1, 'a']));
  assert.equal(late.range({ gt: 1, limit: 1 }).next().value, [2, 2]);
});

maps.run();
