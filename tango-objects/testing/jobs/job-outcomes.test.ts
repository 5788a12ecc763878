/** Tests the ways in which an attempt can end, and the results that callers see, within one process. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { TangoError } from '../../../common/tango-error.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { Job } from '../../jobs/worker/job.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const TIMEOUT_MS = 20_000;
const KEPT = { key: 'a', keepMs: 600_000 };

const test = withCaseFilter(suite('job outcomes'));
const logs = new OpenedLogs({ logBytes: 2 ** 26, compaction: false });
const works: Promise<void>[] = [];

test.after.each(async () => {
  await logs.close();
  await within(TIMEOUT_MS, 'the end of the work', Promise.all(works.splice(0)));
});

/** Opens a queue and, if `run` is given, works on it until the log is closed. */
async function setUp(run?: (job: Job) => unknown, concurrency = 1) {
  const tango = await logs.open();
  const jobs = await tango.jobs('jobs');
  const work = (handler: (job: Job) => unknown): void =>
    void works.push(jobs.work(handler, { concurrency }));
  if (run !== undefined) work(run);
  const result = (key = 'a'): Promise<unknown> => within(TIMEOUT_MS, 'a result', jobs.result(key));
  return { tango, jobs, work, result };
}

/** Resolves to the code of the error from `call` or, if the error has no code, to its message. */
async function errorOf(call: () => unknown): Promise<string> {
  try {
    await call();
    return 'no error';
  } catch (error) {
    return (error as TangoError).code ?? (error as Error).message;
  }
}

test('result() waits across retries, and get() reports each state', async () => {
  const { tango, jobs, work, result } = await setUp();
  await jobs.add(0, { ...KEPT, backoffMs: 1, jitter: 1 });
  const { dueAt } = jobs.get('a')!;
  const blank = { data: 0, progress: undefined, result: undefined, error: undefined };
  assert.equal(jobs.get('a'), { state: 'waiting', attempt: 0, dueAt, ...blank });
  const seen: unknown[] = [];
  work((job) => {
    job.progressSync({ step: job.attempt });
    seen.push([jobs.get('a')?.state, jobs.get('a')?.progress]);
    if (job.attempt === 1) throw new Error('once');
    return new Map([[1, 2]]);
  });
  assert.equal(await result(), new Map([[1, 2]]));
  assert.equal(seen, [
    ['running', { step: 1 }],
    ['running', { step: 2 }],
  ]);
  assert.equal(
    [jobs.get('a')?.state, jobs.list('done').length, jobs.get('b')],
    ['done', 1, undefined],
  );
  assert.match(tango.metrics(), 'tangolog_jobs_finished_total{object="jobs"} 1\n');
  assert.match(tango.metrics(), 'tangolog_jobs_oldest_due_seconds{object="jobs"} 0\n');
});

test('result() rejects if there is nothing to wait for, or if the wait is ended', async () => {
  const { tango, jobs, result } = await setUp();
  await jobs.add(0, { key: 'plain' });
  for (const key of ['plain', ''])
    assert.is(await errorOf(() => result(key)), 'ERR_INVALID_ARGUMENT');
  assert.is(await errorOf(() => result('unknown')), 'ERR_NO_JOB');
  const stop = new AbortController();
  const ends: [string, () => unknown][] = [
    ['ERR_ABORTED', () => stop.abort()],
    ['ERR_NO_JOB', () => jobs.delete('a')],
    ['ERR_INVALID_ARGUMENT', () => jobs.add(0, { key: 'a' })],
    ['ERR_CLOSED', () => tango.close()],
  ];
  assert.is(await errorOf(() => tango.transact(() => void jobs.result('a'))), 'ERR_UNSUPPORTED');
  for (const [code, end] of ends) {
    await jobs.add(0, KEPT);
    const error = errorOf(() =>
      jobs.result('a', code === 'ERR_ABORTED' ? { signal: stop.signal } : {}),
    );
    await tango.checkpoint();
    await end();
    assert.is(await within(TIMEOUT_MS, code, error), code);
  }
});

