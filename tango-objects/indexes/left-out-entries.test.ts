/** A query is complete, or it fails (docs/reference/objects.md#index-functions). */
import * as assert from 'uvu/assert';
import { codeOf, errorOf } from '../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../tango.ts';
import { type AnyMap, MAP_KINDS, openMap } from '../testing/support/map-kinds.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import type { IndexDefinition } from './index-definition.ts';

const logs = new OpenedLogs({ logBytes: 2 ** 23 });
const test = logs.suite('left-out entries');

const [INVALID, NOT_INDEXED] = ['ERR_INVALID_ARGUMENT', 'ERR_NOT_INDEXED'];

function dueOf(todo: unknown): unknown {
  const { owner, dueAt } = todo as Record<string, unknown>;
  return [owner, dueAt];
}

const indexes = { by: { by: dueOf, version: 1 }, each: { each: (todo: unknown) => [dueOf(todo)] } };
const TODOS = [{ owner: 'bob', dueAt: 3 }, { owner: 'bob' }, { owner: 'bob', dueAt: null }, {}];
const UNSORTABLE = { owner: 'bob', dueAt: {} };

async function openWithTables(): Promise<Tango> {
  const before = process.env.TANGOLOG_TEST_TABLE_BYTES;
  process.env.TANGOLOG_TEST_TABLE_BYTES = '1';
  return logs.open().finally(() => {
    process.env.TANGOLOG_TEST_TABLE_BYTES = before ?? '';
  });
}

function checkRanges(map: AnyMap): void {
  for (const index of Object.keys(indexes)) {
    assert.equal([...map.keys({ index })], [3, 1, 2, 0]);
    assert.is(map.count({ index, prefix: ['bob'] }), 3);
    assert.equal([...map.keys({ index, gt: ['bob', undefined] })], [0]);
    const keys = map.keys({ index });
    keys.seek(['bob', undefined]);
    assert.equal([...keys], [1, 2, 0]);
  }
}

/** Returns how each query ends: with the key of its error, or with undefined. The last two are ranges. */
function keysInErrors(map: AnyMap, index: string): unknown[] {
  const equals = dueOf(TODOS[0]);
  const queries = [
    () => assert.equal(map.find(index, equals), [[0, TODOS[0]]]),
    () => assert.equal([...map.keys({ index, equals })], [0]),
    () => assert.is(map.count({ index, equals }), 1),
    () => map.range({ index, prefix: ['ann'] }),
    () => map.count({ index }),
  ];
  return queries.map((query) => {
    try {
      return void query();
    } catch (error) {
      const { code, key, message } = error as { code: string; key: unknown; message: string };
      assert.is(code, NOT_INDEXED, message);
      assert.not.match(message, 'secret');
      return key;
    }
  });
}

function expectErrors(map: AnyMap, ofValues: unknown, ofRanges = ofValues): void {
  for (const index of Object.keys(indexes))
    assert.equal(keysInErrors(map, index), [ofValues, ofValues, ofValues, ofRanges, ofRanges]);
}

