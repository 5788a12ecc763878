/** Pure functions that compute when a job is due: after `add`, a failed attempt, or a repeating job's run. */
import { toStored } from '../../base/stored-value.ts';
import { DEFAULT_TIME_ZONE } from './job-cron.ts';
import { awaitsPlannedRun, hasBegun, type JobEntry, type JobSpec } from './job-entry.ts';
import { type Decisions, type NextAt, SUBMIT_FIELDS_START, type Submit } from './job-operation.ts';
import { SUBMIT_FIELDS } from './job-options.ts';
import { blankTerms, type DraftTerms, type JobTerms, readFields, repeats } from './job-terms.ts';
import { movedBack, restored, timed, timingAt } from './job-timing.ts';
import type { JobSchedule } from './job-types.ts';

/** The default of `backoffMsMax` (docs/reference/api/jobs.md). A `backoffMs` above it is used unchanged. */
const BACKOFF_MS_MAX = 3_600_000;
/** Keeps the factor finite: 2 ** 1024 times a backoff of 0 is NaN. */
const DOUBLINGS_MAX = 40;

/** Returns the group and the schedule, as get() and list() report them. */
export function reportedTerms(terms: JobTerms): JobSchedule & { group?: string } {
  const { group, everyMs, cron, timeZone = DEFAULT_TIME_ZONE } = terms;
  const within = group === undefined ? {} : { group };
  if (cron !== undefined) return { ...within, cron, timeZone };
  return everyMs === undefined ? within : { ...within, everyMs };
}

/** Returns the job that the operation adds. `current` is the waiting or running job with the same key. */
export function submittedJob<T>(
  operation: Submit<T>,
  current: JobEntry<T> | undefined,
  isTimed = true,
): JobSpec<T> {
  const [, , data, now] = operation;
  const terms = blankTerms();
  readFields(terms, SUBMIT_FIELDS, operation, SUBMIT_FIELDS_START);
  const { everyMs } = terms;
  const dueAt = firstDueAt(terms, now);
  const isDelayed =
    terms.at === undefined ? !!terms.delayMs : dueAt > now && !retainsImmediateRun(current, dueAt);
  // Without a timing, a job retains its due time if the clock is set back.
  const isRelative = repeats(terms) || (isDelayed && terms.at === undefined);
  terms.isImmediate = !repeats(terms) && !isDelayed;
  if (everyMs !== undefined) retainStart(terms, everyMs, (current?.next ?? current)?.terms, now);
  else {
    // One-off jobs can then share their terms.
    terms.delayMs = undefined;
    if (terms.at !== undefined) terms.at = undefined;
  }
  const timing = isTimed && isRelative ? { setAt: now } : undefined;
  return { data: toStored(data), dueAt, terms, timing };
}

/** An `at` that has passed counts as now or, with an interval, as the latest run that has been missed. */
function firstDueAt({ at, delayMs, everyMs }: JobTerms, now: number): number {
  if (at === undefined) return now + (delayMs ?? everyMs ?? 0);
  if (at >= now) return at;
  return everyMs === undefined ? now : at + Math.floor((now - at) / everyMs) * everyMs;
}

/** Whether a one-off job at `dueAt` only replaces the data and options of a job that has no delay. */
function retainsImmediateRun(job: JobEntry<unknown> | undefined, dueAt: number): boolean {
  if (job === undefined || job.worker !== undefined || job.next !== undefined) return false;
  return job.terms.isImmediate && job.timing === undefined && job.dueAt < dueAt;
}

/**
 * Gives the terms of a repeating job the stored start, so that it retains its schedule. That applies if the
 * interval is unchanged, and the start is omitted or is another past run of that schedule.
 */
function retainStart(
  terms: DraftTerms,
  everyMs: number,
  stored: JobTerms | undefined,
  now: number,
): void {
  const { at, delayMs }: Partial<JobTerms> = stored?.everyMs === everyMs ? stored : {};
  if (terms.at !== undefined) {
    const isPastRun = at !== undefined && Math.max(at, terms.at) <= now;
    if (isPastRun && (terms.at - at) % everyMs === 0) terms.at = at;
  } else if (terms.delayMs === undefined) {
    if (at === undefined) terms.delayMs = delayMs ?? everyMs;
    else terms.at = at;
  }
}

