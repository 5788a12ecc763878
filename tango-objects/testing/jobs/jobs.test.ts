/**
 * Tests threads that work on jobs, and what happens to the jobs when the threads fail, exit or are killed.
 */

import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { amount } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory, thrownBy } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { TangoJobs } from '../../jobs/tango-jobs.ts';
import type { Job } from '../../jobs/worker/job.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';
import { countJobs, holdJob } from './job-peers.ts';

const TIMEOUT_MS = 20_000;
const JOBS = amount('JOBS', { short: 600, long: 40_000 });
const KILLS = amount('KILLS', { short: 2, long: 40 });

const logs = new OpenedLogs({ logBytes: 2 ** 26 });
const test = logs.suite('jobs');

/** Works on jobs in this thread until `done` resolves, then waits for work() to end. */
async function workUntil<T>(
  jobs: TangoJobs<T>,
  run: (job: Job<T>) => unknown,
  done: () => Promise<unknown>,
): Promise<void> {
  const stop = new AbortController();
  const work = jobs.work(run, { signal: stop.signal, concurrency: 3 });
  try {
    await within(TIMEOUT_MS, 'the jobs', done());
  } finally {
    stop.abort();
  }
  await within(TIMEOUT_MS, 'the end of the work', work);
}

const isEmpty = (jobs: Pick<TangoJobs, 'stats'>) => (): true | undefined => {
  const { waiting, running } = jobs.stats();
  return waiting + running === 0 || undefined;
};

for (const link of LINKS) {
  test(`a job's changes commit with the transaction that finishes it: ${link}`, async () => {
    const tango = await logs.open({ link });
    const jobs = await tango.jobs<number>('jobs');
    const sums = await tango.map<string, number>('sums');
    const add = (n: number): number => (sums.get('sum') ?? 0) + n;
    const keys = await Promise.all([1, 2, 3].map((n) => jobs.add(n)));
    assert.is(new Set(keys).size, 3);
    await tango.transact(() => {
      sums.setSync('orders', 1);
      jobs.addSync(4, { key: 'with data' });
    });
    await thrownBy(() =>
      tango.transact(() => {
        jobs.addSync(1000);
        throw new Error('no');
      }),
    );
    const attempts: number[] = [];
    const run = async (job: Job<number>): Promise<void> => {
      attempts.push(job.attempt);
      if (job.data === 3 && job.attempt === 1) throw new Error('the first time');
      await tango.transact(() => {
        sums.setSync('sum', add(job.data));
        job.finishSync();
      });
    };
    await jobs.add(5, { backoffMs: 1, delayMs: 20 });
    await workUntil(jobs, run, () => tango.until(isEmpty(jobs)));
    assert.is(sums.get('sum'), 15);
    assert.equal(attempts.filter((attempt) => attempt > 1).length, 1);
  });
}

for (const cause of ['deleted', 'aborted', 'finished'] as const) {
  test(`finish() fails its transaction, and otherwise rejects, if the job is ${cause}`, async () => {
    const tango = await logs.open();
    const jobs = await tango.jobs<string>('jobs');
    const map = await tango.map<string, number>('map');
    const key = await jobs.add('x');
    let codes: string[] | undefined;
    const run = async (job: Job<string>): Promise<void> => {
      if (cause === 'finished') await job.finish();
      // After a blocking deletion, the transaction runs before the job's signal is aborted.
      else jobs.deleteSync(key);
      if (cause === 'aborted') await within(TIMEOUT_MS, 'its signal', once(job.signal, 'abort'));
      const setAndFinish = (): void => {
        map.setSync('k', 1);
        job.finish().catch(() => {});
      };
      const inTransaction = await codeOf(() => tango.transact(setAndFinish));
      const rejected = job.finish();
      codes = [inTransaction, await codeOf(() => rejected)];
    };
    await workUntil(jobs, run, () => tango.until(() => codes));
    assert.equal([codes, map.size], [['ERR_SESSION_EXPIRED', 'ERR_SESSION_EXPIRED'], 0]);
  });
}

test('a worker that loses the race for a job checks its signal again', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const [jobs, otherJobs] = [await tango.jobs<number>('jobs'), await other.jobs<number>('jobs')];
  for (let round = 0; round < 30; round++) {
    const stop = new AbortController();
    const work = [jobs, otherJobs].map((one) => one.work(() => {}, { signal: stop.signal }));
    await Promise.all([1, 2, 3].map((data) => jobs.add(data)));
    stop.abort();
    await within(TIMEOUT_MS, 'the end of the work', Promise.all(work));
  }
});

test('a job may throw any value', async () => {
  const tango = await logs.open();
  const jobs = await tango.jobs<string>('jobs');
  await jobs.add('x', { retries: 0 });
  const fails = (): never => {
    throw Object.create(null);
  };
  await workUntil(jobs, fails, () => tango.until(() => jobs.stats().failed || undefined));
  assert.is(jobs.list('failed')[0].error, 'an error without a text');
});