for (const kind of MAP_KINDS) {
  for (const place of ['on the heap', 'in the table', 'after the table']) {
    test(`queries of a ${kind} fail until each faulty entry ${place} is corrected`, async () => {
      const tango = await (place === 'on the heap' ? logs.open() : openWithTables());
      const plain = await openMap(tango, kind, {});
      for (const [key, todo] of TODOS.entries()) plain.setSync(key, todo);
      const addFaults = (): void => {
        plain.setSync('secret 1', null);
        plain.setSync('secret 2', null);
        plain.setSync('secret 3', UNSORTABLE);
      };
      if (place === 'in the table') addFaults();
      await tango.forget(await tango.checkpoint());
      const reader = await logs.attach(tango);
      const map = await openMap(reader, kind, { indexes });
      const hasTable = kind !== 'log map' && place !== 'on the heap';
      assert.is(Reflect.get(map, 'stored').rows !== undefined, hasTable);
      if (place !== 'in the table') {
        checkRanges(map);
        addFaults();
      }
      expectErrors(map, 'secret 1');
      assert.instance((await errorOf(() => map.find('by', 1))).cause, TypeError);
      const correctAndRollBack = (): void => {
        for (const key of ['secret 1', 'secret 2', 'secret 3']) map.deleteSync(key);
        checkRanges(map);
        throw new RangeError('rolled back');
      };
      assert.throws(() => reader.transactSync(correctAndRollBack), /rolled back/);
      await map.set('secret 1', {});
      await map.delete('secret 1');
      expectErrors(map, 'secret 2');
      await map.delete('secret 2');
      expectErrors(map, undefined, 'secret 3');
      assert.equal(map.find('by', dueOf(UNSORTABLE)), [['secret 3', UNSORTABLE]]);
      await map.delete('secret 3');
      checkRanges(map);
    });
  }

  test(`each write of a ${kind} rejects a value that an index fails for`, async () => {
    const tango = await logs.open();
    const items = [{ sku: 'tea' }];
    const faults: [index: unknown, value: unknown, reason: RegExp][] = [
      [dueOf, null, /destructure/],
      [(value: number[]) => value.sort(), [2, 1], /read only/],
      [() => Symbol(), 1, /symbol/i],
      ['text', { text: 'x'.repeat(70_000) }, /at most 65536/],
      [['a', 'text'], { text: 'x'.repeat(70_000) }, /at most 65536/],
      [{ each: 'tags' }, { tags: 'chess' }, /an array or another collection/],
      ['items.sku', { items }, /path=items\.sku; .*each:/],
      [{ each: 'items.sku' }, { items: new Set(items) }, /path=items\.sku/],
      [['id', 'items.sku'], { id: 1, items }, /path=items\.sku/],
    ];
    for (const [index, value, reason] of faults) {
      const map = await openMap(tango, kind, { indexes: { index } as never });
      const tail = await tango.sync();
      const key = 'secret';
      const { code, message, key: reported } = await errorOf(map.set(key, value));
      assert.equal([code, reported], [INVALID, key]);
      assert.match(message, reason);
      assert.not.match(message, key);
      for (const write of [
        () => map.setSync(key, value, { ttlMs: 1000 }),
        () => map.setIfAbsent(key, value),
        () => map.setIfAbsentSync(key, value),
        () => map.setIfVersion(key, value, undefined),
        () => map.setIfVersionSync(key, value, undefined),
        () => map.update(key, () => value),
        () => map.updateSync(key, () => value, { ttlMs: 1000 }),
        () => tango.transact(() => void map.set(key, value)),
      ])
        assert.is(await codeOf(write), INVALID, String(write));
      assert.is(await tango.sync(), tail);
      await tango.drop(kind);
    }
  });
}

test('an index function cannot modify the key that is being set', async () => {
  const indexes = { last: (_value: number, key: string[]) => key.pop() };
  const map = await (await logs.open()).map<string[], number>('map', { indexes });
  const key = ['a', 'b'];
  assert.is(await codeOf(map.set(key, 1)), INVALID);
  assert.equal([key, map.size], [['a', 'b'], 0]);
});

test('a faulty entry does not count once it is due', async () => {
  const tango = await logs.open();
  const map = await openMap(await logs.attach(tango), 'map', { indexes });
  const plain = await openMap(tango, 'map', {});
  plain.setSync(0, TODOS[0]);
  plain.setSync(1, null, { ttlMs: 1 });
  for (const end = Date.now() + 2; Date.now() < end;);
  expectErrors(map, undefined);
});

test('a field index reads the getters of a class that the codec returns', async () => {
  const codec = {
    encode: (url: URL) => Buffer.from(url.href),
    decode: (bytes: Uint8Array) => new URL(Buffer.from(bytes).toString()),
  };
  const options = { codec, indexes: { host: 'hostname', both: ['protocol', 'searchParams.size'] } };
  const links = await (await logs.open()).map<number, URL>('links', options as never);
  await links.set(1, new URL('https://example.com/?a=1'));
  assert.equal([...links.keys({ index: 'host', equals: 'example.com' })], [1]);
  assert.equal([...links.keys({ index: 'both', equals: ['https:', 1] })], [1]);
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

test.run();
