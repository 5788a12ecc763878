/** Tests the steps of an incremental backup: what they copy, merge and remove. */
import { execSync } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { nameOf } from '../../../runtime/store/incremental/backup-file.ts';
import { restore } from '../../../runtime/store/incremental/restore.ts';
import { codeOf, errorOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango.ts';
import { Peer } from '../processes/peer.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import {
  backupSuite,
  clock,
  fieldsOf,
  filesIn,
  fullCopiesIn,
  readRestored,
  restored,
  START_MS,
  STEP,
  steps,
} from './backup-fixture.ts';
import { WatchedTarget } from './watched-target.ts';

const logs = new OpenedLogs();
const test = backupSuite(logs, 'steps of incremental backups');

function openIn(kind: string): Promise<Tango> {
  const place = { directory: logs.directory, processes: kind === 'shared' };
  return logs.openWithThreads(kind === 'memory' ? {} : place);
}

async function kindsIn(backup: string, positions: number[], ms = Infinity): Promise<string> {
  const read = ({ log }: Tango) => Promise.all(positions.map((position) => log.read(position)));
  const { found } = await readRestored(backup, read, START_MS + ms);
  return found.map(({ kind }) => kind).join(' ');
}

for (const kind of ['memory', 'disk', 'shared']) {
  test(`restores each step, and writes nothing while idle: ${kind}`, async () => {
    using target = new WatchedTarget();
    const [tango, backup, calls] = [await openIn(kind), target.path, new Set<string>()];
    await steps(tango, backup, 1, 3);
    await tango.vacuum();
    await steps(tango, backup, 4, 5);
    target.before = (call) => calls.add(call);
    assert.is(await tango.backup(backup, STEP), tango.stats().log.tail);
    assert.equal([...calls], ['readdir']);
    assert.is(await restored(backup), 5);
    for (const n of [1, 2, 3, 4]) assert.is(await restored(backup, n * 1000 + 999), n);
    assert.match(String(await restored(backup, 999)), /^ERR_INVALID_ARGUMENT: .*00:01\.000Z to/);
  });

  test(`an entry that log.trim() has removed stays removed: ${kind}`, async () => {
    const [tango, backup] = [await openIn(kind), temporaryDirectory()];
    const at: number[] = [];
    for (let i = 0; i < 5; i++) at.push(await tango.log.append(Buffer.from([i])));
    await steps(tango, backup, 1);
    const other = logs.addPeer(kind === 'shared' ? Peer.inProcess() : Peer.inThread());
    if (kind === 'shared') await other.open({ directory: logs.directory, processes: true });
    else await other.attach(tango.handle);
    await steps(tango, backup, 2);
    for (const i of [0, 2, 3]) await other.run(({ tango }, one) => tango.log.trim(one), at[i]);
    clock.ms += 1000;
    for (let i = 0; i < 2; i++) await tango.backup(backup, STEP);
    assert.is(filesIn(backup).length, 3);
    assert.is(await kindsIn(backup, at), 'trimmed data trimmed trimmed data');
    await steps(tango, backup, 3);
    assert.is(await kindsIn(backup, at), 'trimmed data trimmed trimmed data');
    assert.is(await kindsIn(backup, at, 2000), 'data data data data data');
    assert.is(fullCopiesIn(backup), 1);
  });
}

test('a step writes less than twice the bytes of its changes, and reads no file', async () => {
  using target = new WatchedTarget();
  const tango = await logs.openOnDisk('later');
  const [map, calls] = [await tango.map('map'), new Set<string>()];
  for (let round = 0; round < 10; round++) {
    for (let i = 0; i < 1000; i++) map.setSync(`key ${round} ${i}`, 'x'.repeat(100));
    await tango.backup(target.path, STEP);
    target.before = (call) => calls.add(call);
  }
  for (const file of filesIn(target.path)) assert.ok(fs.statSync(file).size < 2 * 1000 * 110);
  assert.not.ok(calls.has('read') || calls.has('stat'));
});

test('flushes the entries that it copies, and omits those that cannot become durable', async () => {
  const tango = await open({ directory: logs.directory, durability: 'later' });
  const backup = temporaryDirectory();
  await steps(tango, backup, 1, 3);
  assert.is(await restored(backup), 3);
  fs.rmSync(join(logs.directory, 'log'));
  await steps(tango, backup, 4);
  assert.is(await codeOf(tango.close()), 'ERR_DISK_FAILED');
  assert.is(await restored(backup), 3);
});

