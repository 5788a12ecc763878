/**
 * The export format of jobs, one line per job. A running job is exported as waiting, because no thread is
 * running it in the store that imports it.
 *
 *     {"key":"order 7","data":{…},"dueAt":1767225600000,"retries":3}
 *     {"key":"order 8","data":{…},"dueAt":1767225600000,"attempt":11,"failed":true}
 *     {"key":"report","data":{…},"dueAt":1767225600000,"attempt":1,"next":{"data":{…},"dueAt":1767312000000}}
 *
 * Two other kinds of line have no `key`: the state of the queue, and the place of a successor in its group.
 *
 *     {"queue":{"paused":true,"concurrency":4,"finished":120}}
 *     {"successor":"report"}
 */

import { RealDate } from '../../common/dates.ts';
import {
  checkFields,
  countOf,
  EXPIRED,
  type Fields,
  LineError,
  type ObjectImporter,
  timeOf,
  type ViewLines,
} from '../export/class-lines.ts';
import { isMisleadingZone } from './state/job-cron.ts';
import { checkJob, checkKey, checkLimit, FIELD_NAMES, type JobLimit } from './state/job-options.ts';
import { blankTerms, repeats } from './state/job-terms.ts';
import type { SavedEntry, SavedJob, SavedQueue, SavedSpec } from './state/saved-jobs.ts';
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
  'progress',
  'done',
  'result',
  'expiresAt',
];

export const jobLines: ViewLines<TangoJobs> = {
  timeFields: ['dueAt', 'plannedAt', 'expiresAt'],
  *lines(jobs) {
    for (const job of jobs.saved()) yield lineOf(job);
  },
  createImporter: importerOf,
};

function importerOf(jobs: TangoJobs): ObjectImporter {
  let queueLines = 0;
  const misleadingZones = new Set<string>();
  return {
    importLine(fields, nowMs) {
      const saved = savedOf(fields);
      if ('queue' in saved) queueLines++;
      if ('key' in saved) {
        if (saved.isDone && saved.kept!.expiresAt <= nowMs) return EXPIRED;
        for (const zone of [saved.terms.timeZone, saved.next?.terms.timeZone]) {
          if (zone !== undefined && isMisleadingZone(zone)) misleadingZones.add(zone);
        }
      }
      if (jobs.put(saved)) return;
      throw new LineError(
        'key' in saved
          ? 'a job with this key already exists'
          : 'no earlier job with this key has "next"',
      );
    },
    notes: () =>
      Array.from(misleadingZones, (zone) => {
        return `the time zone ${zone} is ambiguous, and may not be the zone that you mean`;
      }),
    losses: () =>
      queueLines > 1 ? [`only the last of ${queueLines} "queue" lines can be used`] : [],
  };
}

function lineOf(saved: SavedJob<unknown>): Fields {
  if ('key' in saved) return fieldsOf(saved);
  if ('successor' in saved) return saved;
  const { isPaused: paused, limit, finished, failed, starts } = saved.queue;
  const fields = {
    paused,
    ...limit,
    finished,
    failed,
    starts: starts.length > 0 ? starts : undefined,
  };
  return { queue: withoutDefaults(fields, { paused: false, finished: 0, failed: 0 }) };
}

function savedOf(fields: Fields): SavedJob<unknown> {
  if (fields.queue !== undefined) {
    checkFields(fields, ['queue']);
    return { queue: queueOf(fields.queue) };
  }
  const { successor } = fields;
  if (successor === undefined) return jobOf(fields);
  checkFields(fields, ['successor']);
  checkKey(successor);
  return { successor };
}

function queueOf(queue: unknown): SavedQueue {
  if (typeof queue !== 'object' || queue === null) throw new LineError('"queue" must be an object');
  const fields = queue as Fields;
  checkFields(
    fields,
    [],
    ['paused', 'concurrency', 'max', 'perMs', 'finished', 'failed', 'starts'],
  );
  const { concurrency, max, perMs, starts = [] } = fields;
  const limit = checkLimit({ concurrency, max, perMs } as JobLimit);
  if (!Array.isArray(starts) || !starts.every(Number.isFinite)) {
    throw new LineError('"starts" must be a list of times in milliseconds since 1970');
  }
  const [finished, failed] = [countOf(fields, 'finished', 0), countOf(fields, 'failed', 0)];
  return { isPaused: flagOf(fields, 'paused'), limit, finished, failed, starts };
}

function fieldsOf(job: SavedEntry<unknown>): Fields {
  const { key, dueAt, plannedAt, attempt, error, isFailed: failed, isIsolated: isolated } = job;
  // `wasReleased` matters only in a group and when a schedule changes, so other jobs omit it.
  const interrupted = job.wasReleased && (repeats(job.terms) || job.terms.group !== undefined);
  const next = job.next && specFields(job.next);
  const { progress, isDone: done, kept } = job;
  const state = {
    plannedAt,
    attempt,
    error,
    interrupted,
    failed,
    isolated,
    next,
    progress,
    done,
    ...kept,
  };
  const defaults = {
    plannedAt: dueAt,
    attempt: 0,
    interrupted: false,
    failed: false,
    isolated: false,
    done: false,
  };
  return { key, ...specFields(job), ...withoutDefaults(state, defaults) };
}

/** Omits `isImmediate`, so an imported job is due only once its `dueAt` has passed. */
function specFields({ data, dueAt, terms }: SavedSpec<unknown>): Fields {
  const options = Object.fromEntries(FIELD_NAMES.map((name) => [name, terms[name]]));
  const at = terms.at === undefined ? undefined : new RealDate(terms.at);
  return { data, dueAt, ...withoutDefaults({ ...options, at }, { ...checkJob({}) }) };
}

function withoutDefaults(fields: Fields, defaults: Fields): Fields {
  const entries = Object.entries(fields);
  return Object.fromEntries(entries.filter(([name, value]) => value !== defaults[name]));
}

function jobOf(fields: Fields): SavedEntry<unknown> {
  checkFields(fields, ['key', 'data', 'dueAt'], [...FIELD_NAMES, ...PROGRESS_FIELDS]);
  const { key, error } = fields;
  checkKey(key);
  const spec = specOf(key, fields);
  if (typeof (error ?? '') !== 'string') throw new LineError('"error" must be a string');
  const isFailed = flagOf(fields, 'failed');
  const next = fields.next === undefined ? undefined : successorOf(key, fields.next);
  if (isFailed && next !== undefined) throw new LineError('a failed job must not have "next"');
  const isDone = flagOf(fields, 'done');
  if (isDone && (isFailed || next !== undefined)) {
    throw new LineError('a job that is done must not have "failed" or "next"');
  }
  const { progress, result } = fields;
  const isKept = isDone || result !== undefined || fields.expiresAt !== undefined;
  return {
    data: spec.data,
    terms: spec.terms,
    dueAt: spec.dueAt,
    isDone,
    progress,
    kept: isKept ? { result, expiresAt: timeOf(fields, 'expiresAt') } : undefined,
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
  for (const name of ['delayMs', 'at'] as const) {
    if (terms[name] === undefined || terms.everyMs !== undefined) continue;
    throw new LineError(`"${name}" needs "everyMs"; for a job that does not repeat, use "dueAt"`);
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
