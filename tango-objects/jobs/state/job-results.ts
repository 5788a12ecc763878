/** The rules for the results and failures that jobs with `keepMs` retain. */
import { incarnationOf } from '../../../runtime/objects/sessions/own-session.ts';
import { toStored } from '../../base/stored-value.ts';
import { type JobEntry, type KeptResult, removalTimeOf } from './job-entry.ts';
import {
  type Complete,
  EXPIRE_BATCH_SIZE,
  type OperationRules,
  type Run,
} from './job-operation.ts';
import { followingJob } from './job-schedule.ts';
import type { JobTable } from './job-table.ts';
import { repeats } from './job-terms.ts';

/**
 * Returns the entry that replaces a job when it finishes: the following job, the job in the state 'done', or
 * undefined. If both jobs repeat, the following job holds the result.
 *
 * @param create Returns a new entry for the following job.
 */
export function entryAfter<T>(
  job: JobEntry<T>,
  operation: Complete,
  create: JobTable<T>['create'],
): JobEntry<T> | undefined {
  const next = followingJob(job, /* now */ operation[5], /* nextAt */ operation[6]);
  const kept = keptResult(job, operation);
  if (next !== undefined) {
    const following = create(job.key, next);
    return kept && repeats(job.terms) && repeats(next.terms) ? { ...following, kept } : following;
  }
  if (kept === undefined) return undefined;
  const ended = { worker: undefined, error: undefined, isolation: undefined, timing: undefined };
  return { ...job, ...ended, isDone: true, kept };
}

/** Returns the job that awaits the result of this attempt, if any. */
export function awaitingJob<T>(
  table: JobTable<T>,
  [key, number, , worker]: Run,
): JobEntry<T> | undefined {
  const job = table.get(key);
  const pending = job?.kept?.pending;
  return pending?.number === number && pending.thread === incarnationOf(worker) ? job : undefined;
}

/** Returns the job with `result` in place of its pending result. Returns any other job unchanged. */
export function settled<T>(job: JobEntry<T>, result?: unknown): JobEntry<T> {
  if (job.kept?.pending === undefined) return job;
  return { ...job, kept: { ...job.kept, result: toStored(result), pending: undefined } };
}

/** Leaves the pending results of a thread that has stopped undefined. */
export function settleAll<T>(table: JobTable<T>, thread: number): void {
  for (const key of table.pendingKeysOf(thread)) table.set(settled(table.get(key)!));
}

/** Returns the jobs whose results an EXPIRE at `now` removes. */
export function expiredJobs<T>(table: JobTable<T>, now: number): JobEntry<T>[] {
  const jobs: JobEntry<T>[] = [];
  for (const job of table.withResults()) {
    if (removalTimeOf(job.kept!) > now || jobs.length === EXPIRE_BATCH_SIZE) break;
    jobs.push(job);
  }
  return jobs;
}

export function expire<T>(table: JobTable<T>, now: number, rules: OperationRules): void {
  const jobs = expiredJobs(table, now);
  for (const job of jobs) {
    if (endsWithOutcome(job, rules)) table.delete(job.key);
    else table.set({ ...job, kept: undefined });
  }
  if (rules.limitsFailed && jobs.some(({ kept }) => kept?.isFailure)) table.limitFailed();
}

/** Returns true if an EXPIRE removes the job together with its outcome. */
export function endsWithOutcome(job: JobEntry<unknown>, rules: OperationRules): boolean {
  return job.isDone === true || (job.kept?.isFailure === true && !rules.limitsFailed);
}

/** Returns the `kept` of a job that fails permanently at `now`. */
export function keptFailure<T>(job: JobEntry<T>, now: number): KeptResult | undefined {
  const { keepMs } = job.terms;
  if (keepMs === undefined || job.timing === undefined) return job.kept;
  return { result: undefined, expiresAt: now + keepMs, pending: undefined, isFailure: true };
}

export function keptResult<T>(job: JobEntry<T>, operation: Complete): KeptResult | undefined {
  const { keepMs } = job.terms;
  if (keepMs === undefined) return undefined;
  const [, , number, , worker, now, , result, isPending] = operation;
  const pending = isPending ? { number, thread: incarnationOf(worker) } : undefined;
  return { result: toStored(result), expiresAt: now + keepMs, pending };
}
