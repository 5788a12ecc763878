/** Tests that stores are private, and that their copies are not readable by more users than the store. */
import { chmodSync, chownSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { restore } from '../../runtime/store/incremental/restore.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { backUpState, backUpStore } from './backup-store.ts';
import { createStore } from './create-store.ts';
import { exportTarget } from './export-target.ts';
import { recoverStore } from './recover/recover-store.ts';

const test = suite('private copies');
const posixTest = process.platform === 'win32' ? test.skip : test;
const isRoot = process.getuid?.() === 0;
const OTHER_ID = 4242;
const SMALL = { logBytes: 2 ** 21 };

const modeOf = (path: string): string => (statSync(path).mode & 0o777).toString(8);
const exportTo = (store: string, file: string): Promise<void> =>
  exportTarget(store, file)((write) => write('{}\n'));

/** Returns the distinct modes of the folders and the files below `root`. */
function modesBelow(root: string): string[] {
  const paths = readdirSync(root, { recursive: true }).map((name) => join(root, `${name}`));
  return [...new Set(paths.map(modeOf))].sort();
}

/** Makes every kind of copy, into a new folder that it returns. */
async function copiesOf(tango: Tango, store: string): Promise<string> {
  const root = temporaryDirectory();
  await tango.backup(join(root, 'parent', 'online'));
  await tango.backup(root, { incremental: true });
  await backUpStore(store, join(root, 'backup'));
  await backUpState(store, join(root, 'state'));
  await recoverStore(store, join(root, 'recovered'));
  await exportTo(store, join(root, 'export'));
  await restore(root, join(root, 'restored'));
  return root;
}

for (const processes of [false, true]) {
  posixTest(`a new store and its copies are private, with processes: ${processes}`, async () => {
    const root = temporaryDirectory();
    const directory = join(root, 'parent', 'store');
    await using tango = await open({ directory, processes, ...SMALL });
    await (await tango.lock('lock')).acquire();
    await createStore(join(root, 'imported'), undefined, async (folder) => {
      await (await open({ directory: folder, ...SMALL })).close();
    });
    assert.equal(modesBelow(root), ['600', '700']);
    assert.equal(modesBelow(await copiesOf(tango, directory)), ['600', '700']);
  });
}

posixTest('the backups of a log in memory are private', async () => {
  const root = temporaryDirectory();
  await using tango = await open(SMALL);
  await tango.backup(join(root, 'full'));
  await tango.backup(root, { incremental: true });
  assert.equal(modesBelow(root), ['600', '700']);
});

posixTest(
  'a store retains its modes, and only a group that can read it gets its copies',
  async () => {
    const outer = temporaryDirectory();
    const [directory, log] = [join(outer, 'store'), join(outer, 'store', 'log')];
    await (await open({ directory, ...SMALL })).close();
    if (isRoot) for (const path of [outer, directory, log]) chownSync(path, OTHER_ID, OTHER_ID);
    for (const [modes, expected] of [
      ['755 755 644', '600'],
      ['755 700 640', '600'],
      ['700 770 660', '600'],
      ['750 770 660', '640'],
    ]) {
      const paths = [outer, directory, log];
      for (const [i, mode] of modes.split(' ').entries()) chmodSync(paths[i], mode);
      await using tango = await open({ directory });
      await tango.vacuum();
      const copies = await copiesOf(tango, directory);
      assert.is(paths.map(modeOf).join(' '), modes);
      for (const name of [
        'parent/online/log',
        'backup/log',
        'state/log',
        'recovered/log',
        'export',
      ]) {
        const { gid } = statSync(expected === '640' ? log : copies);
        const copy = join(copies, name);
        assert.equal([modeOf(copy), statSync(copy).gid], [expected, gid], `${modes}: ${name}`);
      }
    }
  },
);

posixTest('the subfolder of an incremental backup is shared like its directory', async () => {
  const root = temporaryDirectory();
  const [directory, steps] = [join(root, 'store'), join(root, 'steps')];
  await using tango = await open({ directory, ...SMALL });
  mkdirSync(steps);
  for (const path of [directory, steps]) chmodSync(path, 0o775);
  chmodSync(join(directory, 'log'), 0o660);
  await tango.backup(steps, { incremental: true });
  assert.equal(modesBelow(steps), ['640', '770']);
});

posixTest(
  'an export retains the owner of the file that it replaces, but adds no reader',
  async () => {
    const root = temporaryDirectory();
    const [directory, file] = [join(root, 'store'), join(root, 'replaced.jsonl')];
    await (await open({ directory, ...SMALL })).close();
    chmodSync(directory, 0o750);
    writeFileSync(file, '');
    const { gid } = statSync(file);
    if (isRoot) chownSync(file, OTHER_ID, gid);
    for (const [ofLog, before, after] of [
      ['600', '664', '600'],
      ['640', '664', '660'],
      ['640', '600', '600'],
    ]) {
      chmodSync(join(directory, 'log'), ofLog);
      chmodSync(file, before);
      const { uid } = statSync(file);
      await exportTo(directory, file);
      const now = statSync(file);
      assert.equal([modeOf(file), now.uid, now.gid, now.size], [after, uid, gid, 3]);
    }
  },
);

test.run();
