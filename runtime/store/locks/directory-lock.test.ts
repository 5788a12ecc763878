import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { hostname } from 'node:os';
import { extname, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { amount, onlyIf, SEED } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { LockCommand } from '../testing/lock-worker.ts';
import { lockedError, thisThread } from './directory-holder.ts';
import { type DirectoryLock, holderOf, lockDirectory } from './directory-lock.ts';

const TAKES = amount('LOCK_TAKES', { short: 2, long: 200 });
const RACERS = 3;
const DEADLINE_MS = 10_000;
const EXTENSION = extname(import.meta.url);
const LOCK_PROCESS = new URL(`../testing/lock-worker${EXTENSION}`, import.meta.url);

const directoryLock = suite('directory lock');

let directory = '';
const children = new Set<ChildProcess>();

directoryLock.before.each(() => {
  directory = temporaryDirectory();
});

directoryLock.after.each(async () => {
  for (const child of children) await kill(child);
});

/** Starts a process that locks the directory as soon as it is free. */
function start(path = directory): ChildProcess {
  const child = fork(LOCK_PROCESS, [path]);
  children.add(child);
  return child;
}

async function startHolder(path = directory): Promise<ChildProcess> {
  const child = start(path);
  await said(child, 'locked');
  return child;
}

async function said(child: ChildProcess, what: string): Promise<void> {
  const [message] = await within(DEADLINE_MS, what, once(child, 'message'));
  assert.is(message, what);
}

function sendCommand(child: ChildProcess, order: LockCommand): void {
  child.send(order);
}

async function kill(child: ChildProcess): Promise<void> {
  children.delete(child);
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, 'exit');
  child.kill('SIGKILL');
  await within(DEADLINE_MS, 'the end of a killed process', exit);
}

function lock(path = directory): Promise<DirectoryLock> {
  return within(DEADLINE_MS, 'a lock', lockDirectory(path));
}

async function lockError(path = directory): Promise<string> {
  const error = await lock(path).then(
    () => undefined,
    (cause: { code: string; message: string }) => cause,
  );
  return `${error?.code}: ${error?.message}`;
}

async function isFree(path = directory): Promise<void> {
  const held = await lock(path);
  const left = readdirSync(path);
  await held.release();
  assert.equal(left, ['lock'], 'only the lock file exists while the lock is held');
  assert.equal(readdirSync(path), [], 'nothing is left of it');
}

directoryLock('is held until it is released, even against the same process', async () => {
  const held = await lock();
  const text = await lockError();
  assert.match(text, /^ERR_LOCKED: .* already open in this process: holder=this thread /);
  await held.release();
  await held.release();
  await isFree();
});

directoryLock(
  'is granted to one of many concurrent callers, and the others name the holder',
  async () => {
    // A lock file left by a killed process.
    writeFileSync(join(directory, 'lock'), JSON.stringify({ pid: 7, host: 'elsewhere' }));
    const attempts = Array.from({ length: 30 }, () => lockDirectory(directory));
    const answers = await within(DEADLINE_MS, 'all answers', Promise.allSettled(attempts));
    const held = answers.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    const errors = answers.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []));
    assert.is(held.length, 1);
    for (const { code, message } of errors) {
      assert.is(code, 'ERR_LOCKED');
      assert.match(message, 'already open in this process: holder=this thread ');
    }
    await held[0].release();
    await isFree();
  },
);

directoryLock('names the process that holds it, and is free once that is killed', async () => {
  const child = await startHolder();
  const text = await lockError();
  assert.match(text, /^ERR_LOCKED: .* open in another process/);
  assert.match(text, `directory=${directory} pid=${child.pid} host=${hostname()} since=20`);
  await kill(child);
  await isFree();
});

directoryLock('names a backup or an import that holds it', async () => {
  for (const [use, name] of [
    ['backup', 'a backup'],
    ['import', 'tangolog import'],
  ] as const) {
    const held = await lockDirectory(directory, use);
    assert.match(
      await lockError(),
      `being written by ${name} in this process: holder=this thread `,
    );
    await held.release();
  }
});

