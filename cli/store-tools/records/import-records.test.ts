/** Tests the flags and messages of `tangolog import --map`, and imports into a new store. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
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
    [`${csvOf(2000)}7,x`, /line 2002: the key is repeated: id="7", first used on line 9\n/],
    ['[{"id":1},{"id":"1"},{"id":1.0}]', /line 1, record 3: .* first used in record 1\n/],
    ['id,a\n\n ,x', /line 3: the key is missing/],
    ['{"id":1}\n{"ID":2,"a":3}', /line 2: the key "id" is missing: the fields are "ID", "a"/],
    ['{"id":[1]}', /line 1: the key must be/],
    [`{"id":1}\n{"id":2,"a":${deep}}`, /^ERR_INVALID_ARGUMENT: line 2: /],
  ] as const) {
    await assertFails(text, message);
    assert.not.ok(existsSync(directory));
  }
});

test('rejects flags that do not fit', async () => {
  await assertFails('', /--no-quotes needs --map/, ['--no-quotes'], 2);
  for (const flags of ['--partial', '--key b', '--type a=int', '--encoding x', '--delimiter ab'])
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

test('can be repeated after it was killed while creating the store', async () => {
  await killImport(() => existsSync(join(directory, 'import.unfinished', 'log')));
  assert.not.ok(existsSync(join(directory, 'log')));
  await assertImports(2);
  assert.equal(readdirSync(directory), ['log']);
});

test('loads the parsers only with --map', () => {
  writeFileSync(file, '');
  // Papa Parse is CommonJS, so it appears in this cache. The same module imports both parsers.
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
