/**
 * Tests that an orderly stop aborts every running job without costing an attempt, whereas a crash costs
 * one.
 */
import { once } from 'node:events';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { withEtcd } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { atLocation, LogLocations } from '../contract/places.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';
import { type Behaviour, JobThread } from './job-threads.ts';

const TIMEOUT_MS = 20_000;
const TASKS = new URL('./job-threads.js', import.meta.url);

const test = withCaseFilter(suite('jobs at shutdown'));
const longTest = inLongRun(test);
const etcdTest = withEtcd(longTest);
const logs = new OpenedLogs({ logBytes: 2 ** 23, actorThreads: 1 });
const places = new LogLocations();
const threads: JobThread[] = [];

test.after.each(async () => {
  await Promise.all(threads.splice(0).map(({ worker }) => worker.terminate()));
  await logs.close();
});
test.after(() => places.close());

/** Adds jobs without retries through a separate client, so that the owner does not have the object open. */
async function add(tango: Tango, behaviours: readonly Behaviour[], name = 'jobs'): Promise<void> {
  const client = await logs.attach(tango);
  const jobs = await client.jobs(name);
  await Promise.all(behaviours.map((behaviour) => jobs.add(behaviour, { retries: 0 })));
  await client.close();
}

async function start(tango: Tango, count = 1, names = ['jobs']): Promise<JobThread> {
  const thread = new JobThread(tango, names, count);
  threads.push(thread);
  await thread.waitForMessage('begun', count * names.length);
  return thread;
}

/** Waits until no job is running. Returns the attempts of the waiting jobs and the number of failed jobs. */
async function outcome(tango: Tango, name = 'jobs'): Promise<[attempts: number[], failed: number]> {
  await tango.sync();
  const jobs = await tango.jobs(name);
  await until('no job is running', () => jobs.stats().running === 0);
  return [jobs.list('waiting').map(({ attempt }) => attempt), jobs.stats().failed];
}

const STORES: [name: string, place: string, options: OpenOptions][] = [
  ['on disk', 'on disk', { link: 'direct' }],
  ['with durability later', 'on disk', { link: 'mailbox', durability: 'later' }],
  ['over etcd', 'over etcd', {}],
];

for (const [name, place, more] of STORES) {
  const inLong = atLocation(place, longTest);
  const inRun = name === 'on disk' ? test : inLong;
  inRun(`the owner's close releases the jobs of waiting and blocked threads, ${name}`, async () => {
    const options = { ...(await places.newLog(place)), ...more };
    const tango = await logs.openWithThreads(options);
    await add(tango, ['waits']);
    await add(tango, ['waits'], 'second');
    await add(tango, ['blocks'], 'third');
    const [waiting] = await Promise.all([
      start(tango, 1, ['jobs', 'second']),
      start(tango, 1, ['third']),
    ]);
    await within(TIMEOUT_MS, 'the close', tango.close());
    await waiting.waitForMessage('ended');
    assert.equal(waiting.messages, ['begun', 'begun', 'ERR_CLOSED', 'ERR_CLOSED', 'ended']);
    const again = await logs.openWithThreads(options);
    for (const object of ['jobs', 'second', 'third']) {
      assert.equal(await outcome(again, object), [[0], 0], object);
    }
  });

  inLong(
    `the owner's close costs no attempt while other clients are taking jobs, ${name}`,
    async () => {
      const options = { ...(await places.newLog(place)), ...more };
      for (let round = 0; round < 4; round++) {
        const tango = await logs.openWithThreads(options);
        const jobs = await (await logs.attach(tango)).jobs('jobs');
        await Promise.all(Array.from({ length: 200 }, () => jobs.add('x', { retries: 0 })));
        let begun = 0;
        const work = jobs.work(() => sleep(begun++ % 3), { concurrency: 8 });
        await until('some jobs have begun', () => begun > 10 + round);
        await tango.close();
        await within(TIMEOUT_MS, 'the end of the work', work);
      }
      const [attempts, failed] = await outcome(await logs.openWithThreads(options));
      assert.equal([Math.max(0, ...attempts), failed], [0, 0]);
    },
  );
}

