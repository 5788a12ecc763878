/**
 * Tests `tangolog export --map`, and that `import --exported` reads its files back. The command calls
 * setFlagsFromString(), so the runner gives this file its own process.
 */
import { deepStrictEqual } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { amount, onlyIf, seedsOf, someOf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { open } from '../../../tango-objects/tango.ts';
import { assertRejected, assertValues, chunksOf, read, typed } from '../testing/record-readers.ts';
import { CLI, run } from '../testing/run-command.ts';
import { storedValue } from './record-fields.ts';

type Entries = readonly (readonly [unknown, unknown])[];

const test = suite('export records');
const EXACT = '--no-escape-formulas';
const CSV_TARGETS = ['a.csv', `a.csv ${EXACT}`];
const EXPORTED = { exported: true, key: 'key' };
let [store, folder] = ['', ''];

test.before.each(() => {
  folder = temporaryDirectory();
});

async function createStore(entries: Entries): Promise<void> {
  store = temporaryDirectory();
  await using tango = await open({ directory: store });
  const map = await tango.map('m');
  await Promise.all(entries.map(([key, value]) => map.set(key, value)));
}

async function exportAs(name: string, ...flags: string[]) {
  const file = join(folder, name);
  const { code, out, err } = await run('export', store, file, '--map', 'm', ...flags);
  assert.is(code, 0, err);
  return { file, out, err, text: readFileSync(file, 'utf8') };
}

async function assertRoundTrip(entries: Entries, name: string, flags: string, context = name) {
  await createStore(entries);
  const { file } = await exportAs(name);
  const directory = temporaryDirectory();
  const args = ['--map', 'm', '--exported', ...flags.split(' ').filter(Boolean)];
  const { code, err } = await run('import', directory, file, ...args);
  assert.is(code, 0, `${err} ${context}`);
  await using tango = await open({ directory, readOnly: true });
  const found = [...(await tango.map('m'))];
  assert.is(found.length, entries.length, context);
  for (const [i, entry] of entries.entries()) deepStrictEqual(found[i], entry, `${i}: ${context}`);
}

/** Exports each map, and reads it back as `import --exported` does, but without creating a store. */
async function assertReadBack(maps: readonly Entries[], targets: readonly string[], repeat = '') {
  store = temporaryDirectory();
  {
    await using tango = await open({ directory: store });
    for (const [i, entries] of maps.entries()) {
      const map = await tango.map(`m${i}`);
      await Promise.all(entries.map(([key, value]) => map.set(key, value)));
    }
  }
  for (const [i, entries] of maps.entries())
    for (const target of targets) {
      const [name, ...flags] = target.split(' ');
      const [file, context] = [
        join(folder, name),
        `${target}: ${JSON.stringify(entries)} ${repeat}`,
      ];
      assert.is((await run('export', store, file, '--map', `m${i}`, ...flags)).code, 0, context);
      const { records, notes } = await read(chunksOf(readFileSync(file)), { ...EXPORTED, file });
      const found = records.map((one) => [one.fields.key, storedValue(one, EXPORTED, () => {})]);
      deepStrictEqual(found, entries, context);
      assert.not.match(notes.join(), /skipped|becomes the field|without a name/, context);
    }
}

const USERS: Entries = [
  [1, { name: 'Ann, "A"', at: new Date(0), tags: ['a', { b: new Date(1) }], 2026: -1.5 }],
  [2, { name: 'Bob\nB', age: 7, note: null }],
];

test('writes the key first, dates in ISO 8601, and nested values as JSON', async () => {
  await createStore(USERS);
  const { text, out, err } = await exportAs('users.CSV');
  const tags = '["a",{"b":"1970-01-01T00:00:00.001Z"}]';
  const csv = [
    'key,2026,name,at,tags,age,note',
    `1,-1.5,"Ann, ""A""",1970-01-01T00:00:00.000Z,"${tags.replaceAll('"', '""')}",,`,
    '2,,"Bob\nB",,,7,',
  ];
  assert.equal([text, err], [`${csv.join('\r\n')}\r\n`, '']);
  assert.match(out, /^exported 2 records to /);
  const lines =
    `{"key":1,"2026":-1.5,"name":"Ann, \\"A\\"","at":"1970-01-01T00:00:00.000Z","tags":${tags}}\n` +
    '{"key":2,"name":"Bob\\nB","age":7,"note":null}\n';
  assert.is((await exportAs('users.jsonl')).text, lines);
  assert.is((await run('export', store, '--map', 'm')).out, lines);
  assert.is((await run('export', store, '-', '--map', 'm', '--format', 'csv')).out, text);
  assert.is((await exportAs('users.txt', '--format', 'csv')).text, text);
  assert.is(String(gunzipSync(readFileSync((await exportAs('users.csv.gz')).file))), text);
});

test('--fields selects and orders fields, including nested fields', async () => {
  await createStore(USERS);
  const fields = ['--fields', 'age,tags.0,key'];
  assert.is((await exportAs('a.csv', ...fields)).text, 'age,tags.0,key\r\n,a,1\r\n7,,2\r\n');
  const lines = '{"tags.0":"a","key":1}\n{"age":7,"key":2}\n';
  assert.is((await exportAs('a.jsonl', ...fields)).text, lines);
});

test('a name with a dot, or of a built-in property, is an ordinary field', async () => {
  const odd = JSON.parse('{"a.b":1,"__proto__":2,"constructor":3}');
  await createStore([
    [1, odd],
    [2, { a: { b: 4 } }],
  ]);
  const csv = 'key,a.b,__proto__,constructor,a\r\n1,1,2,3,\r\n2,,,,"{""b"":4}"\r\n';
  assert.is((await exportAs('a.csv')).text, csv);
});

test('loses neither an own field key, nor a value that is not an object', async () => {
  const entries: Entries = [
    ['a', 'text'],
    ['b', { key: 'own', key_: 'other', value: 'field' }],
    ['c', { value: 'alone' }],
  ];
  await createStore(entries);
  const { text, err } = await exportAs('a.csv');
  assert.is(
    text,
    'key,value_,key_,key__,value\r\na,text,,,\r\nb,,own,other,field\r\nc,,,,alone\r\n',
  );
  assert.match(err, /"key" is written as "key_"/);
  assert.match(err, /not objects are written as the field "value_"/);
  await assertRoundTrip(entries, 'a.csv', '--value value_ --omit-empty');
  await assertRoundTrip([...entries, [null, null], [[1], []]], 'a.jsonl', '--value value_');
  const texts = ['value', '', ' ', 'Total'].map((value, i) => [i ? value : 'key', value] as const);
  await assertRoundTrip(texts.toSpliced(1, 1), 'a.csv', '--value value');
});

test('import accepts an empty export, and rejects a type for a missing nested field', async () => {
  for (const name of ['a.csv', 'a.jsonl']) await assertRoundTrip([], name, '--type at=date');
  const misspelled = { ...EXPORTED, ...typed('date', 'jioned') };
  await assertRejected('key,joined\r\n1,\r\n', /no record has the field "jioned"/, misspelled);
  await createStore(USERS);
  const flags = ['--map', 'm', '--exported', '--type', 'tags=json', '--type', 'tags.1.c=date'];
  const { code, err } = await run(
    'import',
    join(folder, 'copy'),
    (await exportAs('a.csv')).file,
    ...flags,
  );
  assert.equal([code, /no record has the field "tags.1.c"/.test(err)], [1, true]);
});

test('import does not guess the form of an export', async () => {
  const maps: Entries[] = [
    [['a', { 'bucket|key|version': 'x|y|z' }]],
    [['a', { '': '0', city: 'Oslo' }]],
    [['a', { city: 'Oslo', '': '', column3: 'x' }]],
    ['api|key', 'a|b', '', 'key', ' ', 'Total'].map((key) => [key, {}] as const),
    [['', {}]],
    ['kg', '1', '2', '3', 'Total'].map((key) => [key, { n: key }] as const),
    ['\\N', 'a\\nb'].map((key) => [key, {}] as const),
    [['a', { ' b': ' c' }]],
  ];
  await assertReadBack(maps, ['a.csv']);
  await assertRoundTrip(maps[3], 'a.csv', '');
  await createStore([['k', { '[a]': 'v', '<html>': 'v', a: 'v' }]]);
  for (const [name, file] of [
    ['[a]', 'a.txt'],
    ['<html>', 'a.csv'],
    ['a', 'a.json'],
  ]) {
    const { text } = await exportAs(file, '--format', 'csv', '--fields', `${name},key`);
    const { values } = await read(chunksOf(text), { ...EXPORTED, file });
    assert.equal(values, [{ [name]: 'v', key: 'k' }]);
  }
});

test('import reads an export that a spreadsheet has saved again', async () => {
  for (const text of ['key;n\r\na;1,5\r\n', 'Title\nkey,n,,\n\na,"1,5",,\n\n'])
    await assertValues(text, [{ key: 'a', n: '1,5' }], EXPORTED);
  assert.match((await read(chunksOf('key,n,\na,1,\n'), EXPORTED)).notes.join(), '--omit-empty');
  await assertValues('key,n,\na,1\n', [{ key: 'a', n: '1', '': '' }], EXPORTED);
  await assertValues('key\n\na\n\n', [{ key: 'a' }], EXPORTED);
  await assertRejected('id,n\na,1\n', /the header has no field "key"/, EXPORTED);
});

test('import restores formulas and apostrophes, whether or not the export escapes them', async () => {
  const texts = ['+47 22', '@ann', '-1', "'=1", "''+1, 2", "' -1", "'tis", "'", '\n', "'\t"];
  const maps: Entries[] = [
    texts.map((text) => [text, { v: text }] as const),
    [['+47 22', { '@h': '=1' }]],
    [['a', { "'=h": 'x' }]],
    [["'=1", {}]],
    [['a', { v: "'=1", ['long'.repeat(100_000)]: 'x' }]],
  ];
  await assertReadBack(maps, [...CSV_TARGETS, `a.csv --bom ${EXACT}`]);
  await createStore([['k', { '[a]': "'=1", b: '=2' }]]);
  const { text } = await exportAs('a.csv', '--fields', '[a],key', EXACT);
  assert.is(text, `[a],"key"\r\n'=1,k\r\n`);
  await assertValues(text, [{ '[a]': "'=1", key: 'k' }], EXPORTED);
  assert.is((await exportAs('a.csv', '--fields', 'key,b', EXACT)).text, 'key,b\r\nk,=2\r\n');
  // A spreadsheet has saved these again.
  for (const saved of [`"key","v"\n"a","'+47"\n`, "key;v\na;'+47\n"])
    await assertValues(saved, [{ key: 'a', v: '+47' }], EXPORTED);
  await assertValues("key,v\na,'+47\n", [{ key: 'a', v: "'+47" }], { key: 'key' });
});

test('CSV that would lack a lone surrogate needs --partial', async () => {
  const entries: Entries = [['a', { v: '😀'.slice(0, 1) }]];
  await assertRoundTrip(entries, 'a.jsonl', '');
  const { code, err } = await run('export', store, join(folder, 'a.csv'), '--map', 'm');
  assert.match(err, /not exported: lone surrogates.*key="a".*\nERR_UNSUPPORTED: .*--partial/);
  assert.is(code, 1);
  assert.is((await exportAs('b.csv', '--partial')).text, 'key,v\r\na,\ufffd\r\n');
});

test('--bom starts CSV with a byte-order mark, which import removes', async () => {
  await createStore([['é', { 'a, b': '東京' }]]);
  const { text } = await exportAs('a.csv', '--bom', '--fields', 'key,"a, b"');
  assert.is(text, '\ufeffkey,"a, b"\r\né,東京\r\n');
  await assertValues(text, [{ key: 'é', 'a, b': '東京' }], EXPORTED);
  const { file } = await exportAs('a.csv.gz', '--bom');
  assert.is(String(gunzipSync(readFileSync(file))), text);
});

test('writes the values that JSON lacks as text or arrays', async () => {
  const value = [
    2n ** 64n,
    NaN,
    Buffer.from('hi'),
    new Set([1]),
    new Map([[1, 2]]),
    /a/g,
    undefined,
  ];
  await createStore([[1, [...value, new Date(NaN), new Uint8Array([0, 1, 2]).subarray(1)]]]);
  const json = '["18446744073709551616","NaN","aGk=",[1],[[1,2]],"/a/g",null,null,"AQI="]';
  assert.is((await exportAs('a.jsonl')).text, `{"key":1,"value":${json}}\n`);
});

test('escapes formulas in keys, cells and headings, with one note', async () => {
  await createStore([
    ['=k', { '@h': '=1+1', n: -1, big: -2n }],
    [-3, { '@h': '-1', n: -Infinity }],
  ]);
  const { text, err } = await exportAs('a.csv');
  assert.is(text, "key,'@h,n,big\r\n'=k,'=1+1,-1,-2\r\n-3,'-1,-Infinity,\r\n");
  assert.match(err, /^note: .*formula.*--no-escape-formulas\n$/);
  const exact = await exportAs('a.csv', EXACT);
  assert.equal([exact.text, exact.err], [text.replaceAll("'", ''), '']);
  assert.not.match((await exportAs('a.jsonl')).text, "'");
});

test('import reads generated records back', async () => {
  const text = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.string({ unit: fc.constantFrom(...'=-\'",;|\t\r\n \\a1\ufeff') }),
  );
  const date = fc.date({ noInvalidDate: true });
  const json = fc.jsonValue({ maxDepth: 2 }).map((value) => JSON.parse(JSON.stringify([value])));
  const fields = { n: fc.double(), big: fc.bigInt(), is: fc.boolean(), at: date, json };
  const withTypes = { ...fields, in: fc.record({ at: date }, { noNullPrototype: true }) };
  const types = 'n=number big=bigint is=boolean at=date json=json in=json in.at=date';
  const keys = { string: text, number: fc.integer(), json: fc.tuple(text, fc.integer()), date };
  for (const seed of seedsOf(amount('SEEDS', { short: 2, long: 40 }))) {
    const [keyType, key] = Object.entries<fc.Arbitrary<unknown>>(keys)[seed % 4];
    const flags = `key=${keyType} ${types}`.replace(/\S+/g, '--type $&');
    const check = async (name: string, own: fc.Arbitrary<string>, isSparse: boolean, more = '') => {
      const model = { ...withTypes, key: own, ' a,"b ': own };
      const record = fc.record(model, {
        noNullPrototype: true,
        ...(isSparse && { requiredKeys: [] }),
      });
      const entries = await fc.sample(fc.tuple(key, record), { seed, numRuns: 200 });
      const unique = new Map(entries.map((entry) => [JSON.stringify(entry[0]), entry]));
      const context = `${name}; to repeat: SEED=${seed} node ${import.meta.filename}`;
      return assertRoundTrip([...unique.values()], name, flags + more, context);
    };
    await check('full.csv', text, false);
    await check('sparse.csv', text.filter(Boolean), true, ' --omit-empty');
    await check('sparse.jsonl', text, true);
  }
});

