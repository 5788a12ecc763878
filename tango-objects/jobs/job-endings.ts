/**
 * Builds the operations that end an attempt. The writing thread computes the next occurrence of a cron job
 * and draws the jitter here, so that applying an operation needs no calendar and no random numbers. The
 * terms of a running job never change, so these decisions are still valid when the operation is applied.
 */
import { nextOccurrence } from './job-cron.ts';
import type { JobEntry } from './job-entry.ts';
import {
  ABANDON,
  COMPLETE,
  type Decisions,
  type Operation,
  RECOVER,
  RECOVER_BATCH_SIZE,
  REJECT,
} from './job-operation.ts';
import { runOf } from './job-rules.ts';
import type { JobTable } from './job-table.ts';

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
  const keys = table.keysOf(thread).slice(0, RECOVER_BATCH_SIZE);
  const decisions = keys.map((key) => decisionsOf(table.get(key)!, now, random));
  const isNeeded = decisions.some(({ length }) => length > 0);
  return isNeeded ? [RECOVER, thread, now, keys, decisions] : [RECOVER, thread, now, keys];
}

function decisionsOf(job: JobEntry<unknown>, now: number, random: () => number): Decisions {
  return trimmed([nextAtOf(job, now), job.terms.jitter ? random() : undefined]);
}

/** The occurrence is later than `plannedAt`, so a clock that is behind cannot repeat a run. */
function nextAtOf({ terms, plannedAt }: JobEntry<unknown>, now: number): number | undefined {
  if (terms.cron === undefined) return undefined;
  return nextOccurrence(terms.cron, terms.timeZone, Math.max(now, plannedAt));
}

/** Removes undefined elements from the end, so that unused options take no space in the log. */
function trimmed<const List extends unknown[]>(list: List): List {
  while (list.length > 0 && list.at(-1) === undefined) list.pop();
  return list;
}
