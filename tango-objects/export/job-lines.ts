/**
 * Lines of jobs. What a thread ran is exported as waiting, since no thread of the store is alive.
 *
 *     {"key":"order 7","data":{…},"dueAt":1767225600000,"retries":3}
 *     {"key":"order 8","data":{…},"dueAt":1767225600000,"attempt":11,"failed":true}
 */
import { checkJob } from '../jobs/job-options.ts';
import type { SavedJob } from '../jobs/job-table.ts';
import { TangoJobs } from '../jobs/tango-jobs.ts';
import { checkFields, countOf, type Fields, LineError, linesOf, timeOf } from './class-lines.ts';

const TERMS = ['priority', 'retries', 'backoffMs', 'everyMs'];

export const jobLines = linesOf<TangoJobs>({
  type: TangoJobs,
  *lines(jobs) {
    for (const job of jobs.saved()) yield fieldsOf(job);
  },
  fill: (jobs) => ({
    take(fields) {
      if (!jobs.put(jobOf(fields))) throw new LineError('there is a job with this key already');
    },
  }),
});

/** Leaves out the defaults. */
function fieldsOf(job: SavedJob<unknown>): Fields {
  const { key, data, terms, dueAt, plannedAt, attempt, error, isFailed } = job;
  const usual: Fields = { ...checkJob({}).terms, plannedAt: dueAt, attempt: 0, failed: false };
  const others = { ...terms, plannedAt, attempt, error, failed: isFailed };
  const unusual = Object.entries(others).filter(([name, value]) => value !== usual[name]);
  return { key, data, dueAt, ...Object.fromEntries(unusual) };
}

function jobOf(fields: Fields): SavedJob<unknown> {
  const others = [...TERMS, 'plannedAt', 'attempt', 'error', 'failed'];
  checkFields(fields, ['key', 'data', 'dueAt'], others);
  const { key, data, error, failed = false } = fields;
  const asked = TERMS.concat('key').filter((name) => name in fields);
  const { terms } = checkJob(Object.fromEntries(asked.map((name) => [name, fields[name]])));
  if (typeof (error ?? '') !== 'string') throw new LineError('"error" must be a text');
  if (typeof failed !== 'boolean') throw new LineError('"failed" must be true or false');
  const dueAt = timeOf(fields, 'dueAt');
  return {
    key: key as string,
    data,
    terms,
    dueAt,
    plannedAt: timeOf(fields, 'plannedAt', dueAt),
    attempt: countOf(fields, 'attempt', 0),
    error: error as string | undefined,
    isFailed: failed,
  };
}
