import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { JobTable } from './job-table.ts';
import { blankTerms } from './job-terms.ts';
import { putJob, type SavedEntry, savedJobs } from './saved-jobs.ts';

const saved = suite('saved jobs');

function failedJob(index: number): SavedEntry<number> {
  return {
    key: `${index}`,
    data: index,
    terms: blankTerms(),
    dueAt: 0,
    plannedAt: 0,
    attempt: 1,
    error: 'no',
    wasReleased: false,
    isFailed: true,
    isIsolated: false,
    isDone: false,
    next: undefined,
    progress: undefined,
    kept: undefined,
  };
}

function countAndOldest(table: JobTable<number>): [number, string] {
  const jobs = [...savedJobs(table)].filter((job) => 'key' in job);
  return [jobs.length, jobs[0].key];
}

saved('an import retains the last 1,000 failed jobs', () => {
  const table = new JobTable<number>();
  for (let i = 0; i < 1005; i++) assert.ok(putJob(table, failedJob(i)));
  assert.equal(countAndOldest(table), [1000, '5']);
});

saved('the next failed job brings a table that is over the limit back to the limit', () => {
  const table = new JobTable<number>();
  for (let i = 0; i < 1005; i++) table.setFailed(table.create(`${i}`, failedJob(i)));
  putJob(table, failedJob(1005));
  assert.equal(countAndOldest(table), [1000, '6']);
});

saved.run();
