/**
 * Tests jobs that are deleted, crash their threads, throw after finishing, or face clock jumps or a slow
 * disk.
 */

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { withEtcd } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { FaultyProxy } from '../../../runtime/cluster/testing/faulty-proxy.ts';
import type { TangoEvents } from '../../../runtime/log/events.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { classOfLine } from '../../export/classes.ts';
import type { Job } from '../../jobs/worker/job.ts';
import type { Tango } from '../../tango.ts';
import { LogLocations } from '../contract/places.ts';
import { idlePolls } from '../support/call-counts.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { heartbeats, LINKS, OpenedLogs } from '../support/opened-logs.ts';
import { JobThread } from './job-threads.ts';

const TIMEOUT_MS = 20_000;
const DAY = 86_400_000;

const test = withCaseFilter(suite('jobs with faults'));
const longTest = inLongRun(test);
const etcdTest = withEtcd(longTest);
const logs = new OpenedLogs({ logBytes: 2 ** 23, actorThreads: 1 });
const places = new LogLocations();
const threads: JobThread[] = [];
const { now } = Date;

test.after.each(async () => {
  Date.now = now;
  await Promise.all(threads.splice(0).map(({ worker }) => worker.terminate()));
  await logs.close();
});
test.after(() => places.close());

function start(tango: Tango, names?: string[], concurrency?: number): JobThread {
  threads.push(new JobThread(tango, names, concurrency));
  return threads.at(-1)!;
}

/** Runs jobs in this thread until they are aborted. Resolves to the signal of the first job. */
async function hold(tango: Tango): Promise<AbortSignal> {
  const jobs = await tango.jobs('jobs');
  let signal: AbortSignal | undefined;
  void jobs.work((job) => {
    signal ??= job.signal;
    return once(job.signal, 'abort');
  });
  await until('the job has begun', () => signal !== undefined);
  return signal!;
}

test('a busy thread aborts a job that is deleted, deleted in a transaction, or dropped', async () => {
  const tango = await logs.openWithThreads();
  const jobs = await tango.jobs('jobs');
  for (const [key, data] of ['waits', 'polls', 'waits'].entries()) {
    await jobs.add(data, { key: `${key}` });
  }
  const thread = start(tango);
  await thread.waitForMessage('begun');
  await jobs.delete('0');
  await thread.waitForMessage('begun', 2);
  await tango.transact(() => jobs.deleteSync('1'));
  await thread.waitForMessage('begun', 3);
  await tango.drop('jobs');
  await thread.waitForMessage('rejected with ERR_DROPPED');
  const codes = thread.messages.filter((message) => message.startsWith('ERR'));
  assert.equal(codes, ['ERR_SESSION_EXPIRED', 'ERR_SESSION_EXPIRED', 'ERR_DROPPED']);
});

test('a function that subscribes to its signal after a deletion receives the abort', async () => {
  const tango = await logs.open();
  const [jobs, otherJobs] = [
    await tango.jobs('jobs'),
    await (await logs.attach(tango)).jobs('jobs'),
  ];
  await jobs.add('x');
  const stop = new AbortController();
  const run = async (job: Job): Promise<void> => {
    stop.abort();
    if (job.signal.aborted) return;
    otherJobs.deleteSync(job.key);
    await once(job.signal, 'abort');
  };
  await within(TIMEOUT_MS, 'the abort', jobs.work(run, { signal: stop.signal }));
  assert.is(jobs.stats().running, 0);
});

test('a deletion that is rolled back aborts nothing', async () => {
  const tango = await logs.open();
  const jobs = await tango.jobs('jobs');
  const key = await jobs.add('x');
  let running: Job | undefined;
  void jobs.work((job) => once((running = job).signal, 'abort'));
  await until('the job has begun', () => running !== undefined);
  const body = (): never => {
    jobs.deleteSync(key);
    // Long enough for reads of the signal to count as polling.
    for (const end = now() + 60; now() < end && !running?.signal.aborted;);
    throw running?.signal.aborted;
  };
  assert.is(await tango.transact(body).catch((isAborted) => isAborted), false);
  assert.not(running?.signal.aborted);
});

test('a job that learns of its deletion in a transaction is aborted, too', async () => {
  const tango = await logs.open({ link: 'direct' });
  const [jobs, otherJobs] = [
    await tango.jobs('jobs'),
    await (await logs.attach(tango)).jobs('jobs'),
  ];
  const key = await jobs.add('x');
  const stop = new AbortController();
  let found: unknown;
  const run = async (job: Job): Promise<void> => {
    const { signal } = job;
    stop.abort();
    await otherJobs.delete(key);
    const code = await codeOf(() => tango.transact(() => job.finishSync()));
    if (!signal.aborted) await once(signal, 'abort');
    found = [code, jobs.stats().failed];
  };
  await within(TIMEOUT_MS, 'the work', jobs.work(run, { signal: stop.signal }));
  assert.equal(found, ['ERR_SESSION_EXPIRED', 0]);
});

