/** Tests `--records`, and the messages for JSON that needs it. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { assertRejected, assertValues, chunksOf, read, typed } from '../testing/record-readers.ts';
import { RECORD_BYTES_MAX } from './record.ts';

const ITEMS = { records: ['data', 'items'] };
const NO_KEY = { key: undefined };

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
  await assertRejected(text, /; use --records data.items or --records '"a.b"', or --key/, NO_KEY);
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

test.run();
