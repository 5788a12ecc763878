/** Pure functions that compute when a job is due: after `add`, a failed attempt, or a repeating job's run. */
import { toStored } from '../base/stored-value.ts';
import { DEFAULT_TIME_ZONE } from './job-cron.ts';
import type { JobEntry, JobSpec } from './job-entry.ts';
import { SUBMIT_FIELDS_START, type Submit } from './job-operation.ts';
import { SUBMIT_FIELDS } from './job-options.ts';
import { blankTerms, type JobTerms, readFields, repeats } from './job-terms.ts';
import type { JobSchedule } from './job-types.ts';

/** The default of `backoffMsMax`. A `backoffMs` above it is used unchanged. */
const BACKOFF_MS_MAX = 3_600_000;
/** Keeps the factor finite: 2 ** 1024 times a backoff of 0 is NaN. */
const DOUBLINGS_MAX = 40;

export function scheduleOf({ everyMs, cron, timeZone = DEFAULT_TIME_ZONE }: JobTerms): JobSchedule {
  if (cron !== undefined) return { cron, timeZone };
  return everyMs === undefined ? {} : { everyMs };
}

/** Returns the job that the operation adds. `current` is the waiting or running job with the same key. */
export function submittedJob<T>(
  operation: Submit<T>,
  current: JobEntry<T> | undefined,
): JobSpec<T> {
  const [, , data, now] = operation;
  const terms = blankTerms();
  readFields(terms, SUBMIT_FIELDS, operation, SUBMIT_FIELDS_START);
  const { delayMs: given, everyMs } = terms;
  const dueAt = now + (given ?? everyMs ?? 0);
  let delayMs: number | undefined;
  if (everyMs !== undefined) {
    // If the delay is omitted and the interval is unchanged, reuse the stored delay to retain the schedule.
    const before = (current?.next ?? current)?.terms;
    delayMs = given ?? (before?.everyMs === everyMs ? before.delayMs : undefined) ?? everyMs;
  }
  terms.delayMs = delayMs;
  terms.isImmediate = !repeats(terms) && !given;
  return { data: toStored(data), dueAt, terms };
}

/**
 * Returns the job with `added` as its successor. If it replaces an earlier successor, a one-off `added`
 * gets the earlier of the two due times, and an `added` with the same schedule retains the old due time.
 */
export function withSuccessor<T>(job: JobEntry<T>, added: JobSpec<T>): JobEntry<T> {
  const before = job.next;
  let { dueAt } = added;
  if (before !== undefined) {
    if (!repeats(added.terms)) dueAt = Math.min(before.dueAt, dueAt);
    else if (isSameSchedule(before.terms, added.terms)) dueAt = before.dueAt;
  }
  return { ...job, next: { ...added, dueAt } };
}

/**
 * Merges the successor into a job that is waiting for another attempt. A successor that is already due
 * replaces the job, and so does a repeating successor of a repeating job. Any other successor retains its
 * due time and waits for the job to end.
 */
export function mergeSuccessor<T>(job: JobEntry<T>, now: number): JobEntry<T> {
  const { next } = job;
  if (next === undefined) return job;
  const bothRepeat = repeats(job.terms) && repeats(next.terms);
  if (!bothRepeat && next.dueAt > now) return job;
  return replaceWaitingJob({ ...job, next: undefined }, next, now, true);
}

/**
 * Returns a waiting job with the data and options of `added`.
 *
 * @param hasBegun True if the job's current run has started and is unfinished.
 */