test('import reads generated field names and keys back, also if there are none', async () => {
  const pieces = [
    'key',
    'Key',
    '_',
    'value',
    'column2',
    '__proto__',
    'Total',
    "'=",
    ...'|;,\t"\'.=[{< \r\n\0\ufeff1',
  ];
  const text = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 4 });
  const entriesOf = (names: readonly string[]) => {
    const values = fc.array(text, { minLength: names.length, maxLength: names.length });
    const record = values.map((all) => Object.fromEntries(names.map((name, i) => [name, all[i]])));
    return fc.uniqueArray(fc.tuple(text, record), { selector: ([key]) => key, maxLength: 4 });
  };
  const maps = fc.uniqueArray(text, { maxLength: 3 }).chain(entriesOf);
  for (const seed of seedsOf(amount('SEEDS', { short: 1, long: 40 }))) {
    const sample = [[], ...(await fc.sample(maps, { seed, numRuns: 16 }))];
    const repeat = `to repeat: SEED=${seed} node ${import.meta.filename}`;
    await assertReadBack(sample, [...CSV_TARGETS, 'a.jsonl'], repeat);
  }
});

const hasPython = spawnSync('python3', ['-c', 'import csv']).status === 0;
onlyIf(hasPython, test)('Python reads the same cells', async () => {
  await createStore([...USERS, ['é', { name: ' 東京;\r' }]]);
  const { file } = await exportAs('a.csv', '--fields', 'key,name,tags');
  const rows = "list(csv.reader(open(sys.argv[1], newline='', encoding='utf-8'), strict=True))";
  const { stdout } = spawnSync('python3', [
    '-c',
    `import csv,json,sys; print(json.dumps(${rows}))`,
    file,
  ]);
  assert.equal(JSON.parse(String(stdout)), [
    ['key', 'name', 'tags'],
    ['1', 'Ann, "A"', '["a",{"b":"1970-01-01T00:00:00.001Z"}]'],
    ['2', 'Bob\nB', ''],
    ['é', ' 東京;\r', ''],
  ]);
});