for (const link of LINKS) {
  test(`a job that is deleted at any step of its take does not start: ${link}`, async () => {
    const tango = await logs.open({ link });
    const [jobs, otherJobs] = [
      await tango.jobs('jobs'),
      await (await logs.attach(tango)).jobs('jobs'),
    ];
    for (let steps = 0; steps < 30; steps++) {
      const key = await otherJobs.add('x');
      const stop = new AbortController();
      let [isDeleted, isLate] = [false, false];
      const run = ({ data }: Job<unknown>): void => {
        if (data === 'last') stop.abort();
        else isLate = isDeleted;
      };
      const work = jobs.work(run, { signal: stop.signal });
      for (let i = 0; i < steps; i++) await undefined;
      isDeleted = otherJobs.deleteSync(key);
      // Jobs run one at a time and in order, so the first take is over when this job runs.
      await otherJobs.add('last');
      await within(TIMEOUT_MS, 'the last job', work);
      assert.is(jobs.stats().waiting, 0);
      assert.not(isLate, `after ${steps} steps`);
    }
  });
}

etcdTest('a job is aborted when another process deletes it', async () => {
  const options = await places.newLog('over etcd');
  const [one, other] = [await logs.openWithThreads(options), await logs.openWithThreads(options)];
  const key = await (await one.jobs('jobs')).add('x');
  const signal = await hold(one);
  await other.sync();
  assert.ok(await (await other.jobs('jobs')).delete(key));
  await until('the abort', () => signal.aborted);
});

etcdTest('a job is aborted while its process is cut off, and runs again afterwards', async () => {
  const { etcd } = await places.newLog('over etcd');
  const link = await FaultyProxy.to(etcd!.endpoints[0]);
  try {
    const options = { etcd: { ...etcd!, endpoints: [link.url] }, sessionTimeoutMs: 2000 };
    const tango = await logs.openWithThreads(options);
    const jobs = await tango.jobs('jobs');
    await jobs.add('x', { backoffMs: 1 });
    const signals: AbortSignal[] = [];
    void jobs.work(({ signal }) => (signals.push(signal) === 1 ? once(signal, 'abort') : 0));
    await until('the job has begun', () => signals.length === 1);
    link.cut();
    await until('the abort', () => signals[0].aborted);
    assert.is(signals[0].reason.code, 'ERR_SESSION_EXPIRED');
    link.restore();
    await until('the job is done', () => signals.length > 1 && jobs.stats().running === 0);
    await tango.close();
  } finally {
    await link.close();
  }
});

longTest('a thread keeps its job when it loses its session', async () => {
  const tango = await logs.openWithThreads({ sessionTimeoutMs: 100 });
  const jobs = await tango.jobs('jobs');
  await jobs.add('blocks');
  await start(tango).waitForMessage('begun');
  // A thread with a session checks the other threads for stalls at each of its heartbeats.
  await (await tango.lock('lock')).acquire();
  await heartbeats(tango, 20);
  assert.equal(
    jobs.list('running').map(({ attempt }) => attempt),
    [1],
  );
});

test('only the job that kills its thread fails, even beside the jobs of other objects', async () => {
  const tango = await logs.openWithThreads();
  const all = [await tango.jobs('one'), await tango.jobs('other')];
  await all[0].add('exits', { retries: 0 });
  await all[1].add('outlasts', { retries: 0 });
  const count = (state: 'waiting' | 'running'): number =>
    all.reduce((sum, jobs) => sum + jobs.stats()[state], 0);
  while (count('waiting') > 0) {
    const thread = start(tango, ['one', 'other']);
    let hasExited = false;
    void thread.exited.then(() => (hasExited = true));
    await until('an exit or the end', () => hasExited || count('waiting') + count('running') === 0);
    await until('the recovery', () => count('running') === 0);
  }
  const failed = all.flatMap((jobs) => jobs.list('failed'));
  assert.equal(
    failed.map(({ data, attempt }) => [data, attempt]),
    [['exits', 1]],
  );
});

