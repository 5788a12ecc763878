/** Runs the example file-index on temporary trees, and compares its store with the files. */
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open, type Tango } from '../index.ts';

const EXAMPLE = new URL(`./file-index${extname(import.meta.url)}`, import.meta.url);
const RUN_MS_MAX = 120_000;
const IS_LONG = process.env.LONG === '1';

type Texts = Record<string, string>;
type Tasks = { indexFiles(tango: Tango, input: { root: string; paths: string[] }): number };

const fileIndex = suite('file-index');
let [folder, store, root] = ['', '', ''];

fileIndex.before.each(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'tangolog-file-index-'));
  [store, root] = [join(folder, 'store'), join(folder, 'tree')];
});
fileIndex.after.each(() => fs.rmSync(folder, { recursive: true }));

fileIndex('indexes odd names, and omits links and unreadable files', async () => {
  const texts: Texts = {
    'a b/line\nbreak': 'same',
    'a b/"ü😀"': 'same',
    'a b/\\/-rf': 'other',
    ['__proto__']: 'same',
    empty: '',
    'empty too': '',
  };
  write({ ...texts, secret: 'secret' });
  fs.symlinkSync('.', join(root, 'loop'));
  fs.symlinkSync('empty', join(root, 'link'));
  fs.symlinkSync('nothing', join(root, 'dangling'));
  fs.chmodSync(join(root, 'secret'), 0);
  // Permissions do not stop the superuser, but no user can open a file by a name that was decoded lossily.
  const isSuperuser = process.getuid?.() === 0;
  const isLinux = process.platform === 'linux';
  if (isLinux) fs.writeFileSync(Buffer.from([...Buffer.from(`${root}/latin`), 0xe9]), 'latin');

  const { stdout, stderr } = run(0);
  await expectIndex(isSuperuser ? { ...texts, secret: 'secret' } : texts);
  const duplicates = JSON.stringify(['__proto__', 'a b/"ü😀"', 'a b/line\nbreak']);
  assert.equal(stdout.match(/^duplicates.*/gm), [`duplicates: ${duplicates}`]);
  assert.is(stderr.includes('skipped "secret": EACCES'), !isSuperuser);
  assert.is(/skipped "latin.": ENOENT/.test(stderr), isLinux);
});

async function dropVanishedFiles(): Promise<void> {
  write({ stays: '1', vanishes: '2', 'becomes a folder': '3' });
  const input = { root, paths: fs.readdirSync(root) };
  {
    await using tango = await open({ directory: store });
    await using pool = tango.pool<Tasks>({ module: EXAMPLE });
    assert.is(await pool.run('indexFiles', input), 3);
    for (const path of ['vanishes', 'becomes a folder']) fs.rmSync(join(root, path));
    fs.mkdirSync(join(root, 'becomes a folder'));
    assert.is(await pool.run('indexFiles', input), 0);
  }
  await expectIndex({ stays: '1' });
}

async function renameAndRescan(): Promise<void> {
  write({ 'a/1': '1', 'a/b/2': '2', 'a-b/3': '3', gone: '4', changed: '5' });
  run(0);
  assert.match(run(0, './a/', 'c').stdout, '2 files moved');
  assert.match(run(1, 'c', 'a-b').stderr, /ENOTEMPTY|EEXIST/);
  assert.match(run(1, 'c', '../outside').stderr, 'below the root');
  fs.renameSync(root, `${root} elsewhere`);
  assert.match(run(1).stderr, 'ENOENT');
  fs.renameSync(`${root} elsewhere`, root);
  const moved = { 'c/1': '1', 'c/b/2': '2', 'a-b/3': '3' };
  await expectIndex({ ...moved, gone: '4', changed: '5' });

  fs.rmSync(join(root, 'gone'));
  write({ changed: 'longer' });
  assert.match(run(0).stdout, '4 files in the index, 1 hashed, 1 removed');
  await expectIndex({ ...moved, changed: 'longer' });
}

async function killAndResume(): Promise<void> {
  const texts = Object.fromEntries(
    Array.from({ length: 2500 }, (_, i) => [`${i % 7}/${i}`, `${i}`]),
  );
  write(texts);
  const args = [fileURLToPath(EXAMPLE), store, root];
  const first = spawn(process.execPath, args, { timeout: RUN_MS_MAX });
  const closed = once(first, 'close');
  const signal = AbortSignal.timeout(RUN_MS_MAX);
  const [line] = await once(first.stdout, 'data', { signal }).finally(() => first.kill('SIGKILL'));
  await closed;
  assert.match(String(line), '1000 files checked');
  const hashed = Number(/(\d+) hashed/.exec(run(0).stdout)?.[1]);
  assert.ok(hashed <= 1500, `no reported file is hashed again: hashed=${hashed}`);
  await expectIndex(texts);
}

if (IS_LONG) {
  fileIndex('drops the files that vanish after they were listed', dropVanishedFiles);
  fileIndex('renames a folder, survives bad arguments, and rescans only changes', renameAndRescan);
  fileIndex('continues after it was killed', killAndResume);
}

fileIndex.run();

function write(texts: Texts): void {
  for (const [path, text] of Object.entries(texts)) {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true });
    fs.writeFileSync(join(root, path), text);
  }
}

function run(exitCode: number, ...folders: string[]) {
  const args = [fileURLToPath(EXAMPLE), store, root, ...folders];
  const result = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: RUN_MS_MAX });
  assert.is(result.status, exitCode, result.stderr);
  return result;
}

async function expectIndex(texts: Texts): Promise<void> {
  await using tango = await open({ directory: store });
  const files = await tango.sortedMap<string, { size: number; hash: string }>('files');
  const hashOf = (text: string) => createHash('sha256').update(text).digest('hex');
  assert.equal(
    Array.from(files, ([path, { size, hash }]) => [path, size, hash]),
    Object.keys(texts)
      .sort()
      .map((path) => [path, texts[path].length, hashOf(texts[path])]),
  );
}
