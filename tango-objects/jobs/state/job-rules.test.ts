import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { firstSessionOf } from '../../../runtime/objects/sessions/own-session.ts';
import { SEED } from '../../../shared-memory/testing/amounts.ts';
import { describeJobs } from '../job-change.ts';
import type { JobEntry } from './job-entry.ts';
import {
  COMPLETE,
  FLAG_THREADS,
  LATE_ERROR,
  LEAVE,
  OPERATION_LENGTHS,
  type Operation,
  RECOVER,
  REJECT,
  RELEASE,
  type Run,
  STOP_THREADS,
  SUBMIT,
  TAKE,
  TAKE_ISOLATED,
  ThreadFlag,
  UNFLAG_THREADS,
} from './job-operation.ts';
import { type CheckedOptions, checkJob, type JobOptions } from './job-options.ts';
import { applyOperation, runOf, THREAD_ENDED } from './job-rules.ts';
import { JobTable } from './job-table.ts';

const table = suite('job rules');

/** Two threads of one process, and a thread of another process. */
const [THREAD_A, THREAD_B, REMOTE] = [1, 2, 2 ** 16 + 1];
const HOUR = 3_600_000;
const DAY = 24 * HOUR;

function termsOf(options: JobOptions = {}): Omit<CheckedOptions, 'at'> {
  return checkJob({ key: 'any', retries: 2, backoffMs: 100, ...options });
}

/** A table with one method for each operation. */
class Jobs<T> extends JobTable<T> {
  apply(operation: Operation<T>): unknown {
    return applyOperation(this, operation);
  }

  submit(key: string, data: T, now: number, options: JobOptions = {}): void {
    const { delayMs, priority, retries, backoffMs, everyMs } = termsOf(options);
    this.apply([SUBMIT, key, data, now, delayMs, priority, retries, backoffMs, everyMs]);
  }

  /** Adds a job at time 0. */
  add(key: string, data: T, terms: JobOptions, dueAt: number): void {
    this.submit(key, data, 0, { ...terms, delayMs: dueAt });
  }

  take(
    thread: number,
    now: number,
    code: 1 | 9 = TAKE,
    hasJoined = false,
  ): JobEntry<T> | undefined {
    const worker = firstSessionOf(thread);
    return this.apply(code === TAKE ? [code, worker, now] : [code, worker, now, hasJoined]) as
      | JobEntry<T>
      | undefined;
  }

  finish(run: Run, now: number): unknown {
    return this.apply([COMPLETE, ...run, now]);
  }

  fail(run: Run, now: number, error: string): unknown {
    return this.apply([REJECT, ...run, now, error]);
  }

  release(run: Run, now = 0): unknown {
    return this.apply([RELEASE, ...run, now]);
  }

  end(thread: number, now: number, keys = this.keysOf(thread)): void {
    this.apply([RECOVER, thread, now, keys]);
  }
}

function taken<T>(jobs: Jobs<T>, now: number, thread = THREAD_A): JobEntry<T> {
  const job = jobs.take(thread, now, TAKE_ISOLATED) ?? jobs.take(thread, now);
  assert.ok(job, `a job is due at ${now}`);
  return job;
}

const keysOf = (jobs: Jobs<number>, state: 'waiting' | 'running' | 'failed'): string[] =>
  Array.from(jobs.list(state), ({ key }) => key);

table('a failing job is retried with a doubling backoff, then marked as failed', () => {
  const jobs = new Jobs<number>();
  jobs.add('a', 1, termsOf(), 0);
  const pauses = [100, 200].map((pause) => {
    const now = jobs.firstDue();
    assert.ok(jobs.fail(runOf(taken(jobs, now)), now, 'no'));
    assert.is(jobs.take(THREAD_A, now + pause - 1), undefined);
    return jobs.firstDue() - now;
  });
  assert.equal(pauses, [100, 200]);
  jobs.fail(runOf(taken(jobs, HOUR)), HOUR, 'never');
  const [failed] = jobs.list('failed');
  assert.equal([failed.attempt, failed.error, jobs.waiting], [3, 'never', 0]);
  jobs.add('a', 2, termsOf(), 0);
  assert.is(taken(jobs, 0).attempt, 1, 'the job starts over');
  assert.is(jobs.failed, 0);
});