longTest('jobs whose threads have died together are isolated instead of failed', async () => {
  const tango = await logs.openWithThreads();
  const client = await logs.attach(tango);
  for (const _ of [1, 2]) await (await client.jobs('jobs')).add('blocks', { retries: 0 });
  await client.close();
  const both = [start(tango), start(tango)];
  for (const thread of both) await thread.waitForMessage('begun');
  // A blocked thread cannot recover the jobs of the thread that dies first.
  await Promise.all(both.map(({ worker }) => worker.terminate()));
  await until('both threads are dead', () => tango.stats().attached === 1);
  const jobs = await tango.jobs('jobs');
  await until('the recovery', () => jobs.stats().running === 0);
  assert.equal(
    (await exported(tango)).map(({ isolated }) => isolated),
    [true, true],
  );
});

test('isolated jobs run alone although other jobs keep coming', async () => {
  const tango = await logs.openWithThreads();
  const jobs = await tango.jobs<string>('jobs');
  for (const _ of [1, 2]) await jobs.add('waits', { retries: 0 });
  const thread = start(tango, ['jobs'], 2);
  await thread.waitForMessage('begun', 2);
  let active = 0;
  let beside = 0;
  let overlaps = 0;
  const run = async ({ data }: Job<string>): Promise<void> => {
    if (++active > 1) overlaps++;
    if (data === 'ordinary') await jobs.add('ordinary');
    await sleep(3);
    if (data === 'waits') beside += active - 1;
    active--;
  };
  for (const _ of [1, 2, 3]) await jobs.add('ordinary');
  const work = jobs.work(run, { concurrency: 3 });
  await thread.worker.terminate();
  const isLeft = ({ data }: { data: string }): boolean => data === 'waits';
  await until(
    'both are done',
    () => ![...jobs.list('waiting'), ...jobs.list('running')].some(isLeft),
  );
  assert.equal([beside, jobs.stats().failed], [0, 0]);
  overlaps = 0;
  await until('concurrency is back', () => overlaps > 0);
  await tango.close();
  await work;
});

test('isolated jobs run although the only thread has a job that never ends', async () => {
  const tango = await logs.openWithThreads();
  await (await tango.jobs('jobs')).add('long');
  await hold(tango);
  const mail = await tango.jobs('mail');
  for (const _ of [1, 2]) await mail.add('waits', { retries: 0 });
  const thread = start(tango, ['mail'], 2);
  await thread.waitForMessage('begun', 2);
  await thread.worker.terminate();
  await until('the recovery', () => mail.stats().waiting === 2);
  const attempts: number[] = [];
  void mail.work(({ attempt }) => void attempts.push(attempt));
  await until('both have run', () => attempts.length === 2);
  assert.equal(attempts, [1, 1]);
});

test('an idle worker notices a clock that jumps forward', async () => {
  const tango = await logs.open();
  const jobs = await tango.jobs('jobs');
  await jobs.add('near', { delayMs: DAY });
  await jobs.add('beyond any timer', { delayMs: 100 * DAY });
  await jobs.add('never', { delayMs: Number.MAX_SAFE_INTEGER });
  const done: unknown[] = [];
  void jobs.work(({ data }) => void done.push(data));
  for (const [i, days] of [2, 200].entries()) {
    await idlePolls(tango, 1);
    Date.now = () => now() + days * DAY;
    await until('the job has run', () => done.length > i);
  }
  assert.equal(done, ['near', 'beyond any timer']);
});

test('a backlog runs although the clock was set back', async () => {
  const tango = await logs.open();
  const jobs = await tango.jobs('jobs');
  await jobs.add('delayed', { delayMs: DAY });
  await jobs.add('at once');
  Date.now = () => now() - DAY;
  const done: unknown[] = [];
  void jobs.work(({ data }) => void done.push(data));
  await until('the job has run', () => done.length > 0 && jobs.stats().running === 0);
  assert.equal([done, jobs.stats().waiting], [['at once'], 1]);
});

test('an error after the finish is listed and published, and the job does not run again', async () => {
  const tango = await logs.open();
  const jobs = await tango.jobs<string>('jobs');
  const events: TangoEvents['job-failed'][] = [];
  const onEvent = (event: unknown): number => events.push(event as TangoEvents['job-failed']);
  const ways: Record<string, (job: Job) => unknown> = {
    sync: (job) => job.finishSync(),
    awaited: (job) => tango.transact(() => job.finishSync()),
    'not awaited': (job) => void job.finish(),
  };
  for (const key of Object.keys(ways)) await jobs.add(key, { key, backoffMs: 0 });
  const signals: AbortSignal[] = [];
  subscribe('tangolog:job-failed', onEvent);
  try {
    void jobs.work(async (job) => {
      signals.push(job.signal);
      await ways[job.key](job);
      throw new Error('late');
    });
    await until('all errors', () => events.length === 3);
  } finally {
    unsubscribe('tangolog:job-failed', onEvent);
  }
  assert.equal(
    jobs.list('failed').map(({ data, error }) => [data, error]),
    Object.keys(ways).map((key) => [key, 'after the job had finished: Error: late']),
  );
  assert.equal(
    signals.map(({ aborted }) => aborted),
    [false, false, false],
  );
  assert.equal(
    events.map(({ retriesLeft }) => retriesLeft),
    [0, 0, 0],
  );
});

