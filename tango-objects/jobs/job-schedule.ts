/** Pure functions that compute when a job is due: after `add`, a failed attempt, or a repeating job's run. */
import { toStored } from '../base/stored-value.ts';
import type { JobEntry, JobSpec } from './job-entry.ts';
import { SUBMIT_FIELDS_START, type Submit } from './job-operation.ts';
import { SUBMIT_FIELDS } from './job-options.ts';
import { blankTerms, type JobTerms, readFields } from './job-terms.ts';

/** The limit up to which the backoff doubles. A `backoffMs` above the limit is used unchanged. */
const BACKOFF_MS_MAX = 3_600_000;
/** Keeps the factor finite: 2 ** 1024 times a backoff of 0 is NaN. */
const DOUBLINGS_MAX = 40;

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
  terms.isImmediate = everyMs === undefined && !given;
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
    if (added.terms.everyMs === undefined) dueAt = Math.min(before.dueAt, dueAt);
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
  const bothRepeat = job.terms.everyMs !== undefined && next.terms.everyMs !== undefined;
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
 * undefined.
 */
export function followingJob<T>(job: JobEntry<T>, now: number): JobSpec<T> | undefined {
  const { next, plannedAt } = job;
  const { everyMs } = job.terms;
  if (everyMs === undefined) return next;
  if (next !== undefined && !isSameSchedule(job.terms, next.terms)) return next;
  const { data, terms } = next ?? job;
  const missed = Math.floor(Math.max(0, now - plannedAt) / everyMs);
  return { data, terms, dueAt: plannedAt + (missed + 1) * everyMs };
}

/** Returns the delay before the job's next retry, in milliseconds. */
export function backoffOf({ attempt, terms: { backoffMs } }: JobEntry<unknown>): number {
  const doubled = backoffMs * 2 ** Math.min(attempt - 1, DOUBLINGS_MAX);
  return Math.min(doubled, Math.max(backoffMs, BACKOFF_MS_MAX));
}

/** Compares the interval and the delay. A job from format 1 has no stored delay, so any delay matches. */
function isSameSchedule(before: JobTerms, added: JobTerms): boolean {
  return before.everyMs === added.everyMs && (before.delayMs ?? added.delayMs) === added.delayMs;
}
