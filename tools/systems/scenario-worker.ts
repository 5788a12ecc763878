/**
 * The programs that the tests run on each system: `node scenario-worker.js NAME`. A scenario works in the
 * current directory, and prints `passed` unless an assertion fails. The file also serves as the scenarios'
 * child processes, threads and pool tasks.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import fs, { closeSync, existsSync, openSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { attach, open, type Tango, type TangoHandle } from 'tangolog';
import { useTools } from './tools-scenario.ts';

const SELF = import.meta.filename;
/** More threads than fit into the backlog of a named pipe. */
const CROWD = 6;

const SCENARIOS: Record<string, (...args: string[]) => Promise<void>> = {
  alone: () => reopen(false),
  shared: () => reopen(true),
  kills,
  pool,
  threads,
  cleaning,
  tools: useTools,
  opens,
  adder,
  opener,
};
const THREADS: Record<string, (handle: TangoHandle) => Promise<void>> = { add, own, block };

if (isMainThread) {
  const [name, ...args] = process.argv.slice(2);
  void SCENARIOS[name](...args).then(() => process.send ?? console.log('passed'));
} else if (workerData?.role !== undefined) void THREADS[workerData.role](workerData.handle);

/** Creates, compacts, resizes and backs up a store, and then moves, reopens and deletes it. */
async function reopen(processes: boolean): Promise<void> {
  const directory = join('new', 'store');
  const first = await open({ directory, processes, logBytes: 1 << 20, entryBytesMax: 4096 });
  await assert.rejects(open({ directory }), { code: 'ERR_LOCKED' });
  const map = await first.map<number, string>('map');
  // Write twice the limit, so that the file grows and its history is dropped.
  for (let round = 0; round < 10; round++) {
    const value = `${round}`.repeat(2000);
    await Promise.all(Array.from({ length: 100 }, (_, key) => map.set(key, value)));
  }
  await first.close();

  const hasRenamed = keepOpenUntilRename(join(directory, 'log'));
  const resized = await open({ directory, processes, logBytes: 1 << 26, entryBytesMax: 1 << 21 });
  assert.ok(hasRenamed(), 'the resize has replaced the file');
  await (await resized.counter('runs')).add();
  await resized.backup('backup');
  await resized.close();

  renameSync('new', 'moved');
  for (const copy of [join('moved', 'store'), 'backup']) {
    const tango = await open({ directory: copy, processes });
    assert.equal(await (await tango.counter('runs')).add(), 2);
    assert.equal((await tango.map('map')).get(99), '9'.repeat(2000));
    await tango.close();
    // This fails on Windows if close() has left a file open.
    rmSync(copy, { recursive: true });
  }
}

/** Acts as a virus scanner that has the file open during the first attempt to rename a file onto it. */
function keepOpenUntilRename(path: string): () => boolean {
  let descriptor: number | undefined = openSync(path, 'r');
  const rename = fs.renameSync;
  fs.renameSync = (from, to) => {
    try {
      rename(from, to);
    } finally {
      if (descriptor !== undefined) closeSync(descriptor);
      descriptor = undefined;
    }
  };
  syncBuiltinESMExports();
  return () => descriptor === undefined;
}

/** Kills a process that shares the store and holds a lock, and then one that has the store to itself. */
async function kills(): Promise<void> {
  const tango = await open({ directory: 'store', processes: true });
  const [counter, lock, queue] = [
    await tango.counter('adds'),
    await tango.lock('lock'),
    await tango.queue('queue'),
  ];
  const taken = queue.take();
  const child = fork(SELF, ['adder', 'shared']);
  const killed = killAfterAdds(child, taken);
  let own = 0;
  for (; own < 50; own++) await counter.add();
  const acknowledged = await killed;
  assert.equal(await taken, 'from the child');
  await (await lock.acquire()).release();
  const shared = await counter.add();
  assert.ok(shared > own + acknowledged, `${shared} > ${own} + ${acknowledged}`);
  await tango.close();

  const alone = await killAfterAdds(fork(SELF, ['adder']), Promise.resolve());
  await using reopened = await open({ directory: 'store' });
  assert.ok((await (await reopened.counter('adds')).add()) > shared + alone);
}

/** Kills the child once it has made some adds and `ready` has resolved. Resolves to the number of adds. */
async function killAfterAdds(child: ChildProcess, ready: Promise<unknown>): Promise<number> {
  let adds = 0;
  const exited = once(child, 'exit');
  const added = new Promise<void>((resolve) =>
    child.on('message', () => ++adds >= 50 && resolve()),
  );
  await Promise.race([
    Promise.all([added, ready]),
    exited.then(() => assert.fail('the child has exited')),
  ]);
  await assert.rejects(open({ directory: 'store' }), { code: 'ERR_LOCKED' });
  child.kill('SIGKILL');
  await exited;
  return adds;
}

