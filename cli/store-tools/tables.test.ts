import { join } from 'node:path';
import { Readable } from 'node:stream';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../../tango-objects/tango.ts';
import { inStore } from '../../tango-objects/testing/support/any-store.ts';
import { viewsOf } from '../../tango-objects/testing/support/opened-logs.ts';
import { backUpStore } from './backup-store.ts';
import { exportStore } from './export-store.ts';
import { importStore } from './import-store.ts';
import { inspectStore } from './inspect-store.ts';
import { verifyStore } from './verify-store.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '64';
const KEYS = Array.from({ length: 100 }, (_, i) => `key ${i}`);

const tables = suite('tables in stores');
const folder = temporaryDirectory();

async function contentsOf(tango: Tango): Promise<unknown[]> {
  return [
    [...(await tango.map('map'))],
    [...(await tango.sortedMap('sorted'))],
    [...(await tango.set('set'))],
  ];
}

tables('verify, inspect, export, import and backup read tables and the later changes', async () => {
  const [store, imported, backup] = ['store', 'imported', 'backup'].map((name) =>
    join(folder, name),
  );
  const expected = await inStore(store, async (tango) => {
    const [map, sorted, set] = [
      await tango.map('map'),
      await tango.sortedMap('sorted'),
      await tango.set('set'),
    ];
    await Promise.all(
      KEYS.flatMap((key) => [map.set(key, { key }), sorted.set(key, 1), set.add(key)]),
    );
    await tango.forget(await tango.checkpoint());
    assert.ok(viewsOf(tango).largeViews.usesTables);
    await map.delete(KEYS[0]);
    return contentsOf(tango);
  });
  assert.match(await verifyStore(store), '3 objects, 299 elements');
  assert.match(JSON.stringify(await inspectStore(store)), /\b99\b/);
  let text = '';
  await exportStore(store, async (more) => {
    text += more;
  });
  await importStore(imported, Readable.from([Buffer.from(text)]));
  await backUpStore(store, backup);
  for (const copy of [imported, backup]) assert.equal(await inStore(copy, contentsOf), expected);
});

tables.run();