table("a thread's crash costs its jobs an attempt, and other threads can take them", () => {
  const jobs = new Jobs<number>();
  jobs.add('a', 1, termsOf({ retries: 1 }), 0);
  jobs.add('b', 2, termsOf(), 0);
  const [a, b] = [taken(jobs, 0), taken(jobs, 0, THREAD_B)];
  assert.equal(jobs.workers(), [THREAD_A, THREAD_B].map(firstSessionOf));
  assert.equal(jobs.keysOf(THREAD_A), ['a']);
  jobs.end(THREAD_A, 50, ['a', 'b']);
  assert.ok(jobs.runningJob(runOf(b)), 'another thread retains its job');
  assert.not(jobs.finish(runOf(a), 60), 'the thread has lost it');
  jobs.finish(runOf(b), 60);
  const again = taken(jobs, 150, THREAD_B);
  assert.equal([again.key, again.attempt, again.error], ['a', 2, THREAD_ENDED]);
  jobs.end(THREAD_B, 200, ['a']);
  assert.equal(keysOf(jobs, 'failed'), ['a'], 'the job may have caused the crashes');
});

table('a thread that has lost a job cannot finish, fail or release the next attempt', () => {
  const jobs = new Jobs<number>();
  jobs.add('a', 1, termsOf({ backoffMs: 1 }), 0);
  const lost = runOf(taken(jobs, 0));
  jobs.end(THREAD_A, 0, ['a']);
  const again = runOf(taken(jobs, 1));
  assert.not(jobs.finish(lost, 2));
  assert.not(jobs.fail(lost, 2, 'no'));
  assert.not(jobs.release(lost));
  assert.ok(jobs.finish(again, 2));
});

table('adding a key again replaces the waiting job, and never delays it', () => {
  const jobs = new Jobs<number>();
  jobs.add('a', 1, termsOf(), 50);
  jobs.add('a', 2, termsOf({ priority: 3 }), 90);
  assert.equal([jobs.waiting, jobs.firstDue()], [1, 50]);
  jobs.add('a', 3, termsOf(), 20);
  assert.equal([taken(jobs, 20).data, jobs.waiting], [3, 0]);
});

table('a job that is added while its key is running waits for that run to end', () => {
  const jobs = new Jobs<number>();
  for (const end of ['finish', 'fail'] as const) {
    jobs.add('a', 1, termsOf(), 0);
    const run = runOf(taken(jobs, 0));
    jobs.add('a', 2, termsOf(), 70);
    jobs.add('a', 3, termsOf(), 90);
    assert.equal([jobs.waiting, jobs.running], [0, 1]);
    if (end === 'finish') jobs.finish(run, 10);
    else jobs.fail(run, 70, 'no');
    const next = taken(jobs, 70);
    assert.equal([next.data, next.attempt], [3, end === 'finish' ? 1 : 2]);
    jobs.delete('a');
  }
});

table('a repeating job continues at the next multiple of its interval after missed runs', () => {
  const jobs = new Jobs<number>();
  const terms = termsOf({ everyMs: 100, retries: 0 });
  jobs.add('a', 1, terms, 100);
  jobs.finish(runOf(taken(jobs, 105)), 130);
  assert.is(jobs.firstDue(), 200);
  jobs.finish(runOf(taken(jobs, 750)), 760);
  assert.is(jobs.firstDue(), 800);
  jobs.fail(runOf(taken(jobs, 800)), 800, 'no');
  assert.equal([jobs.firstDue(), jobs.failed], [900, 0]);
  jobs.submit('a', 2, 850, terms);
  assert.equal([jobs.firstDue(), jobs.waiting], [900, 1], 'each start of a program may add it');
});

