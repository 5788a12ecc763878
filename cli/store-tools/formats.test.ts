/**
 * Stores written by earlier versions open with all their contents, and accept changes (formats/README.md).
 */
import { createReadStream, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { isLinked } from '../../runtime/objects/records/record.ts';
import { FORMAT } from '../../runtime/store/format/store-shape.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { TangoRegister } from '../../tango-objects/register/tango-register.ts';
import { open } from '../../tango-objects/tango.ts';
import { digestsIn, formatIn } from '../../tango-objects/testing/disk/refused-opens.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { exportStore } from './export-store.ts';
import { importStore } from './import-store.ts';
import { inspectStore } from './inspect-store.ts';
import { StreamLosses } from './recover/stream-losses.ts';
import { SurvivingChanges } from './recover/surviving-changes.ts';
import { logOf } from './recover/testing/damaged-stores.ts';
import { verifyStore } from './verify-store.ts';

const FOLDER = join(findRoot(import.meta.dirname), 'cli/store-tools/formats');

const formats = suite('formats');

/** Returns the export without its first and last lines, which depend on the exporting version. */
async function exported(directory: string): Promise<string> {
  let text = '';
  await exportStore(directory, async (more) => void (text += more), { isPartial: true });
  return elementsOf(text);
}

function storeFrom(name: string): string {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'log'), gunzipSync(readFileSync(join(FOLDER, name))));
  return directory;
}

class VersionedRegister extends TangoRegister<string> {
  static override readonly typeName = 'versioned register';
  static readonly version = 2;
}

/** Also omits the states of custom objects, whose bytes change with each checkpoint. */
function elementsOf(text: string): string {
  return text.replace(/^\{"tangolog":.*\n|,"state":"[^"]*"/gm, '');
}

formats('every format has a sample store', () => {
  const stores = readdirSync(FOLDER).filter((name) => name.endsWith('.log.gz'));
  assert.equal(
    stores.sort(),
    Array.from({ length: FORMAT }, (_, i) => `format-${i + 1}.log.gz`),
  );
});

for (let format = 1; format <= FORMAT; format++) {
  formats(`format ${format} opens with all its contents, and accepts changes`, async () => {
    const directory = storeFrom(`format-${format}.log.gz`);
    const file = join(FOLDER, `format-${format}.jsonl`);
    const lines = elementsOf(readFileSync(file, 'utf8'));
    const before = digestsIn(directory);
    assert.is(await exported(directory), lines);
    assert.match(await verifyStore(directory), /^ok: /);
    assert.is((await inspectStore(directory)).format, format);
    {
      await using reader = await open({ directory, readOnly: true });
      let text = '';
      for await (const line of reader.export()) text += line;
      assert.is(elementsOf(text), lines);
      assert.match((await reader.map<string, string>('map')).get('large')!, /^x+\d+$/);
    }
    assert.equal(digestsIn(directory), before, 'tools that read a store do not change it');

    const tango = await open({ directory });
    assert.is(formatIn(directory), FORMAT, 'earlier versions must reject it from now on');
    const own: string[] = [];
    for await (const { payload } of tango.log.entries({ streams: [7] })) {
      own.push(Buffer.from(payload).toString());
    }
    assert.equal(own, ['left']);
    for (const key of format >= 2 ? ['second', 'third'] : [])
      assert.is((await tango.object(VersionedRegister, `versioned in the ${key}`)).get(), key);
    const lock = await tango.lock('lock');
    const hold = await lock.tryAcquire();
    assert.ok(hold !== undefined && hold.token > 0, 'its holder is gone');
    const map = await tango.map<string, string>('map');
    await map.set('large', 'small');
    await tango.close();

    const changed = lines.replace(/"key":"large","value":"x+\d+"/, '"key":"large","value":"small"');
    assert.is(await exported(directory), changed);

    // The export from the version that introduced the format can also be imported.
    const copy = join(directory, 'copy');
    await importStore(copy, createReadStream(file));
    assert.is(await exported(copy), lines);
  });
}

formats(
  'a store of format 1 retains its contents through a checkpoint with cacheBytes',
  async () => {
    const directory = storeFrom('format-1.log.gz');
    const tango = await open({ directory, cacheBytes: 2 ** 16 });
    await tango.map('map');
    await tango.checkpoint();
    await tango.close();
    assert.is(
      await exported(directory),
      elementsOf(readFileSync(join(FOLDER, 'format-1.jsonl'), 'utf8')),
    );
  },
);

formats('a table of format 3 is read in the file, with its later changes', async () => {
  await using tango = await open({
    directory: storeFrom('990de44e/killed.log.gz'),
    cacheBytes: 2 ** 16,
  });
  const inMemory = await (await tango.at(await tango.sync())).map('map');
  assert.equal([...(await tango.map('map'))], [...inMemory]);
  assert.ok(inMemory.size === 24_000 && tango.stats().thread.cacheMisses > 1000);
});

formats('recovery applies the same linked records of format 4 as playback', () => {
  const log = logOf(gunzipSync(readFileSync(join(FOLDER, 'format-4.log.gz'))));
  const changes = new SurvivingChanges(log, [], new StreamLosses(log, [], false));
  const rounds = [...log.entries()].filter(({ records }) => records.some(isLinked));
  const applied = rounds.map((entry) => {
    return `${Array.from(changes.of(entry), ({ at }) => at.index)} of ${entry.records.length}`;
  });
  assert.equal(applied, ['0,2 of 6', '0,1 of 2', '0,2 of 6', '0,1 of 2']);
});

formats.run();
