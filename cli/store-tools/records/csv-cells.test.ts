/** Tests the text of cells that has two meanings, and the flags that settle it. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  assertDoubt,
  assertValues,
  chunksOf,
  optionsOf,
  read,
  recordsOf,
} from '../testing/record-readers.ts';

const test = suite('csv-cells');

test('stops at an escape only in what may be a dump', async () => {
  for (const [cell, v] of [
    ['a\\nb', 'a\nb'],
    ['\\N', null],
    ['C:\\temp', 'C:\temp'],
  ])
    await assertDoubt(`id\tv\n1\t${cell}`, 2, {
      '--unescape': [{ id: '1', v }],
      '--keep-backslashes': [{ id: '1', v: cell }],
    });
  await assertDoubt('id\na\\\\b', 2, { '--unescape': [{ id: 'a\\b' }] });
  const answers = { "--unescape --delimiter '|'": [{ id: '1', v: 'a\nb' }] };
  await assertDoubt('id|v\n1|a\\nb', 2, answers, '--key id --null \\N');
  await assertValues('id\tv\n1\t\\N', [{ id: '1', v: null }], { null: ['\\N'] });
  await assertValues('id\tv\n1\tC:\\users\\new', [{ id: '1', v: 'C:\\users\\new' }]);
  await assertValues('id,v\n1,a\\nb', [{ id: '1', v: 'a\\nb' }]);
});

test('stops at quotes in TSV only if they may join rows', async () => {
  await assertDoubt('id\tv\n1\t"a\n2\t5"', 2, {
    '--quotes': [{ id: '1', v: 'a\n2\t5' }],
    '--no-quotes': recordsOf('id,v', ['1,"a', '2,5"']),
  });
  for (const v of ['a\tb', 'a\nb', 'a\tb\nc'])
    await assertValues(`id\tv\n1\t"${v}"\n`, [{ id: '1', v }]);
  await assertValues('id,v\n1,"a\n2,5"', [{ id: '1', v: 'a\n2,5' }]);
});

test('stops if a space follows the delimiters', async () => {
  const rows = ['1, Ann, 5', '2, Bo, 6'];
  const answers = {
    '--trim': recordsOf('id,v,n', ['1,Ann,5', '2,Bo,6']),
    '--keep-spaces': recordsOf('id,v,n', rows),
  };
  for (const flags of ['--key id', ''])
    await assertDoubt(['id, v, n', ...rows].join('\n'), 2, answers, flags);
  await assertDoubt(rows.join('\n'), 1, answers, '--fields id,v,n');
  await assertValues('id, v\n1,a\n', [{ id: '1', v: 'a' }]);
});

test('stores other spaces, with a note', async () => {
  const notesOf = async (text: string, flags = '') =>
    (await read(chunksOf(text), optionsOf(`--key id ${flags}`))).notes.join();
  assert.match(await notesOf('id,v\n1, a'), '--trim');
  assert.match(await notesOf('id,v\n1, "a"'), 'follow a space');
  assert.is(await notesOf('id,v\n1, a', '--keep-spaces'), '');
});

test('stops if two delimiters fit equally well', async () => {
  const fields = '--fields id,v';
  const mime = {
    "--delimiter ';'": [{ id: '1,text/html', v: 'q=1' }],
    '--delimiter ,': [{ id: '1', v: 'text/html;q=1' }],
  };
  await assertDoubt('1,text/html;q=1\n', 1, mime, fields);
  await assertDoubt('1\t2|5\n', 1, { '--delimiter tab': [{ id: '1', v: '2|5' }] }, fields);
  const answers = { "--delimiter ';'": [{ name: 'x', 'price, EUR': '1,5' }] };
  await assertDoubt('name;price, EUR\nx;1,5\n', 1, answers, '');
  await assertValues('"Lee, Ann";5\n', [{ id: 'Lee, Ann', v: '5' }], optionsOf(fields));
  const values = recordsOf('id,v', ['1,text/html;q=1', '2,text/plain']);
  await assertValues('1,text/html;q=1\n2,text/plain\n', values, optionsOf(fields));
});

test.run();