test('exports every kind of map of a running store, without its expired entries', async () => {
  store = temporaryDirectory();
  await using tango = await open({ directory: store });
  const maps = [
    await tango.map('plain'),
    await tango.sortedMap('sorted'),
    await tango.map('log', { values: 'log' }),
  ];
  for (const map of maps) await Promise.all([map.set(1, { a: 1 }), map.set(2, {}, { ttlMs: 1e7 })]);
  await tango.map('empty');
  const csvOf = async (map: string) =>
    (await run('export', store, '--map', map, '--format', 'csv')).out;
  for (const { name } of maps) assert.is(await csvOf(name), 'key,a\r\n1,1\r\n2,\r\n', name);
  assert.is(await csvOf('empty'), 'key\r\n');
  await Promise.all(maps.map((map) => map.set(2, {}, { ttlMs: 200 })));
  const dueMs = Date.now() + 200;
  await tango.close();
  await until('the entries are due', () => Date.now() > dueMs);
  for (const { name } of maps) assert.is(await csvOf(name), 'key,a\r\n1,1\r\n', name);
});

test('a large map is streamed through a heap that is smaller than the output', async () => {
  const text = 'x'.repeat(2000);
  await createStore(Array.from({ length: 30_000 }, (_, i) => [i, { text }]));
  for (const name of someOf(['a.csv', 'a.jsonl'], 1)) {
    const args = [
      '--max-old-space-size=48',
      CLI,
      'export',
      store,
      join(folder, name),
      '--map',
      'm',
    ];
    const { status, stderr } = spawnSync(process.execPath, args, { timeout: 120_000 });
    assert.is(status, 0, String(stderr));
    assert.is(readFileSync(join(folder, name), 'latin1').split(text).length, 30_001);
  }
});