test('waiting callers get results that expire at once, and the expired jobs are removed', async () => {
  const { jobs, work, result } = await setUp(undefined, 8);
  const numbers = Array.from({ length: 200 }, (_, i) => i);
  const keys = await Promise.all(numbers.map((i) => jobs.add(i, { keepMs: 1 })));
  const results = Promise.all(keys.map((key) => result(key)));
  await jobs.pause().then(() => jobs.resume());
  work((job) => job.data);
  assert.equal(await results, numbers);
  await until('the jobs are removed', () => jobs.list('done').length === 0);
});

test('result() follows a successor, and reports the runs of a repeating job', async () => {
  const { jobs, work, result } = await setUp();
  let runs = 0;
  await jobs.add('first', KEPT);
  work(async (job) => {
    if (job.data === 'first') await jobs.add('second', KEPT);
    if (job.key === 'a') return job.data;
    if (++runs === 2) await job.fail('second run');
    return runs;
  });
  assert.is(await result(), 'second');
  await jobs.add(0, { ...KEPT, key: 'b', everyMs: 600_000 });
  const { dueAt } = jobs.get('b')!;
  await jobs.runNow('b');
  assert.equal([await result('b'), await result('b')], [1, 1]);
  await jobs.runNow('b');
  assert.is(await errorOf(() => result('b')), 'second run');
  await jobs.runNow('b');
  assert.equal([await result('b'), jobs.get('b')?.dueAt], [3, dueAt]);
});

test('a result that cannot be stored is an error, and the job is not retried', async () => {
  let runs = 0;
  const { jobs, result } = await setUp(async (job) => {
    runs++;
    if (job.data === 'early') await job.finish();
    return job.data === 'large' ? new Uint8Array(17 * 2 ** 20) : () => {};
  });
  await jobs.add('not kept');
  for (const key of ['plain', 'early', 'large']) {
    await jobs.add(key, { ...KEPT, key, backoffMs: 0 });
    assert.match(await errorOf(() => result(key)), "the job's result cannot be stored");
  }
  assert.equal([runs, jobs.stats().failed], [4, 2]);
});

test('a timeout fails the attempt, frees the slot and rejects a later finish', async () => {
  const attempts: Job[] = [];
  const { tango, jobs, result } = await setUp((job) => {
    attempts.push(job);
    return job.data === 'hangs' ? new Promise(() => {}) : 'next';
  });
  await jobs.add('hangs', { ...KEPT, timeoutMs: 5, retries: 1, backoffMs: 0 });
  assert.match(await errorOf(result), 'the job has timed out');
  assert.equal(
    attempts.map(({ signal }) => signal.reason.code),
    ['ERR_TIMEOUT', 'ERR_TIMEOUT'],
  );
  assert.is(await errorOf(() => tango.transact(() => attempts[1].finishSync())), 'ERR_TIMEOUT');
  assert.is(await attempts[1].progress(1), false);
  await jobs.add('returns', { ...KEPT, timeoutMs: 2 ** 40 });
  assert.is(await result(), 'next');
});

test('a function that blocks its thread beyond the timeout cannot finish', async () => {
  const codes: Promise<string>[] = [];
  const { jobs, result } = await setUp((job) => {
    const endMs = performance.now() + 10;
    while (job.data === 'polls' ? !job.signal.aborted : performance.now() < endMs);
    codes.push(errorOf(() => job.finishSync()));
  });
  for (const data of ['polls', 'blocks']) {
    await jobs.add(data, { ...KEPT, timeoutMs: 2, retries: 0 });
    assert.match(await errorOf(result), 'the job has timed out');
  }
  assert.equal(await Promise.all(codes), ['ERR_TIMEOUT', 'ERR_TIMEOUT']);
});

test('a job that has finished before its timeout stays finished, and gets its result', async () => {
  const { jobs, result } = await setUp(async (job) => {
    job.finishSync();
    await once(job.signal, 'abort');
    return 'late';
  });
  await jobs.add(0, { ...KEPT, timeoutMs: 200 });
  assert.is(await result(), 'late');
});