/**
 * Returns the job with `added` as its successor. If it replaces an earlier successor, a one-off `added`
 * gets the earlier of the two due times, and an `added` with the same schedule retains the old due time.
 */
export function withSuccessor<T>(job: JobEntry<T>, added: JobSpec<T>): JobEntry<T> {
  const before = job.next;
  const retainsTime =
    before !== undefined &&
    (repeats(added.terms) ? isSameSchedule(before.terms, added.terms) : before.dueAt < added.dueAt);
  const { dueAt, timing } = retainsTime ? before : added;
  return { ...job, next: { ...added, dueAt, timing } };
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

/** Returns a waiting job that is added again. A repeating job is first adapted to the clock of the add. */
export function resubmitted<T>(current: JobEntry<T>, added: JobSpec<T>, now: number): JobEntry<T> {
  let job = restored(current, now);
  if (added.timing !== undefined && repeats(job.terms) && isSameSchedule(job.terms, added.terms)) {
    const nextAt = added.terms.cron === undefined ? undefined : added.dueAt;
    // A cron job without a timing that would skip an occurrence was planned by a clock that was ahead.
    if (job.timing === undefined && nextAt !== undefined && nextAt < job.plannedAt) {
      job = { ...job, timing: { setAt: job.plannedAt } };
    }
    job = movedBack(hasBegun(job) ? timed(job, now) : job, now, nextAt);
  }
  return replaceWaitingJob(job, added, now, hasBegun(job));
}

/**
 * Returns a waiting job with the data and options of `added`.
 *
 * @param hasBegun True if the job's current run has started and is unfinished.
 */
function replaceWaitingJob<T>(
  job: JobEntry<T>,
  added: JobSpec<T>,
  now: number,
  hasBegun: boolean,
): JobEntry<T> {
  const { data, terms, dueAt } = added;
  const { everyMs, delayMs = 0 } = terms;
  const replacedAt = (due: number, plannedAt = due): JobEntry<T> => {
    const isAbsolute = !repeats(terms) && due > now;
    const timing = added.timing ?? (isAbsolute ? undefined : job.timing && { setAt: now });
    return { ...job, data, terms, dueAt: due, plannedAt, timing };
  };
  /** The pending run stays, but is no longer an extra run of the old schedule. */
  const pendingRun = (plannedAt: number): JobEntry<T> => {
    if (job.timing === undefined) return { ...job, data, terms, plannedAt, timing: added.timing };
    // The `plannedAt` of a repeating job comes from the clock of the add, which may be ahead.
    const plannedBy = (repeats(terms) && added.timing) || job.timing;
    const setAt = Math.max(job.timing.setAt, plannedBy.setAt);
    return { ...job, data, terms, plannedAt, timing: { setAt } };
  };
  if (!repeats(terms)) {
    const plannedAt = Math.min(job.plannedAt, dueAt);
    return job.dueAt < dueAt ? pendingRun(plannedAt) : replacedAt(dueAt, plannedAt);
  }
  if (isSameSchedule(job.terms, terms)) {
    // Only a clock that was ahead can have planned a run this far in the future. A job with a timing has
    // been moved already.
    const isUnmoved = everyMs !== undefined && !hasBegun && job.timing === undefined;
    const latestAt = Math.max(now + Math.max(everyMs ?? 0, delayMs), terms.at ?? now);
    if (isUnmoved && job.dueAt > latestAt) return replacedAt(now + everyMs);
    // `dueAt` comes from the adding thread's clock, and may be an occurrence that has already run.
    return { ...job, data, terms, timing: job.timing ?? added.timing };
  }
  if (everyMs === undefined) {
    const isPending = (hasBegun || job.dueAt <= now) && job.dueAt < dueAt;
    return isPending ? pendingRun(Math.min(job.plannedAt, now)) : replacedAt(dueAt);
  }
  // An application may compute `delayMs` at each startup, as in "until 03:00". The changed delay must not
  // skip a run that is overdue.
  const isMissed = job.dueAt <= now && (job.terms.everyMs ?? everyMs) === everyMs;
  // `plannedAt` is set so that the run after the pending run is due at the new `dueAt`.
  if ((hasBegun || isMissed) && job.dueAt < dueAt) return pendingRun(dueAt - everyMs);
  return replacedAt(dueAt);
}

/**
 * Returns what follows a finished or permanently failed job: its successor, its next repetition, or
 * undefined. `nextAt` is the logged next run of a cron job.
 */
export function followingJob<T>(
  job: JobEntry<T>,
  now: number,
  nextAt: NextAt,
): JobSpec<T> | undefined {
  const { next, plannedAt } = job;
  const { everyMs } = job.terms;
  if (!repeats(job.terms)) return next;
  if (next !== undefined && !isSameSchedule(job.terms, next.terms)) return next;
  const { data, terms } = next ?? job;
  const dueAt =
    everyMs === undefined
      ? nextAt
      : nextRunAt(job, now, (time) => {
          return plannedAt + (Math.floor((time - plannedAt) / everyMs) + 1) * everyMs;
        });
  if (typeof dueAt !== 'number') return next;
  const ended = timingAt(job, now);
  const timing = ended && { setAt: ended.setAt, hasRun: ended.isExtra ? ended.hasRun : true };
  return { data, terms, dueAt, timing };
}

/**
 * Returns the run that follows a repeating job's attempt that ends at `now`. The attempt stands for all the
 * occurrences before its start. An occurrence during the attempt is skipped only if the job is too slow for
 * its schedule, not if the attempt was merely late. An extra run stands for no occurrence.
 *
 * @param after Returns the first occurrence after a time.
 */
export function nextRunAt(
  { plannedAt, timing }: JobEntry<unknown>,
  now: number,
  after: (time: number) => number,
): number {
  if (timing?.isExtra) return after(plannedAt);
  const startedAt = timing?.setAt ?? now;
  // The result is later than `plannedAt`, so a clock that is behind cannot repeat a run.
  const first = after(Math.max(startedAt, plannedAt));
  const isTooSlow = first <= now && now - startedAt >= after(plannedAt) - plannedAt;
  return isTooSlow ? after(Math.max(now, plannedAt)) : first;
}

/**
 * Returns a waiting job that is due at `now`. If a repeating job's run has not begun, this run is an extra
 * run: `plannedAt` is moved back so that the planned run follows it.
 */
export function dueNow<T>(job: JobEntry<T>, now: number): JobEntry<T> {
  if (job.dueAt <= now) return job;
  const { everyMs } = job.terms;
  const timing = timingAt(job, now);
  if (!awaitsPlannedRun(job)) return { ...job, dueAt: now, timing };
  const plannedAt = everyMs === undefined ? now : job.dueAt - everyMs;
  const extra = timing && { ...timing, isExtra: repeats(job.terms) || undefined };
  return { ...job, dueAt: now, plannedAt, timing: extra };
}

/**
 * Returns when a job whose attempt has failed is retried, or undefined if it is not. A retry is never later
 * than the next run of a schedule. It stands for that run, unless it would belong to an extra run, which ends
 * so that the planned run has all its retries.
 */
export function retryTimeOf<T>(
  job: JobEntry<T>,
  now: number,
  [nextAt, random]: Decisions,
): number | undefined {
  if (job.attempt > job.terms.retries) return undefined;
  const dueAt = now + backoffOf(job, random);
  const next = job.timing && followingJob(job, now, nextAt);
  if (next === undefined || !repeats(next.terms) || dueAt < next.dueAt) return dueAt;
  return job.timing?.isExtra ? undefined : Math.max(now, next.dueAt);
}

/** Returns the delay before the job's next retry, in milliseconds. `random` is logged, from 0 to 1. */
function backoffOf({ attempt, terms }: JobEntry<unknown>, random = 0): number {
  const { backoffMs, backoffMsMax = Math.max(backoffMs, BACKOFF_MS_MAX), jitter } = terms;
  const delay = Math.min(backoffMs * 2 ** Math.min(attempt - 1, DOUBLINGS_MAX), backoffMsMax);
  return jitter === undefined ? delay : delay - Math.floor(delay * jitter * random);
}

/**
 * Compares the cron schedule, or the interval and the start. A job from format 1 has no stored delay, so any
 * delay matches.
 */
function isSameSchedule(before: JobTerms, added: JobTerms): boolean {
  if (before.cron !== added.cron || before.at !== added.at) return false;
  if ((before.timeZone ?? DEFAULT_TIME_ZONE) !== (added.timeZone ?? DEFAULT_TIME_ZONE))
    return false;
  return before.everyMs === added.everyMs && (before.delayMs ?? added.delayMs) === added.delayMs;
}