table('repetitions are scheduled from the planned time, not from a retry', () => {
  const jobs = new Jobs<number>();
  const terms = termsOf({ everyMs: 100, backoffMs: 30 });
  jobs.add('a', 1, terms, 100);
  jobs.fail(runOf(taken(jobs, 100)), 110, 'no');
  assert.is(jobs.firstDue(), 140);
  const run = runOf(taken(jobs, 140));
  jobs.submit('a', 2, 140, terms);
  jobs.finish(run, 150);
  assert.is(jobs.firstDue(), 200, 'neither a retry nor an addition postpones it');
  assert.is(taken(jobs, 200).data, 2);
});

table('a job with a backoff of 0 can be retried thousands of times', () => {
  const jobs = new Jobs<number>();
  jobs.add('a', 1, termsOf({ retries: 5000, backoffMs: 0 }), 0);
  for (let i = 0; i < 2000; i++) jobs.fail(runOf(taken(jobs, 1)), 1, 'no');
  assert.equal([jobs.firstDue(), jobs.waiting], [1, 1]);
});

table('drained threads take no jobs, but other threads do', () => {
  const jobs = new Jobs<number>();
  jobs.add('a', 1, termsOf(), 0);
  jobs.drain(0, 1);
  assert.is(jobs.take(THREAD_A, 0), undefined);
  assert.is(taken(jobs, 0, THREAD_B).key, 'a');
  assert.equal([jobs.hasWorkers(0, 1), jobs.hasWorkers(2, 2)], [false, true]);
});

table('a checkpoint contains the whole state, and later changes do not affect it', () => {
  const jobs = new Jobs<unknown>();
  jobs.add('failed', { n: 1 }, termsOf({ retries: 0 }), 0);
  jobs.fail(runOf(taken(jobs, 0)), 0, 'no');
  jobs.add('runs', undefined, termsOf({ everyMs: 7 }), 0);
  const run = runOf(taken(jobs, 0, THREAD_B));
  jobs.add('runs', 2, termsOf(), 3);
  jobs.add('waits', 'w', termsOf({ priority: 5 }), 9);
  jobs.drain(4, 6);
  jobs.add('crashes', 'c', termsOf({ retries: 0 }), 0);
  jobs.apply([FLAG_THREADS, [THREAD_A, THREAD_B], ThreadFlag.CONCURRENT]);
  taken(jobs, 0);
  jobs.end(THREAD_A, 0);
  const states = [...jobs.states()];
  const frozen = jobs.states();
  const back = new Jobs<unknown>();
  for (const state of structuredClone(states)) back.restore(state);
  for (const one of [jobs, back]) {
    assert.equal([...one.states()], states);
    assert.ok(one.finish(run, 1));
    one.delete('failed');
    assert.is(one.take(THREAD_A, 9)?.key, 'waits');
    assert.is(one.take(THREAD_A, 9, TAKE_ISOLATED)?.key, 'crashes');
    assert.ok(one.hasFlag(THREAD_B, ThreadFlag.CONCURRENT));
  }
  assert.equal([...frozen], states);
});