test('retryIn() uses no attempt, and the postponed attempt cannot end the next attempt', async () => {
  const attempts: Job[] = [];
  const { jobs, result } = await setUp(async (job) => {
    if (attempts.push(job) < 3) return void job.retryIn(0);
    const calls = [
      () => attempts[1].finish(),
      () => job.retryIn(Number.NaN),
      () => job.progress(() => {}),
    ];
    return [job.attempt, ...(await Promise.all(calls.map(errorOf)))];
  }, 2);
  await jobs.add(0, { ...KEPT, retries: 0 });
  assert.equal(await result(), [
    1,
    'ERR_SESSION_EXPIRED',
    'ERR_INVALID_ARGUMENT',
    'ERR_INVALID_ARGUMENT',
  ]);
});

test('a negative delay or timeout counts as 0', async () => {
  let calls = 0;
  const { jobs, result } = await setUp((job) => (++calls === 1 ? job.retryIn(-2.5) : calls));
  await jobs.add(0, { ...KEPT, delayMs: -2.5 });
  assert.is(await result(), 2);
  await within(TIMEOUT_MS, 'the drain', jobs.drain({ timeoutMs: -2.5 }));
});

test('fail() skips the retries and is published once, and runNow() reruns the job', async () => {
  const [error, events] = [new Error('for good'), [] as unknown[]];
  const collect = (event: unknown): void => void events.push(event);
  subscribe('tangolog:job-failed', collect);
  const { jobs, result } = await setUp((job) => {
    if (events.length > 0) return 'rerun';
    job.failSync(error);
    throw error;
  });
  await jobs.add(0, KEPT);
  assert.is(await errorOf(result), 'Error: for good');
  assert.equal(
    [await jobs.runNow('a'), await result(), await jobs.runNow('a')],
    [true, 'rerun', false],
  );
  unsubscribe('tangolog:job-failed', collect);
  assert.equal(events, [{ object: 'jobs', key: 'a', attempt: 1, retriesLeft: 0, error }]);
});

test('a transaction that is rolled back leaves the attempt and the queue unchanged', async () => {
  const { tango, jobs, work, result } = await setUp();
  await jobs.add(0, KEPT);
  work(async (job) => {
    const seen: unknown[] = [];
    for (const end of [
      () => job.failSync('no'),
      () => job.retryInSync(1),
      () => job.finishSync(),
    ]) {
      const rollBack = (): void => {
        job.progressSync(1);
        jobs.pauseSync();
        end();
        seen.push(jobs.get('a')?.state);
        throw new Error('rolled back');
      };
      await errorOf(() => tango.transact(rollBack));
    }
    return [...seen, jobs.get('a')?.progress, jobs.isPaused, job.signal.aborted];
  });
  assert.equal(await result(), ['failed', 'waiting', 'done', undefined, false, false]);
});

test('idle workers wake up after resume(), and when a rate limit allows the next job', async () => {
  const { jobs, result } = await setUp((job) => job.data, 4);
  await Promise.all([jobs.pause(), jobs.limit({ max: 1, perMs: 600_000 })]);
  for (const key of ['a', 'b', 'c']) await jobs.add(key, { ...KEPT, key });
  assert.is(jobs.stats().waiting, 3);
  await jobs.resume();
  assert.equal([await result('a'), jobs.stats().waiting], ['a', 2]);
  await jobs.limit({ max: 1, perMs: 30 });
  assert.is(await result('c'), 'c');
});

test('get() returns the data in each state, and a reader cannot modify it', async () => {
  const { jobs, work, result } = await setUp();
  await jobs.add({ n: 1 }, KEPT);
  await jobs.add(new Set([2]), { ...KEPT, key: 'b', retries: 0 });
  assert.ok(Object.isFrozen(jobs.get('a')!.data));
  (jobs.get('b')!.data as Set<number>).clear();
  const read = (key: string) => [jobs.get(key)?.state, jobs.get(key)?.data];
  assert.equal(read('b'), ['waiting', new Set([2])]);
  work((job) => (job.key === 'a' ? read('a') : job.fail(new Error('failed'))));
  assert.equal(await result(), ['running', { n: 1 }]);
  await errorOf(() => result('b'));
  assert.equal(read('a'), ['done', { n: 1 }]);
  assert.equal(read('b'), ['failed', new Set([2])]);
});

