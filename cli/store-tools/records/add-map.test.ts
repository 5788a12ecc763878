import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { open } from '../../../tango-objects/tango.ts';
import {
  assertFails,
  assertImports,
  csvOf,
  directory,
  FLAGS,
  killImport,
  namesIn,
  RUN_MS_MAX,
  useNewPaths,
  withStore,
} from '../testing/record-imports.ts';
import { importRecords } from './import-records.ts';

/** Imports 100 records, and calls `meanwhile` once they are written, but before the input ends. */
function importAround(meanwhile: () => unknown, signal?: AbortSignal) {
  const source = async function* () {
    yield Buffer.from(csvOf(100));
    await meanwhile();
  };
  return importRecords(directory, { source: source() }, { map: 'users', key: 'id', signal });
}

const test = suite('add-map');

test.before.each(useNewPaths);

test('does not change an existing store if the key is unknown', async () => {
  await withStore((tango) => tango.counter('other'));
  const before = readFileSync(join(directory, 'log'));
  for (const text of ['a,b\n1,2', '{"a":1,"b":2}']) await assertFails(text, /fields are "a", "b"/);
  await assertFails('id\n1', /only to a new store/, [...FLAGS, '--log-bytes', '1MiB']);
  assert.ok(before.equals(readFileSync(join(directory, 'log'))));
});

test('never replaces an object, even if it is created during the import', async () => {
  await using service = await open({ directory, processes: true });
  const create = async () => (await service.map('users')).set('ann', 1);
  assert.is(await codeOf(() => importAround(create)), 'ERR_OBJECT_EXISTS');
  await assertFails(csvOf(1), /^ERR_OBJECT_EXISTS: /);
  assert.equal(await namesIn(service), ['users']);
  assert.equal([...(await service.map('users'))], [['ann', 1]]);
});

test('runs beside a service and another import, and preserves the history', async () => {
  await using service = await open({ directory, processes: true });
  await (await service.counter('visits')).add(1);
  const position = await service.sync();
  await importAround(() => assertImports(2, ['--map', 'other', '--key', 'id']));
  assert.equal(await namesIn(service), ['other', 'users', 'visits']);
  assert.is((await service.map('users')).size, 100);
  assert.is((await (await service.at(position)).counter('visits')).value, 1);
});

test('leaves no map after an interrupt or a full log, and reuses the space', async () => {
  await withStore((tango) => tango.counter('other'), { logBytes: 2 ** 20 });
  const stop = new AbortController();
  assert.is(await codeOf(() => importAround(() => stop.abort(), stop.signal)), 'ERR_ABORTED');
  await assertFails(csvOf(6000), /^ERR_LOG_FULL: line \d+: /m);
  assert.equal(await withStore(namesIn), ['other']);
  await assertImports(3000);
});

test('neither trims entries from log.append nor fills their log', async () => {
  const position = await withStore((tango) => tango.log.append(Buffer.from('raw')), {
    logBytes: 2 ** 20,
  });
  await assertImports(2, ['--map', 'small', '--key', 'id']);
  for (let attempt = 0; attempt < 3; attempt++)
    await assertFails(csvOf(9000), /^ERR_LOG_FULL: .*log\.append/m);
  await withStore(
    async (tango) => {
      assert.equal(await namesIn(tango), ['small']);
      await (await tango.map('small')).set('a', 1);
      await tango.checkpoint();
      assert.is((await tango.log.read(position)).kind, 'data');
    },
    { compaction: true, historyBytes: Infinity },
  );
});

for (const isShared of [false, true]) {
  test(`drops the map of a killed import in ${isShared ? 'an open' : 'a closed'} store`, async () => {
    await using service = await open({ directory, processes: true });
    await killImport(async () => (await namesIn(service)).length > 0);
    assert.match((await namesIn(service)).join(), /^import\.unfinished\.[^,]+$/);
    if (isShared) {
      // The other processes need a moment to detect the exit.
      const lock = await service.lock((await namesIn(service))[0]);
      await (await within(RUN_MS_MAX, 'the lock', lock.acquire())).release();
    } else await service.close();
    await assertImports(2);
    assert.equal(await withStore(namesIn, { processes: true }), ['users']);
  });
}

test.run();