for (const link of LINKS) {
  test(`a thread that closes at any step of a take starts no job afterwards: ${link}`, async () => {
    const tango = await logs.open({ link });
    await (await tango.jobs('jobs')).add('x', { retries: 0 });
    let starts = 0;
    for (let steps = 0; starts === 0; steps++) {
      const client = await logs.attach(tango);
      const signals: AbortSignal[] = [];
      const work = (await client.jobs('jobs')).work(({ signal }) => {
        signals.push(signal);
        return once(signal, 'abort');
      });
      for (let i = 0; i < Math.min(steps, 20); i++) await undefined;
      // After 20 microtasks, each further step doubles the number of event-loop ticks.
      for (let i = 1; i < 2 ** (steps - 20) && signals.length === 0; i++) await setImmediate();
      starts = signals.length;
      await client.close();
      await within(TIMEOUT_MS, 'the end of the work', work);
      assert.equal(
        signals.map(({ aborted }) => aborted),
        Array(starts).fill(true),
      );
      assert.equal(await outcome(tango), [[0], 0], `after ${steps} steps`);
    }
  });
}

test('a job that throws the reason of the signal of work() loses no attempt', async () => {
  const tango = await logs.open();
  const jobs = await tango.jobs<string>('jobs');
  for (const data of ['aborts', 'fails', 'finishes']) await jobs.add(data, { retries: 0 });
  const stop = new AbortController();
  let begun = 0;
  const run = async ({ data }: { data: string }): Promise<void> => {
    begun++;
    if (data === 'aborts') await sleep(TIMEOUT_MS, undefined, { signal: stop.signal });
    await once(stop.signal, 'abort');
    if (data === 'fails') throw new Error('another error');
  };
  const work = jobs.work(run, { concurrency: 3, signal: stop.signal });
  await until('all jobs have begun', () => begun === 3);
  stop.abort();
  await within(TIMEOUT_MS, 'the end of the work', work);
  assert.equal(await outcome(tango), [[0], 1]);
  assert.is(jobs.list('failed')[0].data, 'fails');
});

test('a thread that is terminated after drain() has timed out costs no attempt', async () => {
  const tango = await logs.openWithThreads();
  await add(tango, ['waits']);
  const thread = await start(tango);
  await (await tango.jobs('jobs')).drain({ timeoutMs: 0 });
  await thread.worker.terminate();
  assert.equal(await outcome(tango), [[0], 0]);
});

test('a close that follows a crash does not refund the attempt', async () => {
  const options = await places.newLog('on disk');
  const tango = await logs.openWithThreads(options);
  await add(tango, ['throws']);
  await (await start(tango)).waitForMessage('exiting');
  await within(TIMEOUT_MS, 'the close', tango.close());
  assert.equal(await outcome(await logs.openWithThreads(options)), [[], 1]);
});

/** Resolves once a task of a new pool runs a job. */
async function startPool(tango: Tango, task = 'workInPool') {
  const pool = tango.pool({ module: TASKS, maxThreads: 1 });
  const begun = new Int32Array(new SharedArrayBuffer(4));
  const result = pool.run(task, begun).catch((error) => error.code);
  await until('the job has begun', () => begun[0] === 1);
  return { pool, result };
}

test("a pool's close releases the jobs of its threads", async () => {
  const tango = await logs.openWithThreads();
  await add(tango, ['waits']);
  const { pool } = await startPool(tango);
  await within(TIMEOUT_MS, 'the close', pool.close({ drain: false }));
  assert.equal(await outcome(tango), [[0], 0]);
});

test("a pool's close releases the jobs in the pools of its threads", async () => {
  const tango = await logs.openWithThreads();
  await add(tango, ['waits']);
  const { pool } = await startPool(tango, 'workInNestedPool');
  await within(TIMEOUT_MS, 'the close', pool.close({ drain: false }));
  assert.equal(await outcome(tango), [[0], 0]);
});

test('closing the log costs no attempt to a job that awaits a task of a pool', async () => {
  const options = await places.newLog('on disk');
  const tango = await logs.openWithThreads(options);
  await add(tango, ['waits']);
  const pool = tango.pool({ module: TASKS, maxThreads: 1 });
  const jobs = await tango.jobs('jobs');
  const work = jobs.work(({ signal }) => pool.run('waitForever', undefined, { signal }));
  await until('the task has begun', () => pool.stats().running === 1);
  await within(TIMEOUT_MS, 'the close', Promise.all([tango.close(), work]));
  assert.equal(await outcome(await logs.openWithThreads(options)), [[0], 0]);
});

