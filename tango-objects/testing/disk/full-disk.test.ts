/**
 * Tests a store on a nearly full disk: growth is rejected, reads and deletions work, and the file shrinks.
 */

import { spawnSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { extname, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const fullDisk = suite('full disk');
const directory = temporaryDirectory();
const logs = new OpenedLogs();

fullDisk.after(() => logs.close());

/** Runs a program that cannot make a file larger than `kibibytes`, and returns its output. */
function runLimited(program: string, store: string, kibibytes: number): string {
  const { href } = new URL(`../../../index${extname(import.meta.url)}`, import.meta.url);
  const limited = `trap '' XFSZ; ulimit -f ${kibibytes}; exec "$0" --input-type=module -e "$@"`;
  const args = ['-c', limited, process.execPath, program, href, store];
  const { stdout, stderr, status } = spawnSync('bash', args, { encoding: 'utf8', timeout: 60_000 });
  assert.is(status, 0, stdout + stderr);
  return stdout;
}

const OPEN = `const { open } = await import(process.argv[1]);
  const tango = await open({ directory: process.argv[2] });
  const map = await tango.map('m');
  const value = 'x'.repeat(4000);
  const setAll = (from, count) =>
    Promise.all(Array.from({ length: count }, (_, i) => map.set(from + i, value)));`;

const FILL = `${OPEN}
  try {
    for (let n = 0; ; n += 20) await setAll(n, 20);
  } catch (error) {
    console.log(error.code);
  }
  await tango.close();`;

const REMOVALS = {
  'half of the keys are deleted':
    'await Promise.all([...map.keys()].filter((key) => key % 2 === 0).map((key) => map.delete(key)));',
  'the map is cleared': 'await map.clear();',
};

for (const [what, removal] of Object.entries(REMOVALS)) {
  inLongRun(fullDisk)(`opens a full store, and accepts new keys after ${what}`, () => {
    const store = temporaryDirectory();
    assert.is(runLimited(FILL, store, 24 * 1024), 'ERR_DISK_FULL\n');
    const program = `${OPEN}
      console.log(map.get(1).length);
      ${removal}
      for (let n = 0; n < 400; n += 20) await setAll(1e6 + n, 20);
      console.log(map.get(1e6 + 399).length);
      await tango.close();`;
    assert.is(runLimited(program, store, 24 * 1024), '4000\n4000\n');
  });
}

const LONG_KEY = `const keyOf = (i) => String(i).padEnd(500, 'k');`;

/**
 * Returns a store with `count` keys and its file size. Used as a limit, that size leaves no free byte on
 * the disk.
 */
function storeOnFullDisk(count: number, durability: 'commit' | 'later') {
  const store = temporaryDirectory();
  const program = `${OPEN}${LONG_KEY}
    for (let i = 0; i < ${count}; i++)
      tango.transactSync(() => map.setSync(keyOf(i), value), { durability: '${durability}' });
    await tango.close();`;
  runLimited(program, store, 2 ** 20);
  return { store, kibibytes: statSync(join(store, 'log')).size / 1024 };
}

// With 'commit' the caller writes the file, and with 'later' the journal does.
for (const durability of ['commit', 'later'] as const) {
  inLongRun(fullDisk)(`deletes keys after other files have filled the disk: ${durability}`, () => {
    // These keys nearly fill the first segment.
    const { store, kibibytes } = storeOnFullDisk(400, durability);
    const program = `${OPEN}${LONG_KEY}
      console.log(await setAll(0, 400).catch((error) => error.code));
      for (let i = 10; i < 400; i++) await map.delete(keyOf(i));
      await setAll(0, 20);
      console.log(map.get(keyOf(9)).length, map.has(keyOf(10)));
      await tango.close();`;
    assert.is(runLimited(program, store, kibibytes), 'ERR_DISK_FULL\n4000 false\n');
  });
}

inLongRun(fullDisk)('starts no checkpoint on a full disk if it would barely fit', () => {
  // Dropping the history frees less than a checkpoint needs. Each deletion brings the two closer.
  const { store, kibibytes } = storeOnFullDisk(5000, 'later');
  const program = `${OPEN}
    for (const key of [...map.keys()]) await map.delete(key);
    await tango.close();`;
  runLimited(program, store, kibibytes);
});

inLongRun(fullDisk)('accepts clear() once deletions have used up the reserve, and shrinks', () => {
  const store = temporaryDirectory();
  // A log without checkpoints has no history to drop. Small bursts allocate no space beyond the reserve.
  const fill = `${OPEN.replace('directory:', 'compaction: false, directory:')}${LONG_KEY}
    for (let n = 0; n < 4000; n += 100)
      await Promise.all(Array.from({ length: 100 }, (_, i) => map.set(keyOf(n + i), value)));
    await tango.close();`;
  runLimited(fill, store, 2 ** 20);
  const { size } = statSync(join(store, 'log'));
  const program = `${OPEN}
    try {
      for (const key of [...map.keys()]) await map.delete(key);
    } catch (error) {
      console.log(error.code);
    }
    await map.clear();
    while (tango.stats().disk.fileBytes > ${size / 2}) await new Promise((done) => setTimeout(done, 20));
    await tango.close();`;
  assert.is(runLimited(program, store, size / 1024), 'ERR_DISK_FULL\n');
});

/** Creates a closed store in which 800 keys were each written ten times. */
async function storeWithHistory() {
  const store = temporaryDirectory();
  const tango = await logs.openWithThreads({ directory: store });
  const map = await tango.map<number, string>('m');
  for (let round = 0; round < 10; round++) {
    await Promise.all(
      Array.from({ length: 800 }, (_, key) => map.set(key, `${round}`.repeat(4000))),
    );
  }
  await tango.close();
  const size = (): number => statSync(join(store, 'log')).size;
  return { store, size, before: size() };
}

async function assertLastRound(store: string): Promise<void> {
  const map = await (await logs.openWithThreads({ directory: store })).map<number, string>('m');
  for (let key = 0; key < 800; key++) assert.is(map.get(key), '9'.repeat(4000));
}

fullDisk('shrinks the file of an idle log after forget()', async () => {
  const { store, size, before } = await storeWithHistory();
  const tango = await logs.openWithThreads({ directory: store });
  const map = await tango.map<number, string>('m');
  await tango.forget(await tango.checkpoint());
  await until('the file has shrunk', () => size() <= before / 2);
  assert.is(tango.stats().disk?.fileBytes, size());
  for (let key = 0; key < 800; key++) assert.is(map.get(key), '9'.repeat(4000));
  await map.set(-1, 'after');
  await tango.close();
  await assertLastRound(store);
});

inLongRun(fullDisk)('shrinks the file at close after an open with historyBytes: 0', async () => {
  const { store, size, before } = await storeWithHistory();
  const tango = await logs.openWithThreads({ directory: store, historyBytes: 0 });
  await (await tango.map<number, string>('m')).set(-1, 'after');
  await tango.close();
  assert.ok(size() < before / 2, `${size()} of ${before}`);
  await assertLastRound(store);
});

/**
 * A program that overwrites 100 keys with three times the disk's size, then adds keys until a change is
 * rejected. It reads while changes are pending. Finally another client opens the map.
 */
const PROGRAM = `const { attach, open } = await import(process.argv[1]);
  const tango = await open({ directory: process.argv[2], logBytes: 2 ** 22 });
  const map = await tango.map('m');
  let [code, n] = [undefined, 0];
  for (; code === undefined; n++) {
    const first = n < 100 ? (20 * n) % 100 : 20 * n;
    const changes = Array.from({ length: 20 }, (_, i) => map.set(first + i, 'x'.repeat(4000)));
    const outcomes = Promise.allSettled(changes);
    map.get(0);
    code = await Promise.race([
      outcomes.then((all) => all.find(({ reason }) => reason)?.reason.code),
      new Promise((done) => setTimeout(done, 100)),
    ]);
  }
  const other = await (await attach(tango.handle)).map('m');
  console.log(code, n > 100, map.get(0).length, other.get(0).length);
  process.exit();`;

inLongRun(fullDisk)(
  'accepts overwrites, rejects growth and serves reads on a small disk',
  async () => {
    // Limit the file size to 2.75 MiB.
    assert.is(runLimited(PROGRAM, directory, 2816), 'ERR_DISK_FULL true 4000 4000\n');
    // This process has no file size limit.
    const map = await (await logs.openWithThreads({ directory })).map<number, string>('m');
    for (let i = 0; i < 1000; i++) await map.set(i % 100, 'y'.repeat(4000));
    assert.is(map.get(0), 'y'.repeat(4000));
  },
);

fullDisk.run();
