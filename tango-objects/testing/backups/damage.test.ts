/** Restores from an incremental backup with a damaged, missing or truncated file at each place of a chain. */
import * as fs from 'node:fs';
import { basename } from 'node:path';
import * as assert from 'uvu/assert';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import {
  backupSuite,
  clock,
  fieldsOf,
  filesIn,
  problemsIn,
  readRestored,
  restored,
  restoredWithLoss,
  START_MS,
  STEP,
  steps,
} from './backup-fixture.ts';
import { systemError, WatchedTarget } from './watched-target.ts';

const logs = new OpenedLogs();
const test = backupSuite(logs, 'damaged incremental backups');
const STEP_MS = 25_000;

function flip(path: string, at: number): void {
  const bytes = fs.readFileSync(path);
  bytes[at] ^= 0x10;
  fs.writeFileSync(path, bytes);
}

/** Each state has the keys from 1 to its number, so a lost or a repeated step shows. */
async function numberOf(tango: Tango): Promise<number> {
  const keys = [...(await tango.map('keys')).keys()];
  assert.equal(
    keys,
    keys.map((_, i) => i + 1),
  );
  return keys.length;
}

/**
 * Makes a chain with every kind of file: a full copy, a merged file, a second full copy, a step with a
 * checkpoint, a step that only trims, and small files. Resolves to the number of the state at each time.
 */
async function makeChain(backup: string): Promise<Map<number, number>> {
  const tango = await logs.openWithThreads();
  const [keys, numbers] = [await tango.map('keys'), new Map<number, number>()];
  const step = async (): Promise<void> => {
    numbers.set(START_MS + (clock.ms += STEP_MS), keys.size);
    await tango.backup(backup, STEP);
  };
  for (let n = 1; n <= 21; n++) {
    await keys.set(n, 'x'.repeat(n === 1 ? 60_000 : 50));
    if (n === 5) await tango.vacuum();
    const position = n === 12 && (await tango.checkpoint());
    await step();
    if (position !== false) await tango.forget(position).then(step);
  }
  assert.equal(
    filesIn(backup)
      .map((file) => fieldsOf(file).steps)
      .slice(0, 3),
    [1, 3, 1],
  );
  return numbers;
}

/** Checks that a restore is exact or names a remedy. Resolves to the time of its state, or to 0. */
async function check(backup: string, numbers: Map<number, number>, atMs: number, isLast: boolean) {
  const result = await readRestored(backup, numberOf, atMs).catch((error: Error) => error);
  if (result instanceof Error) {
    assert.match(result.message, /missing or damaged: .*file=\d{16}.*; copy it again|; it has /);
    const time = /--at (\S+)/.exec(result.message)?.[1];
    if (time !== undefined)
      assert.is(await check(backup, numbers, Date.parse(time), true), Date.parse(time));
    return 0;
  }
  const time = Date.parse(/state of (\S+)/.exec(result.report)![1]);
  assert.is(result.found, numbers.get(time), result.report);
  const wanted = Math.max(...[...numbers.keys()].filter((one) => one <= atMs));
  assert.ok(time <= wanted, result.report);
  assert.ok(time === wanted || isLast, result.report);
  return time;
}

for (const fault of ['missing', 'truncated', 'damaged'])
  test(`a ${fault} file at each place gives an exact state or a remedy`, async () => {
    const backup = temporaryDirectory();
    const numbers = await makeChain(backup);
    const [files, outcomes] = [filesIn(backup), new Set<string>()];
    for (const [i, file] of files.entries()) {
      const [bytes, { time, steps }] = [fs.readFileSync(file), fieldsOf(file)];
      const all = [0, 20, bytes.length >> 1, bytes.length - 60, bytes.length - 1];
      const some = IS_LONG || steps > 1 ? all : [all[i % all.length]];
      for (const at of fault === 'missing' ? [0] : some) {
        if (fault === 'missing') fs.rmSync(file);
        else if (fault === 'truncated') fs.truncateSync(file, at);
        else flip(file, at);
        // Nothing shows that a file is missing if no later file continues it.
        const isLast = fault === 'missing' && [1, files.length - 1].includes(i);
        const newest = await check(backup, numbers, Infinity, isLast);
        outcomes.add(
          newest === 0 ? 'error' : newest === START_MS + clock.ms ? 'newest' : 'earlier',
        );
        const { first, end } = fieldsOf(file);
        const name = fault === 'missing' ? `${String(end).padStart(16, '0')}-*` : basename(file);
        // The oldest file may have expired.
        const isUnused = fault === 'missing' && (isLast || first === end || i === 0);
        assert.equal(await problemsIn(backup), isUnused ? [] : [name], `file ${i}`);
        for (const atMs of steps > 1 ? [time, time - STEP_MS, time - 1] : [time + (i % 2)])
          await check(backup, numbers, atMs, isLast || (fault === 'missing' && first === end));
        fs.writeFileSync(file, bytes);
      }
    }
    assert.equal([...outcomes].sort(), [
      ...(fault === 'missing' ? ['earlier'] : []),
      'error',
      'newest',
    ]);
  });

