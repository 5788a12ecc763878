/** Tests that a rate limit and a timeout apply to the handler, however late it starts. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { MoveStart } from '../../jobs/state/job-operation.ts';
import { moveStart } from '../../jobs/state/job-rules.ts';
import { JobTable } from '../../jobs/state/job-table.ts';
import {
  newQueueState,
  rateOpensAt,
  recentStarts,
  withLimit,
  withMovedStart,
  withoutStart,
  withStart,
} from '../../jobs/state/queue-state.ts';
import type { TangoJobs } from '../../jobs/tango-jobs.ts';
import type { Job } from '../../jobs/worker/job.ts';
import { AttemptDeadline } from '../../jobs/worker/job-deadline.ts';
import type { JobsContext } from '../../jobs/worker/jobs-context.ts';
import { StartPermit } from '../../jobs/worker/start-permit.ts';
import { atLocation, LOCATIONS, LogLocations } from '../contract/places.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const TIMEOUT_MS = 30_000;
const [MAX, PER_MS] = [3, 600_000];

const test = withCaseFilter(suite('rate limit'));
const logs = new OpenedLogs({ logBytes: 2 ** 26, actorThreads: 1 });
const places = new LogLocations();
const works: Promise<void>[] = [];
const realNow = Date.now;
/** Advancing the clock in a handler has the same effect on the queue as blocking the thread. */
let skippedMs = 0;

test.before.each(() => {
  skippedMs = 0;
  Date.now = () => realNow() + skippedMs;
});
test.after.each(async () => {
  Date.now = realNow;
  await logs.close();
  await within(TIMEOUT_MS, 'the end of the work', Promise.all(works.splice(0)));
});
test.after(() => places.close());

async function fill(jobs: TangoJobs, count: number): Promise<TangoJobs> {
  await jobs.limit({ max: MAX, perMs: PER_MS });
  await Promise.all(Array.from({ length: count }, (_, i) => jobs.add(i)));
  return jobs;
}

for (const place of LOCATIONS) {
  for (const periods of [0.9, 2.5]) {
    const inPlace = atLocation(place, place === 'in memory' ? test : inLongRun(test));
    inPlace(`counts late starts after a stall of ${periods} periods, ${place}`, async () => {
      const options = await places.newLog(place);
      const tango = await logs.openWithThreads(options);
      const hasOneOwner = options.etcd === undefined && options.processes !== true;
      const other = hasOneOwner ? await logs.attach(tango) : await logs.openWithThreads(options);
      const jobs = await fill(await tango.jobs('jobs'), 4 * MAX);
      const starts: number[] = [];
      const handler = (): void => {
        if (starts.push(Date.now()) === 1) skippedMs += periods * PER_MS;
      };
      for (const one of [jobs, await other.jobs('jobs')]) {
        works.push(one.work(handler, { concurrency: 2 * MAX }));
      }
      const allowed = (): number =>
        starts.length + MAX - starts.filter((time) => time + PER_MS > Date.now()).length;
      // A fifth of a period at a time, so that a limit that counts takes opens too early.
      for (; starts.length < 4 * MAX; skippedMs += PER_MS / 5 + 1000) {
        await until('the allowed starts', () => starts.length >= Math.min(allowed(), 4 * MAX));
        // Adding and deleting a job makes the workers check the limit.
        await jobs.delete(await jobs.add(0, { delayMs: 100 * PER_MS }));
      }
      for (let i = MAX; i < starts.length; i++) assert.ok(starts[i] - starts[i - MAX] >= PER_MS);
      await until('all jobs have ended', () => jobs.totals().finished === 4 * MAX);
    });
  }
}

test('a job that is given back before its start does not count', async () => {
  const jobs = await fill(await (await logs.open()).jobs('jobs'), MAX + 1);
  const stop = new AbortController();
  await jobs.work(() => stop.abort(), { concurrency: MAX, signal: stop.signal });
  assert.is(jobs.stats().waiting, MAX);
  works.push(jobs.work(() => {}, { concurrency: MAX }));
  await until('the other starts', () => jobs.totals().finished === MAX);
  assert.is(jobs.stats().waiting, 1);
});

