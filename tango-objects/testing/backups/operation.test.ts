/** Tests what an operator needs from an incremental backup: verification, monitoring, and protection. */
import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { verifyBackup } from '../../../runtime/store/incremental/verify.ts';
import { isIncrementalBackup } from '../../../runtime/store/locks/store-directory.ts';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { Peer } from '../processes/peer.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import {
  backupSuite,
  clock,
  fieldsOf,
  filesIn,
  problemsIn,
  restored,
  START_MS,
  STEP,
  steps,
} from './backup-fixture.ts';
import { systemError, WatchedTarget } from './watched-target.ts';

const logs = new OpenedLogs();
const test = backupSuite(logs, 'operation of incremental backups');

function missing(file: string): string[] {
  return [`${basename(file).slice(0, 16)}-*`];
}

/** Makes the step `n` with a checkpoint, and with a trim of everything before the step `n - 1`. */
async function trimmingStep(tango: Tango, backup: string, n: number): Promise<void> {
  const position = await tango.checkpoint();
  await steps(tango, backup, n - 1);
  await tango.forget(position);
  await steps(tango, backup, n);
}

test('verify checks every byte of a file that the newest state does not need', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1, 2);
  await tango.vacuum();
  await steps(tango, backup, 3);
  const file = filesIn(backup)[1];
  const bytes = fs.readFileSync(file);
  for (let at = 0; at <= bytes.length; at += IS_LONG || at + 5 > bytes.length ? 1 : 5) {
    const changed = Buffer.concat([bytes], Math.max(bytes.length, at + 1));
    changed[at] ^= 1;
    fs.writeFileSync(file, changed);
    assert.equal(await problemsIn(backup), [basename(file)], `byte ${at}`);
  }
  assert.is(await restored(backup), 3);
});

test('verify finds a gap behind later states that are complete', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1, 3);
  await trimmingStep(tango, backup, 5);
  const file = filesIn(backup)[1];
  fs.rmSync(file);
  assert.equal([await restored(backup), await problemsIn(backup)], [5, missing(file)]);
});

test('verify notes a missing first file, which an interrupted expiry also leaves', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1, 2);
  await tango.vacuum();
  await steps(tango, backup, 3);
  for (const hasNote of [false, true, false]) {
    const report = await verifyBackup(backup);
    assert.is(/\nnote: .*a file is missing$/.test(report), hasNote, report);
    fs.rmSync(filesIn(backup)[0]);
  }
});

test('verify accepts old files that have expired out of order', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1, 4);
  await (await tango.map('map')).set('n', 0);
  await tango.vacuum();
  await steps(tango, backup, 5);
  for (const i of [2, 0]) fs.rmSync(filesIn(backup)[i]);
  assert.equal(await problemsIn(backup), []);
});

test('verify needs the parent of a merged file whose last step is complete', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1);
  for (const n of [2, 3]) {
    // A large step is not merged.
    for (let i = 0; i < 150 && n === 2; i++) tango.log.appendSync(Buffer.alloc(60_000));
    await steps(tango, backup, n);
  }
  const other = temporaryDirectory();
  await tango.backup(other, STEP);
  await trimmingStep(tango, backup, 5);
  await tango.vacuum();
  await steps(tango, backup, 6, 24);
  const [, large, merged] = filesIn(backup);
  assert.equal([fieldsOf(merged).steps, await problemsIn(backup)], [3, []]);
  fs.rmSync(large);
  assert.equal(await problemsIn(backup), missing(large));
  // The full copy of another writer may precede a merged file whose parent has expired.
  fs.rmSync(filesIn(backup)[0]);
  fs.cpSync(other, backup, { recursive: true });
  assert.equal(await problemsIn(backup), []);
});

test('verify raises no false alarm after merges and expiry, or in a growing copy', async () => {
  const [tango, backup, copy] = [
    await logs.openWithThreads(),
    temporaryDirectory(),
    temporaryDirectory(),
  ];
  await steps(tango, backup, 1, 6);
  await tango.vacuum();
  fs.cpSync(backup, copy, { recursive: true });
  // The copy misses a file, because it is merged first.
  fs.rmSync(filesIn(copy)[2]);
  await steps(tango, backup, 7, 25);
  fs.cpSync(backup, copy, { recursive: true });
  assert.equal([fieldsOf(filesIn(backup)[1]).steps, await problemsIn(copy)], [5, []]);
  await trimmingStep(tango, backup, 27);
  await (await tango.map('map')).set('n', 28);
  await tango.backup(backup, { ...STEP, keepMs: 0 });
  const { first, trimMark } = fieldsOf(filesIn(backup)[0]);
  assert.ok(first > trimMark);
  assert.equal(await problemsIn(backup), []);
});

