/** Tests the readers of CSV and JSON without a store. */
import { deepStrictEqual } from 'node:assert';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { checkRandom } from '../../../tango-objects/testing/support/any-store.ts';
import {
  assertRejected,
  assertValues,
  CHUNK_BYTES,
  chunksOf,
  type Input,
  type Options,
  read,
  typed,
} from '../testing/record-readers.ts';
import { type FieldType, RECORD_BYTES_MAX } from './record.ts';

const THIS_TEST = 'cli/store-tools/records/read-records';

const utf16 = (text: string) => Buffer.from(text, 'utf16le');
const windows1252 = (text: string) => Buffer.from(text.replace('€', '\x80'), 'latin1');

const VALUES = [
  { id: '007', name: 'Zoë', price: '5 €' },
  { id: '8', name: 'Bo', price: '' },
];
const CSV = 'id,name,price\n007,Zoë,5 €\n8,Bo,\n';
const JSON_LINES = VALUES.map((value) => `${JSON.stringify(value)}\n`).join('');

const test = suite('read-records');

for (const [format, text] of Object.entries({
  CSV,
  TSV: CSV.replaceAll(',', '\t'),
  'JSON Lines': JSON_LINES,
  'a JSON array': `${JSON.stringify(VALUES, undefined, 2)}\n`,
})) {
  test(`reads ${format} in any encoding and with any line breaks`, async () => {
    const marked = `\ufeff${text}`;
    const breaks = ['\r\n', '\r', '\r\r\n', '\n \n'].map((end) => text.replaceAll('\n', end));
    const wide = [text, marked].flatMap((one) => [utf16(one), utf16(one).swap16()]);
    for (const input of [text, marked, text.slice(0, -1), gzipSync(text), ...breaks, ...wide])
      await assertValues(input, VALUES);
    for (const input of [windows1252(text), marked])
      await assertValues(input, VALUES, { encoding: 'windows-1252' });
    const line = text.slice(0, text.indexOf('ë')).split('\n').length;
    await assertRejected(windows1252(text), new RegExp(`^line ${line}: .*--encoding windows-1252`));
  });
}

const SAVED: Record<string, readonly [string, Options?]> = {
  semicolons: [CSV.replaceAll(',', ';')],
  'a sep line': [`sep=;\n${CSV.replaceAll(',', ';')}`],
  'another delimiter': [CSV.replaceAll(',', ':'), { delimiter: ':' }],
  'rows of empty cells': [`,,\n${CSV},,\n , ,\n`],
  'a title': [`Prices, 2026\n\n${CSV}`],
  'a padded title': [`Prices,,\n,,\n${CSV}`],
  'a title with a stray quote': [`"Best prices\n${CSV}`],
  'a title that equals the key': [`ID\n${CSV.replaceAll(',', ';')}`],
  'a title in brackets': [`[draft]\n${CSV}`, { file: 'a.csv' }],
  'a wide title': [`a,b,c,d\n${CSV}`, { headerLine: 2 }],
  'another spelling of the key': [CSV.replace('id,', ' I D , ')],
  'unused columns': [CSV.replaceAll('\n', ',,\n')],
  'spaces after the delimiters': [CSV.replaceAll(',', ', '), { trim: true }],
};
for (const [name, [input, options]] of Object.entries(SAVED))
  test(`reads CSV with ${name}`, async () => {
    const keys = ['id', 'name,id', ...(input.includes('I D') ? [] : [undefined])];
    for (const key of keys) await assertValues(input, VALUES, { ...options, key });
  });