export function replaceWaitingJob<T>(
  job: JobEntry<T>,
  added: JobSpec<T>,
  now: number,
  hasBegun: boolean,
): JobEntry<T> {
  const { data, terms, dueAt } = added;
  const { everyMs, delayMs = 0 } = terms;
  const replacedAt = (due: number, plannedAt = due): JobEntry<T> => {
    return { ...job, data, terms, dueAt: due, plannedAt };
  };
  if (terms.cron !== undefined) {
    // `dueAt` comes from the adding thread's clock, and may be an occurrence that has already run.
    if (isSameSchedule(job.terms, terms)) return replacedAt(job.dueAt, job.plannedAt);
    const isPending = (hasBegun || job.dueAt <= now) && job.dueAt < dueAt;
    return isPending ? replacedAt(job.dueAt, Math.min(job.plannedAt, now)) : replacedAt(dueAt);
  }
  if (everyMs === undefined)
    return replacedAt(Math.min(job.dueAt, dueAt), Math.min(job.plannedAt, dueAt));
  if (isSameSchedule(job.terms, terms)) {
    // Only a clock that was ahead can have planned a run this far in the future, so reschedule that run.
    const isTooLate = !hasBegun && job.dueAt > now + Math.max(everyMs, delayMs);
    return isTooLate ? replacedAt(now + everyMs) : replacedAt(job.dueAt, job.plannedAt);
  }
  // An application may compute `delayMs` at each startup, as in "until 03:00". The changed delay must not
  // skip a run that is overdue.
  const isMissed = job.dueAt <= now && (job.terms.everyMs ?? everyMs) === everyMs;
  // The pending run stays. Its `plannedAt` is set so that the run after it is due at the new `dueAt`.
  if ((hasBegun || isMissed) && job.dueAt < dueAt) return replacedAt(job.dueAt, dueAt - everyMs);
  return replacedAt(dueAt);
}

/**
 * Returns what follows a finished or permanently failed job: its successor, its next repetition, or
 * undefined. `nextAt` is the logged next occurrence of a cron job.
 */
export function followingJob<T>(
  job: JobEntry<T>,
  now: number,
  nextAt: number | undefined,
): JobSpec<T> | undefined {
  const { next, plannedAt } = job;
  const { everyMs } = job.terms;
  if (!repeats(job.terms)) return next;
  if (next !== undefined && !isSameSchedule(job.terms, next.terms)) return next;
  const { data, terms } = next ?? job;
  if (everyMs === undefined) return nextAt === undefined ? next : { data, terms, dueAt: nextAt };
  const missed = Math.floor(Math.max(0, now - plannedAt) / everyMs);
  return { data, terms, dueAt: plannedAt + (missed + 1) * everyMs };
}

/**
 * Returns a waiting job that is due at `now`. If a repeating job's run has not begun, this run is an extra
 * run: `plannedAt` is moved back so that the planned run follows it.
 */
export function dueNow<T>(job: JobEntry<T>, now: number, hasBegun: boolean): JobEntry<T> {
  if (job.dueAt <= now) return job;
  const { everyMs } = job.terms;
  const extraAt = everyMs === undefined ? now : job.dueAt - everyMs;
  // If `dueAt` differs from `plannedAt`, the job has been moved already.
  const isPlanned = !hasBegun && job.dueAt === job.plannedAt;
  return { ...job, dueAt: now, plannedAt: isPlanned ? extraAt : job.plannedAt };
}

/** Returns the delay before the job's next retry, in milliseconds. `random` is logged, from 0 to 1. */
export function backoffOf({ attempt, terms }: JobEntry<unknown>, random = 0): number {
  const { backoffMs, backoffMsMax = Math.max(backoffMs, BACKOFF_MS_MAX), jitter } = terms;
  const delay = Math.min(backoffMs * 2 ** Math.min(attempt - 1, DOUBLINGS_MAX), backoffMsMax);
  return jitter === undefined ? delay : delay - Math.floor(delay * jitter * random);
}

/**
 * Compares the cron schedule, or the interval and the delay. A job from format 1 has no stored delay, so any
 * delay matches.
 */
function isSameSchedule(before: JobTerms, added: JobTerms): boolean {
  if (before.cron !== added.cron) return false;
  if ((before.timeZone ?? DEFAULT_TIME_ZONE) !== (added.timeZone ?? DEFAULT_TIME_ZONE))
    return false;
  return before.everyMs === added.everyMs && (before.delayMs ?? added.delayMs) === added.delayMs;
}
