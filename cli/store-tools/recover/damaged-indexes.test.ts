/**
 * Damages the stored index of a store without history. The batches are as the store has written them, so they
 * also hold entries and the end of the table. SEED=n chooses the blocks, and LONG=1 damages each in turn.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { SEED, someOf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { TangoMap } from '../../../tango-objects/map/tango-map.ts';
import type { Tango } from '../../../tango-objects/tango.ts';
import { withStore } from '../../../tango-objects/testing/support/stored-index.ts';
import { backUpStore } from '../backup-store.ts';
import { exportStore } from '../export-store.ts';
import { recoverStore } from './recover-store.ts';
import { describeRecovery, recoveryAsJson } from './recovery-report.ts';
import {
  BLOCK_BYTES,
  blockOf,
  type DamagedFile,
  garbled,
  logOf,
  recoverFile,
  zeroed,
} from './testing/damaged-stores.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const test = suite('recovery of damaged stored indexes');
const ENTRIES = Array.from(
  { length: 600 },
  (_, n) => [n, { note: `<value ${n}>`.padEnd(200) }] as const,
);
const indexValue = (n: unknown): string => `<index ${String(n).padStart(3)}>`.padEnd(200);
const indexes = {
  key: { by: (_value: unknown, key: unknown) => indexValue(key), version: 1, stored: true },
};

class Custom extends TangoMap<unknown, unknown> {
  static override readonly typeName = 'custom';
}

/** Returns the directory of a store in which tables with the names `others` follow the indexed table. */
async function createStore(
  type: typeof TangoMap<unknown, unknown>,
  others: string[],
  processes = false,
): Promise<string> {
  const directory = temporaryDirectory();
  await withStore(
    directory,
    async (tango) => {
      const maps = [await tango.object(type, 'items', { indexes })];
      for (const name of others) maps.push(await tango.map(name));
      await Promise.all(maps.flatMap((map) => ENTRIES.map(([key, value]) => map.set(key, value))));
      await tango.vacuum();
    },
    // An automatic checkpoint would leave a second copy of the index, which the tests could mistake for it.
    { processes, compaction: false },
  );
  return directory;
}

const fileOf = (directory: string): Buffer => readFileSync(join(directory, 'log'));

async function checkComplete(
  damaged: DamagedFile,
  what: string,
  type = TangoMap<unknown, unknown>,
): Promise<void> {
  const { directory, report } = await recoverFile(damaged, temporaryDirectory());
  const message = `${what}, SEED=${SEED}\n${describeRecovery(report, '')}`;
  assert.ok(report.complete && report.objects[0].storedIndexesLost, message);
  await withStore(directory, async (tango) => {
    const map = await tango.object(type, 'items', { indexes });
    assert.equal([[...map], map.find('key', indexValue(7))], [ENTRIES, [ENTRIES[7]]], message);
  });
}

for (const processes of [false, true]) {
  test(`rescues every entry, whichever block of the index is damaged, processes=${processes}`, async () => {
    const file = fileOf(await createStore(TangoMap, ['next'], processes));
    const end = file.indexOf('ATT1');
    const start = blockOf(file.lastIndexOf('<value 599>', end) + 512) + BLOCK_BYTES;
    const blocks = Array.from(
      { length: (blockOf(end) - start) / BLOCK_BYTES },
      (_, i) => start + i * BLOCK_BYTES,
    );
    assert.ok(blocks.length > 25);
    for (const at of [start, ...someOf(blocks, 2)])
      await checkComplete(zeroed(file, at), `block=${at}`);
    await checkComplete({ bytes: file, unreadable: blocks }, 'all blocks');
    await checkComplete(garbled(file, end), 'the marker');
    const part = [...logOf(file).entries()].find(({ bytes }) =>
      Buffer.from(bytes).includes('ATT1'),
    )!;
    await checkComplete(garbled(file, file.indexOf(part.bytes)), 'the header of the last part');
  });
}

test('rescues every entry of a subclass, and of a backup', async () => {
  const backup = join(temporaryDirectory(), 'backup');
  const directory = await createStore(Custom, ['next']);
  await withStore(directory, async (tango) => (await tango.map('next')).set(0, 'a later change'));
  await backUpStore(directory, backup);
  const file = fileOf(backup);
  await checkComplete(garbled(file, file.indexOf('<index 599>')), 'the last value', Custom);
});

test('reports the map as damaged if an entry or a property name is damaged too', async () => {
  const file = fileOf(await createStore(TangoMap, []));
  for (const at of [file.indexOf('<value 599>'), file.lastIndexOf('note')]) {
    const { report } = await recoverFile(
      garbled(file, at, file.indexOf('<index 300>')),
      temporaryDirectory(),
    );
    const [{ status, storedIndexesLost }] = report.objects;
    assert.equal([report.complete, status, storedIndexesLost], [false, 'damaged', undefined]);
  }
});

test('both reports say that only the index is lost, and an export is complete', async () => {
  const directory = await createStore(TangoMap, []);
  const file = fileOf(directory);
  writeFileSync(join(directory, 'log'), zeroed(file, file.indexOf('<index 300>')).bytes);
  const report = await recoverStore(directory, join(temporaryDirectory(), 'rescued'));
  assert.match(
    describeRecovery(report, ''),
    /stored indexes of "items" \(map\): every entry was rescued.*nothing is missing$/s,
  );
  assert.is(JSON.parse(recoveryAsJson(report)).objects[0].storedIndexesLost, true);
  let text = '';
  const { damage } = await exportStore(directory, async (more) => void (text += more));
  assert.equal([damage?.doubts, text.split('<value').length - 1], [[], ENTRIES.length]);
});

test('damage in the checksums of a table without indexes loses nothing', async () => {
  const directory = temporaryDirectory();
  const fill = async (tango: Tango): Promise<void> => {
    const map = await tango.map('items');
    await Promise.all(ENTRIES.map(([key, value]) => map.set(key, value)));
    await tango.vacuum();
  };
  await withStore(directory, fill, { cacheBytes: 2 ** 20, compaction: false });
  const file = fileOf(directory);
  file[file.indexOf('crc32 4096') - 40] ^= 1;
  writeFileSync(join(directory, 'log'), file);
  const { complete, objects } = await recoverStore(
    directory,
    join(temporaryDirectory(), 'rescued'),
  );
  assert.equal([complete, objects[0].storedIndexesLost], [true, undefined]);
});

test.run();
