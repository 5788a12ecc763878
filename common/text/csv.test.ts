import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { CsvWriter } from './csv.ts';

const test = suite('csv');
const FORMULAS = [
  '=1+1',
  '+1',
  '-1',
  '@SUM(A1)',
  ' =1',
  '\u00a0+1',
  '＝1',
  '＋1',
  '－1',
  '＠a',
  "'=1",
];

test('quotes the cells that a reader would split', () => {
  const rows = [['a', 'b,c', 'say "x"', 'a\nb', 'a;=1', 'a\t=1', undefined, 1.5, NaN], ['']];
  const csv = new CsvWriter();
  assert.is(csv.format(rows), 'a,"b,c","say ""x""","a\nb","a;=1","a\t=1",,1.5,\r\n""\r\n');
  assert.is(csv.note, undefined);
});

test('escapes text that a spreadsheet would run, but no number', () => {
  const csv = new CsvWriter();
  assert.is(csv.format([[-1, { written: '-0' }, "'a", 'a=1']]), "-1,-0,'a,a=1\r\n");
  assert.is(csv.note, undefined);
  for (const text of FORMULAS) assert.is(csv.format([[text]]), `'${text}\r\n`);
  for (const text of ['\ta', '\ra', '\na']) assert.is(csv.format([[text]]), `"'${text}"\r\n`);
  for (const text of ['\0a', '\0=1', '\0\0+1', ' \0 @a'])
    assert.is(csv.format([[text]]), `'${text}\r\n`);
  assert.match(csv.note ?? '', '--no-escape-formulas');
});

test('writes exact text on request', () => {
  const csv = new CsvWriter(false);
  assert.is(csv.format([FORMULAS]), `${FORMULAS.join()}\r\n`);
  assert.is(csv.note, undefined);
});

test.run();
