/** Tests tables without a header, and `--fields`. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  assertDoubt,
  assertRejected,
  assertValues,
  chunksOf,
  read,
  recordsOf,
  typed,
} from '../testing/record-readers.ts';
import { fieldsOf } from './record-flags.ts';

const NO_KEY = { key: undefined };
const FIELDS = { fields: ['id', 'name'] };
const VALUES = [
  { id: '1', name: 'Lee, Ann' },
  { id: '2', name: '' },
];

const test = suite('csv-first-row');

test('rejects a first row that may be a record, unless it is named as the header', async () => {
  for (const text of [
    '7,Ann,"2026-01-31 10:00:00"\n3,Bob,"2026-02-01 11:30:00"\n',
    'Ann\t\\N\t31.01.2026\nBob\t5\t01.02.2026\n',
    'Ann,31-JAN-26\nBob,01-FEB-26\n',
    'Ann;1,5\nBob;2\n',
    'Ann,20,1.5\nBob,19.5,2.5\n',
    '0.1,0.2,0.3\n0.4,0.5,0.6\n',
    'Tokyo,35.68,139.69\nOslo,59.91,10.75\n',
    'gull,1.5,2.5\ntern,2.5,3.5\ngull,1.5,2.0\n',
    'Ann,ann@example.com\nBob,bob@example.com\n',
    'Ann,https://example.com/a\nBob,https://example.com/b\n',
    `${'a'.repeat(32)},Ann\n${'b'.repeat(32)},Bob\n`,
    '1949-01,112\n1949-02,118\n',
    'the,2.5179324,1.29119,0.67111254\nand,1.9710809,2.31595,0.5838801\n',
    '1,Pen,9.5,2026-01-01\n2,Ink,10,2026-01-02\n',
    '1,n/d,2026-01-01\n2,10,2026-01-02\n',
    '1,Ann,2026-01-31\n',
    'Ann,2026-01-31\nBob,2026-01-31\n',
    '1|Ann\n2|Bob\n',
    '1,Ann\n5,Bob\n9,Cy\n',
    '101,Ann,34\n102,Bob,27\n',
    '1\n2\n3\n',
    '2026-01-31\n2026-02-01\n',
    'Ann,34\n',
    'Ann,$5\nBob,$12\n',
    'Ann,10:30\nBob,11:15\n',
    'Ann,+47 22 00\nBob,+1 555 0100\n',
    'Ann,NULL\nBob,5\n',
    'Ann,true\nBob,false\n',
    'A001,Ann\nA002,Bob\n',
    'Ann,admin\nBob,user\nCy,admin\n',
    '7,Ann,five\n3,Bob,5\n',
    '7,Ann,ann@example.com\n3,Bob,bob\n',
    'Ann,n/d,34,2.5\nBob,10,27,3.5\n',
    // These rows are headers, but a record can look the same.
    'country,2025,2026\nNorway,55,56\nPeru,341,344\n',
    'stock,0.25,0.5,0.75\nA,1.5,2.5,3.5\nB,0.5,0.6,0.7\n',
    'name,2026-01-01,2026-01-02\nAnn,2026-01-01,\nBob,,2026-01-02\n',
    'Name,Email,Post\nAnn,Email,Post\nBob,,\n',
    ',0.5\nA,1.5\nB,2.5\n',
    '0,1\n1,5\n2,7\n',
  ]) {
    await assertRejected(text, /^line 1: .* like a record.* --fields .* --header-line 1$/, NO_KEY);
    const { values } = await read(chunksOf(text), { ...NO_KEY, headerLine: 1 });
    assert.is(values.length, text.split('\n').length - 2, text);
  }
  await assertRejected('1,Ann\n2,Bob\n', /like a record/, { key: '1' });
  await assertRejected('1,Ann\n2,Bob\n', /like a record/, { ...NO_KEY, ...typed('number', '1') });
});

test('names a flag that imports every row of a table without a header', async () => {
  const rows = ['Ann,34', 'Bob,27', 'Cid,51'];
  const answers = {
    '--fields column1,column2': recordsOf('column1,column2', rows),
    '--header-line 1': recordsOf(rows[0], rows.slice(1)),
  };
  // The other flags do not confirm the header.
  for (const flags of ['', '--keep-first', '--skip-last 0'])
    await assertDoubt(rows.join('\n'), 1, answers, flags);
});

test('accepts a header that differs from its columns, or that a flag names', async () => {
  for (const text of [
    'name,city\nAnn,Oslo\nBob,Oslo\n',
    'id,2025,2026\n1,55,56\n2,341,344\n',
    'country,2026-01-31,2026-02-01\nNorway,5,6\nPeru,7,8\n',
    'name,2026-01,2026-02\nA,2026-01-05,2026-02-03\nB,2026-01-07,2026-02-09\n',
    'n,0.5\n1,1.5\n2,2.5\n',
    ',0,1\n0,a,b\n1,c,d\n',
    'n,active\n1,active\n2,inactive\n',
    'q1,q2\nyes,no\nno,no\n',
  ])
    assert.is((await read(chunksOf(text), NO_KEY)).values.length, 2, text);
  await assertValues('id,0.5\na,1.5\n', [{ id: 'a', 0.5: '1.5' }]);
  await assertValues('0,1\na,b\n', [{ 0: 'a', 1: 'b' }], { key: '0' });
});

test('--fields does not split a name or a step of a path that is in quotes', () => {
  for (const [text, names] of [
    ['id, "last, first" ,"a ""b"", c",', ['id', 'last, first', 'a "b", c', '']],
    ['"a.b",size."max.width"', ['"a.b"', 'size."max.width"']],
    ['size."w,h",at,"a,b"."c"', ['size."w,h"', 'at', '"a,b"."c"']],
    ['width 5",height 3"', ['width 5"', 'height 3"']],
    ['"a,b","c"', ['a,b', 'c']],
    ['"open,b', ['"open', 'b']],
  ] as const)
    assert.equal(fieldsOf(text), names);
});

test('names --fields wherever a missing header may be the cause', async () => {
  for (const text of ['a,a\nb,c\n', 'a,b\nc,d\na,b\n', '1,Ann,\n2,Bob,x\n3,Cy,y\n'])
    await assertRejected(text, /--fields/, NO_KEY);
  await assertRejected('1,Ann\n2,Bob\n', /no field "id".*--fields/);
});

test('reads every row as a record with --fields', async () => {
  for (const text of [
    '1,"Lee, Ann"\n2,\n',
    '\ufeff\r\n1\tLee, Ann\r\n2\t',
    '1|Lee, Ann\n2|\n',
    '1;Lee, Ann\n2;\n',
  ])
    for (const key of ['id', undefined]) await assertValues(text, VALUES, { ...FIELDS, key });
  await assertValues('1|a|\n', [{ id: '1', name: 'a' }], { fields: ['id', 'name', ''] });
  await assertValues('1,a;b;c\n', [{ id: '1', name: 'a;b;c' }], FIELDS);
  await assertValues('{"a":1}\t[b]\n', [{ id: '{"a":1}', name: '[b]' }], {
    ...FIELDS,
    delimiter: '\t',
  });
  await assertRejected('{"id":1,"name":"a"}\n', /--fields does not apply to JSON/, FIELDS);
  await assertValues('7\n', [{ id: 7 }], { fields: ['id'], ...typed('number', 'id') });
});

test('replaces the header with --fields and --header-line', async () => {
  const options = { ...FIELDS, headerLine: 2 };
  await assertValues('Title\nid,id\n1,"Lee, Ann"\n2,\n', VALUES, options);
});

test('reports rows that do not fit --fields', async () => {
  await assertRejected('1\ta\tb\n', /^line 1: the row has 3 cells, but --fields has 2/, FIELDS);
  await assertRejected('1\ta\n2\tb\n', /has 2 cells, but --fields has 1/, { fields: ['id'] });
  await assertRejected('ID,Name\n1,a\n', /^line 1: .*repeats --fields.*--header-line/, FIELDS);
  await assertRejected('No,Name\n1,a\n', /^line 1: .*--skip-first 1/, FIELDS);
});

test('names 100,000 unnamed columns, with one note', async () => {
  const text = `id,column3${','.repeat(100_000)}\n1,a${',x'.repeat(100_000)}\n`;
  const { values, notes } = await read(chunksOf(text));
  assert.equal([values[0].column3, values[0].column3_, values[0].column100002], ['a', 'x', 'x']);
  assert.is(notes.length, 1);
});

test.run();
