/** Tests `--unescape`, and the note that suggests it. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { assertRejected, assertValues, chunksOf, read, typed } from '../testing/record-readers.ts';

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

test('splits a dump only at tabs, and does not take JSON for a dump', async () => {
  await assertValues('a, b\n', [{ id: 'a, b' }], { ...DUMP, fields: ['id'] });
  await assertRejected('{"id":1}\n', /--unescape does not apply to JSON/, DUMP);
});

test('rejects a backslash that is not an escape', async () => {
  for (const cell of ['C:\\users', 'end\\', 'a\\N'])
    await assertRejected(`id\tv\n1\t${cell}\n`, /^line 2: --unescape cannot decode/, DUMP);
});

test('notes escapes only in what may be a dump', async () => {
  for (const [text, options, isNoted] of [
    ['id\tv\n1\ta\\nb', {}, true],
    ['id\tv\n1\t\\N', {}, true],
    ['id\na\\\\b', {}, true],
    ['id|v\n1|a\\nb', { null: ['\\N'] }, true],
    ['id\tv\n1\t\\N', { null: ['\\N'] }, false],
    ['id\tv\n1\tC:\\users\\new', {}, false],
    ['id,v\n1,a\\nb', {}, false],
    ['id\tv\n1\ta\\nb', DUMP, false],
  ] as const)
    assert.is(
      (await read(chunksOf(text), options)).notes.join().includes('--unescape'),
      isNoted,
      text,
    );
});

test.run();