test('list() returns the first jobs up to its limit', async () => {
  const { jobs } = await setUp();
  for (const priority of [2, 3, 1]) await jobs.add(priority, { priority });
  const all = jobs.list('waiting');
  assert.is(all.length, 3);
  for (const limit of [0, 1, 2, 3, 4, undefined])
    assert.equal(jobs.list('waiting', { limit }), all.slice(0, limit));
  for (const limit of [-1, 1.5, Number.NaN, '1'] as number[])
    assert.is(await errorOf(() => jobs.list('waiting', { limit })), 'ERR_INVALID_ARGUMENT');
  assert.equal((['waiting', 'done'] as const).map(jobs.list, jobs), [all, []]);
});

test('list() returns each page of each state, also in a transaction and in a past view', async () => {
  const { tango, jobs } = await setUp((job) => {
    if (job.data === 'failed') throw new Error('failed');
    return job.data === 'running' ? once(job.signal, 'abort') : undefined;
  }, 4);
  const states = ['done', 'failed', 'running', 'waiting'] as const;
  for (const state of states) {
    const options = { ...KEPT, retries: 0, delayMs: state === 'waiting' ? KEPT.keepMs : 0 };
    for (const priority of [2, 3, 1])
      await jobs.add(state, { ...options, key: state + priority, priority });
  }
  await until('three jobs per state', () => states.every((state) => jobs.list(state).length === 3));
  const assertPages = (queue: Pick<typeof jobs, 'list'>): void => {
    for (const state of states) {
      const all = queue.list(state);
      assert.is(all.length, 3);
      for (const offset of [0, 1, 2, 3, 4, undefined])
        for (const limit of [0, 1, 2, Infinity, undefined])
          assert.equal(queue.list(state, { offset, limit }), all.slice(offset).slice(0, limit));
    }
  };
  assertPages(jobs);
  await tango.transact(() => {
    jobs.addSync('first', { key: 'waiting1', priority: 4, delayMs: KEPT.keepMs });
    assertPages(jobs);
  });
  const past = await tango.at(await tango.log.tail());
  await jobs.delete('waiting1');
  assertPages(await past.jobs('jobs'));
});

test('get() and list() report groups, and list() selects one group in each state', async () => {
  const { jobs } = await setUp((job) => {
    if (job.data === 'failed') throw new Error('failed');
    return job.data === 'running' ? once(job.signal, 'abort') : undefined;
  }, 4);
  const states = ['done', 'failed', 'running', 'waiting'] as const;
  for (const state of states) {
    const options = { ...KEPT, retries: 0, delayMs: state === 'waiting' ? KEPT.keepMs : 0 };
    for (const group of ['a', 'b', undefined])
      await jobs.add(state, { ...options, key: `${state} ${group}`, group });
  }
  await until('three jobs per state', () => states.every((state) => jobs.list(state).length === 3));
  for (const state of states) {
    const [job, ...others] = jobs.list(state, { group: 'b' });
    assert.equal(
      [job.key, job.group, jobs.get(job.key)?.group, others],
      [`${state} b`, 'b', 'b', []],
    );
    assert.not.ok('group' in jobs.get(`${state} undefined`)!);
    assert.equal(jobs.list(state, { group: 'c' }), []);
    for (const group of [undefined, null])
      assert.throws(() => jobs.list(state, { group: group as never }), /group=(undefined|null)/);
  }
  await jobs.add('first', { key: 'a', group: 'b', priority: 1, everyMs: KEPT.keepMs });
  await jobs.add('last', { group: 'b', priority: -1 });
  const page = jobs.list('waiting', { group: 'b', offset: 2, limit: 1 });
  assert.equal([page.length, page[0].data], [1, 'last']);
});

test('list() accepts an offset from the query of a URL, and rejects other values', async () => {
  const { jobs } = await setUp();
  for (const data of [0, 1, 2]) await jobs.add(data);
  const pageAt = (offset: unknown): unknown[] =>
    jobs.list('waiting', { offset: offset as number, limit: 1 }).map(({ data }) => data);
  assert.equal([pageAt('1'), pageAt(null)], [[1], [0]]);
  for (const offset of [1.9, -1, Number.NaN, '', 'x', true, Symbol(), Object.create(null)])
    assert.throws(() => pageAt(offset), /offset must be an integer/);
});

test.run();