directoryLock('distinguishes a process with the same pid in another container', () => {
  const { message } = lockedError({ ...thisThread('open'), pidNamespace: 'pid:[1]' }, directory);
  assert.match(message, 'open in another process: directory=');
});

directoryLock('stays held by a process whose event loop is blocked', async () => {
  const child = await startHolder();
  sendCommand(child, 'block');
  await said(child, 'blocked');
  assert.match(await lockError(), `pid=${child.pid} `);
  await kill(child);
  await isFree();
});

directoryLock('does not keep a process alive', async () => {
  const child = await startHolder();
  const exit = once(child, 'exit');
  sendCommand(child, 'end');
  assert.equal(await within(DEADLINE_MS, 'its end', exit), [0, null]);
  await isFree();
});

directoryLock('is free once the thread that holds it is terminated', async () => {
  const module = new URL(`./directory-lock${EXTENSION}`, import.meta.url).href;
  const code = `const { parentPort } = require('node:worker_threads');
    parentPort.on('message', () => {});
    import(${JSON.stringify(module)})
      .then(({ lockDirectory }) => lockDirectory(${JSON.stringify(directory)}))
      .then(() => parentPort.postMessage('locked'));`;
  for (const trackUnmanagedFds of [true, false]) {
    const worker = new Worker(code, { eval: true, trackUnmanagedFds });
    try {
      await within(DEADLINE_MS, 'the lock of a thread', once(worker, 'message'));
      const holder = `holder=another thread (threadId ${worker.threadId})`;
      assert.match(await lockError(), `already open in this process: ${holder} `);
    } finally {
      await worker.terminate();
    }
    await isFree();
  }
});

directoryLock('works for directories with long paths', async () => {
  const path = join(directory, 'long'.repeat(30), 'path'.repeat(30));
  mkdirSync(path, { recursive: true });
  const child = await startHolder(path);
  assert.match(await lockError(path), `pid=${child.pid} `);
  await kill(child);
  await isFree(path);
});

directoryLock('has one holder at a time while processes race and are killed', async () => {
  console.log(`  again with: SEED=${SEED} LOCK_TAKES=${TAKES} node <this test>`);
  const random = new Random(SEED);
  const racers: ChildProcess[] = [];
  let holder: ChildProcess | undefined;
  let takes = 0;
  const race = new Promise<void>((resolve, reject) => {
    const join = (): void => {
      const child = start();
      racers.push(child);
      child.on('message', () => {
        // Ignore a message that a process sent before it was killed.
        if (!racers.includes(child)) return;
        if (holder !== undefined) reject(new Error(`two hold it: ${holder.pid} and ${child.pid}`));
        holder = child;
        if (++takes === TAKES) return resolve();
        next(child);
      });
      child.on('exit', () => {
        if (racers.includes(child)) reject(new Error(`${child.pid} has ended`));
      });
    };
    const next = (held: ChildProcess): void => {
      const victim = random.chance(0.25) ? random.pick([held, ...racers]) : undefined;
      holder = undefined;
      if (victim !== held) sendCommand(held, 'release');
      if (victim === undefined) return;
      racers.splice(racers.indexOf(victim), 1);
      void kill(victim);
      join();
    };
    for (let i = 0; i < RACERS; i++) join();
  });
  await within(TAKES * 1000, `${TAKES} locks`, race);
  for (const child of racers.splice(0)) await kill(child);
  await isFree();
});

directoryLock('is free despite any files that a killed process may leave', async () => {
  const id = '0123456789ab';
  const json = JSON.stringify({ pid: 7, host: 'other', machine: 'other' });
  const left: Record<string, string>[] = [
    { lock: '' },
    { lock: json },
    { lock: json.slice(0, 9) },
    { 'lock/': '' },
    { 'lock/.DS_Store': '', [`lock/${id}`]: '' },
  ];
  for (const files of left) {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(join(directory, path, path.endsWith('/') ? '.' : '..'), { recursive: true });
      if (!path.endsWith('/')) writeFileSync(join(directory, path), text);
    }
    await isFree();
  }
});

