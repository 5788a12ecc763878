/** Tests each kind of schedule against extra runs, outages and wrong clocks, on a table without a log. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { SEED } from '../../../shared-memory/testing/amounts.ts';
import { withCaseFilter } from '../../testing/support/case-filter.ts';
import { Jobs, THREAD, WORKER } from '../testing/table-driver.ts';
import {
  abandonOperation,
  completeOperation,
  recoverOperation,
  rejectOperation,
} from '../worker/job-endings.ts';
import { hasBegun, type JobEntry } from './job-entry.ts';
import { DELETE, EXPIRE, limitOperation, POSTPONE, RUN_NOW } from './job-operation.ts';
import type { JobOptions } from './job-options.ts';
import { JobQueue } from './job-queue.ts';
import { type FailedAttempt, runOf } from './job-rules.ts';
import { repeats } from './job-terms.ts';

const test = withCaseFilter(suite('job schedules'));

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const YEAR = 365 * DAY;

/** Schedules whose runs are due at each full hour, if they are added at a full hour. */
const HOURLY: Record<string, JobOptions> = {
  everyMs: { everyMs: HOUR },
  cron: { cron: '0 * * * *' },
  'cron in a group': { cron: '0 * * * *', timeZone: 'Europe/Rome', group: 'g', keepMs: 5 },
};

function jobsWith(now: number, options: JobOptions): Jobs {
  const jobs = new Jobs();
  jobs.add('a', now, options);
  return jobs;
}

/** Fails an attempt, and returns the number of retries that are left. */
function reject(jobs: Jobs, run: JobEntry<number>, now: number): number {
  const failed = jobs.apply(rejectOperation(run, now, 'no', () => 0));
  return (failed as FailedAttempt<number>).retriesLeft;
}

