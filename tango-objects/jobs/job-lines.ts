/**
 * The export format of jobs, one line per job. A running job is exported as waiting, because no thread is
 * running it in the store that imports it.
 *
 *     {"key":"order 7","data":{…},"dueAt":1767225600000,"retries":3}
 *     {"key":"order 8","data":{…},"dueAt":1767225600000,"attempt":11,"failed":true}
 *     {"key":"report","data":{…},"dueAt":1767225600000,"attempt":1,"next":{"data":{…},"dueAt":1767312000000}}
 */

import {
  checkFields,
  countOf,
  type Fields,
  LineError,
  timeOf,
  type ViewLines,
} from '../export/class-lines.ts';
import { checkJob, checkKey, FIELD_NAMES } from './job-options.ts';
import { blankTerms } from './job-terms.ts';
import type { SavedJob, SavedSpec } from './saved-jobs.ts';
import type { TangoJobs } from './tango-jobs.ts';

/** The optional fields of a line that record the job's progress, as opposed to its options. */
const PROGRESS_FIELDS = [
  'plannedAt',
  'attempt',
  'error',
  'interrupted',
  'failed',
  'isolated',
  'next',
];

export const jobLines: ViewLines<TangoJobs> = {
  timeFields: ['dueAt', 'plannedAt'],
  *lines(jobs) {
    for (const job of jobs.saved()) yield fieldsOf(job);
  },
  createImporter: (jobs) => ({
    importLine(fields) {
      if (!jobs.put(jobOf(fields))) throw new LineError('a job with this key already exists');
    },
  }),
};

function fieldsOf(job: SavedJob<unknown>): Fields {
  const { key, dueAt, plannedAt, attempt, error, isFailed: failed, isIsolated: isolated } = job;
  // `wasReleased` matters only when a schedule changes, so it is exported only for repeating jobs.
  const interrupted = job.wasReleased && job.terms.everyMs !== undefined;
  const next = job.next && specFields(job.next);
  const progress = { plannedAt, attempt, error, interrupted, failed, isolated, next };
  const defaults = {
    plannedAt: dueAt,
    attempt: 0,
    interrupted: false,
    failed: false,
    isolated: false,
  };
  return { key, ...specFields(job), ...withoutDefaults(progress, defaults) };
}

/** Omits `isImmediate`, so an imported job is due only once its `dueAt` has passed. */
function specFields({ data, dueAt, terms }: SavedSpec<unknown>): Fields {
  const options = Object.fromEntries(FIELD_NAMES.map((name) => [name, terms[name]]));
  return { data, dueAt, ...withoutDefaults(options, { ...checkJob({}) }) };
}

function withoutDefaults(fields: Fields, defaults: Fields): Fields {
  const entries = Object.entries(fields);
  return Object.fromEntries(entries.filter(([name, value]) => value !== defaults[name]));
}

function jobOf(fields: Fields): SavedJob<unknown> {
  checkFields(fields, ['key', 'data', 'dueAt'], [...FIELD_NAMES, ...PROGRESS_FIELDS]);
  const { key, error } = fields;
  checkKey(key);
  const spec = specOf(key, fields);
  if (typeof (error ?? '') !== 'string') throw new LineError('"error" must be a string');
  const isFailed = flagOf(fields, 'failed');
  const next = fields.next === undefined ? undefined : successorOf(key, fields.next);
  if (isFailed && next !== undefined) throw new LineError('a failed job must not have "next"');
  return {
    ...spec,
    key,
    plannedAt: timeOf(fields, 'plannedAt', spec.dueAt),
    attempt: countOf(fields, 'attempt', 0),
    error: error as string | undefined,
    wasReleased: flagOf(fields, 'interrupted'),
    isFailed,
    isIsolated: flagOf(fields, 'isolated'),
    next,
  };
}

function successorOf(key: string, next: unknown): SavedSpec<unknown> {
  if (typeof next !== 'object' || next === null) throw new LineError('"next" must be an object');
  checkFields(next as Fields, ['data', 'dueAt'], FIELD_NAMES);
  return specOf(key, next as Fields);
}

function specOf(key: string, fields: Fields): SavedSpec<unknown> {
  const options = FIELD_NAMES.map((name) => [name, fields[name]]);
  const { key: _, ...terms } = checkJob({ key, ...Object.fromEntries(options) });
  if (terms.delayMs !== undefined && terms.everyMs === undefined) {
    throw new LineError('"delayMs" needs "everyMs"; for a job that does not repeat, use "dueAt"');
  }
  return {
    data: fields.data,
    terms: Object.assign(blankTerms(), terms),
    dueAt: timeOf(fields, 'dueAt'),
  };
}

function flagOf(fields: Fields, name: string): boolean {
  const { [name]: flag = false } = fields;
  if (typeof flag !== 'boolean') throw new LineError(`"${name}" must be true or false`);
  return flag;
}