test('copies again if a trim overtakes the copy', async () => {
  for (const trim of ['vacuum', 'trim']) {
    using target = new WatchedTarget();
    const tango = await logs.openWithThreads();
    await steps(tango, target.path, 1);
    const at = trim === 'trim' ? await tango.log.append(Buffer.alloc(1)) : 0;
    target.before = async (call) => {
      if (call !== 'writeFile') return;
      target.before = () => {};
      await (await tango.map('map')).set('n', 3);
      await (trim === 'trim' ? tango.log.trim(at) : tango.vacuum());
    };
    await steps(tango, target.path, 2);
    assert.is(await restored(target.path), 3);
  }
});

test('automatic trims wait for a step that makes progress', async () => {
  using target = new WatchedTarget();
  const tango = await logs.openWithThreads({ historyBytes: 0 });
  const map = await tango.map('map');
  for (let i = 0; i < 20; i++) await map.set(i, 'x'.repeat(30_000));
  target.before = async (call) => call === 'writeFile' && (await tango.checkpoint());
  await steps(tango, target.path, 1);
  assert.is(await restored(target.path), 1);
  await tango.checkpoint();
  assert.is((await tango.log.read(0)).kind, 'trimmed');
});

test('records once that objects have lost changes to log.trimPrefix()', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1);
  await tango.log.trimPrefix(await tango.sync());
  assert.is(await tango.backup(backup, STEP), await tango.backup(backup, STEP));
  assert.match(String(await restored(backup)), /^ERR_TRIMMED/);
});

test('merges small files, and retains every step', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1, 272);
  assert.is(filesIn(backup).length, 272);
  await steps(tango, backup, 273, 275);
  const counts = filesIn(backup).map((file) => fieldsOf(file).steps);
  assert.equal(counts, [1, 256, ...Array(18).fill(1)]);
  for (const n of [2, 100, 257, 258]) assert.is(await restored(backup, n * 1000), n);
});

test('does not merge a large step, or a damaged file', async () => {
  const [tango, backup] = [await logs.openWithThreads({ compaction: false }), temporaryDirectory()];
  const map = await tango.map('map');
  for (const from of [1, 5]) {
    await steps(tango, backup, from, from + 3);
    for (let i = 0; i < 150; i++) map.setSync(i, 'x'.repeat(60_000));
  }
  const damaged = filesIn(backup)[6];
  fs.writeFileSync(damaged, fs.readFileSync(damaged).fill(7, fieldsOf(damaged).bytes - 4));
  await steps(tango, backup, 9, 26);
  const counts = filesIn(backup).map((file) => fieldsOf(file).steps);
  assert.equal(counts.slice(0, 7), [1, 3, 1, 1, 1, 1, 1]);
  assert.equal([fullCopiesIn(backup), await restored(backup)], [2, 26]);
});

test('merges fewer steps if they are large', async () => {
  const [tango, backup] = [await logs.openWithThreads({ compaction: false }), temporaryDirectory()];
  for (let n = 1; n <= 27; n++) {
    for (let i = 0; i < 125 && n <= 11; i++) tango.log.appendSync(Buffer.alloc(60_000));
    await steps(tango, backup, n);
  }
  assert.is(fieldsOf(filesIn(backup)[1]).steps, 9);
});

/** Copies the first file that continues `parent`, as if another writer had made it a millisecond earlier. */
function forkAfter(parent: string): string {
  const child = filesIn(dirname(dirname(parent))).find((one) => one > parent)!;
  const fields = fieldsOf(child);
  const fork = join(dirname(child), nameOf({ ...fields, time: fields.time - 1, after: 7 }));
  fs.copyFileSync(child, fork);
  return fork;
}

test('a merge removes the dead ends of other writers, but spares what they still continue', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1, 6);
  const [, second, third] = filesIn(backup);
  const deadEnd = forkAfter(second);
  await tango.vacuum();
  await steps(tango, backup, 7, 10);
  // This file continues the third file, and is among the newest until step 26.
  const { end: first, after: before } = fieldsOf(third);
  const late = { ...fieldsOf(filesIn(backup).at(-1)!), first, before, after: 7, time: 1 };
  fs.writeFileSync(join(dirname(third), nameOf(late)), '');
  await steps(tango, backup, 11, 24);
  assert.ok(fs.existsSync(third));
  await steps(tango, backup, 25, 27);
  assert.equal([deadEnd, third].map(fs.existsSync), [false, false]);
  for (const n of [2, 3, 4, 27]) assert.is(await restored(backup, n * 1000), n);
});