directoryLock('is free even if a child process of its holder is still running', async () => {
  const child = await startHolder();
  const answer = once(child, 'message');
  sendCommand(child, 'start');
  const [text] = await within(DEADLINE_MS, 'a process of the holder', answer);
  await kill(child);
  try {
    await isFree();
  } finally {
    process.kill(Number(text.replace('started ', '')));
  }
});

directoryLock('of a store stays held after the lock file is deleted', async () => {
  writeFileSync(join(directory, 'log'), '');
  const held = await lock();
  await held.lockStore();
  rmSync(join(directory, 'lock'));
  assert.match(await lockError(), /^ERR_LOCKED: .* its lock file does not name the holder/);
  assert.ok((await holderOf(directory)) !== undefined);
  await held.release();
  assert.equal(readdirSync(directory), ['log'], 'a rejected process leaves no files');
  assert.is(await holderOf(directory), undefined);
  await (await lock()).release();
});

directoryLock('of a store is granted while others check which process holds it', async () => {
  writeFileSync(join(directory, 'log'), '');
  const held = await lock();
  let isGranted = false;
  const probe = async (): Promise<void> => {
    while (!isGranted) await holderOf(directory);
  };
  const probes = Array.from({ length: 8 }, probe);
  await within(DEADLINE_MS, 'the lock of a store', held.lockStore());
  isGranted = true;
  await Promise.all(probes);
  await held.release();
});

directoryLock('does not release the lock of a directory that has replaced its own', async () => {
  const path = join(directory, 'data');
  mkdirSync(path);
  const held = await lock(path);
  renameSync(path, join(directory, 'old'));
  mkdirSync(path);
  const next = await lock(path);
  await held.release();
  assert.match(await lockError(path), /^ERR_LOCKED: /);
  await next.release();
});

directoryLock('can be released after its directory was moved and replaced by a file', async () => {
  const [path, moved] = [join(directory, 'data'), join(directory, 'moved')];
  mkdirSync(path);
  const held = await lock(path);
  renameSync(path, moved);
  writeFileSync(path, '');
  await held.release();
  await (await lock(moved)).release();
});

directoryLock('does not delete the files of another program in a folder named lock', async () => {
  const file = join(directory, 'lock', 'package.json');
  mkdirSync(join(directory, 'lock'));
  writeFileSync(file, '{}');
  assert.match(await lockError(), /^ERR_INVALID_ARGUMENT: .*package\.json/);
  assert.is(readFileSync(file, 'utf8'), '{}');
});

directoryLock('reports why a directory is unusable', async () => {
  const file = join(directory, 'file');
  writeFileSync(file, '');
  const missing = join(directory, 'missing');
  assert.match(
    await lockError(missing),
    `ERR_INVALID_ARGUMENT: the directory of a log has to exist`,
  );
  assert.match(await lockError(missing), `directory=${missing}: ENOENT`);
  assert.match(await lockError(file), `directory=${file}: ENOTDIR`);
  assert.ok(statSync(file).isFile());
});

onlyIf(process.platform !== 'win32', directoryLock)(
  'reports a directory that is not writable',
  async () => {
    const path = join(directory, 'closed');
    chmodSync(directory, 0o755);
    mkdirSync(path, { mode: 0o555 });
    const isRoot = process.geteuid?.() === 0;
    // Drop root privileges, because root can write anywhere.
    if (isRoot) process.seteuid?.(65534);
    const text = await lockError(path).finally(() => {
      if (isRoot) process.seteuid?.(0);
    });
    assert.match(text, `ERR_INVALID_ARGUMENT`);
    assert.match(text, /able to write there: .*: EACCES/);
  },
);

directoryLock.run();