test('another thread takes over the jobs of a killed thread', async () => {
  const tango = await logs.openWithThreads();
  const jobs = await tango.jobs<string>('jobs');
  await jobs.add('x', { key: 'k', backoffMs: 1 });
  const worker = await holdJob(logs, tango);
  assert.equal(jobs.stats(), { waiting: 0, running: 1, failed: 0, lateMs: 0 });
  assert.is([...jobs.endedSessions()].length, 1, 'this thread watches for its death');
  await worker.kill();
  let attempt = 0;
  const done = async (job: Job<string>): Promise<void> => void (attempt = job.attempt);
  await workUntil(jobs, done, () => tango.until(isEmpty(jobs)));
  assert.is(attempt, 2);
});

test('close() releases running jobs, and drain() waits for them', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const [jobs, otherJobs] = [await tango.jobs<string>('jobs'), await other.jobs<string>('jobs')];
  await jobs.add('x');
  let begun: Job<string> | undefined;
  const work = otherJobs.work((job) => {
    begun = job;
    return once(job.signal, 'abort');
  });
  await until('the job has begun', () => begun !== undefined);
  await otherJobs.drain({ timeoutMs: 20 });
  assert.is(jobs.stats().running, 1);
  await other.close();
  await within(TIMEOUT_MS, 'the end of the work', work);
  assert.is(begun?.signal.reason.code, 'ERR_CLOSED');
  await tango.sync();
  const [back] = jobs.list('waiting');
  assert.is(back.attempt, 0);
  await within(TIMEOUT_MS, 'nothing', jobs.drain());
  const stop = new AbortController();
  const idle = jobs.work(() => assert.unreachable(), { signal: stop.signal });
  // A worker that ignored the drain would have taken the job before this change completes.
  await jobs.add('y');
  assert.is(jobs.stats().running, 0);
  stop.abort();
  await idle;
});

test('jobs survive a restart', async () => {
  const directory = temporaryDirectory();
  const before = await logs.openWithThreads({ directory });
  const jobs = await before.jobs<string>('jobs');
  await jobs.add('a', { key: 'a', backoffMs: 1 });
  await jobs.add('b', { key: 'b' });
  await holdJob(logs, before);
  await jobs.drain({ timeoutMs: 1 });
  await before.close();
  const after = await logs.openWithThreads({ directory });
  const again = await after.jobs<string>('jobs');
  const seen: string[] = [];
  await workUntil(
    again,
    ({ data }) => void seen.push(data),
    () => after.until(isEmpty(again)),
  );
  assert.equal(seen.sort(), ['a', 'b']);
  await after.close();
});

test(`every job takes effect exactly once, KILLS=${KILLS} JOBS=${JOBS}`, async () => {
  const tango = await logs.openWithThreads();
  const jobs = await tango.jobs<string>('jobs');
  const done = await tango.map<string, number>('done');
  const keys = Array.from({ length: JOBS }, (_, i) => `job ${i}`);
  for (let i = 0; i < JOBS; i += 1000) {
    const some = keys.slice(i, i + 1000);
    await Promise.all(some.map((key) => jobs.add('counts', { key, backoffMs: 1, retries: 1000 })));
  }
  await jobs.add('fails', { key: 'fails', backoffMs: 1, retries: 3 });
  const all = [await countJobs(logs, tango, 4), await countJobs(logs, tango, 4)];
  for (let kill = 0; kill < KILLS; kill++) {
    const left = JOBS * (1 - (kill + 1) / (KILLS + 1));
    const hasCome = (): true | undefined => jobs.stats().waiting <= left || undefined;
    await within(TIMEOUT_MS, 'progress', tango.until(hasCome));
    await all[kill % 2].kill();
    all[kill % 2] = await countJobs(logs, tango, 4);
  }
  await within(10 * TIMEOUT_MS, 'all jobs', tango.until(isEmpty(jobs)));
  assert.is(done.size, JOBS);
  for (const [key, times] of done.entries()) assert.is(times, 1, key);
  assert.equal(
    jobs.list('failed').map(({ key }) => key),
    ['fails'],
  );
});

test('rejects invalid arguments before appending anything', async () => {
  const tango = await logs.open();
  const jobs = await tango.jobs<unknown>('jobs');
  const bad: (() => unknown)[] = [
    () => jobs.add(1, { key: '' }),
    () => jobs.add(1, { key: 5 as never }),
    () => jobs.add(1, { delayMs: Number.NaN }),
    () => jobs.add(1, { priority: 1.5 }),
    () => jobs.add(1, { retries: -1 }),
    () => jobs.add(1, { backoffMs: Number.NaN }),
    () => jobs.add(1, { everyMs: 5 }),
    () => jobs.add(1, { key: 'k', everyMs: 0 }),
    () => jobs.add(1, { delay: 5 } as never),
    () => jobs.add(() => {}),
    () => jobs.delete(7 as never),
    () => jobs.list('finished' as never),
    () => jobs.work('f' as never),
    () => jobs.work(() => {}, { concurrency: 0 }),
    () => jobs.drain({ timeoutMs: Number.NaN }),
  ];
  const tail = tango.log.tailSync();
  for (const call of bad) assert.is(await codeOf(call), 'ERR_INVALID_ARGUMENT', `${call}`);
  assert.is(tango.log.tailSync(), tail);
  for (const wait of [() => jobs.work(() => {}), () => jobs.drain()]) {
    assert.is(await codeOf(() => tango.transact(() => void wait())), 'ERR_UNSUPPORTED');
  }
});

test.run();
