/** Tests that the copies of a store are not readable by more users than the store. */
import { chmodSync, chownSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango-objects/tango.ts';
import { backUpState, backUpStore } from './backup-store.ts';
import { exportTarget } from './export-target.ts';
import { recoverStore } from './recover/recover-store.ts';

const test = suite('private copies');
const root = temporaryDirectory();
const posixTest = process.platform === 'win32' ? test.skip : test;
const isRoot = process.getuid?.() === 0;
const OTHER_ID = 4242;

const modeOf = (path: string): number => statSync(path).mode & 0o777;
const exportTo = (store: string, file: string): Promise<void> =>
  exportTarget(store, file)((write) => write('{}\n'));

posixTest('a backup, a recovered store and a new export follow the mode of the store', async () => {
  const store = join(root, 'store');
  await using tango = await open({ directory: store, logBytes: 2 ** 21 });
  const log = join(store, 'log');
  if (isRoot) chownSync(log, OTHER_ID, OTHER_ID);
  writeFileSync(join(root, 'plain'), '');
  const plain = statSync(join(root, 'plain'));
  const { gid } = statSync(log);
  for (const [mode, expected] of [
    [0o600, [0o600, plain.uid, gid]],
    [0o660, [0o640, plain.uid, gid]],
    [0o644, [plain.mode & 0o777, plain.uid, plain.gid]],
  ] as const) {
    chmodSync(log, mode);
    const to = (name: string): string => join(root, `${name}-${mode}`);
    await tango.backup(to('online'));
    await backUpStore(store, to('backup'));
    await backUpState(store, to('state'));
    await recoverStore(store, to('recovered'));
    await exportTo(store, to('export'));
    const stores = ['online', 'backup', 'state', 'recovered'].map((name) => join(to(name), 'log'));
    for (const copy of [...stores, to('export')])
      assert.equal([modeOf(copy), statSync(copy).uid, statSync(copy).gid], expected, copy);
  }
});

posixTest('an export retains the owner and mode of the file that it replaces', async () => {
  const file = join(root, 'replaced.jsonl');
  writeFileSync(file, '');
  if (isRoot) chownSync(file, OTHER_ID, OTHER_ID);
  for (const mode of [0o600, 0o664]) {
    chmodSync(file, mode);
    const before = statSync(file);
    await exportTo(join(root, 'store'), file);
    const { uid, gid, size } = statSync(file);
    assert.equal([modeOf(file), uid, gid, size], [mode, before.uid, before.gid, 3]);
  }
});

test.run();