const REJECTED: Record<string, readonly [Input, RegExp, Options?]> = {
  'an empty input': [' \n', /is empty/],
  'a workbook': ['PK\x03\x04', /workbook/],
  bzip2: ['BZh91AY&SY', /compressed, but not with gzip/],
  xz: [Buffer.from('fd377a585a000004', 'hex'), /compressed, but not with gzip/],
  'a database': ['SQLite format 3\0\x10\0', /an SQLite database/],
  'UTF-32': [Buffer.from('fffe000069000000', 'hex'), /UTF-32/],
  'a truncated character': [Buffer.from('id\nä').subarray(0, -1), /^line 2: .*not valid UTF-8/],
  'a truncated gzip stream': [gzipSync(CSV).subarray(0, -4), /truncated: [^;]*$/],
  'an unknown key': [
    `Title\n${CSV}`,
    /^line 2: .*"id", "name", "price"; did you mean "name"/,
    { key: 'nmae' },
  ],
  'a key that is only a value': [CSV, /^line 1: the header has no field "Zoë"/, { key: 'Zoë' }],
  'an ambiguous key': ['ID,Id\n1,2', /no field "id"/],
  'an unknown typed column': [CSV, /no field "v" for --type: the fields/, typed('number')],
  'two spellings of one column': [CSV, /as "id" and as "ID"/, typed('number', 'ID')],
  'a header line beyond the end': [CSV, /no header at or after line 9/, { headerLine: 9 }],
  'a repeated column': ['id,a, a\n', /^line 1: .*"a" twice/],
  'a repeated header': [`${CSV}\ufeff${CSV}`, /^line 4: the row repeats the header/],
  'a short row': [
    'id,a\r\n1,"x\r\ny"\r\n\r\n2',
    /^line 5: the row has 1 cell, but the header has 2/,
  ],
  'a long row': ['id,a\n1,x,\n', /^line 2: the row has 3 cells/],
  'an unclosed quote': ['id,a\n1,"x\n2,y\n', /^line 2: a quoted cell is not closed;/],
  'a quote that a later cell closes': [
    'id,a\n1,"x\n2,"y"\n',
    /^line 2: a quoted cell is not closed/,
  ],
  'a truncated JSON line': ['{"id":1}\n{"id":2\n{"id":3}', /^line 2: invalid JSON: .* on line 3/],
  'a truncated record': ['[{"id":1},\n{"id":\n2', /^line 2: the input ends inside this record/],
  'a truncated array': ['[{"id":1}', /ends inside the array/],
  'a trailing comma': ['[{"id":1},\n]', /^line 2: .*trailing comma/],
  'text after the records': [
    '{"id":1}\ntotal\n{"id":2}',
    /^line 2: a record must be a JSON object/,
  ],
  'an unclosed quote in the header': ['id,"n\n1,a\n', /^line 1: a quoted cell is not closed/],
  'a second, wider header': ['id,a\n1,a\nid,a,b\n3,c,4\n', /^line 3: the row has 3 cells/],
  'a repeated header in quotes': ['"id","n"\n1,a\n\ufeff"ID","N"\n', /^line 3: the row repeats/],
  'a key that is part of a value': ['a,b\n1,en|id|fr\n', /^line 1: .*fields are "a", "b"/],
  'a space before a quote': ['id,a\n1, "b,c"', /remove the space/],
  'a record that is not an object': [
    '[{"id":1},[2]]',
    /^line 1, record 2: .*must be a JSON object/,
  ],
  'a repeated property': ['{"id":1,"a":{"b":1,"b":2}}', /"b" occurs twice/],
  'an inexact integer': ['{"id":1}\n{"id":2,"a":[9007199254740993]}', /^line 2: .*--big-integers/],
  'an inexact integer that prints unchanged': ['{"id":1234567890123456800}', /cannot represent/],
  'an inexact integer with a fraction': ['{"id":9007199254740993.0}', /cannot represent/],
  'an overflow': ['{"id":1e400}', /cannot represent/],
  'an underflow': ['{"id":1e-400}', /cannot represent/],
  'records inside an object': ['{"users":[{"id":1}]}', /use --records users$/],
  'an export': ['{"tangolog":2}', /without --map/],
  'an unknown typed property': [JSON_LINES, /no record has the field "v"/, typed('date')],
};
for (const [name, [input, message, options]] of Object.entries(REJECTED))
  test(`rejects ${name}`, () => assertRejected(input, message, options));

test('names the words that Python writes for numbers that are not finite', async () => {
  for (const word of ['NaN', 'Infinity', '-Infinity']) {
    const { message } = await errorOf(() => read(chunksOf(`{"id":1,"v":${word}}\n{"id":2}\n`)));
    assert.match(message, `JSON has no ${word.replace('-', '')}, so write null`);
  }
});

test('rejects HTML and XML, but not a table with angle brackets', async () => {
  const NO_KEY = { key: undefined };
  for (const text of [
    '\n<!doctype html>\n<title>Sign in',
    '<html lang="en">\nx',
    '<?xml version="1.0"?>\n<a/>',
    '<h1>Not Found</h1>',
    '<!-- note -->\r\n\t<users>\n<user>Ann</user>\n</users>',
    '<Error><Code>AccessDenied</Code></Error>',
  ])
    for (const options of [{}, NO_KEY, { fields: ['id'] }])
      await assertRejected(text, /HTML or XML/, options);
  for (const text of ['<DATE>,<OPEN>\na,b', '<A>\t<B>\na\t<i>b</i>', '<b>A</b>,B\na,b', '<a>\n<b>'])
    assert.is((await read(chunksOf(text), NO_KEY)).values.length, 1, text);
  await assertValues('<html>\na', [{ '<html>': 'a' }], { ...NO_KEY, headerLine: 1 });
});

