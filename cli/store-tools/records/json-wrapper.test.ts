/** Tests `--records` and `--entries`, and the messages for JSON that needs them. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import {
  assertDoubt,
  assertRejected,
  assertValues,
  chunksOf,
  type Options,
  read,
  typed,
} from '../testing/record-readers.ts';
import { readRecords } from './read-records.ts';
import { RECORD_BYTES_MAX } from './record.ts';

const ITEMS = { records: ['data', 'items'] };
const NO_KEY = { key: undefined };
const ENTRIES = { ...NO_KEY, entries: true };

const usersOf = (count: number, text = '') =>
  Object.fromEntries(Array.from({ length: count }, (_, id) => [`u${id}`, { id, text }]));

async function entriesOf(text: string, size?: number, options?: Options): Promise<unknown[]> {
  const { records } = await read(chunksOf(text, size), { ...ENTRIES, ...options });
  return records.map(({ property }) => [property?.name, property?.value]);
}

const test = suite('json-wrapper');

test('reads only the array at the path, in every top-level object', async () => {
  const items = [{ id: 1, data: { items: [{ id: 9 }] } }, { id: 2 }];
  const page = {
    items,
    x: { data: { items } },
    data: { a: '}{', items, n: 2 ** 64 },
    z: [[items]],
  };
  await assertValues(JSON.stringify(page, undefined, 1), items, ITEMS);
  await assertValues(`\ufeff${JSON.stringify(page)}\n`.repeat(2), [...items, ...items], ITEMS);
  await assertValues(JSON.stringify([page, items]), items, { records: ['1'] });
  await assertValues('{"data":{"items":[]}}', [], ITEMS);
  const options = { ...ITEMS, ...typed('string', 'id') };
  await assertValues('{"data":{"items":[{"id":1.10}]}}', [{ id: '1.10' }], options);
});

test('rejects a wrong path and a malformed object', async () => {
  for (const [text, message] of [
    ['{"data":{"rows":[{}]}}', /no array at --records data.items; use --records data.rows$/],
    ['{"data":{"items":{"a":[{}]}}}', /use --records data.items.a$/],
    ['[{"id":1}]', /omit the flag/],
    ['{"data":{"items":[]}}\n{"error":1}', /^line 2: the JSON has no array/],
    ['{"data":{"items":[],"items":[]}}', /occurs twice/],
    ['{"data":{"items":[{"id":1},\n2]}}', /^line 2: a record must be a JSON object/],
    ['{"data":{"items":[{"id":1}]}', /ends inside the object around/],
    ['{"data":{"items":[{"id":1}]}} x', /invalid JSON/],
    ['id\n1', /applies only to JSON/],
  ] as const)
    await assertRejected(text, message, ITEMS);
});

test('lists the arrays of a single object, unless it is a record', async () => {
  const value = { id: 1, n: [1], data: { items: [{ inner: [{}] }] }, 'a.b': [{}] };
  const text = JSON.stringify(value);
  await assertRejected(
    text,
    /; use --records data.items or --records '"a.b"', or --json-lines/,
    NO_KEY,
  );
  await assertValues(text, [value]);
  await assertValues(`[${text}]`, [value], NO_KEY);
  await assertValues(`${text}\n${text}`, [value, value], NO_KEY);
  await assertValues('{"n":[1]}', [{ n: [1] }], NO_KEY);
  await assertRejected('{"tangolog":2}\n{}', /without --map/, NO_KEY);
});

test('applies the size limit to each record, not to the object around it', async () => {
  const items = Array(300).fill({ id: 'x'.repeat(RECORD_BYTES_MAX / 256) });
  const text = JSON.stringify({ other: items, data: { items } });
  assert.equal((await read(chunksOf(text), ITEMS)).values, items);
  assert.match((await errorOf(() => read(chunksOf(text), NO_KEY))).message, 'use --records other');
});

test('reads each property as an entry, whatever its name and value', async () => {
  const text = '{"ann":{"a":{"b":1}},\n"":[{"c":2}],"__proto__":"}{","7":1.5,"n":null,"t":true}';
  const entries = Object.entries(JSON.parse(text.replace('"7"', '"x"')));
  entries[3][0] = '7';
  for (const size of [1, undefined]) {
    assert.equal(await entriesOf(`${text}\n{}\n${text}`, size), [...entries, ...entries]);
    assert.equal(
      await entriesOf(`{"v":1,"a":${text},"z":{"b":{}}}`, size, { records: ['a'] }),
      entries,
    );
  }
  const options = { ...typed('string'), null: ['-1.0'] };
  assert.equal(await entriesOf('{"a":{"v":1.10,"w":-1.0},"b":[-1.0]}', 1, options), [
    ['a', { v: '1.10', w: null }],
    ['b', [-1]],
  ]);
});

test('rejects --entries for other input', async () => {
  await assertRejected('[{"a":1}]', /--entries needs a JSON object/, ENTRIES);
  await assertRejected('a,b\n1,2', /--entries applies only to JSON/, ENTRIES);
  await assertRejected('{"a":{},\n"b":{}', /^line 2.*ends inside the object/, ENTRIES);
  await assertRejected('{"a":{}}', /no object at --records b/, { ...ENTRIES, records: ['b'] });
  await assertRejected('{"a":{"b":{}}}', /no array at .*add --entries/, { records: ['a'] });
});

test('stops at a single object that may map ids to records', async () => {
  const withOrders = { a: { orders: [{}] }, b: { orders: [{}] }, c: { orders: [] } };
  for (const [value, flags] of [
    [usersOf(50), '--entries'],
    [usersOf(1), '--entries'],
    [{}, '--entries'],
    [{ ann: [{ n: 1 }], bob: [{ n: 2 }] }, '--records ann or --records bob or --entries'],
    [{ ...usersOf(2), deleted: null }, '--entries'],
    [{ ann: { city: 'Oslo' }, bob: { age: 7 } }, '--entries'],
    [{ count: 3, ...usersOf(3) }, '--entries'],
    [{ version: 1, users: usersOf(2) }, '--records users --entries'],
    [withOrders, '--entries'],
    [{ $schema: 'x', ...usersOf(20) }, '--entries'],
    [{ users: usersOf(3) }, '--records users --entries'],
    [{ version: 1, data: { users: usersOf(20) } }, '--records data.users --entries'],
  ] as const) {
    const text = JSON.stringify(value);
    await assertDoubt(text, undefined, { '--json-lines': [value] }, '');
    await assertRejected(text, new RegExp(`; use ${flags}, or --json-lines`), NO_KEY);
    await assertRejected(text, new RegExp(`no key "id".*use ${flags}$`));
    await assertValues(`${text}\n${text}`, [value, value], NO_KEY);
  }
});

test('the only line of a file that is named as JSON Lines is a record', async () => {
  for (const value of [usersOf(3), { id: 1, items: [{ n: 1 }] }, { id: 1, users: usersOf(20) }])
    for (const file of ['a.jsonl', 'a.NDJSON.gz'])
      await assertValues(`${JSON.stringify(value)}\n`, [value], { ...NO_KEY, file });
  await assertRejected('{"items":[{}]}\n', /use --records items/, { ...NO_KEY, file: 'a.json' });
});

test('imports any other single object as one record', async () => {
  for (const value of [
    { id: 7, billing: { city: 'Oslo' }, shipping: { city: 'Rome' } },
    { v: 1, server: { port: 1 }, db: { url: 'x' }, log: { level: 2 } },
    { id: 1, profile: { address: { city: 'Oslo' }, theme: { dark: true } } },
    { x: 1, y: null },
  ]) {
    const { values, notes } = await read(chunksOf(JSON.stringify(value)), NO_KEY);
    assert.equal([values, notes], [[value], []]);
  }
  await assertRejected('a\n1', /--json-lines applies only to JSON/, { jsonLines: true });
});

test('streams the entries of an object above the size limit', async () => {
  const text = JSON.stringify({ users: usersOf(260, 'x'.repeat(RECORD_BYTES_MAX / 256)) });
  const { message } = await errorOf(() => read(chunksOf(text), NO_KEY));
  assert.match(message, /use --records users --entries$/);
  let bytes = 0;
  const source = async function* () {
    for await (const chunk of chunksOf(text)) {
      bytes += chunk.length;
      yield chunk;
    }
  };
  let count = 0;
  const options = { entries: true, records: ['users'] };
  for await (const batch of readRecords({ source: source() }, options, () => {})) {
    count += batch.length;
    assert.ok(bytes < (count + 4) * (RECORD_BYTES_MAX / 256), `read ${bytes} bytes`);
  }
  assert.is(count, 260);
});

test.run();