table(
  `thousands of jobs stay in order, and speculative changes are fully undone, SEED=${SEED}`,
  () => {
    const random = new Random(SEED);
    const jobs = new Jobs<number>();
    const keys = Array.from({ length: 3000 }, (_, i) => `${i}`);
    const change = (times: number, addChance: number): void => {
      for (let i = 0; i < times; i++) {
        const [key, now] = [keys[random.below(keys.length)], random.below(20)];
        const terms = termsOf({ priority: random.below(3), retries: i % 2, backoffMs: 3 });
        if (random.chance(addChance)) jobs.add(key, i, terms, now);
        else if (random.chance(0.9)) jobs.delete(key);
        else if (random.chance(0.8)) jobs.take(i % 2 === 0 ? THREAD_A : THREAD_B, now);
        else if (random.chance(0.5)) jobs.take(THREAD_A, now, TAKE_ISOLATED);
        else jobs.end(THREAD_A, now);
      }
    };
    const lists = () => (['waiting', 'running', 'failed'] as const).map((one) => keysOf(jobs, one));
    const speculate = (work: () => void): void => {
      const before = JSON.stringify([...jobs.states(), lists()]);
      const undo = jobs.tryOut();
      change(200, 0.5);
      work();
      undo();
      assert.ok(JSON.stringify([...jobs.states(), lists()]) === before, 'the changes are undone');
    };
    for (const addChance of [0.9, 0.1, 0]) {
      change(4000, addChance);
      speculate(() => speculate(() => jobs.drain(0, 9)));
      speculate(() => jobs.apply([STOP_THREADS, [THREAD_A, THREAD_B], 0]));
      const waiting = keys
        .flatMap((key) => jobs.get(key) ?? [])
        .filter(({ worker, failure }) => (worker ?? failure) === undefined)
        .sort(
          (a, b) => b.terms.priority - a.terms.priority || a.dueAt - b.dueAt || a.number - b.number,
        )
        .sort((a, b) => Number(!a.isolation) - Number(!b.isolation));
      assert.ok(
        keysOf(jobs, 'waiting').join() === waiting.map(({ key }) => key).join(),
        'the order',
      );
      assert.is(jobs.waiting, waiting.length);
      assert.is(jobs.firstDue(), Math.min(...waiting.map(({ dueAt }) => dueAt)));
      const next = waiting.find(({ dueAt, isolation }) => dueAt <= 5 && !isolation);
      assert.is(jobs.next(firstSessionOf(THREAD_A), 5, false), next?.key);
    }
  },
);

table('each job retains its terms, however many distinct terms there are', () => {
  const jobs = new Jobs<number>();
  const pauses = [-0, ...Array(5000).keys()];
  for (const [i, backoffMs] of pauses.entries()) jobs.add(`${i}`, i, termsOf({ backoffMs }), 0);
  assert.ok(pauses.every((ms) => Object.is(taken(jobs, 0).terms.backoffMs, ms)));
});

table('a released attempt cannot end the next attempt, which has the same number', () => {
  const jobs = new Jobs<number>();
  jobs.submit('a', 1, 0);
  const released = runOf(taken(jobs, 0));
  jobs.apply([STOP_THREADS, [THREAD_A], 0]);
  assert.is(taken(jobs, 0, THREAD_B).attempt, 1);
  assert.equal([jobs.finish(released, 1), jobs.fail(released, 1, 'no')], [false, false]);
});

table('a stop refunds every attempt, and rejects a take that was in flight', () => {
  const jobs = new Jobs<number>();
  for (const key of ['a', 'b', 'c']) jobs.submit(key, 1, 0, { retries: 0 });
  for (const thread of [THREAD_A, THREAD_B, REMOTE]) taken(jobs, 0, thread);
  jobs.apply([FLAG_THREADS, [THREAD_B], ThreadFlag.CRASHED]);
  jobs.apply([STOP_THREADS, [THREAD_A, THREAD_B], 0]);
  assert.equal([jobs.get('a')?.attempt, keysOf(jobs, 'running')], [0, ['b', 'c']]);
  assert.is(jobs.take(THREAD_A, 0), undefined);
  jobs.apply([FLAG_THREADS, [REMOTE], ThreadFlag.TERMINATING]);
  for (const thread of [THREAD_A, THREAD_B, REMOTE]) jobs.end(thread, 0);
  assert.equal([keysOf(jobs, 'waiting'), keysOf(jobs, 'failed')], [['a', 'c'], ['b']]);
  assert.equal([jobs.get('c')?.attempt, [...jobs.flaggedThreads()]], [0, []]);
});

table('a thread that leaves releases its jobs under all its sessions, and leaves no flag', () => {
  const jobs = new Jobs<number>();
  for (const session of [0, 1]) {
    jobs.submit(`${session}`, 1, 0);
    jobs.apply([TAKE, firstSessionOf(THREAD_A) + session, 0]);
  }
  jobs.apply([FLAG_THREADS, [THREAD_A], ThreadFlag.CONCURRENT]);
  jobs.apply([LEAVE, THREAD_A, 0]);
  assert.equal([jobs.waiting, [...jobs.flaggedThreads()]], [2, []]);
});