test('verify accepts an old step of another writer whose parent has expired', async () => {
  const [tango, backup, other] = [
    await logs.openWithThreads(),
    temporaryDirectory(),
    temporaryDirectory(),
  ];
  for (const [i, to] of [backup, other, backup].entries()) await steps(tango, to, i + 1);
  const [parent] = filesIn(backup);
  fs.cpSync(other, backup, { recursive: true });
  await tango.vacuum();
  await steps(tango, backup, 4);
  fs.rmSync(parent);
  assert.equal(await problemsIn(backup), []);
  fs.rmSync(filesIn(backup)[2]);
  assert.equal(await problemsIn(backup), missing(parent));
});

test('verify passes while steps remove the files that it has listed', async () => {
  using target = new WatchedTarget();
  const tango = await logs.openWithThreads();
  await steps(tango, target.path, 1, 2);
  let rounds = 0;
  const replaceAll = async (call: string): Promise<void> => {
    if (call !== 'open') return;
    target.before = () => {};
    await (await tango.map('map')).set('n', rounds);
    await tango.vacuum();
    await tango.backup(target.path, { ...STEP, keepMs: 0 });
    if (++rounds < 5) target.before = replaceAll;
  };
  target.before = replaceAll;
  assert.equal([await problemsIn(target.path), rounds], [[], 5]);
});

test('moving a damaged folder away repairs the backup', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1, 2);
  const [file] = filesIn(backup);
  fs.writeFileSync(file, fs.readFileSync(file).reverse());
  assert.equal(await problemsIn(backup), [basename(file)]);
  fs.renameSync(dirname(file), join(temporaryDirectory(), 'damaged'));
  await tango.backup(backup, STEP);
  assert.equal([await problemsIn(backup), await restored(backup)], [[], 2]);
});

function metricOf(tango: Tango): number {
  return Number(/^tangolog_backup_step_timestamp_seconds (.*)/m.exec(tango.metrics())?.[1]);
}

for (const kind of ['memory', 'disk', 'shared'])
  test(`every thread sees when a step last succeeded: ${kind}`, async () => {
    using target = new WatchedTarget();
    const place = { directory: logs.directory, processes: kind === 'shared' };
    const tango = await logs.openWithThreads(kind === 'memory' ? {} : place);
    const stepper = await logs.attach(tango);
    const seen = () => [tango.stats().backupStepAt, metricOf(tango)];
    await tango.backup(temporaryDirectory());
    assert.equal(seen(), [undefined, 0]);
    await steps(stepper, target.path, 1);
    // An idle step counts.
    clock.ms = 2500.5;
    await stepper.backup(target.path, STEP);
    const expected = [START_MS + 2500, START_MS / 1000 + 2.5];
    assert.equal(seen(), expected);
    target.before = (call) => call === 'writeFile' && Promise.reject(systemError('ENOSPC'));
    assert.is(await codeOf(steps(stepper, target.path, 2)), 'ERR_DISK_FULL');
    await stepper.close();
    assert.equal(seen(), expected);
  });

test('a shared store shows the step of another process', async () => {
  const options = { directory: logs.directory, processes: true };
  const [tango, backup] = [await logs.openWithThreads(options), temporaryDirectory()];
  const peer = await logs.addPeer(Peer.inProcess()).open(options);
  const at = await peer.run(async ({ tango: other }, to) => {
    await other.backup(to, { incremental: true });
    return other.stats().backupStepAt;
  }, backup);
  assert.type(at, 'number');
  await until('the record of the other process', () => tango.stats().backupStepAt === at);
});

test('open() and a full backup reject a backup with a message that names restore', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1);
  const before = fs.readdirSync(backup, { recursive: true });
  for (const directory of [backup, dirname(filesIn(backup)[0])])
    for (const [call, code] of [
      [() => open({ directory }).then((one) => logs.add(one)), 'ERR_INVALID_ARGUMENT'],
      [() => open({ directory, processes: true }), 'ERR_INVALID_ARGUMENT'],
      [() => open({ directory, create: false }), 'ERR_NO_STORE'],
      [() => open({ directory, readOnly: true }), 'ERR_NO_STORE'],
      [() => tango.backup(directory), 'ERR_INVALID_ARGUMENT'],
      [() => tango.backup(directory, { history: false }), 'ERR_INVALID_ARGUMENT'],
    ] as const) {
      const error = await call().catch((reason) => reason);
      assert.equal([error.code, /"tangolog restore"/.test(error.message)], [code, true]);
      assert.equal(fs.readdirSync(backup, { recursive: true }), before);
    }
});

test('a directory with similar names, or with a store, is not a backup', async () => {
  const { directory } = logs;
  fs.mkdirSync(join(directory, 'log-20270131-1'));
  for (const name of ['log-20270131-1/access', 'log-20270131-2', '1767225600000000-report.v2'])
    fs.writeFileSync(join(directory, name), '');
  const [tango, backup] = [await logs.openWithThreads({ directory }), temporaryDirectory()];
  await steps(tango, backup, 1);
  fs.cpSync(backup, directory, { recursive: true });
  assert.equal([backup, directory].map(isIncrementalBackup), [true, false]);
});

test.run();
