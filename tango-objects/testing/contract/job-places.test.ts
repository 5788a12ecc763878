/**
 * Tests, in every storage location, the job calls that need workers: groups, limits, results and the ways to
 * end an attempt, with a killed thread, a checkpoint, history, a feed and a restart.
 */
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { TangoJobs } from '../../jobs/tango-jobs.ts';
import type { Job } from '../../jobs/worker/job.ts';
import { attach } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { feedOf } from '../support/readers.ts';
import { atLocation, LOCATIONS, LogLocations } from './places.ts';

const WAIT_MS_MAX = 60_000;
const KEPT = { keepMs: 600_000, backoffMs: 1, jitter: 0.5 };
const GROUPED = ['killed', 'postponed', 'hangs', 'fails', 'last'];

const logs = new OpenedLogs({
  logBytes: 2 ** 26,
  actorThreads: 1,
  compaction: false,
  link: 'direct',
});
const all = logs.suite('job places');
const places = new LogLocations();

all.after(() => places.close());

for (const place of LOCATIONS) {
  const test = atLocation(place, place === 'in memory' ? all : inLongRun(all));
  test(`groups, limits and results survive a killed thread and a restart, ${place}`, async () => {
    const options = await places.newLog(place);
    const tango = await logs.openWithThreads(options);
    const hasOneOwner = options.etcd === undefined && options.processes !== true;
    const other = hasOneOwner
      ? logs.add(await attach(tango.handle))
      : await logs.openWithThreads(options);
    const [jobs, otherJobs] = [await tango.jobs('jobs'), await other.jobs('jobs')];
    const from = await tango.sync();
    await jobs.add(0, { key: 'early', ...KEPT });
    for (const key of GROUPED) {
      await jobs.add(0, {
        key,
        group: 'g',
        ...KEPT,
        ...(key === 'hangs' && { timeoutMs: 5, retries: 1 }),
      });
    }
    await jobs.add(0, { key: 'nightly', cron: '0 3 29 2 *', timeZone: 'Europe/Berlin', ...KEPT });
    const { dueAt } = jobs.get('nightly')!;
    const results = Promise.all(
      ['early', ...GROUPED].map((key) => otherJobs.result(key).catch((error) => error.message)),
    );

    const peer = (await logs.attachThread(tango)).start(async ({ tango }) => {
      await (await tango.jobs('jobs')).work(
        async (job) => {
          await job.progress('begun');
          if (job.key === 'early') await job.finish();
          await new Promise(() => {});
        },
        { concurrency: 2 },
      );
    });
    const hasBegun = () =>
      jobs.get('early')?.state === 'done' && jobs.get('killed')?.progress === 'begun';
    await until('both jobs have begun', hasBegun);
    await jobs.limit({ concurrency: 1, max: 3, perMs: 20 });
    const position = await tango.sync();
    await tango.checkpoint();
    await peer.kill();

    const order: string[] = [];
    const run = async (job: Job): Promise<unknown> => {
      const isFirst = !order.includes(job.key);
      order.push(job.key);
      if (job.key === 'postponed' && isFirst) await job.retryIn(5);
      if (job.key === 'hangs') await new Promise(() => {});
      if (job.key === 'fails') await job.fail('for good');
      return job.attempt;
    };
    const works = [jobs, otherJobs].map((one) => one.work(run, { concurrency: 2 }));
    const [early, killed, postponed, hangs, ...rest] = await within(
      WAIT_MS_MAX,
      'the results',
      results,
    );
    assert.equal([early, killed, postponed, ...rest], [undefined, 2, 1, 'for good', 1]);
    assert.match(String(hangs), 'the job has timed out');
    assert.equal(order, ['killed', 'postponed', 'postponed', 'hangs', 'hangs', 'fails', 'last']);
    await otherJobs.runNow('nightly');
    assert.is(await within(WAIT_MS_MAX, 'the nightly job', jobs.result('nightly')), 1);
    await jobs.pause();

    await other.sync();
    const past = await (await other.at(position)).object(TangoJobs, 'jobs');
    assert.equal([past.get('killed')?.progress, past.isPaused], ['begun', false]);
    const kinds = (await feedOf(other, 'jobs', from)).map(
      (change) => Object.keys(change as object)[0],
    );
    for (const kind of ['progress', 'limit', 'postpone', 'fail', 'runNow', 'paused']) {
      assert.ok(kinds.includes(kind), kind);
    }
    await logs.close();
    await within(WAIT_MS_MAX, 'the end of the work', Promise.all(works));
    if (place === 'in memory') return;

    const reopened = await (await logs.openWithThreads(options)).jobs('jobs');
    assert.equal([reopened.isPaused, reopened.get('nightly')?.dueAt], [true, dueAt]);
    assert.equal(reopened.limits, { concurrency: 1, max: 3, perMs: 20 });
    assert.equal(
      [await reopened.result('killed'), reopened.totals()],
      [2, { size: 7, finished: 5, failed: 2 }],
    );
  });
}

all.run();