table('the number of flagged threads is bounded', () => {
  const jobs = new Jobs<number>();
  jobs.apply([STOP_THREADS, [...Array(5000).keys()], 0]);
  assert.is([...jobs.flaggedThreads()].length, 4096);
  assert.ok(jobs.hasFlag(4999, ThreadFlag.STOPPED));
});

for (const retries of [0, 1, 2, 10]) {
  table(`only the job that crashes its threads fails, with ${retries} retries`, () => {
    const jobs = new Jobs<number>();
    const keys = ['good', 'poison', 'also good'];
    for (const key of keys) jobs.submit(key, 1, 0, { retries });
    let [crashes, goodAttemptsMax] = [0, 0];
    for (let thread = 1, now = 0; jobs.waiting > 0; thread++, now += HOUR) {
      const isolated = jobs.take(thread, now, TAKE_ISOLATED);
      const running = isolated ? [isolated] : keys.flatMap(() => jobs.take(thread, now) ?? []);
      if (running.some(({ key }) => key === 'poison')) {
        crashes++;
        jobs.end(thread, now);
        continue;
      }
      for (const job of running) jobs.finish(runOf(job), now);
      goodAttemptsMax = Math.max(goodAttemptsMax, ...running.map(({ attempt }) => attempt));
    }
    assert.equal(keysOf(jobs, 'failed'), ['poison']);
    assert.equal([jobs.get('poison')?.attempt, crashes], [retries + 1, retries + 2]);
    assert.is(goodAttemptsMax, Math.min(retries + 1, 2));
  });
}

table('one crash does not isolate jobs that have retries left', () => {
  const jobs = new Jobs<number>();
  for (const key of ['a', 'b']) jobs.submit(key, 1, 0);
  for (const _ of ['a', 'b']) taken(jobs, 0);
  jobs.end(THREAD_A, 0);
  assert.equal([jobs.take(THREAD_B, HOUR)?.attempt, jobs.take(THREAD_B, HOUR)?.attempt], [2, 2]);
});

table(
  'the last job of a thread that is recovered in batches does not count as running alone',
  () => {
    const jobs = new Jobs<number>();
    for (const key of ['a', 'b']) jobs.submit(key, 1, 0, { retries: 0 });
    for (const _ of ['a', 'b']) taken(jobs, 0);
    for (const key of ['a', 'b']) jobs.end(THREAD_A, 0, [key]);
    assert.equal([jobs.waiting, jobs.failed], [2, 0]);

    const first = runOf(taken(jobs, 0, THREAD_B));
    assert.is(jobs.take(THREAD_A, 0, TAKE_ISOLATED), undefined, 'one isolated job per process');
    assert.is(jobs.take(REMOTE, 0, TAKE_ISOLATED)?.key, 'b');
    assert.ok(jobs.finish(first, 0));
  },
);

/** Jobs without retries that one crash has isolated. */
function isolatedJobs(...keys: string[]): Jobs<number> {
  const jobs = new Jobs<number>();
  for (const key of keys) jobs.submit(key, 1, 0, { retries: 0 });
  for (const _ of keys) taken(jobs, 0);
  jobs.end(THREAD_A, 0);
  return jobs;
}

function restored<T>(jobs: Jobs<T>): Jobs<T> {
  const copy = new Jobs<T>();
  for (const state of structuredClone([...jobs.states()])) copy.restore(state);
  return copy;
}

table(
  'a crashing job that never finds an idle thread eventually fails, and the long job does not',
  () => {
    let jobs = isolatedJobs('long', 'poison');
    let crashes = 0;
    for (; jobs.failed === 0 && crashes < 20; crashes++) {
      for (const hasJoined of [false, true]) jobs.take(THREAD_A, 0, TAKE_ISOLATED, hasJoined);
      jobs = restored(jobs);
      jobs.end(THREAD_A, 0);
    }
    assert.equal([crashes, keysOf(jobs, 'failed'), jobs.get('long')?.attempt], [5, ['poison'], 0]);
  },
);