test("a 'commit' object in a 'later' log starts and finishes jobs only once that is durable", async () => {
  const tango = await logs.openOnDisk('later');
  const jobs = await tango.jobs('jobs', { durability: 'commit' });
  const { sequencer } = new LogMemory(tango.handle.buffers);
  const lags: number[] = [];
  const measure = (): number =>
    lags.push(Math.max(0, tango.log.tailSync() - sequencer.durableMark()));
  const ends = [() => {}, (job: Job) => job.finishSync(), (job: Job) => job.finish()];
  for (const end of ends) {
    await jobs.add('x');
    const stop = new AbortController();
    const run = async (job: Job): Promise<void> => {
      measure();
      stop.abort();
      await end(job);
      measure();
    };
    await jobs.work(run, { signal: stop.signal });
    measure();
  }
  assert.equal(lags, Array(9).fill(0));
});

test("work() rejects if the disk fails before a job's result is durable", async () => {
  const { directory } = await places.newLog('on disk');
  const tango = await logs.openWithThreads({ directory: directory! });
  const jobs = await tango.jobs('jobs');
  await jobs.add('x');
  const stop = new AbortController();
  const run = (): void => {
    stop.abort();
    rmSync(directory!, { recursive: true });
  };
  const code = codeOf(() => jobs.work(run, { signal: stop.signal }));
  assert.is(await within(TIMEOUT_MS, 'the end of the work', code), 'ERR_DISK_FAILED');
});

async function exported(tango: Tango): Promise<Record<string, unknown>[]> {
  const lines = [];
  for await (const line of tango.export()) lines.push(JSON.parse(line));
  return lines.filter((line) => 'key' in line).map(({ object, class: _, ...fields }) => fields);
}

test('an export carries successors, schedules and isolation, and an import restores them', async () => {
  const lines = [
    { key: 'a', data: 1, dueAt: 5, attempt: 1, error: 'crashed', isolated: true },
    { key: 'b', data: 2, dueAt: 6, attempt: 1, next: { data: [3], dueAt: 9e12, retries: 1 } },
    { key: 'c', data: 4, dueAt: 9e12, everyMs: 9e12, delayMs: 0, interrupted: true },
  ];
  const tango = await logs.open();
  const jobLines = classOfLine('jobs', {});
  const target = await jobLines.beginImport(tango, 'jobs');
  for (const line of lines) target.importLine(line, Date.now());
  const line = { key: 'd', data: 0, dueAt: 0 };
  const next = { data: 0, dueAt: 0 };
  const bad = [
    { next: 5 },
    { next: { data: 0 } },
    { next, failed: true },
    { isolated: 1 },
    { delayMs: 5 },
  ];
  for (const fields of bad)
    assert.throws(
      () => target.importLine({ ...line, ...fields }, Date.now()),
      /next|dueAt|isolated|delayMs/,
    );
  await tango.checkpoint();
  assert.equal(await exported(tango), lines);
});

test('an unknown operation fails reads, work(), feeds and exports', async () => {
  class LaterJobs extends TangoObject<unknown> {
    static readonly typeName = 'jobs';
    append = (): Promise<void> => this.write([99, 'a', 1, 1, 0, 'error']);
    protected apply(): void {}
    protected checkpoint(): void {}
    protected restore(): void {}
  }
  const tango = await logs.open();
  const jobs = await tango.jobs('jobs');
  await (await (await logs.attach(tango)).object(LaterJobs, 'jobs')).append();
  const calls = [
    () => jobs.stats(),
    () => jobs.work(() => {}),
    () => tango.changes({ from: 0 })[Symbol.asyncIterator]().next(),
    () => exported(tango),
  ];
  for (const call of calls) {
    const { code, message } = await within(TIMEOUT_MS, 'the error', errorOf(call));
    assert.is(code, 'ERR_UNSUPPORTED', `${call}`);
    assert.match(message, 'type=jobs, operation=99');
  }
});

test.run();