test('a damaged store is exported only as far as it is known to be complete', async () => {
  await createStore(Array.from({ length: 3000 }, (_, i) => [i, { text: `${i}!`.padEnd(2000) }]));
  const [{ text }, log] = [await exportAs('intact.jsonl'), join(store, 'log')];
  const bytes = readFileSync(log);
  for (let at = 0; (at = bytes.indexOf('2500!  ', at + 1)) > 0;) bytes.fill(0, at, at + 100);
  writeFileSync(log, bytes);
  for (const format of ['csv', 'jsonl']) {
    const flags = ['--map', 'm', '--format', format];
    const { code, err } = await run('export', store, join(folder, 'intact.jsonl'), ...flags);
    assert.match(err, /^ERR_CORRUPT: .*tangolog recover/m);
    assert.equal([code, readFileSync(join(folder, 'intact.jsonl'), 'utf8') === text], [1, true]);
  }
});

test('a mistake leaves an existing file unchanged', async () => {
  const cyclic: Record<string, unknown> = {};
  cyclic.self = [cyclic];
  await createStore([...USERS, ['loop', cyclic]]);
  {
    await using tango = await open({ directory: store });
    await tango.list('list');
    const wide = Array.from({ length: 17_000 }, (_, i) => [`id${i}`, 1]);
    await (await tango.map('wide')).set(1, Object.fromEntries(wide));
  }
  const file = join(folder, 'a.csv');
  writeFileSync(file, 'old');
  for (const [flags, exitCode, message] of [
    ['--map wdie', 1, /^ERR_NO_OBJECT: .*did you mean wide/],
    ['--map list', 1, /^ERR_TYPE_MISMATCH: the object is not a map/],
    ['--map wide', 1, /^ERR_INVALID_ARGUMENT: .*use --fields/],
    ['--map m', 1, /^ERR_INVALID_ARGUMENT: a value contains itself: key="loop"/],
    ['--map m --fields age,nmae', 1, /^ERR_INVALID_ARGUMENT: no record has .*did you mean "name"/],
    ['--map m --fields age,age', 2, /--fields must/],
    ['--map m --format xml', 2, /--format must/],
    ['--format csv', 2, /need --map NAME/],
    ['--fields a', 2, /need --map NAME/],
    ['--bom', 2, /need --map NAME/],
    ['--map m --format jsonl --bom', 2, /--bom applies only to --format csv/],
    [EXACT, 2, /need --map NAME/],
  ] as const) {
    const { code, err } = await run('export', store, file, ...flags.split(' '));
    assert.match(err, message);
    assert.equal([code, readFileSync(file, 'utf8')], [exitCode, 'old'], flags);
  }
  const { code, err } = await run('export', store, join(folder, 'a.xlsx'), '--map', 'm');
  assert.equal([code, /--format/.test(err), existsSync(join(folder, 'a.xlsx'))], [2, true, false]);
});

test('without --map, a name of another format is rejected', async () => {
  await createStore(USERS);
  const { out } = await run('export', store);
  for (const name of ['a.csv', 'a.XLSX', 'a.tsv.gz', 'a.json', 'a.jsonl', 'a.bak', 'csv']) {
    const { code, err } = await run('export', store, join(folder, name));
    const expected = /json|bak|^csv/.test(name) ? [0, false] : [2, true];
    assert.equal([code, /JSON lines.*--map NAME/.test(err)], expected, name);
  }
  assert.is(readFileSync(join(folder, 'a.json'), 'latin1'), out);
});

test.run();
