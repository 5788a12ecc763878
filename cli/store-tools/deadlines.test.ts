import { join } from 'node:path';
import { Readable } from 'node:stream';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { inStore } from '../../tango-objects/testing/support/any-store.ts';
import { MAP_KINDS, openMap } from '../../tango-objects/testing/support/map-kinds.ts';
import { exportStore } from './export-store.ts';
import { importStore } from './import-store.ts';

const deadlines = suite('deadlines in stores');
const folder = temporaryDirectory();
const { now } = Date;

deadlines.after(() => {
  Date.now = now;
});

inLongRun(deadlines)('entries expire while a store is closed or exported', async () => {
  const [store, copy, bad] = ['store', 'copy', 'bad'].map((name) => join(folder, name));
  const start = now();
  Date.now = () => start;
  await inStore(store, async (tango) => {
    for (const kind of MAP_KINDS) {
      const map = await openMap(tango, kind);
      await Promise.all([100, 200, undefined].map((ttlMs, key) => map.set(key, key, { ttlMs })));
    }
  });
  Date.now = () => start + 100;
  let text = '';
  await exportStore(store, async (more) => {
    text += more;
  });
  assert.match(text, `"key":0,"value":0,"expiresAt":${start + 100}}`);
  await importStore(copy, Readable.from([Buffer.from(text)]));
  for (const directory of [store, copy]) {
    await inStore(directory, async (tango) => {
      for (const kind of MAP_KINDS) {
        const map = await openMap(tango, kind);
        assert.equal(
          [...map.keys(), map.expiresAt(1), map.expiresAt(2)],
          [1, 2, start + 200, undefined],
        );
      }
    });
  }
  const edited = Buffer.from(text.replace(`"expiresAt":${start + 100}`, '"expiresAt":"soon"'));
  assert.match(
    String(await importStore(bad, Readable.from([edited])).catch(String)),
    '"expiresAt" must be',
  );
});

deadlines.run();