test('stores the characters of a legacy encoding, or rejects the file', async () => {
  const fileOf = (hex: string) => Buffer.concat([Buffer.from('id\na\n'), Buffer.from(hex, 'hex')]);
  for (const [encoding, hex, id] of [
    ['euc-kr', 'bcadbfef', '서울'],
    ['big5', 'adbbb4e4', '香港'],
    ['gbk', 'd6d0a2e3', '中€'],
  ])
    await assertValues(fileOf(hex), [{ id: 'a' }, { id }], { encoding });
  // A later version of Node may decode these characters. The last two are invalid.
  for (const [encoding, hex, id] of [
    ['euc-kr', '8c63', '똠'],
    ['big5', '9def', '嘅'],
    ['shift_jis', '7f', '\x7f'],
    ['euc-jp', '8140'],
    ['windows-874', 'db'],
  ]) {
    const result = await read(chunksOf(fileOf(hex)), { encoding }).catch((error: Error) => error);
    if (result instanceof Error) assert.match(result.message, /^line 3: .*save the file as UTF-8/);
    else assert.is(result.values[1].id, id);
  }
});

test('notes what it has skipped, renamed or left unchanged', async () => {
  const { values, notes } = await read(chunksOf('Title\n,ID\n0, a\n'));
  deepStrictEqual(values, [{ column1: '0', id: ' a' }]);
  assert.match(notes.join('\n'), /^skipped 1 line .*\n.*"ID" becomes.*\n.*--trim.*\n.*"column1"$/);
});

test('does not mistake a record that contains the name of the key for the header', async () => {
  for (const text of [
    'id\tcols\n1\tname,id,age\n2\ta,b,c\n',
    'id,tags\n1,a\n2,en|id|fr\n',
    'id,name,\nID,indonesia,big\nFR,france,\n',
    'id\n1\nen|id\n',
  ]) {
    const { records } = await read(chunksOf(text), { keepFirst: text.includes('ID') });
    assert.equal(
      records.map(({ line }) => line),
      [2, 3],
      text,
    );
  }
});

test('finds the header and the delimiter without a key', async () => {
  for (const [text, names, count] of [
    ['kind\ngull\ngull\n', ['kind'], 2],
    ['note\na\nb;c\nd;e\nf\ng|h\n', ['note'], 5],
    ['a;b\n1,5;2,5\n3,5;4,5\n', ['a', 'b'], 2],
    ['name;price, EUR\nx;1,5\ny;2\n', ['name', 'price, EUR'], 2],
    ['a,tags\n1,x|y|z\n2,x|y|z\n', ['a', 'tags'], 2],
    ['"a,b";"c"\n"1,2";"3"\n', ['a,b', 'c'], 1],
    ['a,b,c\n1,,\n2,x,\n3,x,\n', ['a', 'b', 'c'], 3],
    ['a,b\n\nx,y\n\nz,w\n', ['a', 'b'], 2],
    ['a|b, c|d\n1|x, y|2\n', ['a', 'b, c', 'd'], 1],
    ['Staff\nname,city\nAnn,Rome\n', ['name', 'city'], 1],
    ['a,b\nx,<5\ny,6\n', ['a', 'b'], 2],
    ['a,b\nx,NA\ny,1\n', ['a', 'b'], 2],
    ['One\nTwo\nThree\na\tb\n1\t2\n', ['a', 'b'], 1],
    ['Source,WDI,\n\nUpdated,today,\n\nland,code,x\na,b,1\nc,d,2\n', ['land', 'code', 'x'], 2],
    [`a,code\n1,"${'x;y,z,w\n'.repeat(80)}"\n`, ['a', 'code'], 1],
  ] as const) {
    const { values, notes } = await read(chunksOf(text), { key: undefined });
    assert.equal([Object.keys(values[0]), values.length], [names, count], text);
    assert.match(notes.join(), `the fields are "${names[0]}"`);
  }
});