for (const [name, hourly] of Object.entries(HOURLY)) {
  test(`${name}: the planned run follows an extra run of any length`, () => {
    for (const end of [55 * MINUTE, 65 * MINUTE, 5 * HOUR]) {
      const before = jobsWith(0, hourly);
      before.apply([RUN_NOW, 'a', 50 * MINUTE]);
      const run = before.take(50 * MINUTE);
      before.add('a', 51 * MINUTE, hourly);
      const jobs = before.restored();
      jobs.apply(completeOperation(run, end));
      assert.equal([jobs.firstDue(), jobs.runAll(Math.max(end, HOUR))], [HOUR, ['a']]);
    }
  });

  test(`${name}: an extra run that keeps failing leaves the planned run all its retries`, () => {
    const jobs = jobsWith(0, { ...hourly, backoffMs: 4 * MINUTE });
    jobs.apply([RUN_NOW, 'a', 50 * MINUTE]);
    const left = [50 * MINUTE, 54 * MINUTE].map((now) => reject(jobs, jobs.take(now), now));
    assert.equal(left, [10, 0]);
    assert.equal([jobs.firstDue(), jobs.take(HOUR).attempt], [HOUR, 1]);
  });

  test(`${name}: an extra run that crashes has no retries left if the planned run is next`, () => {
    const jobs = jobsWith(0, { ...hourly, backoffMs: HOUR });
    jobs.apply([RUN_NOW, 'a', MINUTE]);
    jobs.take(MINUTE);
    const crashed = jobs.apply(recoverOperation(jobs, THREAD, MINUTE, () => 0));
    assert.equal([(crashed as FailedAttempt<number>[])[0].retriesLeft, jobs.firstDue()], [0, HOUR]);
  });

  test(`${name}: a late run does not swallow the next run, but a slow job skips it`, () => {
    for (const [start, end, next] of [
      [9 * HOUR - MINUTE, 9 * HOUR + MINUTE, 9 * HOUR],
      [HOUR, 2 * HOUR + MINUTE, 3 * HOUR],
    ]) {
      const jobs = jobsWith(0, hourly);
      jobs.apply(completeOperation(jobs.take(start), end));
      assert.is(jobs.firstDue(), next);
    }
  });

  test(`${name}: no retry is later than the next run, after an error or a crash`, () => {
    for (const crashes of [false, true]) {
      const jobs = jobsWith(0, { ...hourly, backoffMs: 40 * MINUTE, backoffMsMax: YEAR });
      const now = [HOUR, 100 * MINUTE];
      for (const time of now) {
        const run = jobs.take(time);
        if (crashes && time > HOUR) jobs.apply(recoverOperation(jobs, THREAD, time, () => 0));
        else reject(jobs, run, time);
      }
      assert.equal([jobs.runAll(2 * HOUR - 1), jobs.runAll(2 * HOUR)], [[], ['a']]);
      assert.is(jobs.firstDue(), 3 * HOUR);
    }
  });

  test(`${name}: the retry of a one-off job does not delay a repeating successor`, () => {
    const jobs = jobsWith(0, { backoffMs: DAY });
    const run = jobs.take(0);
    jobs.add('a', 0, hourly);
    reject(jobs, run, 0);
    assert.is(jobs.firstDue(), HOUR);
  });

  /** What happens to the job while the clock is a year ahead. */
  const whileAhead: Record<string, (jobs: Jobs) => unknown> = {
    'is added': (jobs) => [jobs.apply([DELETE, 'a']), jobs.add('a', YEAR, hourly)],
    runs: (jobs) => assert.equal(jobs.runAll(YEAR), ['a']),
    fails: (jobs) => reject(jobs, jobs.take(YEAR), YEAR),
    'runs and starts again': (jobs) => {
      jobs.runAll(YEAR);
      jobs.apply(completeOperation(jobs.take(YEAR + HOUR), 2 * HOUR));
    },
    'runs and has an extra run': (jobs) => {
      jobs.runAll(YEAR);
      jobs.apply([RUN_NOW, 'a', YEAR + MINUTE]);
    },
    'replaces another schedule': (jobs) => {
      jobs.add('a', 0, { cron: '30 * * * *' });
      jobs.add('a', YEAR, hourly);
    },
    'replaces another schedule during a run': (jobs) => {
      jobs.add('a', 0, { cron: '30 * * * *' });
      const run = jobs.take(HOUR);
      jobs.add('a', YEAR, hourly);
      reject(jobs, run, HOUR);
    },
    'is added as a successor': (jobs) => {
      jobs.add('a', YEAR);
      const run = jobs.take(YEAR);
      jobs.add('a', YEAR, hourly);
      jobs.apply(completeOperation(run, 2 * HOUR));
    },
  };
  for (const [what, happen] of Object.entries(whileAhead)) {
    test(`${name}: a job that ${what} under a clock that is ahead returns to its schedule`, () => {
      const before = jobsWith(0, hourly);
      happen(before);
      for (const isAddedAgain of [false, true]) {
        const jobs = before.restored();
        if (isAddedAgain) jobs.add('a', 2 * HOUR, hourly);
        else jobs.repair(2 * HOUR);
        assert.ok(jobs.runAll(2 * HOUR + MINUTE).length <= 1);
        for (const hour of [3, 4]) {
          assert.equal([jobs.firstDue(), jobs.runAll(hour * HOUR)], [hour * HOUR, ['a']]);
        }
      }
    });
  }

  test(`${name}: a clock that is behind for a while neither starts nor repeats a run`, () => {
    for (const behind of [10_000, 10 * MINUTE, 9 * HOUR]) {
      const before = jobsWith(0, hourly);
      before.runAll(10 * HOUR);
      before.repair(10 * HOUR - behind);
      const jobs = before.restored();
      assert.equal(
        [10 * HOUR, 11 * HOUR - 1, 11 * HOUR].map((now) => jobs.runAll(now)),
        [[], [], ['a']],
      );
    }
  });

  test(`${name}: a clock that is set back by less than a period repeats no late run`, () => {
    const jobs = jobsWith(0, hourly);
    jobs.runAll(HOUR + 10 * MINUTE);
    jobs.repair(50 * MINUTE);
    assert.equal([jobs.runAll(HOUR), jobs.firstDue()], [[], 2 * HOUR]);
  });

  test(`${name}: two clocks that disagree cause no burst`, () => {
    const jobs = jobsWith(YEAR, hourly);
    let runs = 0;
    for (let now = 0; now < 3 * HOUR; now += 10 * MINUTE) {
      jobs.repair(now);
      runs += jobs.runAll(now).length + jobs.runAll(YEAR + now).length;
    }
    assert.is(runs, 2);
  });
}

test('a delay, a backoff and retryIn() start again when the clock is set back', () => {
  const jobs = new Jobs();
  jobs.add('old', 0, { delayMs: 2 * YEAR });
  for (const key of ['retried', 'postponed']) jobs.add(key, YEAR, { backoffMs: 200 });
  reject(jobs, jobs.take(YEAR), YEAR);
  jobs.apply([POSTPONE, ...runOf(jobs.take(YEAR)), YEAR, 300]);
  jobs.add('delayed', YEAR, { delayMs: 100, group: 'g' });
  jobs.add('held back', YEAR, { group: 'g' });
  jobs.repair(DAY);
  assert.equal(
    [99, 100, 200, 300].map((ms) => jobs.runAll(DAY + ms)),
    [[], ['delayed', 'held back'], ['retried'], ['postponed']],
  );
  assert.is(jobs.firstDue(), 2 * YEAR);
});