for (const stop of ['close', 'owner close'] as const) {
  test(`a function that continues after finish() is still aborted: ${stop}`, async () => {
    const tango = await logs.open();
    const client = await logs.attach(tango);
    const jobs = await client.jobs('jobs');
    await jobs.add('x');
    let signal: AbortSignal | undefined;
    const work = jobs.work(async (job) => {
      await job.finish();
      signal = job.signal;
      await sleep(TIMEOUT_MS, undefined, { signal });
    });
    await until('the job has finished', () => signal !== undefined);
    await (stop === 'close' ? client : tango).close();
    await within(TIMEOUT_MS, 'the end of the work', work);
    assert.is(signal?.reason.code, 'ERR_CLOSED');
    if (stop === 'close') assert.equal(await outcome(tango), [[], 0]);
  });
}

longTest("a pool's close releases the job of a blocked thread, and no other job", async () => {
  const tango = await logs.openWithThreads();
  await add(tango, ['blocks', 'waits']);
  const { pool, result } = await startPool(tango);
  await start(tango);
  await within(TIMEOUT_MS, 'the close', pool.close({ timeoutMs: 1 }));
  const jobs = await tango.jobs('jobs');
  const found = [jobs.list('waiting'), jobs.list('running')].flat();
  assert.equal(
    found.map(({ data, attempt }) => `${data} ${attempt}`),
    ['blocks 0', 'waits 1'],
  );
  assert.is(await result, 'ERR_CLOSED');
});

longTest('closing the log aborts the jobs of its pools, and their tasks return', async () => {
  const options = await places.newLog('on disk');
  const tango = await logs.openWithThreads(options);
  await add(tango, ['waits']);
  const { result } = await startPool(tango);
  await within(TIMEOUT_MS, 'the close', tango.close());
  assert.equal(await result, ['ERR_CLOSED']);
  assert.equal(await outcome(await logs.openWithThreads(options)), [[0], 0]);
});

test('a crash counts after a migration has failed', async () => {
  const tango = await logs.openWithThreads();
  await add(tango, ['waits']);
  const thread = await start(tango);
  const etcd = { endpoints: [], prefix: 'jobs' };
  assert.is(await tango.migrate({ etcd }).catch((error) => error.code), 'ERR_INVALID_ARGUMENT');
  await thread.worker.terminate();
  assert.equal(await outcome(tango), [[], 1]);
});

etcdTest('a migration costs no attempt in any thread', async () => {
  const tango = await logs.openWithThreads(await places.newLog('on disk'));
  await add(tango, ['waits', 'waits']);
  const thread = await start(tango);
  let signal: AbortSignal | undefined;
  const work = (await tango.jobs('jobs')).work((job) => once((signal = job.signal), 'abort'));
  await until('the job has begun', () => signal !== undefined);
  const { etcd } = await places.newLog('over etcd');
  const moved = logs.add(await tango.migrate({ etcd: etcd! }));
  await within(TIMEOUT_MS, 'the end of the work', work);
  await thread.waitForMessage('ended');
  assert.equal([signal?.reason.code, thread.messages[1]], ['ERR_CLOSED', 'ERR_CLOSED']);
  assert.equal(await outcome(moved), [[0, 0], 0]);
});

etcdTest('a process that closes leaves the jobs of other processes alone', async () => {
  const options = await places.newLog('over etcd');
  const [one, other] = [await logs.openWithThreads(options), await logs.openWithThreads(options)];
  await add(one, ['waits', 'waits']);
  await other.sync();
  const [, staying] = [await start(one), await start(other)];
  await one.close();
  await other.sync();
  const jobs = await other.jobs('jobs');
  assert.equal([jobs.list('waiting')[0].attempt, jobs.stats().running], [0, 1]);
  assert.equal(staying.messages, ['begun']);
});

test('drain() rejects, and an idle work() resolves, when the owner closes', async () => {
  const tango = await logs.open();
  const jobs = await (await logs.attach(tango)).jobs('jobs');
  await jobs.add('x');
  let finish: (() => void) | undefined;
  const run = () => new Promise<void>((resolve) => (finish = resolve));
  const work = jobs.work(run, { concurrency: 2 });
  await until('the job has begun', () => finish !== undefined);
  const drained = jobs.drain().catch((error) => error.code);
  await tango.close();
  assert.is(await within(TIMEOUT_MS, 'the end of drain()', drained), 'ERR_CLOSED');
  finish?.();
  await within(TIMEOUT_MS, 'the end of the work', work);
});

test.run();