test('asks for --header-line if a title has the shape of a header', async () => {
  for (const text of [
    'Staff, north\n\nname,city\nAnn,Rome\n',
    'Report,2026,\nname,a,b\nx,y,z\nx,y,z\n',
    'a,b\n1,2,3\n4,5,6\n',
    'name\nAlice\nSmith, John\nDoe, Jane\n',
    'genres\nAction|Drama\nComedy|Drama\n',
    'a,b\nx,1\n\nc,d,e\nx,1,2\ny,2,3\n',
    'x\n"a"\t1\n"b"\t2\n',
    'Sales, 2026\n\nregion,2025\nA,1\nB,2\n',
    'Exported,today,\nname,city,x\nA,Oslo,\nB,Rome,\n',
    'Report\n\nname\nA\nB\n',
    'price\n1,5\n2,5\n',
    'a,b\n1,x;y\n2,x;y\nz;w\n',
  ])
    await assertRejected(text, /^line 1: .*--header-line 1 .*--header-line [2-4] /, {
      key: undefined,
    });
  for (const text of ['Prices, 2026\nname,price\nlamp,5\n', 'Sales, 2026\nname,n\nA,1\nC,\n'])
    await assertRejected(text, /^line 2: .*use --header-line 2 .*--keep-first/, { key: undefined });
  const options = { key: undefined, headerLine: 2 };
  await assertValues('Prices, 2026\nname;v\nx;1,5\n', [{ name: 'x', v: '1,5' }], options);
  await assertValues('A, B\nname,v\nx,1\n', [{ name: 'x', v: 1 }], {
    ...options,
    ...typed('number'),
  });
});

test('reads a single column whose name contains a comma', async () => {
  for (const header of ['a,b', '"a,b"'])
    await assertValues(`${header}\n"x,y"\n`, [{ 'a,b': 'x,y' }], { key: 'a,b' });
});

test('accepts a column without a name as the key', () =>
  assertValues(',n\n0,"a" ', [{ column1: '0', n: 'a' }], { key: 'column1' }));

test('treats a quote as text inside a cell, and everywhere with --no-quotes', async () => {
  await assertValues('id\tv\n1\t5" disk', [{ id: '1', v: '5" disk' }]);
  await assertValues('id\tv\n1\t"Al" Y\n', [{ id: '1', v: '"Al" Y' }], { quotes: false });
});

test('converts typed cells, and rejects ambiguous text', async () => {
  const cases: Record<FieldType, readonly [Record<string, unknown>, string[]]> = {
    string: [{ '007': '007', '': '' }, []],
    number: [
      { ' 007 ': 7, '-.5e1': -5, '': null },
      ['0x10', '1,5', '1.234', 'NaN', '9007199254740993'],
    ],
    bigint: [{ '9007199254740993': 9007199254740993n }, ['1.5', '0b1']],
    boolean: [{ TRUE: true, no: false }, ['2']],
    date: [
      { '1970-01-02': new Date(86_400_000), '1970-01-01 01:00+01': new Date(0) },
      ['01/02/2026', '2026-02-30', '2026-01-31T12:00'],
    ],
    json: [{ '[1,{"a":null}]': [1, { a: null }], 5: 5 }, ['[1', '1 2', '[9007199254740993]']],
    // temporal-values.test.ts has the valid text of these types.
    instant: [{ '': null }, ['2026-01-31', '2026-01-31 12:00', '1769860800']],
    'plain-date': [{}, ['2026-01-31T12:00', '2026-02-30']],
    'plain-time': [{}, ['12:00Z', '24:00']],
    'plain-date-time': [{}, ['2026-01-31T12:00+01:00']],
    'zoned-date-time': [{}, ['2026-01-31T12:00Z', '2026-07-01T12:00+01:00[Europe/Oslo]']],
    duration: [{}, ['90', 'P']],
  };
  for (const [type, [valid, invalid]] of Object.entries(cases)) {
    const options = typed(type as FieldType);
    for (const [text, v] of Object.entries(valid))
      await assertValues(`id;v\n1;${text}`, [{ id: '1', v }], options);
    for (const text of invalid)
      await assertRejected(`id;v\n1;${text}`, /^line 2: the field "v" cannot be read/, options);
  }
  for (const decimal of ['.', ','] as const)
    await assertValues(`id;v\n1;1${decimal}234`, [{ id: '1', v: 1.234 }], {
      ...typed('number'),
      decimal,
    });
});