test('jobs without a delay that crash together are due after the clock is set back', () => {
  const jobs = new Jobs();
  for (const key of ['a', 'b']) {
    jobs.add(key, YEAR, { retries: 0 });
    jobs.take(YEAR);
  }
  jobs.apply(recoverOperation(jobs, THREAD, DAY, () => 0));
  assert.is(jobs.next(WORKER, DAY, /* isIsolated */ true), 'a');
});

test('delayed jobs do not start early after the clock has been behind', () => {
  const jobs = new Jobs();
  for (let i = 0; i < 300; i++) jobs.add(`${i}`, YEAR, { delayMs: DAY });
  jobs.repair(0);
  assert.equal([jobs.runAll(YEAR), jobs.runAll(YEAR), jobs.firstDue()], [[], [], YEAR + DAY]);
});

test('a rate limit reopens one period after the clock is set back', () => {
  const jobs = new Jobs();
  jobs.apply(limitOperation({ max: 1, perMs: MINUTE }));
  for (const key of ['a', 'b']) jobs.add(key, YEAR);
  assert.equal(jobs.runAll(YEAR), ['a']);
  jobs.repair(0);
  assert.equal([jobs.runAll(MINUTE - 1), jobs.runAll(MINUTE)], [[], ['b']]);
});

test('adding a cron job again repairs a run that format 2 has planned too late', () => {
  const jobs = jobsWith(YEAR, HOURLY.cron).imported();
  jobs.add('a', 0, HOURLY.cron);
  assert.is(jobs.firstDue(), HOUR);
});

for (const [kind, options] of Object.entries(HOURLY)) {
  test(`an extra run repairs an imported job that was planned too late: ${kind}`, () => {
    const jobs = jobsWith(YEAR, options).imported();
    jobs.apply([RUN_NOW, 'a', 0]);
    assert.equal(jobs.runAll(0), ['a']);
    jobs.repair(0);
    assert.is(jobs.firstDue(), HOUR);
  });

  test(`an imported job continues if the clock is set back during its run: ${kind}`, () => {
    const jobs = jobsWith(YEAR, options).imported();
    jobs.apply(completeOperation(jobs.take(YEAR + HOUR), 0));
    jobs.repair(0);
    assert.is(jobs.firstDue(), HOUR);
  });

  test(`adding an imported job again repairs a retry that is due too late: ${kind}`, () => {
    const before = jobsWith(YEAR, { ...options, backoffMs: 1 });
    reject(before, before.take(YEAR + HOUR), YEAR + HOUR);
    const jobs = before.imported();
    jobs.add('a', 0, options);
    assert.ok(jobs.firstDue() <= HOUR + 1, `dueAt=${jobs.firstDue()}`);
  });
}

test('keepMs exempts a failed job from the limit on failed jobs, until it has passed', () => {
  const before = new Jobs();
  for (let i = 0; i < 1003; i++) {
    before.add(`${i}`, 0, { keepMs: i < 3 ? 100 : undefined, retries: 0 });
    const run = before.take(0);
    if (i === 1) reject(before, run, 0);
    else if (i === 2) before.apply(recoverOperation(before, THREAD, 0, () => 0));
    else before.apply(abandonOperation(run, 0, 'no'));
  }
  for (const jobs of [before.restored(), before.imported()]) {
    jobs.apply([EXPIRE, 99]);
    assert.is(jobs.failed, 1003);
    jobs.apply([EXPIRE, 100]);
    assert.equal([jobs.failed, jobs.has('2'), jobs.has('3')], [1000, false, true]);
  }
});

test('a take finds the same job in groups with schedules as a search of all jobs', () => {
  const random = new Random(SEED);
  const jobs = new Jobs();
  for (let now = 0; now < 1500; now++) {
    const [waiting, running] = [[...jobs.list('waiting')], [...jobs.list('running')]];
    const mayStart = (job: JobEntry<number>): boolean => {
      const group = [...running, ...waiting].filter(({ terms }) => terms.group === job.terms.group);
      const ordered = group.filter(({ terms }) => !repeats(terms));
      if (group.some(hasBegun)) return hasBegun(job);
      return repeats(job.terms) || ordered.every(({ number }) => number >= job.number);
    };
    const expected = waiting.find((job) => job.dueAt <= now && mayStart(job));
    assert.is(jobs.next(WORKER, now, false), expected?.key, `now=${now}`);
    const [choice, number] = [random.below(8), random.below(30)];
    const everyMs = number < 24 ? 20 + 10 * random.below(20) : undefined;
    const options = { group: `${number % 2}`, priority: random.below(4), backoffMs: 3, everyMs };
    if (choice === 0) jobs.add(`${number}`, now, options);
    else if (choice === 1 && number < 10) jobs.apply([DELETE, `${random.below(30)}`]);
    else if (choice < 5 || running.length === 0) jobs.take(now);
    else if (choice === 5) reject(jobs, running[0], now);
    else jobs.apply(completeOperation(running[0], now));
  }
});

