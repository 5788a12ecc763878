/** Tests the overwrites of table entries that a view applies without decoding them. */
import { deepStrictEqual } from 'node:assert';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { decodeKey, encodeKey } from '../../runtime/objects/values/object-key.ts';
import type { Operation } from '../map/map-operation.ts';
import { TangoMap } from '../map/tango-map.ts';
import { TangoSortedMap } from '../map/tango-sorted-map.ts';
import type { Tango } from '../tango.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const overwrites = withCaseFilter(suite('encoded overwrites'));
const logs = new OpenedLogs({ logBytes: 8 * 2 ** 20 });
const KEYS = [...Array.from({ length: 200 }, (_, n) => `k${n}`), '', 'é', 'x'.repeat(64)];

overwrites.after.each(() => logs.close());

function sampleValues(): unknown[] {
  const [repeated, cyclic] = [{ n: 1 }, { self: {} }];
  cyclic.self = cyclic;
  return [
    {},
    { n: 1, in: { n: 2, in: [{ n: 3, in: null }] } },
    { one: repeated, other: repeated },
    cyclic,
    { at: new Date(5), bytes: Buffer.from('abc'), set: new Set([1n]) },
    { largerThanPage: 'v'.repeat(20_000) },
    'v'.repeat(2000),
    [1],
    Number.NaN,
    -0,
    undefined,
  ];
}

/** Stores a table. The returned client starts from that table, and plays later changes on top of it. */
async function clientOnTable(tango: Tango, map: Pick<TangoMap<string>, 'set'>): Promise<Tango> {
  await Promise.all(KEYS.map((key) => map.set(key, { n: 0 }, { ttlMs: 3_600_000 })));
  await tango.checkpoint();
  await tango.forget(await tango.sync());
  return logs.attach(tango);
}

const SCALARS = [0, -0, 300, 2 ** 20, 1.5, -5e-324, Number.NaN, 1n, true, null, 'ü', new Date(-1)];
/** The keys whose encoding a table takes from the operation, and keys that look similar. */
const OTHER_KEYS = [
  ...SCALARS,
  ...SCALARS.flatMap((last) => [[last], ['x'.repeat(64), last], [[last]]]),
  [],
  new Array(16).fill(-0),
  ['bytes', Buffer.of(1)],
];