test('preserves large JSON integers', async () => {
  const text = '{"id":1,"v":[-9007199254740993]}';
  await assertValues(text, [{ id: 1, v: ['-9007199254740993'] }], { bigIntegers: 'string' });
  const options: Options = { ...typed('bigint', 'id'), bigIntegers: 'bigint' };
  await assertValues(text, [{ id: 1n, v: [-9007199254740993n] }], options);
  for (const id of ['9007199254740993', '1.10', '1e23'])
    await assertValues(`{"id":${id},"v":{"id":1}}`, [{ id, v: { id: 1 } }], typed('string', 'id'));
});

test('stops reading at a record above the limit', async () => {
  for (const [start, filler] of [
    ['id,v\n1,"', 'one of the many rows, which follow the quote\n'],
    ['id,v\n1,', '€'],
    ['{"id":1}\n{"id":"', 'x'],
  ]) {
    let bytes = 0;
    const endless = async function* () {
      yield Buffer.from(start);
      const chunk = Buffer.from(filler.repeat(CHUNK_BYTES / filler.length));
      for (; bytes < 8 * RECORD_BYTES_MAX; bytes += chunk.length) yield chunk;
    };
    const { code, message } = await errorOf(() => read(endless()));
    assert.match(`${code} ${message}`, /^ERR_ENTRY_TOO_LARGE line 2: .* 8MiB/);
    assert.ok(bytes <= 2 * RECORD_BYTES_MAX, `read ${bytes} bytes`);
  }
});

test('accepts a record of exactly the limit', async () => {
  const csv = (bytes: number) => `id\n${'x'.repeat(bytes)}\r\ny`;
  const json = (bytes: number) => `[{"id":1}, {"id":"${'x'.repeat(bytes - 9)}"}]`;
  for (const textOf of [csv, json]) {
    assert.is((await read(chunksOf(textOf(RECORD_BYTES_MAX)))).values.length, 2);
    const error = await errorOf(() => read(chunksOf(textOf(RECORD_BYTES_MAX + 1))));
    assert.is(error.code, 'ERR_ENTRY_TOO_LARGE');
  }
});

const anyText = fc.string({ unit: fc.constantFrom(...'a ,;\t"\r\n\\{}\ufeffé😀'), maxLength: 5 });
const anyBreak = fc.constantFrom('\n', '\r\n', '\r');
const anySize = fc.integer({ min: 1, max: 40 });
const RUNS = { short: 30, long: 3000 };
const linesIn = (text: string) => text.split(/\r\n|\r|\n/).length;

test('reads random CSV with the right cells and lines, wherever the chunks end', () => {
  const anyRows = fc.array(fc.tuple(anyText, anyText, anyBreak), { minLength: 80 });
  const inputs = fc.tuple(anyRows, fc.constantFrom(...',;\t'), anySize);
  return checkRandom(THIS_TEST, inputs, RUNS, async ([rows, delimiter, size]) => {
    const quote = (cell: string) =>
      /^"|[\r\n]/.test(cell) || cell.includes(delimiter) ? `"${cell.replaceAll('"', '""')}"` : cell;
    let text = `${['a', 'id', 'b'].join(delimiter)}\n`;
    const expected = rows.map(([a, b, end], index) => {
      const record = { line: linesIn(text), fields: { a, id: `${index}`, b } };
      text += Object.values(record.fields).map(quote).join(delimiter) + end;
      return record;
    });
    const asWritten = { keepBackslashes: true, keepFirst: true, quotes: true };
    deepStrictEqual((await read(chunksOf(text, size), asWritten)).records, expected);
  });
});

test('reads random JSON like JSON.parse, wherever the chunks end', () => {
  const anyRows = fc.array(fc.tuple(anyText, fc.jsonValue(), fc.nat(1), anyBreak), {
    minLength: 1,
  });
  return checkRandom(
    THIS_TEST,
    fc.tuple(anyRows, fc.boolean(), anySize),
    RUNS,
    async ([rows, isArray, size]) => {
      // JSON.stringify() writes such numbers as integers that they do not equal.
      const exact = (_: string, v: unknown) =>
        typeof v === 'number' && Math.abs(v) >= 2 ** 53 && Math.abs(v) < 1e21 ? 0 : v;
      let text = isArray ? '[' : '';
      const expected = rows.map(([id, $Date, indent, end], index) => {
        const json = JSON.stringify({ id, $Date }, exact, indent);
        const line = linesIn(text);
        text += (isArray && index > 0 ? ',' : '') + json + end;
        return { line, fields: JSON.parse(json) };
      });
      deepStrictEqual((await read(chunksOf(text + (isArray ? ']' : ''), size))).records, expected);
    },
  );
});

test.run();