table('a crash counts against an isolated job only if it has been alone since its take', () => {
  const jobs = isolatedJobs('a', 'b');
  const flag = (): unknown => jobs.apply([FLAG_THREADS, [THREAD_A], ThreadFlag.CONCURRENT]);
  for (const hasJoined of [true, false]) {
    // The job of another object started before this job, or after it.
    if (hasJoined) flag();
    jobs.take(THREAD_A, 0, TAKE_ISOLATED, hasJoined);
    if (!hasJoined) flag();
    jobs.end(THREAD_A, 0);
    assert.is(jobs.failed, 0);
  }
  flag();
  jobs.take(THREAD_A, 0, TAKE_ISOLATED);
  jobs.end(THREAD_A, 0);
  assert.equal(keysOf(jobs, 'failed'), ['a']);
});

table('a failed migration does not clear the flag set by drain()', () => {
  const jobs = new Jobs<number>();
  jobs.apply([FLAG_THREADS, [THREAD_A], ThreadFlag.TERMINATING]);
  for (const code of [FLAG_THREADS, UNFLAG_THREADS] as const) {
    jobs.apply([code, [THREAD_A, THREAD_B], ThreadFlag.MIGRATING]);
  }
  assert.equal(
    [[...jobs.flaggedThreads()], jobs.hasFlag(THREAD_A, ThreadFlag.TERMINATING)],
    [[THREAD_A], true],
  );
});

table('a job that throws is no longer isolated', () => {
  const jobs = new Jobs<number>();
  jobs.submit('a', 1, 0, { retries: 5 });
  for (const now of [0, HOUR]) {
    taken(jobs, now);
    jobs.end(THREAD_A, now);
  }
  assert.ok(jobs.get('a')?.isolation);
  jobs.fail(runOf(taken(jobs, DAY)), DAY, 'no');
  assert.is(jobs.take(THREAD_A, 2 * DAY)?.attempt, 4);
});

const INTERRUPTIONS: Record<string, (jobs: Jobs<string>, run: Run) => unknown> = {
  'an error': (jobs, run) => jobs.fail(run, 10, 'no'),
  'a release': (jobs, run) => jobs.release(run, 10),
  'a stop': (jobs) => jobs.apply([STOP_THREADS, [THREAD_A], 10]),
  'a crash': (jobs) => jobs.end(THREAD_A, 10),
};

for (const [name, interrupt] of Object.entries(INTERRUPTIONS)) {
  table(`a successor retains its due time, and the job is retried, after ${name}`, () => {
    const jobs = new Jobs<string>();
    jobs.submit('a', 'today', 0);
    const run = runOf(taken(jobs, 0));
    jobs.submit('a', 'tomorrow', 0, { delayMs: DAY });
    interrupt(jobs, run);
    jobs.submit('a', 'tomorrow again', 20, { delayMs: DAY });
    const retry = taken(jobs, HOUR, THREAD_B);
    assert.is(retry.data, 'today');
    jobs.finish(runOf(retry), HOUR);
    assert.equal([jobs.get('a')?.data, jobs.firstDue()], ['tomorrow again', DAY]);
  });

  table(`a changed schedule first completes the run that has begun, after ${name}`, () => {
    const before = new Jobs<string>();
    before.submit('a', 'old', 0, { everyMs: 2 * DAY, delayMs: 0 });
    interrupt(before, runOf(taken(before, 0)));
    const jobs = restored(before);
    jobs.submit('a', 'new', 20, { everyMs: DAY });
    jobs.finish(runOf(taken(jobs, HOUR, THREAD_B)), HOUR);
    assert.is(jobs.firstDue(), DAY + 20);
  });

  table(`a repeating job that was added again is retried once, after ${name}`, () => {
    const jobs = new Jobs<string>();
    jobs.submit('a', 'old', 0, { everyMs: DAY, delayMs: 0 });
    const run = runOf(taken(jobs, 0));
    jobs.submit('a', 'new', 5, { everyMs: DAY, delayMs: 0 });
    interrupt(jobs, run);
    const retry = taken(jobs, HOUR, THREAD_B);
    jobs.finish(runOf(retry), HOUR);
    assert.equal([retry.data, jobs.firstDue()], ['new', DAY]);
  });
}

