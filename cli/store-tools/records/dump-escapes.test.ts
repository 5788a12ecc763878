/** Tests `--unescape`, and the line breaks of a dump. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import {
  assertDoubt,
  assertRejected,
  assertValues,
  chunksOf,
  read,
  typed,
} from '../testing/record-readers.ts';

const DUMP = { unescape: true, quotes: false };

const test = suite('dump-escapes');

test('decodes each escape once', async () => {
  for (const [cell, v] of [
    [String.raw`a\nb\r\tc\b\f\v\0\'`, "a\nb\r\tc\b\f\v\0'"],
    [String.raw`C:\\new`, 'C:\\new'],
    [String.raw`\N`, null],
    [String.raw`\\N`, '\\N'],
  ])
    for (const nulls of [[], ['\\N']])
      await assertValues(`id\tv\n1\t${cell}\n`, [{ id: '1', v }], { ...DUMP, null: nulls });
  const json = `id\tv\n1\t${String.raw`["a\\nb"]`}\n2\t\\N\n`;
  const values = [
    { id: '1', v: ['a\nb'] },
    { id: '2', v: null },
  ];
  await assertValues(json, values, { ...DUMP, ...typed('json') });
});

test('a carriage return in a dump of MySQL is text', async () => {
  // The output of MariaDB 10.11 with --batch.
  const rows =
    '1\tDear Bob,\r\\nthank you\tAnn\r\n2\tNULL\tBob\n3\ta\rb\\\\\r\\t\\0é\t\r\r\n4\t\r\tx\r\\n\n';
  const values = [
    { id: '1', body: 'Dear Bob,\r\nthank you', by: 'Ann\r' },
    { id: '2', body: null, by: 'Bob' },
    { id: '3', body: 'a\rb\\\r\t\0é', by: '\r\r' },
    { id: '4', body: '\r', by: 'x\r\n' },
  ];
  for (const end of ['\n', '\r\n']) {
    const options = { ...DUMP, null: ['NULL'], keepReturns: end === '\n' };
    const text = rows.replaceAll('\n', end);
    await assertValues(`id\tbody\tby${end}${text}`, values, options);
    await assertValues(text, values, { ...options, fields: ['id', 'body', 'by'] });
  }
  const texts = ['a\rb', '\r', '\u{1f40d}\r\u{1f40d}'].map((id) => ({ id }));
  await assertValues(`id\n${texts.map(({ id }) => id).join('\n')}\n`, texts, {
    ...DUMP,
    keepReturns: true,
  });
  const long = `${'a\r'.repeat(200_000)}b`;
  const { values: found } = await read(chunksOf(`${long}\nc\n`), { ...DUMP, fields: ['id'] });
  assert.ok(found.length === 2 && found[0].id === long, 'a first row that is longer than the head');
  await assertRejected('id\tv\n1\ta\rb\n2\n', /^line 3: the row has 1 cell/, DUMP);
  await assertRejected('id\tv\n1\ta\\\rb\n', /^line 2: --unescape cannot decode/, DUMP);
});

test('reads the other line breaks of a dump', async () => {
  const values = [{ id: 'a' }, { id: 'b' }];
  for (const text of ['id\ra\rb\r', 'id\ra\rb\n', 'id\r\na\nb\r\n'])
    await assertValues(text, values, DUMP);
  await assertValues('a\rb\r', values, { ...DUMP, fields: ['id'] });
  await assertValues('id\na\r\nb\r\n', values, { ...DUMP, trim: true });
  for (const title of ['Title\n', '\n'])
    await assertValues(`${title}id\tv\r\n1\ta\r\n`, [{ id: '1', v: 'a' }], DUMP);
  await assertValues('Title\nid\r\na\r\nb\r\n', values, { ...DUMP, headerLine: 2 });
  await assertValues('Title\t\nid\tv\r\n1\t\\N\r\n', [{ id: '1', v: null }], DUMP);
  await assertValues('Title\r\nid\tv\n1\ta\n', [{ id: '1', v: 'a' }], DUMP);
  await assertValues('id\na\rb\n', [{ id: 'a\rb' }], DUMP);
});

test('stops at a carriage return that may be text or a line break', async () => {
  const answers = {
    '--crlf': [{ id: 'a\rb' }, { id: 'c ' }, { id: 'd' }],
    '--keep-returns': [{ id: 'a\rb' }, { id: 'c \r' }, { id: 'd\r' }],
  };
  await assertDoubt('id\na\rb\nc \r\nd\r\n', 3, answers, '--key id --unescape');
  await assertDoubt('a\rb\nc \r\nd\r\n', 2, answers, '--fields id --unescape');
  const options = { ...DUMP, fields: ['id'], keepReturns: true };
  await assertValues('a\r\nb\r\n', [{ id: 'a\r' }, { id: 'b\r' }], options);
  const long = `id\n${'row\n'.repeat(100_000)}last\r\n`;
  assert.match((await errorOf(() => read(chunksOf(long), DUMP))).message, /^line 100002: .*--crlf/);
});

test('splits a dump only at tabs, and does not take JSON for a dump', async () => {
  await assertValues('a, b\n', [{ id: 'a, b' }], { ...DUMP, fields: ['id'] });
  await assertRejected('{"id":1}\n', /--unescape does not apply to JSON/, DUMP);
});

test('rejects a backslash that is not an escape', async () => {
  for (const cell of ['C:\\users', 'end\\', 'a\\N'])
    await assertRejected(`id\tv\n1\t${cell}\n`, /^line 2: --unescape cannot decode/, DUMP);
});

test.run();
