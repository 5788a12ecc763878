/** Tests the flags and messages of `tangolog import --map`, and imports into a new store. */
import { deepStrictEqual } from 'node:assert';
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { CHANGE_BYTES_MAX } from '../../../runtime/objects/values/value-limits.ts';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { open, Tango } from '../../../tango-objects/tango.ts';
import { importStore } from '../import-store.ts';
import {
  assertFails,
  assertImports,
  csvOf,
  directory,
  FLAGS,
  file,
  importText,
  killImport,
  RUN_MS_MAX,
  useNewPaths,
  withStore,
} from '../testing/record-imports.ts';
import { CHUNK_BYTES, chunksOf } from '../testing/record-readers.ts';
import { CLI } from '../testing/run-command.ts';

const test = suite('import-records');

test.before.each(useNewPaths);

test('imports the file of the tutorial', async () => {
  const page = readFileSync(new URL('../../../../docs/start/tutorial.md', import.meta.url), 'utf8');
  const [, csv, flags, line] = /```csv\n([^`]+)[\s\S]*? products\.csv (.+)\n(.+)data\n/.exec(page)!;
  assert.equal(await importText(csv, flags.split(' ')), {
    code: 0,
    out: `${line}${directory}\n`,
    err: '',
  });
  await withStore(async (tango) => {
    const products = await tango.map('products');
    assert.equal([...products.keys()], ['007', '012', '031']);
    assert.equal(products.get('007'), { sku: '007', name: 'lamp', price: 19.5 });
  });
});

test('numbers the records without --key', async () => {
  const { err } = await importText(`Birds\nkind,n\n\n${'gull,1\n'.repeat(1500)}`, ['--map', 'm']);
  assert.match(err, "note: without --key, the key is the record's number, from 1\n");
  const expected = Array.from({ length: 1500 }, (_, i) => [i + 1, { kind: 'gull', n: '1' }]);
  assert.equal(await withStore(async (tango) => [...(await tango.map('m'))]), expected);
});

test('makes an array key, unless a field has the whole name', async () => {
  const cases = [
    [
      'a,b\nx,31/1/2026 1:00\n',
      ['x', new Date('2026-01-31')],
      '--type b=date --date-order dmy --time-zone Europe/Oslo',
    ],
    ['a;b;a,b\nx;y;z\n', 'z', '--trim'],
    ['{"r":[{"b":true,"a":1}]}', [1, true], '--records r'],
    ['{"a":1,"b":2,"a,b":3}', 3, '--null NA'],
  ] as const;
  for (const [text, key, flags] of cases) {
    useNewPaths();
    await importText(text, `--map m --key a,b ${flags}`.split(' '));
    deepStrictEqual(await withStore(async (tango) => [...(await tango.map('m')).keys()]), [key]);
  }
  const flags = ['--map', 'other', '--key', 'a,b'];
  const repeated = /line 4: .* a="x", b="1", first used on line 2; .*--key a,b,c, or omit --key/;
  await assertFails('a,b,c\nx,1,\nx,2,\nx,1,\nx,2,\n', repeated, flags);
  await assertFails('a,b\nx,\n', /line 2: the key is missing: the field "b"/, flags);
});

test('takes the key from a nested field or from the name of a property', async () => {
  for (const [text, flags, entry] of [
    ['{"_id":{"$oid":"a"}}', '--key _id.$oid', ['a', { _id: { $oid: 'a' } }]],
    ['{"a":{"b":1},"c":[true]}', '--key a.b,c.0', [[1, true], { a: { b: 1 }, c: [true] }]],
    ['{"a.b":1,"a":{"b":2}}', '--key a.b', [1, { 'a.b': 1, a: { b: 2 } }]],
    ['{"":null}', '--entries', ['', null]],
    ['{"7":{"id":7}}', '--entries --key id', [7, { id: 7 }]],
    ['7\t"a"\\n\n', '--fields id --fields v --key id --unescape', ['7', { id: '7', v: '"a"\n' }]],
  ] as const) {
    useNewPaths();
    assert.is((await importText(text, `--map m ${flags}`.split(' '))).err, '');
    deepStrictEqual(await withStore(async (tango) => [...(await tango.map('m'))]), [entry]);
  }
  useNewPaths();
  await assertFails('{"id":{"$oid":"a"}}', /id=an object; use --key 'id.\$oid'/);
  const nested = ['--map', 'm', '--key', 'a.b'];
  await assertFails('{"a":{"b":1}}\n{"a":{"b":1}}', /line 2: the key is repeated: a.b=1/, nested);
  await assertFails('{"a":{"b":1}}\n{"a":null}', /line 2: the key "a.b" is missing/, nested);
  const repeated = /line 2: the property "a" is repeated, first used on line 1/;
  await assertFails('{"a":{},\n"a":{}}', repeated, ['--map', 'm', '--entries']);
});

test('writes one checkpoint for a large input, and enforces the limit of a small log', async () => {
  const text = `id,v\n${Array.from({ length: 600 }, (_, id) => `${id},${'x'.repeat(20_000)}\n`).join('')}`;
  await assertFails(text, /^ERR_LOG_FULL: line \d+: /m, [...FLAGS, '--log-bytes', '16MiB']);
  assert.is((await importText(text, [...FLAGS, '--log-bytes', '40MiB'])).code, 0);
  const values = await withStore(async (tango) => [...(await tango.map('users')).values()]);
  assert.is(values.length, 600);
  await using tango = await open({ directory: `${directory}-2`, durability: 'later' });
  const map = await tango.map('m');
  Tango.beginLoad(tango, 2 * text.length);
  for (const [key, value] of values.entries()) await map.set(key, value);
  await tango.checkpoint();
  assert.is(tango.stats().all.checkpoints, 1);
  assert.equal([...map.values()], values);
});