test('even a gap of a second is an error', async () => {
  const backup = temporaryDirectory();
  await steps(await logs.openWithThreads(), backup, 1, 6);
  const files = filesIn(backup);
  fs.rmSync(files[3]);
  assert.is(await restoredWithLoss(backup), 3);
  assert.is(await restoredWithLoss(backup, 4500), 3);
  fs.rmSync(files[2]);
  assert.match(String(await restored(backup)), /^ERR_CORRUPT: .* --at 2030-01-01T00:00:02.000Z$/);
  fs.rmSync(files[0]);
  assert.match(String(await restored(backup)), /^ERR_CORRUPT: .* or use another backup$/);
});

test('an unreadable sector counts as damage', async () => {
  using target = new WatchedTarget();
  await steps(await logs.openWithThreads(), target.path, 1, 3);
  let reads = 0;
  target.before = (call) => call === 'read' && reads++ === 0 && Promise.reject(systemError('EIO'));
  assert.match(String(await restored(target.path)), /^ERR_CORRUPT: .* --at \S+02.000Z$/);
});

test('short reads change nothing', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1, 4);
  await tango.vacuum();
  await steps(tango, backup, 5, 22);
  await using handle = await fs.promises.open(filesIn(backup)[0]);
  const [prototype, { read }] = [Object.getPrototypeOf(handle), handle];
  prototype.read = function (bytes: Buffer, at: number, length: number, position: number) {
    return Reflect.apply(read, this, [bytes, at, Math.min(length, 50), position]);
  };
  try {
    const found = [await restored(backup), await restored(backup, 3500), await problemsIn(backup)];
    assert.equal(found, [22, 3, []]);
  } finally {
    prototype.read = read;
  }
});

test('the files of two logs that have diverged are never combined', async () => {
  const backups = [temporaryDirectory(), temporaryDirectory()];
  for (const [i, backup] of backups.entries()) {
    const tango = await logs.openWithThreads();
    for (const n of [1, 2 + 10 * i, 3 + 10 * i]) await steps(tango, backup, n);
  }
  const [ours, theirs] = backups.map(filesIn);
  // The contents of another file have our name.
  fs.copyFileSync(theirs[1], ours[1]);
  assert.is(await restoredWithLoss(backups[0]), 1);
  // Another file has the range of ours.
  fs.renameSync(ours[1], ours[1].replace(/\d{16}.*$/, /\d{16}.*$/.exec(theirs[1])![0]));
  assert.is(await restoredWithLoss(backups[0]), 12);
});

test('the next step repairs a missing file, and the first step after open a truncated one', async () => {
  const [directory, backup] = [temporaryDirectory(), temporaryDirectory()];
  for (const n of [10, 20]) {
    await using tango = await open({ directory });
    await steps(tango, backup, n, n + 2);
    assert.is(await restored(backup), n + 2);
    fs.rmSync(filesIn(backup).at(-2)!);
    await tango.backup(backup, STEP);
    assert.is(await restored(backup), n + 2);
    await steps(tango, backup, n + 3, n + 4);
    fs.truncateSync(filesIn(backup).at(-2)!, 100);
  }
});

test('the last complete state never expires', async () => {
  using target = new WatchedTarget();
  const tango = await logs.openWithThreads();
  await steps(tango, target.path, 1);
  await tango.vacuum();
  await steps(tango, target.path, 2, 3);
  fs.rmSync(filesIn(target.path)[1]);
  target.before = (call) => call === 'writeFile' && Promise.reject(systemError('ENOSPC'));
  assert.is(await codeOf(tango.backup(target.path, { ...STEP, keepMs: 0 })), 'ERR_DISK_FULL');
  assert.is(await restoredWithLoss(target.path), 1);
});

test('a restore starts again if a step removes a file that it has listed', async () => {
  using target = new WatchedTarget();
  const tango = await logs.openWithThreads();
  await steps(tango, target.path, 1);
  target.before = async (call) => {
    if (call !== 'open') return;
    target.before = () => {};
    await (await tango.map('map')).set('n', 2);
    await tango.vacuum();
    await tango.backup(target.path, { ...STEP, keepMs: 0 });
  };
  assert.is(await restored(target.path), 2);
});

test('a file that is damaged during the restore fails it', async () => {
  using target = new WatchedTarget();
  await steps(await logs.openWithThreads(), target.path, 1, 2);
  let closes = 0;
  target.before = (call) => call === 'close' && ++closes === 2 && flip(filesIn(target.path)[0], 20);
  assert.match(String(await restored(target.path)), /^ERR_CORRUPT: .*try again$/);
});

test.run();