table(
  'a permanently failed job passes its error to the next job of its key, until a run succeeds',
  () => {
    for (const everyMs of [undefined, 100]) {
      const jobs = new Jobs<number>();
      jobs.submit('a', 1, 0, { retries: 0, everyMs });
      const run = runOf(taken(jobs, 100));
      jobs.submit('a', 2, 100, { delayMs: everyMs ?? 100, everyMs });
      jobs.fail(run, 100, 'the reason');
      jobs.submit('a', 2, 100, { delayMs: everyMs ?? 100, everyMs });
      assert.equal(
        [jobs.get('a')?.error, jobs.get('a')?.attempt, jobs.firstDue()],
        ['the reason', 0, 200],
      );
      jobs.finish(runOf(taken(jobs, 200)), 200);
      assert.is(jobs.get('a')?.error, undefined);
    }
  },
);

table('adding a repeating job again adds no run, whether it is waiting or running', () => {
  const jobs = new Jobs<number>();
  const daily = { everyMs: DAY, delayMs: 0 };
  jobs.submit('a', 1, 0, daily);
  const run = runOf(taken(jobs, 0));
  jobs.submit('a', 2, 5, daily);
  jobs.finish(run, 10);
  jobs.submit('a', 3, HOUR, daily);
  jobs.submit('a', 4, HOUR, { everyMs: DAY });
  jobs.submit('a', 5, HOUR, daily);
  assert.equal([jobs.firstDue(), jobs.get('a')?.data], [DAY, 5]);
});

table('a changed schedule applies, whether the job is waiting, running or retrying', () => {
  const changes: [JobOptions, number][] = [
    [{ everyMs: DAY }, DAY + 2000],
    [{ everyMs: 500 }, 2500],
    [{ everyMs: HOUR, delayMs: 5000 }, 7000],
    [{ everyMs: DAY, delayMs: 2 * DAY }, 2 * DAY + 2000],
  ];
  for (const [options, dueAt] of changes) {
    for (const state of ['waiting', 'running', 'retrying']) {
      const jobs = new Jobs<number>();
      jobs.submit('a', 1, 0, { everyMs: HOUR, delayMs: 0 });
      const run = runOf(taken(jobs, 0));
      if (state === 'waiting') jobs.finish(run, 1990);
      if (state === 'retrying') jobs.fail(run, 1990, 'no');
      jobs.submit('a', 2, 2000, options);
      if (state === 'running') jobs.finish(run, 2100);
      if (state === 'retrying') jobs.finish(runOf(taken(jobs, 2100)), 2100);
      assert.is(jobs.firstDue(), dueAt, state);
      jobs.finish(runOf(taken(jobs, dueAt)), dueAt);
      assert.is(jobs.firstDue(), dueAt + options.everyMs!, state);
    }
  }
});

table('a delay that is computed at each start skips no missed run', () => {
  const jobs = new Jobs<number>();
  jobs.submit('a', 1, 0, { everyMs: DAY, delayMs: 3 * HOUR });
  jobs.submit('a', 1, 4 * HOUR, { everyMs: DAY, delayMs: 23 * HOUR });
  jobs.finish(runOf(taken(jobs, 4 * HOUR)), 4 * HOUR);
  assert.is(jobs.firstDue(), DAY + 3 * HOUR);
});

table('a repeating job from format 1 keeps its next run when it is added again', () => {
  const jobs = new Jobs<number>();
  jobs.apply([0, 'a', 1, DAY, 0, 10, 1000, DAY]);
  jobs.submit('a', 2, HOUR, { everyMs: DAY, delayMs: 0 });
  assert.is(jobs.firstDue(), DAY);
});

