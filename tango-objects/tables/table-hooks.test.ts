/** Tests the limits and costs of tables: unusual keys and values, damage, the cache and the size limit. */
import { deepStrictEqual } from 'node:assert';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { withoutSharing } from '../../runtime/objects/base/index-memory.ts';
import { decodeValue, encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { contentOf, forReader, toStored } from '../base/stored-value.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { mapCursor, NEVER } from '../collections/versioned-entries.ts';
import { EntryTable } from './entry-table.ts';
import { HOT_BYTES_MAX } from './overlay.ts';
import type { ViewEntries } from './table-access.ts';
import { EntryTableHooks } from './table-hooks.ts';

const tables = suite('table hooks');

class View {
  entries: ViewEntries<unknown, unknown> = new KeyedMap();
  readonly hooks: EntryTableHooks<unknown, unknown>;

  constructor(pairs: readonly (readonly [unknown, unknown])[], bytesMax?: number) {
    const replace = (next: View['entries']): void => {
      this.entries = next;
    };
    this.hooks = new EntryTableHooks({ entries: () => this.entries, replace }, bytesMax);
    for (const [key, value] of pairs) this.entries.set(key, toStored(value), 1, NEVER);
  }

  table(): Uint8Array {
    return new Uint8Array(Buffer.concat([...this.hooks.freezeTable().pieces]));
  }

  restored(): this {
    this.hooks.restoringTable(this.table(), withoutSharing).end();
    return this;
  }
}

function records(count: number, text = 'text'): [string, unknown][] {
  return Array.from({ length: count }, (_, n) => [`key${n}`, { n, text }]);
}

function hasCode(code: string): (error: { code: string }) => boolean {
  return (error) => error.code === code;
}

tables('every kind of key and value survives being written and then copied', () => {
  const cycle: Record<string, unknown> = {};
  cycle.self = cycle;
  const keys = [
    0,
    '0',
    0n,
    Number.NaN,
    null,
    undefined,
    true,
    '',
    '\ud800',
    'é'.repeat(65_536),
    { a: [1] },
  ];
  const values = [
    cycle,
    JSON.parse('{"__proto__":1,"constructor":{"__proto__":2,"constructor":3}}'),
    { b: 1, 2: 1, 1: -0 },
    { list: [{ x: 1 }, { x: 2 }, { list: 3 }] },
    { bytes: new Uint8Array(200_000), set: new Set([1]) },
    { ['name'.repeat(500)]: 1 },
    ...Array.from({ length: 200 }, (_, n) => ({ [`shape${n}`]: n })),
  ];
  const pairs = values.map((value, i) => [i < keys.length ? keys[i] : i, value] as const);
  const { entries } = new View(pairs).restored().restored();
  deepStrictEqual(
    [...mapCursor(entries.cursor(), ({ key, value }) => [key, contentOf(value)])],
    pairs,
  );
  for (const [key, value] of pairs) deepStrictEqual(forReader(entries.get(key)), value);
  assert.ok(entries.has(-0));
  assert.not(entries.has(Symbol('absent')));
});

tables('values are deeply frozen, or copied for each reader', () => {
  const { entries } = new View([
    ['flat', { n: 1 }],
    ['nested', { list: [1] }],
    ['date', { at: new Date(1) }],
  ]).restored();
  const read = (key: string) => forReader(entries.get(key)) as Record<string, unknown>;
  assert.ok([read('flat'), read('nested'), read('nested').list].every(Object.isFrozen));
  assert.is.not(read('date').at, read('date').at);
});

tables('opening decodes no entry, and the next table decodes no unchanged value', () => {
  const view = new View(records(5000));
  const { key, value } = EntryTable.prototype;
  EntryTable.prototype.key = EntryTable.prototype.value = () =>
    assert.unreachable('an entry was decoded');
  try {
    view.restored().entries.set('key7', 7, 2, NEVER);
    view.restored();
  } finally {
    Object.assign(EntryTable.prototype, { key, value });
  }
  deepStrictEqual(
    [view.entries.get('key7'), view.entries.get('key8')],
    [7, { n: 8, text: 'text' }],
  );
});

tables('writing takes many short steps, even if the entries are tiny', () => {
  const view = new View(Array.from({ length: 10_000 }, (_, n) => [n, undefined]));
  assert.ok([...view.hooks.freezeTable().pieces].length >= 20);
  assert.ok([...view.restored().hooks.freezeTable().pieces].length >= 20);
});

tables('the cache is limited by bytes', () => {
  const { entries } = new View(records(6, 'x'.repeat(HOT_BYTES_MAX / 4))).restored();
  const first = entries.get('key0');
  assert.is(entries.get('key0'), first);
  for (let i = 0; i < 200; i++) entries.get(`key${1 + (i % 5)}`);
  assert.is.not(entries.get('key0'), first);
  for (let i = 0; i < 100; i++) entries.has('key0');
  assert.is(entries.get('key0'), entries.get('key0'), 'a hot key is admitted again');
});

function assertCounted(view: View): void {
  const [counted, { length }] = [view.hooks.countBytes(Infinity), view.table()];
  assert.ok(Math.abs(counted - length) < length / 10, `counted=${counted} length=${length}`);
}

tables('the count is close to the size of the table, wherever the large values are', () => {
  const large = ['é'.repeat(300_000), { files: [['x'.repeat(500_000)]] }, new Uint8Array(500_000)];
  for (const [i, value] of large.entries()) {
    const pairs = records(2000, 'x'.repeat(80));
    pairs[[0, 777, 1999][i]][1] = value;
    const view = new View(pairs);
    assertCounted(view);
    assertCounted(view.restored());
    for (let n = 0; n < 100; n++) view.entries.set(`key${n}`, 'y'.repeat(10_000), 2, NEVER);
    for (let n = 700; n < 1600; n++) view.entries.delete(`key${n}`);
    assertCounted(view);
    assert.is(view.hooks.replacedShare(), 1 / 2);
  }
});

tables('counting ends for a cycle, and for a value that repeats one object many times', () => {
  const cycle: Record<string, unknown> = {};
  cycle.self = cycle;
  let repeated: unknown[] = [];
  for (let level = 0; level < 60; level++) repeated = [repeated, repeated];
  const values = [cycle, repeated].map(
    (value, key) => [key, decodeValue(encodeValue(value, ''))] as const,
  );
  assert.ok(new View(values).hooks.countBytes(Infinity) < 1000);
});

tables('a state above the size limit falls back to slices', () => {
  const view = new View([...records(1000), ['last', 'x'.repeat(200_000)]], 100_000);
  assert.is(view.hooks.countBytes(Infinity), 0);
  assert.throws(() => view.table(), hasCode('ERR_ENTRY_TOO_LARGE'));
});

tables('a table does not retain the property names of deleted values', () => {
  const view = new View([...records(10), ['gone', { secretName: 1 }]]).restored();
  view.entries.delete('gone');
  assert.not(Buffer.from(view.table()).includes('secretName'));
  for (let n = 0; n < 5; n++) {
    view.restored().entries.set('new', toStored({ [`name${n}`]: n }), 2, NEVER);
    deepStrictEqual(forReader(view.restored().entries.get('new')), { [`name${n}`]: n });
    view.entries.delete('new');
  }
  assert.is(new EntryTable(view.table()).shapes.length, 2, 'the free number is reused');
});

tables('a truncated table and a later layout are rejected, and the view is unchanged', () => {
  const view = new View(records(10));
  const table = view.table();
  for (const damaged of [table.slice(0, 5), table.slice(200)])
    assert.throws(() => view.hooks.restoringTable(damaged, withoutSharing), hasCode('ERR_CORRUPT'));
  table[table.length - 4]++;
  assert.throws(() => view.hooks.restoringTable(table, withoutSharing), hasCode('ERR_UNSUPPORTED'));
  assert.is(view.entries.size, 10);
});

tables('a view without a table returns to its plain collection', () => {
  const view = new View(records(10));
  const plain = view.entries;
  view.hooks.startRebase().cancel();
  assert.is(view.entries, plain);
  const rebase = view.restored().hooks.startRebase();
  view.entries.delete('key3');
  Array.from(rebase.onto(undefined, withoutSharing));
  assert.instance(view.entries, KeyedMap);
  assert.is(view.entries.size, 9);
});

tables.run();
