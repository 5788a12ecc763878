/**
 * Builds the operations that end an attempt. The writing thread computes the next occurrence of a cron job
 * and draws the jitter here, so that applying an operation needs no calendar and no random numbers. The
 * terms of a running job never change, so these decisions are still valid when the operation is applied.
 */
import { RELEASE_BATCH_MAX } from '../../base/ended-sessions.ts';
import { nextOccurrence } from '../state/job-cron.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { errorText } from '../state/job-failure.ts';
import {
  ABANDON,
  COMPLETE,
  type Decisions,
  type NextAt,
  type Operation,
  RECOVER,
  REJECT,
} from '../state/job-operation.ts';
import { runOf } from '../state/job-rules.ts';
import { nextRunAt } from '../state/job-schedule.ts';
import type { JobTable } from '../state/job-table.ts';
import { type JobTerms, trimmed } from '../state/job-terms.ts';

/** The maximum length of the cause in the error of a job that cannot be scheduled. */
const CAUSE_LENGTH_MAX = 200;

/** Finishes a job. The result is logged only if the job has `keepMs`. */
export function completeOperation<T>(
  job: JobEntry<T>,
  now: number,
  result?: unknown,
): Operation<T> {
  const kept = job.terms.keepMs === undefined ? undefined : result;
  return trimmed([COMPLETE, ...runOf(job), now, nextAtOf(job, now), kept]);
}

/**
 * Finishes a job whose function is still running. If the job has `keepMs`, its result is pending until the
 * thread writes SET_RESULT or LATE_ERROR, or stops.
 */
export function finishEarlyOperation<T>(job: JobEntry<T>, now: number): Operation<T> {
  if (job.terms.keepMs === undefined) return completeOperation(job, now);
  return [COMPLETE, ...runOf(job), now, nextAtOf(job, now), undefined, true];
}

/** Records a failed attempt, including an attempt that timed out. */
export function rejectOperation<T>(
  job: JobEntry<T>,
  now: number,
  error: string,
  random: () => number,
): Operation<T> {
  return trimmed([REJECT, ...runOf(job), now, error, ...decisionsOf(job, now, random)]);
}

/** Fails a job permanently. */
export function abandonOperation<T>(job: JobEntry<T>, now: number, error: string): Operation<T> {
  return trimmed([ABANDON, ...runOf(job), now, error, nextAtOf(job, now)]);
}

/** Recovers the next batch of a dead thread's jobs. */
export function recoverOperation<T>(
  table: JobTable<T>,
  thread: number,
  now: number,
  random: () => number,
): Operation<T> {
  const keys = table.keysOf(thread).slice(0, RELEASE_BATCH_MAX);
  const decisions = keys.map((key) => decisionsOf(table.get(key)!, now, random));
  const isNeeded = decisions.some(({ length }) => length > 0);
  return isNeeded ? [RECOVER, thread, now, keys, decisions] : [RECOVER, thread, now, keys];
}

function decisionsOf(job: JobEntry<unknown>, now: number, random: () => number): Decisions {
  return trimmed([nextAtOf(job, now), job.terms.jitter ? random() : undefined]);
}

/** Returns the run that follows a cron job's attempt, or the reason why this thread cannot compute it. */
export function nextAtOf(job: JobEntry<unknown>, now: number): NextAt {
  return withCalendar(job.terms, (after) => nextRunAt(job, now, after));
}

/** Returns a cron job's first occurrence after `time`, or the reason why this thread cannot compute it. */
export function occurrenceAfter(terms: JobTerms, time: number): NextAt {
  return withCalendar(terms, (after) => after(time));
}

/**
 * The thread that added the job could evaluate its schedule, but this thread may lack the time zone or the
 * parser, or have other versions of them.
 */
function withCalendar(
  { cron, timeZone }: JobTerms,
  compute: (after: (time: number) => number) => number,
): NextAt {
  if (cron === undefined) return undefined;
  try {
    return compute((time) => nextOccurrence(cron, timeZone, time));
  } catch (error) {
    return `the next run cannot be scheduled: ${errorText(error).slice(0, CAUSE_LENGTH_MAX)}`;
  }
}
