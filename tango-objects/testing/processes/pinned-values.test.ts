/** Tests that an iterator over a map with `values: 'log'` retains the values that it has yet to read. */
import { deepEqual, equal, ok, throws } from 'node:assert/strict';
import { lowestIteratorPin } from '../../../runtime/log/pins.ts';
import { PendingTrims } from '../../../runtime/log/trims.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { viewsOf } from '../support/opened-logs.ts';
import { SharedDirectory } from './shared-directory.ts';

const shared = new SharedDirectory();
const test = shared.suite('pinned values');
const OPTIONS = { historyBytes: 0, durability: 'later' } as const;
const MAP_OPTIONS = { values: 'log', indexes: { first: '0' } } as const;
const KEYS = Array.from({ length: 20 }, (_, key) => key);
const PLACES = {
  'in memory': () => shared.logs.open({ historyBytes: 0 }),
  'on disk': () => shared.open({ ...OPTIONS, processes: false }),
  'in a shared store': () => shared.open(OPTIONS),
};

function valuesOf(round: number): string[] {
  return KEYS.map((key) => `${round} ${key}`.padEnd(2000));
}

function mapOf(tango: Tango) {
  return tango.map<number, string>('documents', MAP_OPTIONS as { values: 'log' });
}

/** Overwrites all values, and trims the old values unless they are pinned. */
async function rewrite(tango: Tango, round: number): Promise<void> {
  const map = await mapOf(tango);
  await Promise.all(valuesOf(round).map((value, key) => map.set(key, value)));
  await tango.checkpoint();
  await tango.checkpoint();
}

function trimMarkOf(tango: Tango): number {
  return viewsOf(tango).client.memory.sequencer.trimMark();
}

for (const [place, open] of Object.entries(PLACES)) {
  test(`each kind of iterator retains its values until it ends: ${place}`, async () => {
    const tango = await open();
    const [map, writer] = [await mapOf(tango), await shared.logs.attach(tango)];
    const kinds = [() => map.values(), () => map.entries(), () => map.range({ index: 'first' })];
    for (const iterate of kinds) {
      await rewrite(writer, 0);
      const [expected, iterator] = [[...iterate()], iterate()];
      const end = await tango.sync();
      await rewrite(writer, 1);
      deepEqual([...iterator], expected);
      equal(lowestIteratorPin(viewsOf(tango).client.memory), Infinity);
      await rewrite(writer, 2);
      await until('the values are trimmed', () => trimMarkOf(tango) >= end);
    }
  });

  test(`iterators that always overlap do not prevent trims: ${place}`, async () => {
    const tango = await open();
    const map = await mapOf(tango);
    await rewrite(tango, 0);
    const end = await tango.sync();
    let previous = map.values();
    for (let round = 1; trimMarkOf(tango) < end; round++) {
      ok(round < 100, 'the log is trimmed');
      await rewrite(tango, round);
      const next = map.values();
      deepEqual([...previous], valuesOf(round - 1));
      previous = next;
    }
  });
}

test("a snapshot's iterator retains its values after the snapshot is closed", async () => {
  const tango = await PLACES['on disk']();
  await rewrite(tango, 0);
  const snapshot = await tango.at(await tango.sync());
  const iterator = (await snapshot.map('documents', { values: 'log' })).values();
  snapshot.close();
  await rewrite(tango, 1);
  deepEqual([...iterator], valuesOf(0));
});

test('an abandoned iterator and a vacuum lose the overwritten values', async () => {
  const tango = await PLACES['on disk']();
  const [map, { iterators }] = [await mapOf(tango), viewsOf(tango)];
  await rewrite(tango, 0);
  const vacuumed = map.values();
  await rewrite(tango, 1);
  await tango.vacuum();
  throws(() => [...vacuumed], { code: 'ERR_TRIMMED' });
  iterators.term = { ms: -20, bytes: 0, checkpoints: 0 };
  const abandoned = map.values();
  await rewrite(tango, 2);
  throws(() => [...abandoned], { code: 'ERR_TRIMMED' });
});

test('an iterator defers the trim of another process', async () => {
  const [tango, peer] = await shared.openBoth(OPTIONS);
  await rewrite(tango, 0);
  const iterator = (await mapOf(tango)).values();
  const covered = await peer.run(async ({ tango }) => {
    await (await tango.map('documents', { values: 'log' })).clear();
    await tango.checkpoint();
    return tango.checkpoint();
  });
  const { client } = viewsOf(tango);
  await tango.sync();
  await until('the trim has arrived', () => client.memory.storeProgress!.trimMark() >= covered);
  new PendingTrims(client).applyStored(false);
  deepEqual([...iterator], valuesOf(0));
  await until('the values are trimmed', () => trimMarkOf(tango) >= covered);
});

test.run();
