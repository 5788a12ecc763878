import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/testing/simulation/random.ts';
import type { JobEntry } from './job-entry.ts';
import type { JobTerms } from './job-operation.ts';
import { JobTable, THREAD_ENDED } from './job-table.ts';

const table = suite('job table');

const [ANNE, BERT] = [2 ** 20, 2 * 2 ** 20];
const HOUR = 3_600_000;

function termsOf(terms: Partial<JobTerms> = {}): JobTerms {
  return { priority: 0, retries: 2, backoffMs: 100, everyMs: undefined, ...terms };
}

const runOf = <T>({ key, number, attempt }: JobEntry<T>) => [key, number, attempt] as const;

function taken<T>(jobs: JobTable<T>, now: number, worker = ANNE): JobEntry<T> {
  const job = jobs.take(worker, now);
  assert.ok(job, `a job is due at ${now}`);
  return job;
}

const keysOf = (jobs: JobTable<number>, state: 'waiting' | 'running' | 'failed'): string[] =>
  Array.from(jobs.list(state), ({ key }) => key);

table('the highest priority comes first, then the job that is due longest', () => {
  const jobs = new JobTable<number>();
  jobs.add('late', 1, termsOf(), 30);
  jobs.add('early', 2, termsOf(), 10);
  jobs.add('soon', 3, termsOf({ priority: 9 }), 50);
  jobs.add('low', 4, termsOf({ priority: -1 }), 0);
  assert.equal(keysOf(jobs, 'waiting'), ['soon', 'early', 'late', 'low']);
  assert.is(jobs.firstDue(), 0);
  const order = [40, 40, 60, 60].map((now) => taken(jobs, now).key);
  assert.equal(order, ['early', 'late', 'soon', 'low']);
  assert.is(jobs.take(ANNE, HOUR), undefined);
  assert.is(jobs.firstDue(), Number.POSITIVE_INFINITY);
});

table('a job that fails is tried again after a pause that doubles, then set aside', () => {
  const jobs = new JobTable<number>();
  jobs.add('a', 1, termsOf(), 0);
  const pauses = [100, 200].map((pause) => {
    const now = jobs.firstDue();
    assert.ok(jobs.fail(runOf(taken(jobs, now)), now, 'no'));
    assert.is(jobs.take(ANNE, now + pause - 1), undefined);
    return jobs.firstDue() - now;
  });
  assert.equal(pauses, [100, 200]);
  jobs.fail(runOf(taken(jobs, HOUR)), HOUR, 'never');
  const [failed] = jobs.list('failed');
  assert.equal([failed.attempt, failed.error, jobs.waiting], [3, 'never', 0]);
  jobs.add('a', 2, termsOf(), 0);
  assert.is(taken(jobs, 0).attempt, 1, 'it begins anew');
  assert.is(jobs.failed, 0);
});

table('the last 1,000 failures are kept', () => {
  const jobs = new JobTable<number>();
  for (let i = 0; i < 1002; i++) {
    jobs.add(`${i}`, i, termsOf({ retries: 0 }), 0);
    jobs.fail(runOf(taken(jobs, 0)), 0, 'no');
  }
  assert.equal([jobs.failed, keysOf(jobs, 'failed')[0]], [1000, '2']);
});

table('a thread that ends uses up an attempt, and its jobs are for others', () => {
  const jobs = new JobTable<number>();
  jobs.add('a', 1, termsOf({ retries: 1 }), 0);
  jobs.add('b', 2, termsOf(), 0);
  const [a, b] = [taken(jobs, 0), taken(jobs, 0, BERT)];
  assert.equal([...jobs.workers()], [ANNE, BERT]);
  assert.equal(jobs.keysOf(ANNE), ['a']);
  jobs.end(ANNE, 50, ['a', 'b']);
  assert.ok(jobs.isRunning(runOf(b)), 'that of another thread stays with it');
  assert.not(jobs.finish(runOf(a), 60), 'the thread has lost it');
  const again = taken(jobs, 150, BERT);
  assert.equal([again.key, again.attempt, again.error], ['a', 2, THREAD_ENDED]);
  jobs.end(BERT, 200, ['a']);
  assert.equal(keysOf(jobs, 'failed'), ['a'], 'it may be what ends its threads');
});

