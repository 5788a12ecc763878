/** Tests that maps, sorted maps and sets use tables on a real log, and when they do not. */
import { setImmediate } from 'node:timers/promises';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { FrozenState } from '../../runtime/objects/base/object-state.ts';
import { TangoMap } from '../map/tango-map.ts';
import { TangoSet } from '../set/tango-set.ts';
import type { Tango } from '../tango.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import { entriesOf } from '../testing/support/view-entries.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const objects = suite('tabled objects');
const logs = new OpenedLogs({ logBytes: 8 * 2 ** 20 });
const NUMBERS = Array.from({ length: 300 }, (_, n) => (n * 7) % 300);
const TICKS_MAX = 100_000;

objects.after.each(() => logs.close());

/** Whether the object's whole state is in a table. */
function isInTable(object: object): boolean {
  const { rows, added } = entriesOf(object);
  return rows !== undefined && rows.nextChanged(0) === rows.table.size && added?.size === 0;
}

/** Writes a checkpoint, and waits until the views have been rebased. */
async function checkpointUntil(tango: Tango, isRebased: () => boolean): Promise<void> {
  await tango.checkpoint();
  await tango.sync();
  for (let ticks = 0; !isRebased(); ticks++) {
    assert.ok(ticks < TICKS_MAX, 'the views are rebased');
    await setImmediate();
  }
}

async function openAll(tango: Tango) {
  const map = await tango.map<number, unknown>('map');
  return [
    map,
    await tango.sortedMap<number, unknown>('sorted'),
    await tango.set<number>('set'),
  ] as const;
}

async function filled(tango: Tango) {
  const [map, sorted, set] = await openAll(tango);
  await Promise.all(NUMBERS.flatMap((n) => [map.set(n, { n }), sorted.set(n, { n }), set.add(n)]));
  await checkpointUntil(tango, () => [map, sorted, set].every(isInTable));
  return [map, sorted, set] as const;
}

objects('the writer is rebased onto the tables, and a new client starts from them', async () => {
  const tango = await logs.open();
  const own = await filled(tango);
  const other = await openAll(await logs.attach(tango));
  for (const [map, sorted, set] of [own, other]) {
    assert.equal([[...map.keys()], [...set]], [NUMBERS, NUMBERS]);
    assert.equal([map.get(7), sorted.rank(9), sorted.last()], [{ n: 7 }, 9, [299, { n: 299 }]]);
    assert.is(map.versionOf(7), own[0].versionOf(7));
  }
  assert.ok(other.every(isInTable));
});

objects('an object that shrinks releases its table, and its old iterators continue', async () => {
  const tango = await logs.open();
  const [map, sorted, set] = await filled(tango);
  const before = map.keys();
  await Promise.all(NUMBERS.slice(2).flatMap((n) => [map.delete(n), set.delete(n)]));
  await sorted.clear({ gte: 2 });
  const isOnHeap = (object: object): boolean => entriesOf(object).rows === undefined;
  await checkpointUntil(tango, () => [map, sorted, set].every(isOnHeap));
  assert.equal([...map.keys(), ...sorted.keys(), ...set], [0, 7, 0, 1, 0, 7]);
  assert.equal([...before], NUMBERS);
});

objects('a subclass that overrides freeze() stores slices, and can load a table', async () => {
  let freezes = 0;
  class OwnMap extends TangoMap<number> {
    protected override freeze(): FrozenState {
      freezes++;
      return super.freeze();
    }
  }
  class OwnSet extends TangoSet<number> {
    protected override freeze(): FrozenState {
      return super.freeze();
    }
  }
  const tango = await logs.open();
  await filled(tango);
  const other = await logs.attach(tango);
  const [map, set] = [await other.object(OwnMap, 'map'), await other.object(OwnSet, 'set')];
  assert.equal([[...map.keys()], [...set], map.get(7)], [NUMBERS, NUMBERS, { n: 7 }]);
  await map.set(1000, 0);
  freezes = 0;
  await other.checkpoint();
  assert.ok(freezes > 0);
  assert.not(isInTable(map) || isInTable(set));
});

objects.run();