test('adding, running and restoring the schedules of a group costs linear work', () => {
  const { add } = JobQueue.prototype;
  const [count, counter] = [300, { insertions: 0 }];
  JobQueue.prototype.add = function (job) {
    counter.insertions++;
    add.call(this, job);
  };
  try {
    const jobs = new Jobs();
    for (let i = 0; i < count; i++)
      jobs.add(`${i}`, i, { everyMs: DAY, group: 'g', priority: i % 3 });
    assert.is(jobs.restored().runAll(DAY + count).length, count);
  } finally {
    JobQueue.prototype.add = add;
  }
  assert.ok(counter.insertions < 40 * count, `insertions=${counter.insertions}`);
});

test('a job is due at `at`, rounded up, and stays there if the clock is set back', () => {
  const instant = Temporal.Instant.fromEpochMilliseconds(DAY).subtract({ nanoseconds: 999_999 });
  for (const at of [new Date(DAY), instant, instant.toZonedDateTimeISO('Asia/Tokyo')]) {
    for (const before of [undefined, { delayMs: YEAR }]) {
      for (const everyMs of [undefined, HOUR]) {
        const added = before === undefined ? new Jobs() : jobsWith(10 * HOUR, before);
        added.add('a', 10 * HOUR, { at, everyMs });
        for (const jobs of [added.restored(), added.imported(), added]) {
          jobs.repair(HOUR);
          jobs.add('a', HOUR, { at, everyMs });
          assert.equal([jobs.firstDue(), jobs.runAll(DAY - 1), jobs.runAll(DAY)], [DAY, [], ['a']]);
        }
      }
    }
  }
});

test('a job whose `at` has passed has no delay, and one-off jobs share their terms', () => {
  const jobs = jobsWith(DAY, {});
  jobs.add('b', DAY, { at: new Date(-1) });
  for (const [key, at] of Object.entries({ c: 2 * DAY, d: 3 * DAY }))
    jobs.add(key, DAY, { at: new Date(at) });
  assert.is(jobs.get('c')?.terms, jobs.get('d')?.terms);
  assert.equal([jobs.get('b')?.dueAt, jobs.runAll(0)], [DAY, ['a', 'b']]);
});

test('a job without a delay stays due if it is added again with `at`', () => {
  const jobs = jobsWith(DAY, {});
  jobs.add('a', DAY, { at: new Date(2 * DAY) });
  assert.equal(jobs.restored().runAll(0), ['a']);
});

test('an extra run and a clock that is set back start no schedule before its `at`', () => {
  const jobs = jobsWith(DAY, { at: new Date(2 * DAY), everyMs: HOUR });
  jobs.apply([RUN_NOW, 'a', DAY]);
  jobs.repair(HOUR);
  assert.equal([jobs.runAll(HOUR), jobs.firstDue()], [['a'], 2 * DAY]);
});

test('a repeating job retains the phase of `at` when it is added again', () => {
  const at = new Date(3 * HOUR);
  let jobs = jobsWith(YEAR, { at, everyMs: DAY });
  assert.is(jobs.firstDue(), YEAR - 21 * HOUR);
  assert.equal([jobs.runAll(YEAR), jobs.firstDue()], [['a'], YEAR + 3 * HOUR]);
  for (const start of [at, undefined, new Date(YEAR - 21 * HOUR), at]) {
    jobs = jobs.imported();
    jobs.add('a', YEAR + HOUR, { at: start, everyMs: DAY });
    assert.is(jobs.firstDue(), YEAR + 3 * HOUR);
  }
  jobs.add('a', YEAR + HOUR, { at: new Date(YEAR + 5 * HOUR), everyMs: DAY });
  assert.is(jobs.firstDue(), YEAR + 5 * HOUR);
  jobs.add('a', YEAR + HOUR, { delayMs: HOUR, everyMs: DAY });
  assert.is(jobs.firstDue(), YEAR + 2 * HOUR);
});

test('rejects an `at` that is not an exact time, or that comes with delayMs or cron', () => {
  const fake = Object.create(Temporal.Instant.prototype);
  for (const at of [DAY, '2026-01-31', new Date(Number.NaN), Temporal.Now.plainDateISO(), fake])
    assert.throws(() => jobsWith(0, { at }), /at must be a valid Date/);
  const at = new Date(DAY);
  assert.throws(() => jobsWith(0, { at, delayMs: 0 }), /delayMs must be omitted if at is set/);
  assert.throws(() => jobsWith(0, { at, cron: '@daily' }), /cron must be omitted if at is set/);
});

test.run();