table('a thread that has lost a job ends it no more: the next attempt is not its own', () => {
  const jobs = new JobTable<number>();
  jobs.add('a', 1, termsOf({ backoffMs: 1 }), 0);
  const lost = runOf(taken(jobs, 0));
  jobs.end(ANNE, 0, ['a']);
  const again = runOf(taken(jobs, 1, BERT));
  assert.not(jobs.finish(lost, 2));
  assert.not(jobs.fail(lost, 2, 'no'));
  assert.not(jobs.giveBack(lost));
  assert.ok(jobs.finish(again, 2));
});

table('a job that is given back has lost no attempt', () => {
  const jobs = new JobTable<number>();
  jobs.add('a', 1, termsOf(), 5);
  assert.ok(jobs.giveBack(runOf(taken(jobs, 9))));
  const again = taken(jobs, 5);
  assert.equal([again.attempt, again.dueAt], [1, 5]);
});

table('what is added again replaces a job that waits, and is due no later', () => {
  const jobs = new JobTable<number>();
  jobs.add('a', 1, termsOf(), 50);
  jobs.add('a', 2, termsOf({ priority: 3 }), 90);
  assert.equal([jobs.waiting, jobs.firstDue()], [1, 50]);
  jobs.add('a', 3, termsOf(), 20);
  assert.equal([taken(jobs, 20).data, jobs.waiting], [3, 0]);
});

table('what is added while the job runs waits for its end', () => {
  const jobs = new JobTable<number>();
  for (const end of ['finish', 'fail'] as const) {
    jobs.add('a', 1, termsOf(), 0);
    const run = runOf(taken(jobs, 0));
    jobs.add('a', 2, termsOf(), 70);
    jobs.add('a', 3, termsOf(), 90);
    assert.equal([jobs.waiting, jobs.running], [0, 1]);
    if (end === 'finish') jobs.finish(run, 10);
    else jobs.fail(run, 10, 'no');
    const next = taken(jobs, 70);
    assert.equal([next.data, next.attempt], [3, end === 'finish' ? 1 : 2]);
    jobs.delete('a');
  }
});

table('a job that repeats goes on at the next multiple, whatever was missed', () => {
  const jobs = new JobTable<number>();
  const terms = termsOf({ everyMs: 100, retries: 0 });
  jobs.add('a', 1, terms, 100);
  jobs.finish(runOf(taken(jobs, 105)), 130);
  assert.is(jobs.firstDue(), 200);
  jobs.finish(runOf(taken(jobs, 750)), 760);
  assert.is(jobs.firstDue(), 800);
  jobs.fail(runOf(taken(jobs, 800)), 800, 'no');
  assert.equal([jobs.firstDue(), jobs.failed], [900, 0]);
  jobs.add('a', 2, terms, 5000);
  assert.equal([jobs.firstDue(), jobs.waiting], [900, 1], 'each start of a program may add it');
});

table('times of a job that repeats count from those that were planned', () => {
  const jobs = new JobTable<number>();
  const terms = termsOf({ everyMs: 100, backoffMs: 30 });
  jobs.add('a', 1, terms, 100);
  jobs.fail(runOf(taken(jobs, 100)), 110, 'no');
  assert.is(jobs.firstDue(), 140);
  const run = runOf(taken(jobs, 140));
  jobs.add('a', 2, terms, 240);
  jobs.finish(run, 150);
  assert.is(jobs.firstDue(), 200, 'neither a retry nor an addition postpones it');
  assert.is(taken(jobs, 200).data, 2);
});

table('a job without a pause may fail as often as it likes', () => {
  const jobs = new JobTable<number>();
  jobs.add('a', 1, termsOf({ retries: 5000, backoffMs: 0 }), 0);
  for (let i = 0; i < 2000; i++) jobs.fail(runOf(taken(jobs, 1)), 1, 'no');
  assert.equal([jobs.firstDue(), jobs.waiting], [1, 1]);
});

