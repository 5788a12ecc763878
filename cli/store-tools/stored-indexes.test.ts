/** Tests the store tools on maps with stored indexes. recover/damaged-indexes.test.ts damages them. */

import { join } from 'node:path';
import { Readable } from 'node:stream';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { AS_TOOL } from '../../runtime/options/open-options.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { TangoMap } from '../../tango-objects/map/tango-map.ts';
import {
  isCityStored,
  storeOfUsers,
  userOf,
  usersOf,
} from '../../tango-objects/testing/support/field-indexes.ts';
import {
  filled,
  isBuilt,
  KEYS,
  withStore,
} from '../../tango-objects/testing/support/stored-index.ts';
import { backUpStore } from './backup-store.ts';
import { exportStore } from './export-store.ts';
import { importStore } from './import-store.ts';
import { describeStore, inspectStore } from './inspect-store.ts';
import { addMap } from './records/add-map.ts';
import { vacuumStore } from './vacuum-store.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const test = suite('stored indexes and the store tools');

class Custom extends TangoMap<number, number> {
  static override readonly typeName = 'custom';
}

test('a backup retains the index, and the first start after an import stores it', async () => {
  const directory = await filled();
  const [imported, backup] = [0, 1].map(() => join(temporaryDirectory(), 'store'));
  await backUpStore(directory, backup);
  assert.not(await isBuilt(backup));
  let text = '';
  await exportStore(directory, async (more) => void (text += more));
  assert.not.match(text, '<rest');
  await importStore(imported, Readable.from([Buffer.from(text)]));
  assert.ok(await isBuilt(imported));
  assert.not(await isBuilt(imported));
});

test('inspect lists an index until a checkpoint without the function drops it', async () => {
  const directory = await filled();
  await withStore(directory, async (tango) => (await tango.map('items')).set(8, 7));
  const report = await inspectStore(directory);
  // The header, two blocks of bounds, 400 rows and entries, and the offsets and bytes of 100 values.
  const bytes = 24 + 32 + 16 * 400 + 4 + 4 * 101 + 990;
  assert.equal(report.objects[0].storedIndexes, [{ name: 'rest', version: 1, bytes }]);
  assert.match(describeStore(report), /stored index +version +bytes\nitems +rest +1 +7,854$/);
  await withStore(directory, (tango) => tango.checkpoint());
  const dropped = await inspectStore(directory);
  assert.equal(dropped.objects[0].storedIndexes, []);
  assert.match(describeStore(dropped), /items +\(none\) +- +-$/);
});

test('inspect lists the indexes of every kind of map in an open store, and escapes them', async () => {
  const directory = temporaryDirectory();
  const indexes = {
    'a\nb': { each: (n: number) => [n], version: '1\u202e', stored: true },
    plain: String,
  };
  await withStore(directory, async (tango) => {
    const maps = [
      await tango.sortedMap<number, number>('sorted', { indexes }),
      await tango.object(Custom, 'custom', { indexes }),
    ];
    const set = await tango.set('set');
    await tango.map<number, number>('small', { indexes });
    await Promise.all(KEYS.flatMap((n) => [set.add(n), ...maps.map((map) => map.set(n, n))]));
    await tango.checkpoint();
    for (const map of maps) await map.delete(0);
    const report = await inspectStore(directory);
    const names = report.objects.map(({ storedIndexes }) => storedIndexes?.map(({ name }) => name));
    assert.equal(names, [['a\nb'], ['a\nb'], undefined, undefined]);
    assert.match(describeStore(report), /custom +"a\\nb" +"1\\u\{202e\}"/);
  });
});

test('a vacuum and an import maintain field indexes, and inspect shows their paths', async () => {
  const directory = await storeOfUsers({
    indexes: {
      city: 'address.city',
      pair: ['tags.0', 'address."a.\u202e"'],
      tag: { each: 'tags' },
    },
  });
  const importMap = () =>
    addMap(directory, 'more', (map) => Promise.all(KEYS.map((n) => map.set(n, 'x'.repeat(500)))));
  for (const [key, tool] of [() => vacuumStore(directory), importMap].entries()) {
    const indexes = async () => (await inspectStore(directory)).objects[0].storedIndexes;
    await withStore(directory, async (tango) => (await usersOf(tango)).set(-1 - key, userOf(7)), {
      ...AS_TOOL,
      compaction: false,
    });
    const before = await indexes();
    await tool();
    assert.not.equal(await indexes(), before, 'the tool has written a table');
    assert.ok(await isCityStored(directory));
  }
  const report = await inspectStore(directory);
  const [city, , tag] = report.objects[0].storedIndexes ?? [];
  assert.equal([city.by, tag.each], ['address.city', 'tags']);
  assert.match(
    describeStore(report),
    /city +by address\.city .*\n.* by \[tags\.0, address\."a\.\\u\{202e\}"\] .*\n.* each tags /,
  );
});

test.run();
