import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, renameSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { holderOf, lockDirectory } from './directory-lock.ts';

const DEADLINE_MS = 10_000;
/** A quiet period so long that a test would time out if it had to wait for it. */
const ENDLESS_MS = 3_600_000;
const ID = '0123456789ab';

/** A script that locks the directory like an earlier version, prints `locked`, and runs until killed. */
const EARLIER = `
  const fs = require('node:fs');
  const [directory, id] = process.argv.slice(1);
  const made = directory + '/lock.' + id;
  fs.mkdirSync(made);
  require('node:net').createServer().listen(made + '/' + id, () => {
    const machine = fs.readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
    fs.writeFileSync(made + '/' + id + '.json', JSON.stringify({ pid: process.pid, machine, listens: true }));
    fs.renameSync(made, directory + '/lock');
    console.log('locked');
  });`;

const folderLock = suite('folder lock');

let directory = '';
let holder: ChildProcess | undefined;

folderLock.before.each(() => {
  directory = temporaryDirectory();
});

folderLock.after.each(async () => {
  await kill();
});

async function startEarlier(): Promise<ChildProcess> {
  holder = spawn(process.execPath, ['-e', EARLIER, directory, ID]);
  await within(DEADLINE_MS, 'a lock of an earlier version', once(holder.stdout as never, 'data'));
  return holder;
}

async function kill(): Promise<void> {
  if (holder === undefined) return;
  const exit = once(holder, 'exit');
  holder.kill('SIGKILL');
  holder = undefined;
  await within(DEADLINE_MS, 'the end of a killed process', exit);
}

function codeOf(locked: Promise<unknown>): Promise<string> {
  return within(DEADLINE_MS, 'an answer', locked).then(
    () => 'free',
    ({ code, message }) => `${code}: ${message}`,
  );
}

onlyIf(process.platform === 'linux', folderLock)(
  'is respected while its process is alive, and then replaced by exactly one contender',
  async () => {
    const { pid } = await startEarlier();
    assert.match(await codeOf(lockDirectory(directory, 'open', ENDLESS_MS)), `ERR_LOCKED`);
    assert.is((await holderOf(directory, ENDLESS_MS))?.pid, pid);
    await kill();
    assert.is(await holderOf(directory, ENDLESS_MS), undefined);
    const attempts = Array.from({ length: 30 }, () => lockDirectory(directory, 'open', ENDLESS_MS));
    const answers = await within(DEADLINE_MS, 'all answers', Promise.allSettled(attempts));
    const held = answers.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    const codes = answers.flatMap((one) => (one.status === 'rejected' ? [one.reason.code] : []));
    assert.is(held.length, 1);
    assert.equal(new Set(codes), new Set(['ERR_LOCKED']));
    assert.ok(statSync(join(directory, 'lock')).isFile());
    await held[0].release();
  },
);

folderLock('cannot replace a file lock that is held', async () => {
  const held = await lockDirectory(directory);
  const made = join(directory, `lock.${ID}`);
  mkdirSync(made);
  // These are the first and last steps of an earlier version's locking.
  assert.throws(() => readdirSync(join(directory, 'lock')), /ENOTDIR/);
  assert.throws(() => renameSync(made, join(directory, 'lock')), /ENOTDIR/);
  await held.release();
});

folderLock('from another machine is respected while its file is being touched', async () => {
  const file = join(directory, 'lock', `${ID}.json`);
  mkdirSync(join(directory, 'lock'));
  writeFileSync(file, JSON.stringify({ pid: 7, host: 'elsewhere', machine: 'another' }));
  let touched = 0;
  const touches = setInterval(() => utimesSync(file, 0, ++touched), 10);
  try {
    const answer = await codeOf(lockDirectory(directory, 'open', ENDLESS_MS));
    assert.match(answer, /^ERR_LOCKED: .* pid=7 host=elsewhere/);
  } finally {
    clearInterval(touches);
  }
  const held = await lockDirectory(directory, 'open', 200);
  await held.release();
});

folderLock.run();
