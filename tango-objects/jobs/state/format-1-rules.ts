/**
 * Replays the operations that only format 1 wrote (see job-operation.ts). Existing logs must replay to
 * exactly the same states, so the behaviour here must never change, even where format 2 fixes a bug. That is
 * why this file shares no code with job-rules.ts.
 */
import { toStored } from '../../base/stored-value.ts';
import type { JobEntry, JobSpec } from './job-entry.ts';
import { ADD, END_WORKER, type FAIL, FINISH, GIVE_BACK, type Operation } from './job-operation.ts';
import type { JobTable } from './job-table.ts';

const BACKOFF_MS_MAX = 3_600_000;
const DOUBLINGS_MAX = 40;
const THREAD_ENDED = 'the thread that ran it has ended';

type Code = typeof ADD | typeof FINISH | typeof FAIL | typeof GIVE_BACK | typeof END_WORKER;

export function applyFormat1<T>(
  table: JobTable<T>,
  operation: Extract<Operation<T>, { readonly 0: Code }>,
): void {
  if (operation[0] === ADD) {
    const [, key, data, dueAt, priority, retries, backoffMs, everyMs] = operation;
    const terms = { priority, retries, backoffMs, everyMs, delayMs: undefined, isImmediate: false };
    return add(table, key, { data: toStored(data), terms, dueAt });
  }
  if (operation[0] === END_WORKER) {
    const [, worker, now, keys] = operation;
    const lost = keys.flatMap((key) => table.get(key) ?? []).filter((job) => job.worker === worker);
    for (const job of lost) retry(table, job, now, THREAD_ENDED);
    return;
  }
  const [, key, number, attempt] = operation;
  const job = table.get(key);
  if (job?.worker === undefined || job.number !== number || job.attempt !== attempt) return;
  if (operation[0] === GIVE_BACK) requeue(table, { ...job, attempt: attempt - 1 });
  else if (operation[0] === FINISH) end(table, job, operation[4]);
  else retry(table, job, operation[4], operation[5]);
}

function add<T>(table: JobTable<T>, key: string, next: JobSpec<T>): void {
  const job = table.get(key);
  if (job?.worker !== undefined) table.set({ ...job, next: mergeJobs(job.next, next) });
  else if (job === undefined || job.failure !== undefined) table.set(table.create(key, next));
  else
    table.set({ ...job, ...mergeJobs(job, next), plannedAt: Math.min(job.plannedAt, next.dueAt) });
}

/** Removes a job that has finished or failed permanently, and adds its repetition or successor. */
function end<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  const { key, data, terms, plannedAt, next } = job;
  const { everyMs } = terms;
  table.delete(key);
  if (everyMs !== undefined) {
    const missed = Math.floor(Math.max(0, now - plannedAt) / everyMs);
    const again = { data, terms, dueAt: plannedAt + (missed + 1) * everyMs };
    table.set(table.create(key, next === undefined ? again : mergeJobs(again, next)));
  } else if (next !== undefined) table.set(table.create(key, next));
}

function retry<T>(table: JobTable<T>, job: JobEntry<T>, now: number, error: string): void {
  const { retries, backoffMs, everyMs } = job.terms;
  if (job.attempt <= retries) {
    const doubled = backoffMs * 2 ** Math.min(job.attempt - 1, DOUBLINGS_MAX);
    return requeue(table, { ...job, error, dueAt: now + Math.min(doubled, BACKOFF_MS_MAX) });
  }
  if (job.next !== undefined || everyMs !== undefined) return end(table, job, now);
  table.setFailed({ ...job, error });
  table.limitFailed();
}

function requeue<T>(table: JobTable<T>, job: JobEntry<T>): void {
  const added = job.next && mergeJobs(job, job.next);
  table.set({ ...job, ...added, worker: undefined, next: undefined });
}

/** Returns the newer data and terms with the earlier of the two due times. */
function mergeJobs<T>(
  before: JobSpec<T> | undefined,
  { data, terms, dueAt }: JobSpec<T>,
): JobSpec<T> {
  return { data, terms, dueAt: Math.min(before?.dueAt ?? dueAt, dueAt) };
}
