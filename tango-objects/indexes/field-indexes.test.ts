/** Compares field indexes with the equivalent functions, while other threads write the checkpoints. */

import { deepEqual, equal, ok, throws } from 'node:assert/strict';
import { suite } from 'uvu';
import { Random } from '../../actors/simulation/random.ts';
import { amount, SEED } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import type { IndexedMapOptions } from '../map/map-options.ts';
import type { TangoMap } from '../map/tango-map.ts';
import { attach, type Tango } from '../tango.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import { readsOf } from '../testing/support/field-indexes.ts';
import { orCode, withoutWriteChecks } from '../testing/support/index-queries.ts';
import { withStore } from '../testing/support/stored-index.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const test = withCaseFilter(suite('field indexes'));

/** The random values often lack this shape. */
type Item = { a?: { b?: unknown }; 'a.b'?: unknown; c?: unknown; tags?: unknown[] } | undefined;
type Items = TangoMap<number, Item>;
type Indexes = NonNullable<IndexedMapOptions<number, Item>['indexes']>;

const FIELDS: Indexes = {
  nested: 'a.b',
  dotted: { by: '"a.b"' },
  compound: ['c', 'a.b'],
  tag: { each: 'tags' },
  either: { each: ['c', 'tags.0'] },
  unstored: { by: 'tags.length', stored: false },
};
const FUNCTIONS: Indexes = {
  nested: (item) => item?.a?.b,
  dotted: (item) => item?.['a.b'],
  compound: (item) => [item?.c, item?.a?.b],
  tag: { each: (item) => item?.tags },
  either: { each: (item) => [item?.c, item?.tags?.[0]] },
  unstored: (item) => item?.tags?.length,
};
const SORTABLE = [null, false, 0, -0, 2, Number.NaN, 7n, '', 'xy', new Date(5), [2, 'xy'], [0]];
const VALUES = [...SORTABLE, undefined, { b: 2 }];

/** One faulty item makes most queries fail, so such items are rare. */
function randomItem(random: Random, keys: number): Item {
  const isFaulty = random.chance(0.5 / keys);
  const any = (): unknown => random.pick(isFaulty ? VALUES : [...SORTABLE, undefined]);
  if (random.chance(0.1)) return any() as Item;
  const tags = Array.from({ length: random.below(4) }, any);
  // 'tags.length' would fail for a set of arrays, as a path that names a field of the elements.
  const set = new Set(tags.filter((tag) => !Array.isArray(tag)));
  const fields = {
    a: random.chance(0.7) ? { b: any() } : any(),
    'a.b': random.chance(0.9) ? any() : Buffer.of(1),
    c: any(),
    tags: random.pick([tags, tags, set, isFaulty ? any() : null]),
  };
  return Object.fromEntries(Object.entries(fields).filter(() => random.chance(0.8)));
}

function change(map: Items, random: Random, keys: number): void {
  const clears = map.size === 0 || random.chance(0.15);
  if (clears) map.clearSync();
  for (let i = clears ? 2 * keys : random.below(keys); i > 0; i--) {
    const key = random.below(keys);
    if (random.chance(0.15)) map.deleteSync(key);
    else if (random.chance(0.1)) map.touchSync(key, 1e9);
    else map.setSync(key, randomItem(random, keys));
  }
}

function compare(fields: Items, functions: Items, random: Random): void {
  for (const index of Object.keys(FIELDS)) {
    const value = index === 'compound' ? [2, random.pick(VALUES)] : random.pick(VALUES);
    const range = { index, gte: random.pick(SORTABLE), reverse: random.chance(0.5), offset: 1 };
    const query = (map: Items): unknown[] => [
      orCode(() => [...map.keys({ index })]),
      orCode(() => map.find(index, value)),
      orCode(() => map.count(range)),
      orCode(() => [...map.range({ ...range, limit: 5 })]),
    ];
    deepEqual(query(fields), query(functions));
  }
}

for (const [kind, keys, cacheBytes] of [
  ['map', 8],
  ['map', 300],
  ['sortedMap', 300, 65_536],
] as const) {
  test(`a ${kind} with ${keys} keys answers as with functions, SEED=${SEED}`, async () => {
    const [directory, random] = [temporaryDirectory(), new Random(SEED, kind + keys)];
    const itemsOf = (tango: Tango, indexes?: Indexes) =>
      tango[kind as 'map']<number, Item>('items', { indexes }).then(withoutWriteChecks);
    const round = async (tango: Tango): Promise<void> => {
      await using second = await attach(tango.handle);
      await using third = await attach(tango.handle);
      const reads = await readsOf('a.b', () => itemsOf(tango, FIELDS));
      ok(keys < 10 || reads === 0, 'the index of a large map is stored');
      const [fields, functions] = [await itemsOf(tango, FIELDS), await itemsOf(second, FUNCTIONS)];
      const some = { tag: FIELDS.tag, own: { by: String, version: 1, stored: true } };
      if (random.chance(0.5)) await itemsOf(third, some);
      compare(fields, functions, random);
      for (const writer of [tango, random.pick([second, third]), random.pick([second, third])]) {
        await second.transact(() => change(functions, random, keys));
        const speculate = (): never => {
          change(fields, random, 8);
          orCode(() => fields.count({ index: 'tag' }));
          throw new Error('roll back');
        };
        throws(() => tango.transactSync(speculate), /roll back/);
        compare(fields, functions, random);
        await writer.checkpoint();
      }
      equal((await tango.objects())[0].shared ?? false, keys > 10);
    };
    for (let i = amount('ROUNDS', { short: 3, long: 20 }); i > 0; i--)
      await withStore(directory, round, { cacheBytes });
  });
}

test.run();