test('stores __proto__ as an ordinary field', async () => {
  const json = '{"id":"__proto__","__proto__":{"a":1}}';
  await importText('id,__proto__\n__proto__,{"a":1}', [...FLAGS, '--type', '__proto__=json']);
  await importText(json, ['--map', 'json', '--key', 'id']);
  await withStore(async (tango) => {
    for (const name of ['users', 'json'])
      assert.is(JSON.stringify((await tango.map(name)).get('__proto__')), json);
  });
});

test('names the line of an invalid key or value, and leaves no store', async () => {
  const deep = `${'['.repeat(150)}${']'.repeat(150)}`;
  for (const [text, message] of [
    [`${csvOf(2000)}7,x`, /line 2002: the key is repeated: id="7", first used on line 9; /],
    ['[{"id":1},{"id":"1"},{"id":1.0}]', /line 1, record 3: .* first used in record 1; /],
    ['id,a\n\n ,x', /line 3: the key is missing/],
    ['{"id":1}\n{"ID":2,"a":3}', /line 2: the key "id" is missing: the fields are "ID", "a"/],
    ['{"id":[1]}', /line 1: the key must be/],
    [`{"id":1}\n{"id":2,"a":${deep}}`, /^ERR_INVALID_ARGUMENT: line 2: /],
  ] as const) {
    await assertFails(text, message);
    assert.not.ok(existsSync(directory));
  }
});

test('leaves no map if the last of many rows may have totals', async () => {
  const text = `${csvOf(3000)}Total,3000\n`;
  await assertFails(text, /^ERR_INVALID_ARGUMENT: line 3002: .*--skip-last 1 .*--keep-last/m);
  assert.not.ok(existsSync(directory));
  assert.match((await importText(text, [...FLAGS, '--skip-last', '1'])).out, '3,000 records');
});

test('rejects flags that do not fit', async () => {
  await assertFails('', /--no-quotes needs --map/, ['--no-quotes'], 2);
  for (const flags of [
    '--partial',
    '--key b',
    '--type a=int',
    '--encoding x',
    '--delimiter ab',
    '--date-order ydm',
    '--time-zone local',
    '--time-zone BST',
    '--records .a',
    '--records a --delimiter ,',
    '--entries --fields a',
    '--fields a,a',
    '--fields ,',
    '--skip-last 1001',
    '--crlf',
    '--keep-returns --unescape --trim',
    '--keep-backslashes --unescape',
    '--json-lines --entries',
  ])
    await assertFails('', new RegExp(flags.split(' ')[0]), [...FLAGS, ...flags.split(' ')], 2);
});

test('suggests --map for a file that is not an export', async () => {
  const hint = /use --map NAME --key FIELD/;
  for (const text of [
    'id\n1',
    '[{"id":1}]',
    '{"id":1}',
    '{\n"id":1}',
    Buffer.from('\xe4,b', 'latin1'),
  ])
    await assertFails(text, hint, []);
  assert.not.match((await importText('{"object":"a","class":"map"}\nx', [])).err, hint);
  await assertImports(0);
  await assertFails('id\n1', hint, []);
});

test('stops reading a file that is not an export, whatever its line ends', async () => {
  for (const [start, filler, bytesMax] of [
    ['\ufeff [', '{"id":1},', 2 * CHUNK_BYTES],
    ['id\r', '1\r', 2 * CHUNK_BYTES],
    ['', '{"id":1}\r', 2 * CHUNK_BYTES],
    ['{\n"data":[', '{"id":1},', 2 * CHUNK_BYTES],
    ['{"object":"list","data":[', '{"class":"a"},', 2 * CHANGE_BYTES_MAX],
  ] as const) {
    let bytes = 0;
    const endless = async function* () {
      yield Buffer.from(start);
      const chunk = Buffer.from(filler.repeat(CHUNK_BYTES / filler.length));
      for (; bytes < 4 * CHANGE_BYTES_MAX; bytes += chunk.length) yield chunk;
    };
    assert.match((await errorOf(() => importStore(directory, endless()))).message, '--map NAME');
    assert.ok(bytes <= bytesMax, `read ${bytes} bytes after ${start}`);
  }
  const line = `{"value":"${'x'.repeat(1_000_000)}","key":1,"class":"map","object":"m"}`;
  assert.is((await importStore(directory, chunksOf(line))).objects, 1);
});

test('can be repeated after it was killed while creating the store', async () => {
  await killImport(() => existsSync(join(directory, 'import.unfinished', 'log')));
  assert.not.ok(existsSync(join(directory, 'log')));
  await assertImports(2);
  assert.equal(readdirSync(directory), ['log']);
});

test('loads the parsers only with --map', () => {
  writeFileSync(file, '');
  // Papa Parse is CommonJS, so it appears in this cache. The same module imports the other parsers.
  const preload = `${file}.cjs`;
  writeFileSync(
    preload,
    "process.once('exit', () => console.log(Object.keys(require.cache).join()))",
  );
  const options = { encoding: 'utf8', timeout: RUN_MS_MAX } as const;
  const loaded = (...flags: string[]) =>
    spawnSync(process.execPath, ['-r', preload, CLI, 'import', directory, file, ...flags], options)
      .stdout;
  assert.match(loaded(...FLAGS), 'papaparse');
  assert.not.match(loaded(), 'papaparse');
});

test.run();
