/** Tests stores on NFS and SMB, for which statfs is replaced. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { errorOf, temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango-objects/tango.ts';
import { addMap } from './records/add-map.ts';
import { vacuumStore } from './vacuum-store.ts';

const test = suite('network file systems');
const { statfsSync } = fs;
const TYPES = [
  ['NFS', 0x6969],
  ['SMB', 0x517b],
  ['SMB', 0xff534d42],
  ['SMB', 0xfe534d42],
] as const;

function reportType(type: number): void {
  Object.assign(fs, { statfsSync: (path: string) => ({ ...statfsSync(path), type }) });
  syncBuiltinESMExports();
}

test.after.each(() => {
  Object.assign(fs, { statfsSync });
  syncBuiltinESMExports();
});

test('processes cannot share a store there, and create nothing', async () => {
  const root = temporaryDirectory();
  for (const [name, type] of TYPES) {
    reportType(type);
    for (const directory of [root, join(root, 'new', 'store')]) {
      const { code, message } = await errorOf(open({ directory, processes: true }));
      assert.is(code, 'ERR_UNSUPPORTED');
      assert.match(message, new RegExp(`on ${name}: .*local disk`));
    }
  }
  assert.equal(fs.readdirSync(root), []);
});

test('one process, or a tool, still opens the store', async () => {
  const directory = temporaryDirectory();
  reportType(TYPES[0][1]);
  await (await open({ directory, logBytes: 2 ** 22 })).close();
  await addMap(directory, 'users', (map) => map.set('ann', 1));
  await vacuumStore(directory);
  await using tango = await open({ directory });
  assert.is((await tango.map('users')).get('ann'), 1);
});

test.run();
