/** Tests wrong clocks, schedules that cannot be evaluated, and outcomes at the data limit. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { EXPIRED } from '../../export/class-lines.ts';
import { classOfLine } from '../../export/classes.ts';
import { checkTimeZone } from '../../jobs/state/job-cron.ts';
import type { Job } from '../../jobs/worker/job.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { warningsOf } from '../support/warnings.ts';

const TIMEOUT_MS = 20_000;
const DAY = 86_400_000;
const SMALL = { logBytes: 2 ** 18, entryBytesMax: 16_384, link: 'direct' } as const;

const test = withCaseFilter(suite('jobs with schedules'));
const logs = new OpenedLogs({ logBytes: 2 ** 23, actorThreads: 1 });
const works: Promise<void>[] = [];
const { now } = Date;
const { DateTimeFormat } = Intl;

test.after.each(async () => {
  Date.now = now;
  Intl.DateTimeFormat = DateTimeFormat;
  await logs.close();
  await within(TIMEOUT_MS, 'the end of the work', Promise.all(works.splice(0)));
});

test('get() and list() show the schedule of a repeating job', async () => {
  const jobs = await (await logs.open()).jobs('jobs');
  const schedules = [
    { everyMs: DAY },
    { cron: '@daily', timeZone: 'Asia/Tokyo' },
    { cron: '@daily', timeZone: 'UTC' },
  ];
  for (const [i, schedule] of schedules.entries()) {
    const key = await jobs.add(
      0,
      i === 2 ? { key: 'c', cron: '@daily' } : { key: `${i}`, ...schedule },
    );
    for (const job of [jobs.get(key)!, jobs.list('waiting').find((one) => one.key === key)!]) {
      const shown = Object.entries(job).filter(([name]) => /everyMs|cron|timeZone/.test(name));
      assert.equal(Object.fromEntries(shown), schedule);
    }
  }
});

test('add() rejects an ambiguous zone, but an imported job with that zone runs', async () => {
  const tango = await logs.open();
  const importer = await classOfLine('jobs', {}).beginImport(tango, 'jobs');
  const jobs = await tango.jobs('jobs');
  const add = (timeZone: string) => jobs.add(0, { key: 'new', cron: '@yearly', timeZone });
  for (const zone of ['BST', 'ast', 'IST', 'CST', 'SST']) {
    assert.is(await codeOf(() => add(zone)), 'ERR_INVALID_ARGUMENT', zone);
  }
  for (const zone of ['UTC', 'GMT', 'CET', 'JST', 'Japan', 'EST5EDT']) await add(zone);
  importer.importLine({ key: 'a', data: 0, dueAt: 0, cron: '0 9 * * *', timeZone: 'BST' }, 0);
  assert.match(importer.notes!().join(), 'the time zone BST is ambiguous');
  works.push(jobs.work(() => {}));
  await until('the job has run', () => jobs.get('a')!.dueAt > 0);
  assert.is(new Date(jobs.get('a')!.dueAt).getUTCHours(), 3);
});

test('an import reports every job that it leaves out', async () => {
  const importer = await classOfLine('jobs', {}).beginImport(await logs.open(), 'jobs');
  const job = { data: 0, dueAt: 0 };
  importer.importLine({ ...job, key: 'kept', failed: true, keepMs: 9, expiresAt: 9e12 }, 0);
  for (let i = 0; i < 1002; i++) importer.importLine({ ...job, key: `${i}`, failed: true }, 0);
  for (const paused of [true, false]) importer.importLine({ queue: { paused } }, 0);
  assert.is(importer.importLine({ ...job, key: 'done', done: true, expiresAt: 5 }, 5), EXPIRED);
  assert.equal(importer.losses!(), ['only the last of 2 "queue" lines can be used']);
});

test('an idle worker moves the jobs that were added while the clock was ahead', async () => {
  const jobs = await (await logs.open()).jobs<string>('jobs');
  Date.now = () => now() + 400 * DAY;
  await jobs.add('daily', { key: 'daily', cron: '@daily' });
  await Promise.all(Array.from({ length: 300 }, () => jobs.add('delayed', { delayMs: 60_000 })));
  works.push(jobs.work(() => {}));
  await jobs.result(await jobs.add('at once', { keepMs: DAY }));
  Date.now = now;
  await until('all jobs are moved', () => jobs.list('waiting').at(-1)!.dueAt <= now() + DAY);
});

test('a job that cannot be scheduled is listed as failed, until a worker can schedule it', async () => {
  const tango = await logs.open();
  const endings: Record<string, (job: Job) => unknown> = {
    returns: () => {},
    finishes: (job) => tango.transact(() => job.finishSync()),
    throws: () => Promise.reject(new Error('no')),
    fails: (job) => job.fail('no'),
  };
  const importer = await classOfLine('jobs', {}).beginImport(tango, 'jobs');
  const jobs = await tango.jobs('jobs');
  const terms = { cron: '@yearly', timeZone: 'Europe/Kyiv', retries: 1, backoffMs: 0 };
  for (const key of Object.keys(endings))
    importer.importLine({ key, data: 0, dueAt: 0, ...terms }, 0);
  // Evict the zone from the cache, and then make it unknown.
  for (const timeZone of Intl.supportedValuesOf('timeZone').slice(0, 64)) {
    checkTimeZone('timeZone', timeZone);
  }
  Intl.DateTimeFormat = new Proxy(DateTimeFormat, {
    construct() {
      throw new RangeError('Invalid time zone');
    },
  });
  const stop = new AbortController();
  const warnings: string[] = [];
  const { emitWarning } = process;
  process.emitWarning = (text) => {
    if (!`${text}`.startsWith('a job has failed')) warnings.push(`${text}`);
  };
  try {
    const work = jobs.work((job) => endings[job.key]?.(job), stop);
    await until('all jobs are reported', () => warnings.length === 4);
    await jobs.result(await jobs.add(0, { keepMs: DAY }));
    stop.abort();
    await work;
  } finally {
    process.emitWarning = emitWarning;
  }
  assert.match(warnings[0], 'a repeating job has stopped: object=jobs');
  const failed = jobs.list('failed');
  assert.equal(failed.map(({ key }) => key).sort(), Object.keys(endings).sort());
  for (const { error } of failed) assert.match(error!, 'cannot be scheduled: RangeError');
  Intl.DateTimeFormat = DateTimeFormat;
  await tango.forget(await tango.checkpoint());
  works.push((await (await logs.attach(tango)).jobs('jobs')).work(() => {}));
  await until('the schedules are resumed', () => jobs.stats().failed === 0);
  assert.ok(Object.keys(endings).every((key) => jobs.get(key)!.dueAt > now()));
});

test('an idle worker resumes a job once it can schedule the job again', async () => {
  const tango = await logs.open();
  const importer = await classOfLine('jobs', {}).beginImport(tango, 'jobs');
  const jobs = await tango.jobs('jobs');
  importer.importLine({ key: 'a', data: 0, dueAt: 0, cron: '@yearly', timeZone: 'Europe/Kyiv' }, 0);
  for (const timeZone of Intl.supportedValuesOf('timeZone').slice(0, 64))
    checkTimeZone('timeZone', timeZone);
  let failures = 0;
  Intl.DateTimeFormat = new Proxy(DateTimeFormat, {
    // The failures are those of the job's ending, and of two repairs.
    construct(target, args) {
      if (failures++ < 3) throw new Error('a passing failure');
      return Reflect.construct(target, args);
    },
  });
  const warnings = await warningsOf('TANGO_JOB_UNSCHEDULED', async () => {
    works.push(jobs.work(() => {}));
    await until('the job is resumed', () => failures > 3 && jobs.get('a')!.dueAt > now());
  });
  assert.is(warnings.length, 1);
  assert.is(jobs.stats().failed, 0);
});

const LARGE = 'x'.repeat(4000);
const OUTCOMES: Record<string, (job: Job) => unknown> = {
  results: () => LARGE,
  'results after finish()': (job) => job.finish().then(() => LARGE),
  errors: () => Promise.reject(new Error(LARGE, { cause: LARGE })),
  'errors of failSync()': (job) => job.failSync(new Error(LARGE, { cause: LARGE })),
  progress: (job) => job.progress(LARGE),
};

for (const [name, handler] of Object.entries(OUTCOMES)) {
  (name === 'results' ? test : inLongRun(test))(
    `kept ${name} stay within the data limit, and every job ends`,
    async () => {
      const tango = await logs.open(SMALL);
      const jobs = await tango.jobs('jobs');
      const options = { keepMs: DAY, retries: 0 };
      const keys = await Promise.all(Array.from({ length: 90 }, () => jobs.add(0, options)));
      works.push(jobs.work(handler));
      const ended = Promise.allSettled(keys.map((key) => jobs.result(key)));
      const last = (await within(TIMEOUT_MS, 'the results', ended)).at(-1)!;
      await tango.checkpoint();
      const { used, limit } = tango.stats().memory;
      assert.ok(used < 1.15 * limit, `used=${used}, limit=${limit}`);
      assert.is(await codeOf(() => jobs.add(LARGE + LARGE)), 'ERR_LOG_FULL');
      const error = last.status === 'rejected' ? last.reason.message : '';
      if (name.startsWith('results')) assert.match(error, "the job's result cannot be stored");
      if (name.startsWith('errors')) assert.match(error, /^Error: x+…$/);
    },
  );
}

test('a result waits while the log cannot be trimmed', async () => {
  const tango = await logs.open({ ...SMALL, compaction: false });
  const [jobs, filler] = [await tango.jobs('jobs'), await tango.register('filler')];
  const key = await jobs.add(0, { keepMs: DAY });
  let reads = 0;
  const run = async (): Promise<unknown> => {
    for (let i = 0; (await codeOf(() => filler.set(LARGE + i))) !== 'ERR_LOG_FULL'; i++);
    // Each attempt to store the result calls the getter.
    return {
      get text() {
        reads++;
        return LARGE + LARGE;
      },
    };
  };
  works.push(jobs.work(run));
  await until('the result has been written once', () => reads > 0);
  const first = reads;
  await until('the write is retried', () => reads > first || jobs.stats().running === 0);
  await tango.forget(await tango.checkpoint());
  assert.equal(await within(TIMEOUT_MS, 'the result', jobs.result(key)), { text: LARGE + LARGE });
});

test.run();
