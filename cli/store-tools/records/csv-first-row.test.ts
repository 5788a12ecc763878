/** Tests tables without a header, and `--fields`. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { assertRejected, assertValues, chunksOf, read, typed } from '../testing/record-readers.ts';
import { fieldsOf } from './record-flags.ts';

const NO_KEY = { key: undefined };
const FIELDS = { fields: ['id', 'name'] };
const VALUES = [
  { id: '1', name: 'Lee, Ann' },
  { id: '2', name: '' },
];

const test = suite('csv-first-row');

test('rejects a first row that is evidently a record, unless it is named as the header', async () => {
  for (const text of [
    '7,Ann,"2026-01-31 10:00:00"\n3,Bob,"2026-02-01 11:30:00"\n',
    'Ann\t\\N\t31.01.2026\nBob\t5\t01.02.2026\n',
    'Ann,31-JAN-26\nBob,01-FEB-26\n',
    'Ann;1,5\nBob;2,25\n',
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
  ]) {
    await assertRejected(text, /^line 1: .* like a record.* --fields .* --header-line 1$/, NO_KEY);
    const { values } = await read(chunksOf(text), { ...NO_KEY, headerLine: 1 });
    assert.is(values.length, text.split('\n').length - 2, text);
  }
  await assertRejected('1,Ann\n2,Bob\n', /like a record/, { key: '1' });
  await assertRejected('1,Ann\n2,Bob\n', /like a record/, { ...NO_KEY, ...typed('number', '1') });
});

test('accepts a header that has numbers or dates', async () => {
  for (const text of [
    'country,2025,2026\nNorway,55,56\nPeru,341,344\n',
    'country,2026-01-31,2026-02-01\nNorway,5,6\nPeru,7,8\n',
    'size,0.5,1.5\nS,3,4\nM,5,6\n',
    'stock,0.25,0.5,0.75\nA,1.5,2.5,3.5\nB,0.5,0.6,0.7\n',
    'model,0.1,0.01,0.001\nA,0.91,0.93,0.92\nB,0.81,0.85,0.8\n',
    'term,2.5,97.5\nA,0.1,0.4\nB,0.2,0.9\n',
    'sample,400.25,401.75,403.25,class\nA,0.1,0.2,0.3,x\nB,0.1,0.2,0.3,y\n',
    'model,0.5\nA,0.91\nB,0.85\n',
    'test,3.9,3.10,3.11\nA,1.2,1.1,0.9\nB,2.2,2.1,1.9\n',
    'name,2026-01,2026-02\nA,2026-01-05,2026-02-03\nB,2026-01-07,2026-02-09\n',
    'player,Ann,Bob,Cy\nA,Bob,Ann,Cy\nB,Ann,Bob,Ann\n',
    'n,0.5\n1,1.5\n2,2.5\n',
    ',0.5\nA,1.5\nB,2.5\n',
    '0,1\n1,5\n2,7\n',
    '1,2,3\n5,6,7\n9,10,11\n',
    '0\n1\n2\n',
    'status,active\nA,active\nB,inactive\n',
  ])
    assert.is((await read(chunksOf(text), NO_KEY)).values.length, 2, text);
  await assertValues('id,0.5\na,1.5\n', [{ id: 'a', 0.5: '1.5' }]);
  await assertValues('0,1\n1,a\n', [{ 0: '1', 1: 'a' }], { key: '0' });
});

test('takes a row of words that recur below it for the header, with a note', async () => {
  for (const [text, options] of [
    ['Name,Email,Phone,Post\nAnn,Email,,Post\nBob,,Phone,\n', NO_KEY],
    ['id,English,Deutsch,Norsk\nyes,yes,ja,ja\nlanguage,English,Deutsch,Norsk\n', NO_KEY],
    ['name,2026-01-01,2026-01-02\nAnn,2026-01-01,\nBob,,2026-01-02\n', NO_KEY],
    ['a@example.com,b@example.com\na@example.com,\n,b@example.com\n', NO_KEY],
    ['Ann,admin,yes,Oslo\nBob,admin,no,Oslo\nCy,user,yes,Rome\n', NO_KEY],
    ['7,admin,yes,Oslo\n3,admin,no,Oslo\n5,user,yes,Rome\n', { key: '7' }],
  ] as const) {
    const { values, notes } = await read(chunksOf(text), options);
    assert.is(values.length, 2, text);
    assert.match(notes.join(), /line 1 is the header.*--fields/);
  }
});

test('notes a second delimiter that fits equally well', async () => {
  for (const [text, options, delimiters] of [
    ['1,text/html;q=1\n2,text/plain;q=2\n', FIELDS, '";", but ","'],
    ['1;2,5\n', FIELDS, '";", but ","'],
    ['1,a|b\n2,c|d\n', FIELDS, '",", but "|"'],
    ['no;kg,net\nx;2,5\n', NO_KEY, '";", but ","'],
    ['1,text/html;q=1\n2,text/plain\n', FIELDS, undefined],
    ['1,a;b;c\n', FIELDS, undefined],
    ['1,text/html;q=1\n', { ...FIELDS, delimiter: ',' }, undefined],
  ] as const) {
    const { notes } = await read(chunksOf(text), options);
    assert.is(/split at (.*) fits .*--delimiter/.exec(notes.join('\n'))?.[1], delimiters, text);
  }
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
  assert.match((await read(chunksOf('Ann,Oslo\nBob,Rome\n'), NO_KEY)).notes.join(), '--fields');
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

test('notes a first record that may be a title, a header or a row of units', async () => {
  for (const [first, count] of Object.entries({
    'Report,,': 1,
    'No,Who,Kg': 1,
    ',,kg': 1,
    '0,x,NA': 0,
  })) {
    const { notes } = await read(chunksOf(`${first}\n1,a,5\n2,b,6\n`), {
      fields: ['id', 'v', 'w'],
    });
    assert.is(
      notes.filter((note) => note.startsWith('line 1 becomes a record')).length,
      count,
      first,
    );
  }
});

test('replaces the header with --fields and --header-line', async () => {
  const options = { ...FIELDS, headerLine: 2 };
  await assertValues('Title\nid,id\n1,"Lee, Ann"\n2,\n', VALUES, options);
});

test('reports rows that do not fit --fields', async () => {
  await assertRejected('1\ta\tb\n', /^line 1: the row has 3 cells, but --fields has 2/, FIELDS);
  await assertRejected('1\ta\n2\tb\n', /has 2 cells, but --fields has 1/, { fields: ['id'] });
  await assertRejected('ID,Name\n1,a\n', /^line 1: .*repeats --fields.*--header-line/, FIELDS);
  assert.match((await read(chunksOf('No,Name\n1,a\n'), FIELDS)).notes.join(), '--header-line');
});

test('names 100,000 unnamed columns, with one note', async () => {
  const text = `id,column3${','.repeat(100_000)}\n1,a${',x'.repeat(100_000)}\n`;
  const { values, notes } = await read(chunksOf(text));
  assert.equal([values[0].column3, values[0].column3_, values[0].column100002], ['a', 'x', 'x']);
  assert.is(notes.length, 1);
});

test.run();
