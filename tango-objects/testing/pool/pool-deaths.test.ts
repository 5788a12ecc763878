/**
 * Tests pools whose threads are terminated by a signal, by their tasks or by close(). Such a thread must
 * leave nothing behind: no slot under `attachMax`, no partial transaction and no hold on the log. `ABORTS`
 * sets the number of aborts, and `SEED` reproduces their timing.
 */

import { spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { extname } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import {
  amount,
  IS_LONG,
  inLongRun,
  SEED,
  someOf,
} from '../../../shared-memory/testing/amounts.ts';
import { codeAndOutcomeOf, codeOf, errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { sleep, until, within } from '../../../shared-memory/testing/within.ts';
import type { PoolOptions } from '../../pool/pool-options.ts';
import type { TangoPool } from '../../pool/tango-pool.ts';
import type { Tango } from '../../tango.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const ABORTS = amount('ABORTS', { short: 4, long: 50 });
const DEADLINE_MS = 60_000;
const MIB = 1024 * 1024;
const EXTENSION = extname(import.meta.filename);
const MODULE = new URL(`./pool-tasks${EXTENSION}`, import.meta.url);
type Tasks = typeof import('./pool-tasks.ts');

const deaths = suite('pool deaths');
const logs = new OpenedLogs({ logBytes: 4 * MIB, attachMax: 4, link: 'direct' });

async function openPool(
  options: Partial<PoolOptions> = {},
): Promise<{ tango: Tango; pool: TangoPool<Tasks> }> {
  const tango = await logs.open();
  return { tango, pool: tango.pool<Tasks>({ module: MODULE, maxThreads: 2, ...options }) };
}

function soon<T>(what: string, promise: Promise<T>): Promise<T> {
  return within(DEADLINE_MS, what, promise);
}

/** Counts the entries of a folder in /proc. Returns 0 if the folder does not exist. */
function count(folder: string): number {
  try {
    return readdirSync(folder).length;
  } catch {
    return 0;
  }
}

deaths.after.each(() => soon('the logs are closed', logs.close()));

inLongRun(deaths)('a task that is aborted while it waits is not run', async () => {
  const { tango, pool } = await openPool({ maxThreads: 1 });
  const gate = await tango.register<string>('gate');
  const running = pool.run('hold', 'gate');
  const controller = new AbortController();
  const reason = new Error('why');
  const waiting = pool.run('add', 5, { signal: controller.signal });
  const next = pool.run('add', 1);
  assert.is(pool.stats().waiting, 2);
  controller.abort(reason);
  const error = await errorOf(waiting);
  assert.equal([error.code, error.cause], ['ERR_ABORTED', reason]);
  assert.is(error.outcome, 'not-applied');
  assert.is(pool.stats().waiting, 1);
  await gate.set('go');
  assert.is(await soon('the first', running), 'gate');
  await soon('the next', next);
  assert.is((await tango.counter('sum')).value, 1);
  const aborted = AbortSignal.abort();
  assert.is(
    await codeAndOutcomeOf(() => pool.run('add', 7, { signal: aborted })),
    'ERR_ABORTED not-applied',
  );
  assert.is(pool.stats().exits, 0);
});

async function checkAborts(link: 'mailbox' | 'direct', aborts: number): Promise<void> {
  console.log(`SEED=${SEED}`);
  const random = new Random(SEED, link);
  // `attachMax` has no spare slots, so a new thread must wait until a dead thread's slot is freed.
  const tango = await logs.open({ attachMax: 3, link });
  const pool = tango.pool<Tasks>({ module: MODULE, maxThreads: 2, minThreads: 2 });
  const accounts = await tango.map<string, number>('accounts');
  for (let i = 0; i < 5; i++) await accounts.set(`a${i}`, 100);
  const sum = () => [...accounts.values()].reduce((all, one) => all + one, 0);
  const progress = await tango.counter('progress');
  const abortOne = async (isBlocking: boolean): Promise<void> => {
    const controller = new AbortController();
    const { signal } = controller;
    const before = progress.value;
    const running = errorOf(pool.run('transferForEver', isBlocking, { signal }));
    await until('it runs', () => progress.value > before);
    await sleep(random.below(10));
    controller.abort();
    const { code, outcome } = await soon('the end of the task', running);
    assert.equal([code, outcome], ['ERR_ABORTED', 'unknown']);
  };
  for (let i = 0; i < aborts; i += 2) {
    await Promise.all([abortOne(i % 4 === 0), abortOne(true)]);
    const progressAtAbort = progress.value;
    assert.is(sum(), 500);
    await tango.sync();
    assert.is(progress.value, progressAtAbort, 'an aborted task has no later effects');
  }
  await pool.run('transfer', { from: 'a0', to: 'a1', amount: 1 });
  assert.is(sum(), 500);
  const covered = await tango.checkpoint();
  await tango.forget(tango.log.tailSync());
  assert.is(tango.log.readSync(covered - 1).kind, 'trimmed', 'a thread that died holds nothing');
  assert.is(pool.stats().failed, aborts);
  await pool.close();
  await until('no other thread is attached', () => tango.stats().attached === 1);
}

for (const link of LINKS) {
  const aborts = 2 * Math.ceil(ABORTS / 4);
  inLongRun(deaths)(`${aborts} aborts leave whole transactions and no hold: ${link}`, () =>
    checkAborts(link, aborts),
  );
}

deaths('a terminated task releases its lock', async () => {
  const { tango, pool } = await openPool({ maxThreads: 1 });
  const lock = await tango.lock('lock');
  const controller = new AbortController();
  const keeping = errorOf(pool.run('keepLock', 'lock', { signal: controller.signal }));
  await until('it holds the lock', () => lock.holder !== undefined);
  const acquiring = lock.acquire();
  await until('a thread waits', () => lock.waiting === 1);
  controller.abort();
  assert.is((await keeping).code, 'ERR_ABORTED');
  const hold = await soon('the lock', acquiring);
  assert.ok(hold.isHeld);
  await hold.release();
});

for (const how of someOf(['memory', 'uncaught', 'exit'] as const, 1)) {
  deaths(`continues with a new thread after a task has died: ${how}`, async () => {
    const limits = { maxOldGenerationSizeMb: 24, maxYoungGenerationSizeMb: 4 };
    const resourceLimits = how === 'memory' ? limits : {};
    const { tango, pool } = await openPool({ maxThreads: 1, resourceLimits });
    const first = await pool.run('add', 1);
    const died = errorOf(pool.run('die', how));
    const waiting = pool.run('add', 1);
    const error = await soon('the death', died);
    assert.is(error.code, 'ERR_ACTOR_EXITED');
    assert.is(error.outcome, 'unknown');
    assert.match(error.message, 'task=die');
    assert.instance(error.cause, Error);
    if (how === 'uncaught') assert.match((error.cause as Error).message, /no handler catches this/);
    assert.not.equal(await soon('the next task', waiting), first);
    assert.is((await tango.counter('sum')).value, 3, 'its earlier changes remain');
    assert.equal([pool.stats().exits, pool.stats().threads], [1, 1]);
    await until('the dead thread is detached', () => tango.stats().attached === 2);
  });
}

inLongRun(deaths)('rejects the tasks that wait for a thread that cannot start', async () => {
  const { pool } = await openPool({
    minThreads: 0,
    module: 'data:text/javascript,process.exit(5)',
  });
  const signal = new AbortController().signal;
  const runs = [pool.run('add', 1), pool.run('add', 1, { signal }), pool.run('add', 1)];
  for (const run of runs) {
    assert.is(await soon('the end', codeOf(run)), 'ERR_ACTOR_EXITED');
  }
  assert.equal([pool.stats().threads, pool.stats().running], [0, 0]);
});

deaths('close() waits for running and queued tasks, and rejects new tasks', async () => {
  const { tango, pool } = await openPool({ maxThreads: 1 });
  const gate = await tango.register<string>('gate');
  const tasks = [pool.run('hold', 'gate'), pool.run('same', 2)];
  const closing = pool.close();
  assert.is(await codeAndOutcomeOf(() => pool.run('same', 3)), 'ERR_CLOSED not-applied');
  await gate.set('go');
  assert.equal(await soon('the tasks', Promise.all(tasks)), ['gate', 2]);
  await soon('it is closed', closing);
  assert.is(pool.stats().threads, 0);
  await pool.close();
  // The log is still open.
  assert.is(await (await tango.counter('sum')).add(1), 1);
});

for (const options of [{ drain: false }, { timeoutMs: 30 }]) {
  deaths(`close() terminates the remaining tasks: ${JSON.stringify(options)}`, async () => {
    const { tango, pool } = await openPool({ maxThreads: 1 });
    const began = await tango.counter('began');
    const tasks = [errorOf(pool.run('hold', 'gate')), errorOf(pool.run('add', 1))];
    await until('it runs', () => began.value === 1);
    const patient = pool.close();
    await soon('it is closed', Promise.all([pool.close(options), patient]));
    for (const task of tasks) assert.is((await soon('the end', task)).code, 'ERR_CLOSED');
    assert.is((await tango.counter('sum')).value, 0);
    await until('no other thread is attached', () => tango.stats().attached === 1);
  });
}

inLongRun(deaths)('closing the log closes its pools first', async () => {
  const { tango, pool } = await openPool();
  const idle = tango.pool<Tasks>({ module: MODULE, maxThreads: 1 });
  const tasks = [1, 2, 3, 4].map((amount) => pool.run('add', amount));
  await soon('the log is closed', tango.close());
  for (const task of tasks) assert.type(await task, 'number');
  for (const one of [pool, idle]) {
    assert.is(await codeOf(() => one.run('same', 1)), 'ERR_CLOSED');
    assert.is(one.stats().threads, 0);
  }
  const { pool: own, tango: owner } = await openPool({ maxThreads: 1 });
  const attached = await logs.attach(owner);
  const others = attached.pool<Tasks>({ module: MODULE, maxThreads: 1 });
  await others.run('add', 1);
  await owner.close();
  assert.is(await codeOf(() => own.run('same', 1)), 'ERR_CLOSED');
  assert.is(await codeOf(() => others.run('add', 1)), 'ERR_CLOSED', 'the owner has gone');
});

inLongRun(deaths)(
  'a thread that cannot attach rejects its task, and retries for the next task',
  async () => {
    const tango = await logs.open({ attachMax: 2 });
    const pool = tango.pool<Tasks>({ module: MODULE, maxThreads: 1, minThreads: 0 });
    const other = await logs.attach(tango);
    assert.is(await codeOf(() => pool.run('add', 1)), 'ERR_TOO_MANY_THREADS');
    await other.close();
    await soon('the second try', pool.run('add', 2));
    assert.is((await tango.counter('sum')).value, 2);
  },
);

inLongRun(deaths)('idle threads beyond minThreads exit', async () => {
  const { tango, pool } = await openPool({ minThreads: 0, idleTimeoutMs: 20 });
  await Promise.all([pool.run('add', 1), pool.run('add', 2)]);
  await until('all threads have exited', () => pool.stats().threads === 0);
  await until('no other thread is attached', () => tango.stats().attached === 1);
  await pool.run('add', 3);
  assert.is((await tango.counter('sum')).value, 6);
  assert.is(pool.stats().exits, 0);
});

inLongRun(deaths)('repeatedly creating, aborting and closing pools leaks nothing', async () => {
  const tango = await logs.open();
  const cycle = async (): Promise<void> => {
    const pool = tango.pool<Tasks>({ module: MODULE, maxThreads: 1 });
    const controller = new AbortController();
    const { signal } = controller;
    await pool.run('add', 1, { signal });
    const running = errorOf(pool.run('transferForEver', true, { signal }));
    await sleep(5);
    controller.abort();
    // A replacement thread is starting now, and must not be terminated until it has loaded.
    await soon('the close', pool.close({ drain: false }));
    assert.ok(['ERR_ABORTED', 'ERR_CLOSED'].includes((await running).code));
    assert.is(pool.stats().threads, 0);
    await until('no other thread is attached', () => tango.stats().attached === 1);
  };
  const footprint = () => ({
    threads: count('/proc/self/task'),
    descriptors: count('/proc/self/fd'),
    resources: process.getActiveResourcesInfo().filter((one) => one !== 'Timeout').length,
  });
  const cycles = IS_LONG ? 6 : 3;
  await cycle();
  const before = footprint();
  for (let i = 0; i < cycles; i++) await cycle();
  const after = footprint();
  const text = `${JSON.stringify(before)} then ${JSON.stringify(after)}`;
  // A leak of one per cycle would exceed this margin.
  assert.ok(after.threads <= before.threads + 2, text);
  assert.ok(after.descriptors <= before.descriptors + 2, text);
  assert.ok(after.resources <= before.resources + 2, text);
});

inLongRun(deaths)(
  'an idle pool lets the process exit, but a running task keeps it alive',
  async () => {
    const text = `
    import { open } from '${new URL(`../../../index${EXTENSION}`, import.meta.url)}';
    const tango = await open({ logBytes: 65536, entryBytesMax: 64, link: 'direct' });
    const pool = tango.pool({ module: '${MODULE}', minThreads: 2, maxThreads: 2 });
    pool.run('add', 5).then(() => console.log('ended'));
  `;
    const args = ['--input-type=module', '--eval', text];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    let output = '';
    child.stdout.on('data', (chunk) => {
      output += chunk;
    });
    const code = await soon(
      'the exit of the process',
      new Promise((resolve) => child.once('close', resolve)),
    );
    assert.equal([code, output.trim()], [0, 'ended']);
  },
);

deaths.run();