test('retried and postponed attempts count, and so do handlers that never end', async () => {
  const jobs = await fill(await (await logs.open()).jobs('jobs'), 0);
  await jobs.add(0, { backoffMs: 0 });
  let starts = 0;
  const handler = (job: Job): unknown => {
    if (++starts === 1) throw new Error('once');
    if (starts === 2) return job.retryIn(0);
    return new Promise((resolve) => job.signal.addEventListener('abort', resolve));
  };
  works.push(jobs.work(handler, { concurrency: 2 }));
  await until('three starts', () => starts === MAX);
  await jobs.add(1);
  await jobs.add(2);
  assert.is(jobs.stats().waiting, 2);
  skippedMs += PER_MS + 1000;
  await until('a start in the next period', () => starts === MAX + 1);
});

test('a job that waits for the limit after its take is released when the work stops', async () => {
  const jobs = await fill(await (await logs.open()).jobs('jobs'), MAX);
  const stop = new AbortController();
  const handler = (): void => {
    if (skippedMs > 0) return;
    skippedMs += 1000;
    // The new limit counts none of the takes, and allows only one of the other two jobs.
    jobs.limitSync({});
    jobs.limitSync({ max: 1, perMs: PER_MS });
  };
  const work = jobs.work(handler, { concurrency: MAX, signal: stop.signal });
  await until('two jobs have ended', () => jobs.totals().finished >= 2);
  assert.is(jobs.stats().running, 1);
  stop.abort();
  await within(TIMEOUT_MS, 'the end of the work', work);
  assert.equal([jobs.totals().finished, jobs.stats().waiting], [2, 1]);
});

test('a permit is renewed until its write is fast enough, and counts once, after the start', async () => {
  const writeMs = 50;
  const table = new JobTable();
  let now = 1000;
  table.queue = withStart(withLimit(table.queue, { max: 1, perMs: PER_MS }), now);
  const change = async (operation: MoveStart): Promise<boolean> => {
    now += writeMs;
    return moveStart(table, operation);
  };
  const context = { thread: 1, table: () => table, now: () => now, change };
  const permit = new StartPermit(context as unknown as JobsContext<unknown>, now);
  let writes = 0;
  for (; !permit.tryUse() && writes < 10; writes++) await permit.renew(() => false);
  // The leads are 1, 4, 16 and 64 ms.
  assert.equal([writes, recentStarts(table.queue)], [4, [now - writeMs + 64]]);
});

test('the counted starts match a plain list, and earlier states do not change', () => {
  const [max, perMs] = [600, 900];
  let state = withLimit(newQueueState(), { max, perMs });
  let list: number[] = [];
  for (let now = 0; now < 2000; now++) {
    const [stateBefore, listBefore] = [state, list];
    const from = now - ((now * 37) % 1000);
    const others = list.includes(from) ? list.toSpliced(list.lastIndexOf(from), 1) : list;
    if (now % 7 === 0) [state, list] = [withoutStart(state, from), others];
    else if (now % 3 === 0) {
      state = withMovedStart(state, from, now + 1, now) ?? state;
      if (others.length < max || now >= others[0] + perMs) list = [...others, now + 1].slice(-max);
    } else [state, list] = [withStart(state, now), [...list, now].slice(-max)];
    assert.is(recentStarts(state).join(), list.join());
    assert.is(recentStarts(stateBefore).join(), listBefore.join());
    assert.is(rateOpensAt(state), list.length < max ? Number.NEGATIVE_INFINITY : list[0] + perMs);
  }
});

for (const [kind, handler, timesOut] of [
  ['has returned', () => 1, false],
  ['has resolved', async () => 1, false],
  ['has rejected', () => Promise.reject(new Error('failed')), false],
  ['is still running', async () => void (await null), true],
] as const) {
  test(`another handler blocks the thread beyond the timeout of a handler that ${kind}`, async () => {
    let nowMs = 0;
    const clock = { now: () => nowMs, wakeAfter: () => () => {} };
    const deadline = new AttemptDeadline('a', 10, new AbortController(), clock);
    queueMicrotask(() => {
      nowMs = 20;
    });
    await deadline.race(() => Promise.allSettled([deadline.measure(handler)]));
    assert.is(deadline.error !== undefined, timesOut);
  });
}

test.run();