async function adder(mode?: string): Promise<void> {
  process.once('disconnect', () => process.exit(1));
  const tango = await open({ directory: 'store', processes: mode === 'shared' });
  await (await tango.lock('lock')).acquire();
  await (await tango.queue('queue')).push('from the child');
  for (const counter = await tango.counter('adds'); ; process.send?.('added')) await counter.add();
}

/** Processes open and close one store at the same time, so that they meet each other's side files. */
async function opens(): Promise<void> {
  const children = [1, 2, 3].map(() => fork(SELF, ['opener']));
  for (const [code] of await Promise.all(children.map((child) => once(child, 'exit'))))
    assert.equal(code, 0);
  await using tango = await open({ directory: 'store' });
  assert.equal(await (await tango.counter('opens')).add(), 3 * 4 + 1);
}

async function opener(): Promise<void> {
  for (let run = 0; run < 4; run++) {
    await using tango = await open({ directory: 'store', processes: true });
    await (await tango.counter('opens')).add();
  }
}

/** Runs tasks from a module that is given as a path, which on Windows has a drive letter, and as a URL. */
async function pool(): Promise<void> {
  await using tango = await open({ directory: 'store' });
  for (const [run, module] of [SELF, new URL(import.meta.url)].entries()) {
    await using tasks = tango.pool({ module, minThreads: 1, maxThreads: 1 });
    if (run === 0) await assert.rejects(tasks.run('count', true), { code: 'ERR_ACTOR_EXITED' });
    assert.equal(await tasks.run('count', false), run + 1);
  }
}

export async function count(tango: Tango, exits: boolean): Promise<number> {
  if (exits) process.exit(1);
  return (await tango.counter('tasks')).add();
}

/** Exercises the local sockets: a crowd of attaching threads, a new monitor, and the exit of an owner. */
async function threads(): Promise<void> {
  await using tango = await open();
  await tango.kill('housekeeper');
  const counter = await tango.counter('adds');
  await Promise.all(Array.from({ length: CROWD }, () => once(start('add', tango.handle), 'exit')));
  assert.equal(await counter.add(), CROWD + 1);

  const owner = start('own');
  const [handle] = await once(owner, 'message');
  const blocked = start('block', handle);
  await once(blocked, 'message');
  const ended = once(blocked, 'message');
  await owner.terminate();
  assert.deepEqual(await ended, ['ERR_CLOSED']);
  await assert.rejects(attach(handle), { code: 'ERR_CLOSED' });
}

/** macOS deletes old files from the temporary folder, and other cleaners delete the folder itself. */
async function cleaning(): Promise<void> {
  const folder = tmpdir();
  const tango = await open({ link: 'mailbox' });
  const attachAndAdd = async (): Promise<number> => {
    await using attached = await attach(tango.handle);
    return await (await attached.counter('adds')).add();
  };
  for (const adds of [1, 2]) {
    const names = readdirSync(folder);
    assert.equal(names.length, 2);
    for (const name of names) rmSync(join(folder, name));
    assert.equal(await attachAndAdd(), adds);
  }
  rmSync(folder, { recursive: true });
  await tango.kill('housekeeper');
  assert.equal(await attachAndAdd(), 3);

  // A file in place of the folder prevents the repair, but only as long as it is there.
  rmSync(folder, { recursive: true });
  closeSync(openSync(folder, 'w'));
  await assert.rejects(attach(tango.handle), { code: 'ERR_UNSUPPORTED', message: /socket file/ });
  rmSync(folder);
  assert.equal(await attachAndAdd(), 4);

  await tango.close();
  assert.deepEqual(existsSync(folder) && readdirSync(folder), []);
  await assert.rejects(attach(tango.handle), { code: 'ERR_CLOSED' });
}

function start(role: string, handle?: TangoHandle): Worker {
  return new Worker(SELF, { workerData: { role, handle } });
}

async function add(handle: TangoHandle): Promise<void> {
  await using tango = await attach(handle);
  await (await tango.counter('adds')).add();
}

async function own(): Promise<void> {
  const tango = await open();
  parentPort?.on('message', () => {}).postMessage(tango.handle);
}

/** Blocks the event loop with calls that only the owner's exit ends. */
async function block(handle: TangoHandle): Promise<void> {
  const counter = await (await attach(handle)).counter('adds');
  parentPort?.postMessage('blocking');
  try {
    for (;;) counter.addSync();
  } catch (error) {
    parentPort?.postMessage((error as NodeJS.ErrnoException).code);
  }
}