test('removes the temporary file of a killed process, but not a recent one', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1);
  const names = ['a', 'b'].map((c) => join(dirname(filesIn(backup)[0]), `${c.repeat(32)}.tmp`));
  for (const [i, name] of names.entries()) {
    fs.writeFileSync(name, '');
    fs.utimesSync(name, 0, START_MS / 1000 - 120 * i);
  }
  await steps(tango, backup, 2);
  assert.equal(names.map(fs.existsSync), [true, false]);
});

test('two threads can make steps into one directory', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  const clients = [tango, await logs.attach(tango)];
  for (let n = 1; n <= 4; n++) {
    await Promise.all(clients.map((client) => steps(client, backup, n)));
    if (n === 2) await tango.vacuum();
  }
  assert.equal([fs.readdirSync(backup).length, await restored(backup)], [1, 4]);
});

test('is as private as the store', async () => {
  const [tango, backup] = [await openIn('disk'), temporaryDirectory()];
  const to = temporaryDirectory();
  for (const folder of [logs.directory, backup]) fs.chmodSync(folder, 0o750);
  for (const [n, mode] of [0o600, 0o640].entries()) {
    fs.chmodSync(join(logs.directory, 'log'), mode);
    await steps(tango, backup, n);
  }
  fs.chmodSync(dirname(filesIn(backup)[0]), 0o750);
  await restore(backup, to);
  const modes = [...filesIn(backup), join(to, 'log')].map((file) => fs.statSync(file).mode & 0o777);
  if (process.platform !== 'win32') assert.equal(modes, [0o600, 0o640, 0o640]);
});

test('rejects bad options, a store, a vanished directory and a read-only log', async () => {
  const [tango, backup] = [await openIn('disk'), temporaryDirectory()];
  for (const options of [{ keepMs: -1 }, { history: false }, { incremental: 1 as never }])
    assert.is(await codeOf(tango.backup(backup, { ...STEP, ...options })), 'ERR_INVALID_ARGUMENT');
  assert.is(await codeOf(tango.backup(logs.directory, STEP)), 'ERR_INVALID_ARGUMENT');
  await steps(tango, backup, 1);
  fs.rmSync(backup, { recursive: true });
  assert.is(await codeOf(tango.backup(backup, STEP)), 'ERR_INVALID_ARGUMENT');
  assert.match(String(await restored(backup)), /^ERR_NO_STORE/);
  assert.is(await codeOf(tango.backup(backup, { keepMs: 1 })), 'ERR_INVALID_ARGUMENT');
  assert.is(await codeOf(tango.backup(backup, { partial: true })), 'ERR_INVALID_ARGUMENT');
  await tango.backup(backup);
  const copy = await logs.openWithThreads({ directory: backup, readOnly: true });
  assert.is(await codeOf(copy.backup(temporaryDirectory(), STEP)), 'ERR_READ_ONLY');
});

test('never creates its directory, and names the command that does', async () => {
  const [tango, mount] = [await logs.openWithThreads(), temporaryDirectory()];
  for (const backup of [join(mount, 'shop'), join(mount, "it's $(a) `b`; c", 'shop')]) {
    const before = fs.readdirSync(mount);
    const { code, message } = await errorOf(tango.backup(backup, STEP));
    assert.equal([code, fs.readdirSync(mount)], ['ERR_INVALID_ARGUMENT', before]);
    execSync(message.split('run once: ')[1], { cwd: mount });
    await steps(tango, backup, 1);
    assert.is(await restored(backup), 1);
  }
});

test('rejects the files of a later version, and ignores foreign files', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1);
  const [file] = filesIn(backup);
  for (const suffix of ['.x7Kq2a', '.0123abcd.partial']) fs.writeFileSync(file + suffix, '');
  await steps(tango, backup, 2);
  assert.is(await restored(backup), 2);
  fs.writeFileSync(file.replace(/v1$/, 'v2'), '');
  assert.is(await codeOf(steps(tango, backup, 3)), 'ERR_UNSUPPORTED');
  assert.match(String(await restored(backup)), /^ERR_UNSUPPORTED: unknown backup/);
});

test.run();
