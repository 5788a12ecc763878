/** A failed job stays until the program removes it, or its `keepMs` ends. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../tango.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import { ABANDON, EXPIRE, LATE_ERROR, RECOVER, REJECT } from './state/job-operation.ts';
import type { JobOptions } from './state/job-options.ts';
import { runOf } from './state/job-rules.ts';
import type { TangoJobs } from './tango-jobs.ts';
import { Jobs, THREAD } from './testing/table-driver.ts';

const logs = new OpenedLogs();
const test = logs.suite('failed jobs');
const ignore = (): void => {};
test.before(() => subscribe('tangolog:job-failed', ignore));
test.after(() => void unsubscribe('tangolog:job-failed', ignore));

/** The ways in which a job fails, each with its current code and the codes of earlier formats. */
const FAILURES: [codes: number[], fail: (jobs: Jobs, code: number) => unknown[]][] = [
  [[REJECT, 30, 11], (jobs, code) => [code, ...runOf(jobs.take(0)), 0, 'error']],
  [[ABANDON, 32, 19], (jobs, code) => [code, ...runOf(jobs.take(0)), 0, 'error']],
  [[RECOVER, 31, 17], (jobs, code) => [code, THREAD, 0, [jobs.take(0).key]]],
  [[LATE_ERROR, 13], (jobs, code) => [code, jobs.runAll(0)[0], 0, 1, 0, 'error']],
];

function failed(count: number, code: number, options: JobOptions = {}): Jobs {
  const [, fail] = FAILURES.find(([codes]) => codes.includes(code))!;
  const jobs = new Jobs();
  for (let i = 0; i < count; i++) {
    jobs.add(`${i}`, 0, { retries: 0, ...options });
    jobs.apply(fail(jobs, code) as never);
  }
  return jobs;
}

test('only the operations of earlier formats limit the failed jobs', () => {
  for (const [[current, ...earlier]] of FAILURES) {
    const jobs = failed(1002, current);
    assert.equal([jobs.failed, jobs.restored().failed, jobs.imported().failed], [1002, 1002, 1002]);
    for (const code of earlier) assert.is(failed(1002, code).failed, 1000, `code ${code}`);
  }
});

test('the end of keepMs removes a failed job, but an earlier EXPIRE only applies the limit', () => {
  const jobs = failed(1002, REJECT, { keepMs: 10 });
  const [imported, old] = [jobs.imported(), jobs.restored()];
  for (const table of [jobs, imported]) {
    table.apply([EXPIRE, 9]);
    assert.is(table.failed, 1002);
    table.apply([EXPIRE, 10]);
    assert.is(table.size, 0);
  }
  old.apply([25, 10] as never);
  assert.is(old.failed, 1000);
});

async function failAll(tango: Tango, jobs: TangoJobs): Promise<void> {
  const stop = new AbortController();
  const work = jobs.work((job) => job.fail('down'), { concurrency: 100, signal: stop.signal });
  await tango.until(() => jobs.stats().waiting + jobs.stats().running === 0);
  stop.abort();
  await work;
}

test('deleteFailed deletes the oldest failed jobs of a group, or all of them', async () => {
  const tango = await logs.open();
  const jobs = await tango.jobs('mail');
  await Promise.all(['a', 'b', 'c'].map((key) => jobs.add(0, { key, group: 'ann' })));
  await Promise.all(Array.from({ length: 300 }, (_, i) => jobs.add(i)));
  await failAll(tango, jobs);
  await jobs.add(0, { key: 'waiting' });
  const from = await tango.sync();
  assert.is(await jobs.deleteFailed({ group: 'ann', limit: 2 }), 2);
  const left = jobs.list('failed', { group: 'ann' }).map(({ key }) => key);
  assert.equal(left, ['c']);
  const reported: unknown[] = [];
  for await (const { updates } of tango.changes({ from, to: await tango.sync() }))
    reported.push(updates[0].operation);
  assert.equal(reported, [{ deleteFailed: ['a', 'b'] }]);
  assert.is(await jobs.deleteFailed(), 301);
  assert.is(await jobs.deleteFailed(), 0);
  assert.is((await (await logs.attach(tango)).jobs('mail')).totals().size, 1);
});

inLongRun(test)(
  'deleteFailed spares a job that has been run again, and rejects a missing value',
  async () => {
    const tango = await logs.open();
    const jobs = await tango.jobs('mail');
    await Promise.all(Array.from({ length: 4200 }, (_, i) => jobs.add(i)));
    await failAll(tango, jobs);
    for (const options of [
      { group: undefined },
      { limit: undefined },
      { limit: null },
      { offset: 1 },
      'key',
    ])
      assert.is(await codeOf(() => jobs.deleteFailed(options as never)), 'ERR_INVALID_ARGUMENT');
    assert.is(
      await codeOf(() => tango.transactSync(() => void jobs.deleteFailed())),
      'ERR_UNSUPPORTED',
    );
    const { key } = jobs.list('failed').at(-1)!;
    const deleted = jobs.deleteFailed();
    jobs.runNowSync(key);
    assert.is(await deleted, 4199);
    assert.is(jobs.get(key)?.state, 'waiting');
  },
);

test('failed jobs fill the data limit, and deleteFailed makes space', async () => {
  const tango = await logs.open({ logBytes: 2 ** 20 });
  const jobs = await tango.jobs('mail');
  const add = () => jobs.add('x'.repeat(10_000));
  const fill = async (): Promise<void> => {
    for (;;) await add();
  };
  assert.is(await codeOf(fill), 'ERR_LOG_FULL');
  const { waiting } = jobs.stats();
  await failAll(tango, jobs);
  assert.is(await codeOf(add), 'ERR_LOG_FULL');
  assert.is(await jobs.deleteFailed(), waiting);
  await add();
});

test.run();
