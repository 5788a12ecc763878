/** Tests the rows at the ends of a table that may not be records, and the flags that settle them. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  assertDoubt,
  assertRejected,
  assertValues,
  chunksOf,
  optionsOf,
  read,
  recordsOf,
} from '../testing/record-readers.ts';

const HEADER = 'id,city,kg';
const ROWS = ['a,Oslo,10', 'b,Rome,2.5e-3', 'c,Lima,30'];
const csvOf = (...rows: string[]): string => `${[HEADER, ...rows].join('\n')}\n`;
const valuesOf = (...rows: string[]): unknown[] => recordsOf(HEADER, rows);

const test = suite('csv-end-rows');

test('stops at a first row that may have units or a title', async () => {
  const units = ['g', '$', '%', '(m2)', '°C', '[-]', '-'].map((unit) => `,,${unit}`);
  for (const row of [...units, 'unit,text,g', '--,----,--', 'Europe,,'])
    for (const flags of ['--key id', '', '--header-line 1']) {
      const answers = {
        '--skip-first 1': valuesOf(...ROWS),
        '--keep-first': valuesOf(row, ...ROWS),
      };
      await assertDoubt(csvOf(row, ...ROWS), 2, answers, flags);
    }
});

test('accepts a first record with a missing or qualified number', async () => {
  for (const row of [
    'z,Bern,',
    'z,Bern,-',
    'z,Bern,NA',
    'z,Bern,<5',
    'z,Bern,$5',
    'z,Bern,５',
    'z,,7',
  ])
    for (const key of ['id', undefined])
      await assertValues(csvOf(row, ...ROWS), valuesOf(row, ...ROWS), { key });
  const values = [{ id: 'z', city: 'Bern', kg: null }, ...valuesOf(...ROWS)];
  await assertValues(csvOf('z,Bern,lost', ...ROWS), values, { null: ['lost'] });
});

test('finds units below a long title, before a type fails, and below skipped rows', async () => {
  const text = `${'Title\n'.repeat(48)}${csvOf(',,kg', ...ROWS)}`;
  await assertDoubt(text, 50, { '--skip-first 1': valuesOf(...ROWS) });
  const typed = [1, 2].map((kg) => ({ id: 'a', city: 'b', kg }));
  const flags = '--key id --type kg=number';
  await assertDoubt(csvOf(',,kg', 'a,b,1', 'a,b,2'), 2, { '--skip-first 1': typed }, flags);
  const answers = {
    '--skip-first 2': valuesOf(...ROWS),
    '--keep-first': valuesOf(',,kg', ...ROWS),
  };
  await assertDoubt(csvOf(',,net', '', ',,kg', ...ROWS), 4, answers, '--key id --skip-first 1');
});

test('stops at a first record that may be the header', async () => {
  await assertDoubt('Sorted by,id\nid,name\nx,a\n', 2, {
    '--header-line 2': [{ id: 'x', name: 'a' }],
    '--skip-first 1': [{ 'Sorted by': 'x', id: 'a' }],
    '--keep-first': recordsOf('Sorted by,id', ['id,name', 'x,a']),
  });
  const answers = { '--header-line 2': [{ name: 'lamp', price: '5' }] };
  await assertDoubt('Prices, 2026\nname,price\nlamp,5\n', 2, answers, '');
  for (const row of ['No,Place,kg', 'No,Place,Mass', 'Report,,']) {
    const both = { '--skip-first 1': valuesOf(...ROWS), '--keep-first': valuesOf(row, ...ROWS) };
    await assertDoubt([row, ...ROWS].join('\n'), 1, both, `--fields ${HEADER}`);
  }
});

test('stops at totals, also if other totals or notes follow them', async () => {
  for (const last of [
    ['Total,,40'],
    [',TOTALS:,40'],
    ['Sum,,40'],
    ['Subtotal,,40', 'Grand total,,40'],
    ['Total,,40', 'Source: our scales,,', 'Provisional,,'],
  ])
    for (const flags of ['--key id', '']) {
      const answers = {
        [`--skip-last ${last.length}`]: valuesOf(...ROWS),
        '--keep-last': valuesOf(...ROWS, ...last),
      };
      await assertDoubt(csvOf(...ROWS, ...last, ',,', ''), 5, answers, flags);
    }
  const text = csvOf(...ROWS, 'Total,,40', 'End');
  await assertDoubt(text, 5, { '--skip-last 2': valuesOf(...ROWS) }, '--skip-last 1');
});

test('accepts a record that resembles totals if another record follows it', async () => {
  const many = Array.from({ length: 60 }, (_, i) => `r${i},Oslo,${i}`);
  for (const rows of [
    [...many, 'Total,,5', 'Totally,,5'],
    [...many, 'Sum 41,,5'],
  ])
    await assertValues(csvOf(...rows), valuesOf(...rows));
  await assertValues('id\nTotal\nword\n', [{ id: 'Total' }, { id: 'word' }]);
});

test('names --skip-last if the last rows are invalid as records', async () => {
  const answer = (rows: number) => ({ [`--skip-last ${rows}`]: [{ id: 1, v: '5' }] });
  const flags = '--key id --type id=number';
  await assertDoubt('id,v\n1,5\nTotal,5', 3, answer(1), flags);
  await assertDoubt('id,v\n1,5\nTotal: 5\nEnd', 3, answer(2), flags);
  await assertRejected('id,v\n1,5\nTotal,5\n2,5', /^line 3: .*row of totals/, optionsOf(flags));
  await assertRejected('id,v\n1,5\n```', /^line 3: .*row="```".*--skip-last/);
});

test('finds units in a short table that ends with other text', async () => {
  const answers = { '--skip-first 1': recordsOf('id,v', ['1,5', '2,6']) };
  for (const [units, last] of [
    ['x,kg', 'Source,scales'],
    ['year,', 'Total,11'],
  ])
    await assertDoubt(`id,v\n${units}\n1,5\n2,6\n${last}\n`, 2, answers, '--key id --skip-last 1');
});

test('skips rows of any width, wherever the chunks end, and reports them', async () => {
  const rows = Array.from({ length: 200 }, (_, i) => `r${i},Oslo,${i}`);
  const text = csvOf('x', '', '"y\ny",,,,', ...rows, 'z', '', 'End');
  const options = optionsOf('--key id --skip-first 2 --skip-last 2');
  await assertValues(text, valuesOf(...rows), options);
  assert.equal((await read(chunksOf(text), options)).notes, [
    String.raw`skipped 2 rows from line 2: "x\ny\ny,,,,"`,
    String.raw`skipped 2 rows from line 206: "z\nEnd"`,
  ]);
  await assertValues(text, valuesOf(rows[100]), { skipFirst: 102, skipLast: 101 });
  await assertValues(csvOf('Total,,0'), [], { skipLast: 1 });
  for (const flag of ['--skip-first', '--skip-last'])
    await assertRejected('{"id":1}', /does not apply to JSON/, optionsOf(`${flag} 1`));
});

test.run();