table('a clock that is set back stalls no job without a delay, and starts no job early', () => {
  const jobs = new Jobs<number>();
  jobs.submit('at once', 1, 10 * DAY);
  jobs.submit('delayed', 1, 10 * DAY, { delayMs: 1 });
  jobs.submit('hourly', 1, 10 * DAY, { everyMs: HOUR });
  assert.equal([jobs.take(THREAD_A, 0)?.key, jobs.take(THREAD_A, 0)], ['at once', undefined]);
  jobs.submit('hourly', 1, 0, { everyMs: HOUR });
  assert.is(jobs.firstDue(), HOUR);
});

table('the backoff doubles up to an hour, and a longer backoff is not lowered', () => {
  const pausesOf = (backoffMs: number): number[] => {
    const jobs = new Jobs<number>();
    jobs.submit('a', 1, 0, { retries: 2000, backoffMs });
    return Array.from({ length: 1100 }, () => {
      jobs.fail(runOf(taken(jobs, jobs.firstDue())), 0, 'no');
      return jobs.firstDue();
    });
  };
  assert.equal([...new Set(pausesOf(HOUR / 4))], [HOUR / 4, HOUR / 2, HOUR]);
  for (const ms of [DAY, Number.MAX_SAFE_INTEGER]) assert.equal([...new Set(pausesOf(ms))], [ms]);
});

table('an error after the finish is listed, and the job does not run again', () => {
  const jobs = new Jobs<number>();
  jobs.submit('repeats', 1, 0, { everyMs: DAY });
  for (const key of ['once', 'repeats']) jobs.apply([LATE_ERROR, key, 7, 1, 0, 'late']);
  assert.equal([keysOf(jobs, 'failed'), keysOf(jobs, 'waiting')], [['once'], ['repeats']]);
  assert.equal([jobs.get('once')?.error, jobs.get('repeats')?.error], ['late', 'late']);
  assert.is(jobs.firstDue(), DAY);
});

const isUnsupported =
  (text: string) =>
  (error: { code?: string; message: string }): boolean =>
    error.code === 'ERR_UNSUPPORTED' && error.message.includes(`type=jobs, ${text}`);

table('apply and change feeds reject an unknown operation', () => {
  const unknown: [unknown, string][] = [
    [[99, 'a', 1, 1], 'operation=99'],
    [['length'], 'operation=string'],
    [{ add: 'a' }, 'operation=object'],
    [[FLAG_THREADS, [1], 32], 'threadFlags=32'],
    ...Object.entries(OPERATION_LENGTHS).map(([code, length]): [unknown, string] => {
      return [[Number(code), ...Array(length).fill(0)], `operation=${code}`];
    }),
  ];
  for (const [operation, text] of unknown) {
    assert.throws(() => new Jobs().apply(operation as never), isUnsupported(text));
    assert.throws(() => describeJobs(operation), isUnsupported(text));
  }
});

table('rejects an unknown element of a checkpoint', () => {
  const own = [1, 0, 0, 0, 0, undefined, 0];
  const job = ['a', 1, 0, undefined, undefined, undefined];
  const fields = [0, 'group', 1, 1, 1, 1, '@daily', 'UTC', 1];
  const unknown = [
    null,
    [true],
    [1, 1, 5],
    { limits: [] },
    { flags: [1, 1], limits: [] },
    { flags: [1, 32] },
    [...job, [...own, ...fields, 'unknown']],
    [...job, own, [...own.slice(0, -1), ...fields, 'unknown']],
    [...job, own, undefined, true, 0, false, Array(11).fill(0)],
    [...job, own, undefined, true, 0, false, [...Array(8).fill(undefined), Array(7).fill(0)]],
    { queue: Array(7).fill(0) },
    [...job, own, undefined, 'paused'],
    [...job, own, undefined, true, 'group'],
  ];
  new Jobs().restore([...job, own, undefined]);
  for (const state of unknown) assert.throws(() => new Jobs().restore(state), isUnsupported(''));
});

table.run();
