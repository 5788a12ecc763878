/** Compares the queries of a restarted store with scans, for each type of index value and of key. */
import { deepEqual, equal, ok, throws } from 'node:assert/strict';
import { suite } from 'uvu';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import type { ReplicatedMap } from '../map/replicated-map.ts';
import type { Tango } from '../tango.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import { heapBytes } from '../testing/support/heap-bytes.ts';
import { withStore } from '../testing/support/stored-index.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const test = withCaseFilter(suite('table queries'));
const [ENTRIES, GROUPS] = [600, 13];

interface Item {
  readonly group: number;
  readonly text: string;
}
type Items = ReplicatedMap<unknown, Item>;

/** The value of a group in each index. The long values span blocks, and are too long to be pivots. */
const VALUES: Record<string, (group: number) => unknown> = {
  date: (group) => new Date(1e11 * (group - 3)),
  text: (group) => `Zürich ${['東', '😀', '\uff21'][group % 3]} ${group}`,
  long: (group) => 'é'.repeat(3000) + group,
  bytes: (group) => Buffer.of(20 * group, 1),
  array: (group) => [group % 2 === 0, 'Köln', BigInt(group % 3), new Date(group)],
};
const indexes = Object.fromEntries(
  Object.entries(VALUES).map(([name, of]) => [
    name,
    { by: ({ group }: Item) => of(group), version: 1, stored: true },
  ]),
);

/** Runs of short strings, which are decoded in batches, are interrupted by every other kind of key. */
function keyOf(n: number): unknown {
  if (n % 17 > 0) return n === 1 ? '' : `${n}`.padEnd(n % 66, '.');
  return [n, `é${n}`, [n, 'a'], new Date(n)][n % 4];
}

function itemOf(n: number, shift = 0): Item {
  return { group: (n + shift) % GROUPS, text: `item ${n}`.padEnd(n % 400, '.') };
}

/** Queries BEFORE each get(), because find() fills the cache that get() reads. */
function check(map: Items): void {
  const entries = [...map];
  for (let group = 0; group <= GROUPS; group++) {
    const pairs = entries.filter(([, item]) => item.group === group);
    const keys = pairs.map(([key]) => key);
    for (const [index, of] of Object.entries(VALUES)) {
      const range = { index, gte: of(group), lte: of(group) };
      deepEqual([...map.keys({ index, equals: of(group) })], keys);
      deepEqual([...map.keys(range)], keys);
      equal(map.count(range), keys.length);
    }
    deepEqual(map.find('date', VALUES.date(group)), pairs);
  }
  for (const [key, item] of entries) deepEqual(map.get(key), item);
}

/** Overwrites, deletes or adds again a tenth of the entries. */
function change(map: Items, shift: number): void {
  for (let n = shift; n < ENTRIES; n += 10) {
    if (n % 3 > 0) map.deleteSync(keyOf(n));
    if (n % 3 < 2) map.setSync(keyOf(n), itemOf(n, shift));
  }
}

for (const [kind, cacheBytes] of [['map'], ['map', 65_536], ['sortedMap', 65_536]] as const) {
  test(`the queries of a ${kind} agree with a scan: cacheBytes=${cacheBytes}`, async () => {
    const directory = temporaryDirectory();
    const itemsOf = (tango: Tango): Promise<Items> =>
      kind === 'map' ? tango.map('items', { indexes }) : tango.sortedMap('items', { indexes });
    await withStore(directory, async (tango) => {
      const map = await itemsOf(tango);
      await Promise.all(Array.from({ length: ENTRIES }, (_, n) => map.set(keyOf(n), itemOf(n))));
      await tango.checkpoint();
    });
    const use = async (tango: Tango): Promise<void> => {
      const map = await itemsOf(tango);
      // After clear(), the keys have numbers that belong to other entries of the table.
      const speculate = (): never => {
        map.clearSync();
        change(map, 1);
        check(map);
        throw new Error('roll back');
      };
      throws(() => tango.transactSync(speculate), /roll back/);
      equal(map.size, ENTRIES);
      check(map);
      tango.transactSync(() => change(map, 2));
      check(map);
      ok((await tango.objects())[0].shared);
    };
    await withStore(directory, use, { cacheBytes, compaction: false });
  });
}

test('a string from a query retains only a few hundred bytes', async () => {
  const directory = temporaryDirectory();
  const itemsOf = (tango: Tango) =>
    tango.map<string, Item>('items', { indexes: { group: ({ group }) => group } });
  const ids = Array.from({ length: 200 }, (_, n) => `${n}`.padEnd(40, '.'));
  await withStore(directory, async (tango) => {
    const map = await itemsOf(tango);
    const fields = { group: 0, text: '', rest: 'x'.repeat(2000) };
    await Promise.all(ids.map((id) => map.set(id, { ...fields, text: id })));
    await tango.checkpoint();
  });
  await withStore(directory, async (tango) => {
    const map = await itemsOf(tango);
    const firstKey = () => map.keys({ index: 'group', equals: 0 }).next().value;
    const firstText = () => map.range({ index: 'group' }).next().value![1].text;
    for (const read of [firstKey, firstText]) {
      const before = heapBytes();
      const strings = Array.from({ length: 5000 }, read);
      const bytes = (heapBytes() - before) / strings.length;
      ok(bytes < 700, `${read.name}: bytes=${bytes}`);
      equal(strings.splice(0)[0], ids[0]);
    }
  });
});

test.run();