for (const kind of ['map', 'sortedMap'] as const) {
  overwrites(
    `${kind}: keys of every type are found in the overlay and in the next table`,
    async () => {
      const tango = await logs.open();
      const map = await tango[kind]<unknown, unknown>('map');
      const reader = await (await clientOnTable(tango, map))[kind]<unknown, unknown>('map');
      const equalKeys = OTHER_KEYS.map((key) => decodeKey(encodeKey(key)));
      const size = KEYS.length + new Set(OTHER_KEYS.map(encodeKey)).size;
      let views = [reader];
      for (const round of ['added', 'overwritten']) {
        for (const key of OTHER_KEYS) map.setSync(key, { round });
        for (const view of views) assert.is(view.size, size);
        await tango.checkpoint();
        await tango.forget(await tango.sync());
        views = [reader, await (await logs.attach(tango))[kind]<unknown, unknown>('map')];
        for (const view of views)
          for (const key of equalKeys) deepStrictEqual([key, view.get(key)], [key, { round }]);
      }
    },
  );

  overwrites(`${kind}: a transaction reads its own values as a later reader does`, async () => {
    const tango = await logs.open();
    const map = await tango[kind]<string, unknown>('map');
    const values = sampleValues();
    for (const size of ['small', 'large']) {
      const rows = tango.transactSync(() => {
        for (const [i, value] of values.entries()) map.setSync(`own ${i}`, value);
        const changed = { list: [size] };
        map.setSync('changed', changed);
        changed.list.pop();
        deepStrictEqual(map.get('changed'), { list: [size] });
        assert.is(map.get('changed'), map.get('changed'));
        assert.ok(Object.isFrozen(map.get('changed')));
        (map.get('own 4') as { at: Date }).at.setTime(0);
        return map.entries();
      });
      // These changes must not reuse the memory of the values that have not been decoded yet.
      for (let n = 0; n < 100; n++) map.setSync('changed', { text: 'x'.repeat(1000) });
      const read = new Map(rows);
      for (const [i, value] of values.entries()) deepStrictEqual(read.get(`own ${i}`), value);
      await clientOnTable(tango, map);
    }
  });

  overwrites(`${kind}: values, versions and deadlines survive a checkpoint`, async () => {
    const tango = await logs.open();
    const map = await tango[kind]<string, unknown>('map');
    const reader = await (await clientOnTable(tango, map))[kind]<string, unknown>('map');
    const values = sampleValues();
    const expected = new Map(KEYS.map((key, i) => [key, values[i % values.length]]));
    const versions = KEYS.map((key) => reader.versionOf(key));
    map.deleteSync('k0');
    map.setSync('k0', {});
    // Check at once, before an automatic checkpoint can give the reader a new table.
    if (kind === 'map') assert.is([...reader.keys()].at(-1), 'k0');
    for (const [key, value] of expected) await map.set(key, value);
    const check = (view: typeof map): void => {
      for (const [i, key] of KEYS.entries()) {
        deepStrictEqual(view.get(key), expected.get(key));
        assert.is(view.versionOf(key), map.versionOf(key));
        assert.is.not(view.versionOf(key), versions[i]);
        assert.is(view.expiresAt(key), undefined);
      }
      deepStrictEqual(new Map(view), expected);
      assert.ok(Object.isFrozen(view.get('k1')));
      assert.is(view.get('k1'), view.get('k1'));
      if (kind === 'map') assert.is([...view.keys()].at(-1), 'k0');
    };
    check(reader);
    await tango.checkpoint();
    await tango.forget(await tango.sync());
    check(await (await logs.attach(tango))[kind]<string, unknown>('map'));
  });

  overwrites(`${kind}: an index follows an overwrite`, async () => {
    const tango = await logs.open();
    const map = await tango[kind]<string, unknown>('map');
    const indexes = { n: ({ n }: { n: number }) => n };
    const reader = await (await clientOnTable(tango, map))[kind]('map', { indexes });
    await map.set('k5', { n: 7 });
    assert.equal(reader.find('n', 7), [['k5', { n: 7 }]]);
  });
}

overwrites('a Proxy that lists an integer key last keeps its properties in a table', async () => {
  const tango = await logs.open();
  const map = await tango.map<string, unknown>('map');
  const other = await clientOnTable(tango, map);
  const value = { b: 'B', 1: 'one' };
  const writer = await other.map('map');
  await writer.set('k1', new Proxy(value, { ownKeys: () => ['b', '1'] }));
  await writer.set('k2', value);
  await other.checkpoint();
  await other.forget(await other.sync());
  const reader = await (await logs.attach(tango)).map('map');
  assert.equal(reader.getMany(['k1', 'k2']), [value, value]);
});

overwrites('a subclass that overrides apply() sees every overwrite', async () => {
  const seen: unknown[] = [];
  class OwnMap extends TangoMap<string> {
    protected override apply(operation: Operation<string>, at: ApplyContext) {
      seen.push(operation[2]);
      return super.apply(operation, at);
    }
  }
  class OwnSortedMap extends TangoSortedMap<string> {
    // A field replaces the method only after the constructor of the base class has run.
    protected override apply = (operation: Operation<string>, at: ApplyContext) => {
      seen.push(operation[2]);
      return super.apply(operation, at);
    };
  }
  const tango = await logs.open();
  const [map, sorted] = [await tango.map('map'), await tango.sortedMap('sorted')];
  const own = await (await clientOnTable(tango, map)).object(OwnMap, 'map');
  const ownSorted = await (await clientOnTable(tango, sorted)).object(OwnSortedMap, 'sorted');
  await Promise.all([map.set('k1', { n: 1 }), sorted.set('k1', { n: 2 })]);
  assert.equal([own.get('k1'), ownSorted.get('k1')], [{ n: 1 }, { n: 2 }]);
  assert.equal(seen, [{ n: 1 }, { n: 2 }]);
});

overwrites.run();