table('threads that are paused take nothing, and others do', () => {
  const jobs = new JobTable<number>();
  jobs.add('a', 1, termsOf(), 0);
  jobs.pause(0, 1);
  assert.is(jobs.take(ANNE, 0), undefined);
  assert.is(taken(jobs, 0, BERT).key, 'a');
  assert.equal([jobs.hasWorkers(0, 1), jobs.hasWorkers(2, 2)], [false, true]);
});

table('states hold everything, whatever is changed while they are read', () => {
  const jobs = new JobTable<unknown>();
  jobs.add('failed', { n: 1 }, termsOf({ retries: 0 }), 0);
  jobs.fail(runOf(taken(jobs, 0)), 0, 'no');
  jobs.add('runs', undefined, termsOf({ everyMs: 7 }), 0);
  const run = runOf(taken(jobs, 0, BERT));
  jobs.add('runs', 2, termsOf(), 3);
  jobs.add('waits', 'w', termsOf({ priority: 5 }), 9);
  jobs.pause(4, 6);
  const states = [...jobs.states()];
  const frozen = jobs.states();
  const back = new JobTable<unknown>();
  for (const state of structuredClone(states)) back.restore(state);
  for (const one of [jobs, back]) {
    assert.equal([...one.states()], states);
    assert.ok(one.finish(run, 1));
    one.delete('failed');
    assert.is(taken(one, 9).key, 'waits');
  }
  assert.equal([...frozen], states);
});

const SEED = Number(process.env.SEED ?? 1);

table(`thousands of jobs stay in order, and trials leave no trace, SEED=${SEED}`, () => {
  const random = new Random(SEED);
  const jobs = new JobTable<number>();
  const keys = Array.from({ length: 3000 }, (_, i) => `${i}`);
  const change = (times: number, addChance: number): void => {
    for (let i = 0; i < times; i++) {
      const [key, now] = [keys[random.below(keys.length)], random.below(20)];
      const terms = termsOf({ priority: random.below(3), retries: i % 2, backoffMs: 3 });
      if (random.chance(addChance)) jobs.add(key, i, terms, now);
      else if (random.chance(0.9)) jobs.delete(key);
      else if (random.chance(0.8)) jobs.take(i % 2 === 0 ? ANNE : BERT, now);
      else jobs.end(ANNE, now, jobs.keysOf(ANNE));
    }
  };
  const lists = () => (['waiting', 'running', 'failed'] as const).map((one) => keysOf(jobs, one));
  const onTrial = (work: () => void): void => {
    const before = JSON.stringify([...jobs.states(), lists()]);
    const undo = jobs.tryOut();
    change(200, 0.5);
    work();
    undo();
    assert.ok(JSON.stringify([...jobs.states(), lists()]) === before, 'the trial is taken back');
  };
  for (const addChance of [0.9, 0.1, 0]) {
    change(4000, addChance);
    onTrial(() => onTrial(() => jobs.pause(0, 9)));
    const waiting = keys
      .flatMap((key) => jobs.get(key) ?? [])
      .filter(({ worker, failure }) => (worker ?? failure) === undefined)
      .sort(
        (a, b) => b.terms.priority - a.terms.priority || a.dueAt - b.dueAt || a.number - b.number,
      );
    assert.ok(keysOf(jobs, 'waiting').join() === waiting.map(({ key }) => key).join(), 'the order');
    assert.is(jobs.waiting, waiting.length);
    assert.is(jobs.firstDue(), Math.min(...waiting.map(({ dueAt }) => dueAt)));
    assert.is(jobs.next(ANNE, 5), waiting.find(({ dueAt }) => dueAt <= 5)?.key);
  }
});

table('each job keeps its terms, however many different ones there are', () => {
  const jobs = new JobTable<number>();
  const pauses = [-0, ...Array(5000).keys()];
  for (const [i, backoffMs] of pauses.entries()) jobs.add(`${i}`, i, termsOf({ backoffMs }), 0);
  assert.ok(pauses.every((ms) => Object.is(taken(jobs, 0).terms.backoffMs, ms)));
});

table.run();
