import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { IS_LONG, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import { forReader } from '../../base/stored-value.ts';
import { Jobs, THREAD } from '../testing/table-driver.ts';
import {
  abandonOperation,
  completeOperation,
  finishEarlyOperation,
  recoverOperation,
  rejectOperation,
} from '../worker/job-endings.ts';
import type { JobEntry } from './job-entry.ts';
import { NEW_ISOLATION } from './job-entry.ts';
import {
  DELETE,
  EXPIRE,
  LEAVE,
  limitOperation,
  type Operation,
  POSTPONE,
  PROGRESS,
  RUN_NOW,
  SET_PAUSED,
  SET_RESULT,
} from './job-operation.ts';
import type { JobLimit } from './job-options.ts';
import { hasEffect, runOf } from './job-rules.ts';
import { blankTerms } from './job-terms.ts';

const tables = suite('job table');

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const NIGHTLY = { cron: '0 3 * * *' };

/** A job of the model, which is a plain list in the order of adding. */
interface ModelJob {
  readonly key: string;
  readonly group: string | undefined;
  readonly priority: number;
  dueAt: number;
  attempt: number;
  run: JobEntry<number> | undefined;
}

function compareWithModel(seed: number): void {
  const random = new Random(seed);
  let jobs = new Jobs();
  let model: ModelJob[] = [];
  let [limit, starts, isPaused] = [{} as JobLimit, [] as number[], false];
  const totals = { finished: 0, failed: 0 };
  const expectedTake = (now: number): ModelJob | undefined => {
    const { concurrency = 99, max = 99, perMs = 0 } = limit;
    if (isPaused || model.filter(({ run }) => run).length >= concurrency) return undefined;
    if (starts.filter((time) => time + perMs > now).length >= max) return undefined;
    return model
      .filter((job) => !job.group || model.find(({ group }) => group === job.group) === job)
      .filter((job) => !job.run && job.dueAt <= now)
      .sort((a, b) => b.priority - a.priority || a.dueAt - b.dueAt)[0];
  };
  for (let now = 0; now < 400; now++) {
    const job = model.at(random.below(model.length + 1));
    const remove = (): void => {
      model = model.filter((other) => other !== job);
    };
    const choice = random.below(20);
    if (choice < 5) {
      const group = [undefined, 'a', 'b', 'c'][random.below(4)];
      const [priority, delayMs] = [random.below(2), random.below(2) * 9];
      jobs.add(`${now}`, now, { group, priority, delayMs, retries: 1, backoffMs: 7, keepMs: 30 });
      model.push({
        key: `${now}`,
        group,
        priority,
        dueAt: now + delayMs,
        attempt: 0,
        run: undefined,
      });
    } else if (choice === 5 && job) {
      jobs.apply([DELETE, job.key]);
      remove();
    } else if (choice === 6 && random.chance(0.3)) {
      isPaused = random.chance(0.2);
      const rate = random.chance(0.5) ? { max: 2, perMs: 15 } : {};
      limit = { concurrency: 1 + random.below(4), ...rate };
      if (limit.max === undefined) starts = [];
      jobs.apply([SET_PAUSED, isPaused]);
      jobs.apply(limitOperation(limit));
    } else if (choice === 7 && job && !job.run) {
      jobs.apply([RUN_NOW, job.key, now]);
      job.dueAt = Math.min(job.dueAt, now);
    } else if (choice === 8) jobs = jobs.restored();
    else if (choice === 9) checkUndo(jobs, now);
    else if (job?.run) {
      const { run } = job;
      job.run = undefined;
      if (choice < 12) {
        jobs.apply([POSTPONE, ...runOf(run), now, 5]);
        [job.dueAt, job.attempt] = [now + 5, job.attempt - 1];
        continue;
      }
      if (choice < 15) jobs.apply(rejectOperation(run, now, 'no', () => 0));
      else
        jobs.apply(
          choice < 16 ? abandonOperation(run, now, 'no') : completeOperation(run, now, now),
        );
      if (choice < 15 && job.attempt < 2) job.dueAt = now + 7;
      else {
        remove();
        totals[choice < 16 ? 'failed' : 'finished']++;
      }
    } else {
      const expected = expectedTake(now);
      assert.is(jobs.dueAt(THREAD, false) <= now, expected !== undefined);
      const run = jobs.take(now);
      assert.is(run?.key, expected?.key);
      if (expected === undefined) continue;
      [expected.run, expected.attempt] = [run, expected.attempt + 1];
      if (limit.max !== undefined) starts.push(now);
    }
    assert.equal([jobs.waiting + jobs.running, jobs.totals], [model.length, totals]);
    assert.is(jobs.done, totals.finished);
    checkGroupLists(jobs);
  }
}

function checkGroupLists(jobs: Jobs): void {
  const all = [...jobs.list('waiting')];
  for (const group of new Set(all.map(({ terms }) => terms.group ?? 'none'))) {
    const keys = all.filter(({ terms }) => terms.group === group).map(({ key }) => key);
    assert.equal(
      Array.from(jobs.list('waiting', group), ({ key }) => key),
      keys,
    );
  }
}

function resultOf(jobs: Jobs, key: string): unknown {
  return forReader(jobs.get(key)?.kept?.result);
}

function checkUndo(jobs: Jobs, now: number): void {
  const before = [...jobs.states()];
  const undo = jobs.tryOut();
  jobs.apply([SET_PAUSED, false]);
  for (const { key } of [...jobs.list('waiting')].slice(0, 3)) jobs.add(key, now, { group: 'b' });
  jobs.apply([LEAVE, THREAD, now]);
  jobs.runAll(now + 50);
  jobs.apply([EXPIRE, now]);
  undo();
  assert.equal([...jobs.states()], before);
}

tables('takes the same jobs as a simple model, across checkpoints and undone changes', () => {
  for (const seed of seedsOf(IS_LONG ? 100 : 8)) {
    try {
      compareWithModel(seed);
    } catch (error) {
      console.error(`to reproduce: SEED=${seed} node ${process.argv[1]}`);
      throw error;
    }
  }
});

tables('lists an isolated job first in its group only if it may be taken', () => {
  const jobs = new Jobs();
  for (const priority of [1, 2, 3]) jobs.add(`${priority}`, 0, { group: 'g', priority });
  for (const key of ['1', '2']) jobs.set({ ...jobs.get(key)!, isolation: NEW_ISOLATION });
  assert.equal(
    Array.from(jobs.list('waiting', 'g'), ({ key }) => key),
    ['1', '3', '2'],
  );
  checkGroupLists(jobs);
});

tables('a successor retains its place in its group, also after a checkpoint or an import', () => {
  const jobs = new Jobs();
  jobs.add('a', 0, { group: 'g' });
  jobs.add('b', 0, { group: 'g', priority: 1 });
  const first = jobs.take(0);
  jobs.add('a', 1, { group: 'g' });
  jobs.add('c', 1, { group: 'g', priority: 2 });
  assert.equal(jobs.imported().runAll(1), ['a', 'b', 'a', 'c']);
  const restored = jobs.restored();
  restored.apply(completeOperation(first, 1));
  assert.equal(restored.runAll(1), ['b', 'a', 'c']);
});

tables('a replaced job retains its place, but a moved or rerun job goes to the end', () => {
  const jobs = new Jobs();
  jobs.add('failed', 0, { group: 'g' });
  jobs.apply(abandonOperation(jobs.take(0), 0, 'no'));
  jobs.add('moved', 0);
  for (const key of ['a', 'b', 'a', 'moved']) jobs.add(key, 0, { group: 'g' });
  assert.is(jobs.apply([RUN_NOW, 'failed', 0]), true);
  assert.equal(jobs.runAll(0), ['a', 'b', 'moved', 'failed']);
});

tables('a repeating job holds its group back only during a run', () => {
  const jobs = new Jobs();
  jobs.add('nightly', 0, { ...NIGHTLY, group: 'g' });
  jobs.add('a', 0, { group: 'g' });
  assert.equal(jobs.runAll(0), ['a']);
  const run = jobs.take(3 * HOUR);
  jobs.add('b', 3 * HOUR, { group: 'g' });
  assert.equal(jobs.runAll(3 * HOUR), []);
  jobs.apply(rejectOperation(run, 3 * HOUR, 'no', () => 0));
  assert.equal(jobs.runAll(3 * HOUR), []);
  assert.equal(jobs.runAll(4 * HOUR), ['nightly', 'b']);
});

tables('adding a cron job again neither loses nor doubles a run', () => {
  const jobs = new Jobs();
  for (const now of [0, HOUR, 4 * HOUR]) jobs.add('a', now, NIGHTLY);
  const run = jobs.take(4 * HOUR);
  jobs.add('a', 4 * HOUR, { ...NIGHTLY, timeZone: 'UTC' });
  // The clocks of the next two writers are behind.
  jobs.apply(completeOperation(run, 2 * HOUR));
  jobs.add('a', 2 * HOUR, NIGHTLY);
  assert.is(jobs.get('a')?.dueAt, DAY + 3 * HOUR);
  jobs.add('a', 5 * HOUR, { cron: '0 6 * * *' });
  assert.is(jobs.get('a')?.dueAt, 6 * HOUR);
  jobs.add('a', 7 * HOUR, { cron: '0 8 * * *' });
  assert.equal([jobs.runAll(7 * HOUR), jobs.get('a')?.dueAt], [['a'], 8 * HOUR]);
});

tables('a cron job retains its schedule however a run ends', () => {
  const now = 3 * HOUR;
  const endings = [
    (run: JobEntry<number>) => rejectOperation(run, now, 'no', () => 0),
    (run: JobEntry<number>) => abandonOperation(run, now, 'no'),
    (_: unknown, jobs: Jobs) => recoverOperation(jobs, THREAD, now, () => 0),
  ];
  for (const ending of endings) {
    const jobs = new Jobs();
    jobs.add('a', 0, { ...NIGHTLY, retries: 0 });
    jobs.apply(ending(jobs.take(now), jobs));
    assert.equal([jobs.imported().get('a')?.dueAt, jobs.totals.failed], [DAY + now, 1]);
  }
});

tables('runNow adds a run and retains the schedule', () => {
  for (const options of [NIGHTLY, { everyMs: 3 * HOUR }]) {
    const jobs = new Jobs();
    jobs.add('a', 0, options);
    for (const now of [HOUR + 1, HOUR]) jobs.apply([RUN_NOW, 'a', now]);
    jobs.add('a', HOUR, options);
    assert.equal([jobs.runAll(HOUR), jobs.get('a')?.dueAt], [['a'], 3 * HOUR]);
  }
});

tables('backoffMsMax and the logged jitter shorten the backoff', () => {
  const jobs = new Jobs();
  jobs.add('a', 0, { backoffMs: 800, backoffMsMax: 1000, jitter: 0.5 });
  jobs.apply(rejectOperation(jobs.take(0), 0, 'no', () => 0.5));
  assert.is(jobs.firstDue(), 600);
  jobs.take(600);
  jobs.apply(recoverOperation(jobs, THREAD, 600, () => 0.2));
  assert.is(jobs.firstDue(), 1500);
});

tables('results, progress, limits and the pause survive a checkpoint and an import', () => {
  const jobs = new Jobs();
  jobs.apply(limitOperation({ concurrency: 3, max: 2, perMs: 500 }));
  jobs.add('once', 0, { keepMs: 10 });
  jobs.add('often', 0, { keepMs: 20, everyMs: 99, delayMs: 0 });
  for (const run of [jobs.take(0), jobs.take(0)]) {
    jobs.apply([PROGRESS, ...runOf(run), null]);
    jobs.apply(completeOperation(run, 1, new Date(5)));
  }
  jobs.apply([SET_PAUSED, true]);
  for (const copy of [jobs.restored(), jobs.imported()]) {
    assert.equal(copy.lines(), jobs.lines());
    const { isDone, progress } = copy.get('once')!;
    assert.equal(
      [isDone, progress, resultOf(copy, 'once'), copy.isPaused],
      [true, null, new Date(5), true],
    );
    copy.apply([SET_PAUSED, false]);
    assert.is(copy.dueAt(THREAD, false), 500);
    assert.not(hasEffect(copy, [EXPIRE, 10]));
    copy.apply([EXPIRE, 11]);
    assert.equal([copy.has('once'), resultOf(copy, 'often')], [false, new Date(5)]);
    copy.apply([EXPIRE, 21]);
    assert.equal([copy.size, resultOf(copy, 'often')], [1, undefined]);
  }
});

tables(
  'the result of a job that finished early is pending until it is set or its thread ends',
  () => {
    const jobs = new Jobs();
    jobs.add('a', 0, { keepMs: 10 });
    const run = jobs.take(0);
    jobs.apply(finishEarlyOperation(run, 0));
    assert.equal([jobs.pendingKeysOf(THREAD), [...jobs.flaggedThreads()]], [['a'], [THREAD]]);
    const endings: [Operation<number>, unknown][] = [
      [[SET_RESULT, ...runOf(run), 7], 7],
      [[LEAVE, THREAD, 0], undefined],
      [recoverOperation(jobs, THREAD, 0, () => 0), undefined],
    ];
    for (const [operation, expected] of endings) {
      const copy = jobs.restored();
      copy.apply(operation);
      const { pending, result } = copy.get('a')!.kept!;
      assert.equal([pending, result, [...copy.flaggedThreads()]], [undefined, expected, []]);
    }
  },
);

tables('a result does not expire while it is pending', () => {
  const jobs = new Jobs();
  for (const key of ['early', 'plain']) jobs.add(key, 0, { keepMs: 10 });
  const run = jobs.take(0);
  jobs.apply(finishEarlyOperation(run, 0));
  jobs.runAll(5);
  for (const copy of [jobs.restored(), jobs]) {
    copy.apply([EXPIRE, 99]);
    assert.equal([copy.has('early'), copy.has('plain')], [true, false]);
    assert.not(hasEffect(copy, [EXPIRE, 99]));
    copy.apply([SET_RESULT, ...runOf(run), 7]);
    assert.is(resultOf(copy, 'early'), 7);
    copy.apply([EXPIRE, 99]);
    assert.is(copy.size, 0);
  }
});

tables(
  'the next failure of format 3 in a table over the limit retains the last 1,000 failed jobs',
  () => {
    const jobs = new Jobs();
    const spec = { data: 0, terms: blankTerms(), dueAt: 0 };
    for (let i = 0; i < 1005; i++) jobs.setFailed(jobs.create(`${i}`, spec));
    jobs.add('last', 0, { retries: 0 });
    jobs.apply([30, ...rejectOperation(jobs.take(0), 0, 'no', () => 0).slice(1)] as never);
    assert.equal([jobs.failed, jobs.has('5'), jobs.has('6')], [1000, false, true]);
  },
);

tables('many groups do not use up the shared terms', () => {
  const jobs = new Jobs();
  for (let i = 0; i < 4200; i++) jobs.add(`${i}`, 0, { group: `${i}` });
  for (const key of ['a', 'b', 'c']) jobs.add(key, 0, { priority: 1 });
  assert.is(jobs.get('a')?.terms, jobs.get('b')?.terms);
});

tables.run();
