/** Tests that no entry makes an index fail for the other entries. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { type AnyMap, MAP_KINDS, openMap } from '../testing/support/map-kinds.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import { warningsOf } from '../testing/support/warnings.ts';
import type { IndexDefinition } from './index-definition.ts';

const CODE = 'TANGO_ENTRY_NOT_INDEXED';
const test = suite('index warnings');
const logs = new OpenedLogs({ logBytes: 2 ** 23 });
test.after.each(() => logs.close());

function dueOf(todo: unknown): unknown {
  const { owner, dueAt } = todo as Record<string, unknown>;
  return [owner, dueAt];
}

const indexes = { by: { by: dueOf, version: 1 }, each: { each: (todo: unknown) => [dueOf(todo)] } };
const TODOS = [
  ...[{ owner: 'bob', dueAt: 3 }, { owner: 'bob' }, { owner: 'bob', dueAt: null }, {}],
  ...[null, { owner: 'bob', dueAt: {} }],
];

function checkQueries(map: AnyMap): void {
  for (const index of Object.keys(indexes)) {
    assert.equal([...map.keys({ index })], [3, 1, 2, 0]);
    assert.is(map.count({ index, prefix: ['bob'] }), 3);
    assert.equal([...map.keys({ index, gt: ['bob', undefined] })], [0]);
    const keys = map.keys({ index });
    keys.seek(['bob', undefined]);
    assert.equal([...keys], [1, 2, 0]);
    for (const key of [1, 2, 5])
      assert.equal(map.find(index, dueOf(TODOS[key])), [[key, TODOS[key]]]);
  }
}

function checkWarnings(warnings: readonly string[]): void {
  assert.equal(
    warnings.map((text) => /index=(.*?);/.exec(text)?.[1]),
    ['by, key=4', 'by, key=5', 'each, key=4', 'each, key=5'],
  );
  assert.match(warnings[0], /TypeError.*\n +at .*dueOf/);
}

for (const kind of MAP_KINDS) {
  test(`a ${kind} sorts missing members first, and reports each faulty entry once`, async () => {
    const before = process.env.TANGOLOG_TEST_TABLE_BYTES;
    process.env.TANGOLOG_TEST_TABLE_BYTES = '1';
    const tango = await logs.open();
    process.env.TANGOLOG_TEST_TABLE_BYTES = before ?? '';
    const map = await openMap(tango, kind, { indexes });
    const fill = (): void => {
      for (const [key, todo] of TODOS.entries()) map.setSync(key, todo);
      checkQueries(map);
    };
    const warnings = await warningsOf(CODE, async () => {
      tango.transactSync(fill);
      fill();
      await tango.checkpoint();
      checkQueries(map);
    });
    checkWarnings(warnings);
    const snapshot = await tango.at(await tango.sync());
    const old = await openMap(snapshot as never, kind, { indexes });
    checkWarnings(await warningsOf(CODE, () => checkQueries(old)));
    await tango.forget(await tango.checkpoint());
    const loaded = await openMap(await logs.attach(tango), kind, { indexes });
    assert.is(Reflect.get(loaded, 'stored').rows !== undefined, kind !== 'log map', 'has a table');
    checkWarnings(await warningsOf(CODE, () => checkQueries(loaded)));
  });
}

test('reports no entry that was corrected, and at most 100 entries', async () => {
  const map = await (await logs.open()).map('todos', { indexes });
  const count = (): number => map.count({ index: 'by' });
  count();
  for (const todo of TODOS.toReversed()) map.setSync('corrected', todo);
  assert.equal(await warningsOf(CODE, count), []);
  for (let key = 0; key < 150; key++) map.setSync(['a', key], null);
  const warnings = await warningsOf(CODE, count);
  assert.is(warnings.length, 100);
  assert.match(warnings[99], /object=todos, index=by, key=\[ 'a', 99 \].*further entries/);
});

test('the type of a definition lets a program call `each` after a check', () => {
  type Definition = IndexDefinition<number, string>;
  const checked = (index: Definition): unknown => {
    if (typeof index === 'function') return index('a', 1);
    return 'each' in index ? index.each('a', 1) : index.by('a', 1);
  };
  assert.equal(checked({ each: (text, key) => [text.length + key] }), [2]);
  assert.is(checked({ by: (text) => text.length, version: 1 }), 1);
});

for (const kind of MAP_KINDS) {
  test(`a ${kind} warns of a path through an array, and still indexes the other fields`, async () => {
    const paths = { by: 'items.sku', each: { each: 'items.sku' }, both: ['id', 'items.sku'] };
    let entries: string[] = [];
    const declarations = await warningsOf('TANGO_PATH_THROUGH_ARRAY', async () => {
      const map = await openMap(await logs.open(), kind, { indexes: paths as never });
      for (const id of [1, 2]) await map.set(id, { id, items: [{ sku: 'tea' }] });
      await map.set(3, { id: 3, items: [] });
      entries = await warningsOf(CODE, () => {
        for (const index of ['by', 'each']) assert.equal(map.find(index, 'tea'), []);
      });
      assert.equal([...map.keys({ index: 'both' })], [1, 2, 3]);
    });
    assert.equal([declarations.length, entries.length], [1, 4]);
    assert.match(declarations[0], 'indexes.both');
    for (const text of [...declarations, ...entries])
      assert.match(text, /path=items\.sku; .*each:/);
  });
}

test.run();
