/**
 * What each operation does to a JobTable. The result depends on the log alone:
 *
 *   submit ──▶ waiting ──take──▶ running ──complete──▶ gone, or waiting for its next repetition
 *               ▲   ▲             │   │
 *               │   └───release───┘   │ reject, or its thread crashes
 *               └───── backoff ───────┴──▶ failed, once its retries are used up
 */
import { incarnationOf, type SessionId } from '../../runtime/objects/sessions/own-session.ts';
import { keep } from '../kept-value.ts';
import { applyFormat1 } from './format-1-rules.ts';
import type { JobEntry } from './job-entry.ts';
import {
  COMPLETE,
  checkOperation,
  DELETE,
  FLAG_THREADS,
  LATE_ERROR,
  type LateError,
  LEAVE,
  type Operation,
  PAUSE,
  RECOVER,
  REJECT,
  RELEASE,
  type Run,
  STOP_THREADS,
  SUBMIT,
  type Submit,
  TAKE,
  TAKE_ISOLATED,
  ThreadFlag,
} from './job-operation.ts';
import {
  backoffOf,
  following,
  mergeSuccessor,
  replaced,
  submitted,
  withSuccessor,
} from './job-schedule.ts';
import type { JobTable } from './job-table.ts';

export const THREAD_ENDED = 'the thread that ran it has ended';

/** An attempt that ended because its thread crashed. */
export interface CrashedAttempt<T> {
  readonly job: JobEntry<T>;
  /** False if the attempt used up no retry. */
  readonly isCounted: boolean;
}

/**
 * A take returns the job, or undefined. COMPLETE, REJECT and RELEASE return whether the attempt was still
 * running, DELETE whether the job existed, and RECOVER the crashed attempts.
 */
export type JobResult<T> = JobEntry<T> | CrashedAttempt<T>[] | boolean | undefined;

/** Throws ERR_UNSUPPORTED for an unknown operation, and changes nothing in that case. */
export function applyOperation<T>(table: JobTable<T>, operation: Operation<T>): JobResult<T> {
  checkOperation(operation);
  switch (operation[0]) {
    case TAKE:
    case TAKE_ISOLATED:
      return take(table, operation[1], operation[2], operation[0] === TAKE_ISOLATED);
    case COMPLETE:
    case REJECT:
    case RELEASE: {
      const job = table.runningJob(runIn(operation));
      if (job === undefined) return false;
      if (operation[0] === REJECT) {
        fail(table, { ...job, error: operation[6], isIsolated: false }, operation[5]);
      } else if (operation[0] === RELEASE) release(table, job, operation[5]);
      else complete(table, job, operation[5]);
      return true;
    }
    case DELETE:
      return table.delete(operation[1]);
    case RECOVER:
      return recover(table, operation[1], operation[2], operation[3]);
    case SUBMIT:
      return void submit(table, operation);
    case LATE_ERROR:
      return void recordLateError(table, operation);
    case PAUSE:
      return void table.pause(operation[1], operation[2]);
    case FLAG_THREADS:
      return void table.addFlag(operation[1], operation[2]);
    case STOP_THREADS:
      return void stop(table, operation[1], operation[2]);
    case LEAVE:
      releaseAll(table, operation[1], operation[2]);
      return void table.clearFlags(operation[1]);
    default:
      return void applyFormat1(table, operation);
  }
}

/** False if applyOperation() would change nothing, so that the operation need not be appended. */
export function hasEffect<T>(table: JobTable<T>, operation: Operation<T>): boolean {
  switch (operation[0]) {
    case TAKE:
    case TAKE_ISOLATED:
      return table.next(operation[1], operation[2], operation[0] === TAKE_ISOLATED) !== undefined;
    case COMPLETE:
    case REJECT:
    case RELEASE:
      return table.runningJob(runIn(operation)) !== undefined;
    case DELETE:
      return table.has(operation[1]);
    default:
      return true;
  }
}

/** The current attempt of a running job. */
export function runOf({ key, number, attempt, worker }: JobEntry<unknown>): Run {
  return [key, number, attempt, worker!];
}

/** The attempt that an operation names. */
export function runIn(operation: readonly [number, ...Run, ...unknown[]]): Run {
  return [operation[1], operation[2], operation[3], operation[4]];
}

function submit<T>(table: JobTable<T>, operation: Submit<T>): void {
  const [, key, , now] = operation;
  const found = table.get(key);
  const job = found?.failure === undefined ? found : undefined;
  const added = submitted(operation, job);
  if (job === undefined) table.set(table.create(key, added));
  else if (job.worker !== undefined) table.set(withSuccessor(job, added));
  else if (job.next !== undefined) table.set(mergeSuccessor(withSuccessor(job, added), now));
  else table.set(replaced(job, added, now, job.attempt > 0));
}

function take<T>(
  table: JobTable<T>,
  worker: SessionId,
  now: number,
  isIsolated: boolean,
): JobEntry<T> | undefined {
  const key = table.next(worker, now, isIsolated);
  if (key === undefined) return undefined;
  const job = table.get(key)!;
  const taken = { ...job, worker, attempt: job.attempt + 1 };
  table.set(taken);
  return taken;
}

function complete<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  const next = following(job, now);
  if (next === undefined) table.delete(job.key);
  else table.set(table.create(job.key, next));
}

/** `job` already has the error of the attempt. A key has one job, so a following job inherits the error. */
function fail<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  if (job.attempt <= job.terms.retries) {
    return requeue(table, { ...job, dueAt: now + backoffOf(job) }, now);
  }
  const next = following(job, now);
  if (next === undefined) {
    table.setFailed({ ...job, isIsolated: false });
    return table.limitFailed();
  }
  const isIsolated = job.isIsolated && next.terms.everyMs !== undefined;
  table.set({ ...table.create(job.key, next), error: job.error, isIsolated });
}

/** The attempt does not count. */
function release<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  requeue(table, { ...job, attempt: job.attempt - 1 }, now);
}

function requeue<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  table.set(mergeSuccessor({ ...job, worker: undefined }, now));
}

function releaseAll<T>(table: JobTable<T>, thread: number, now: number): void {
  for (const key of table.keysOf(thread)) release(table, table.get(key)!, now);
}

/** The flag refuses a take that one of the threads had already sent. */
function stop<T>(table: JobTable<T>, threads: readonly number[], now: number): void {
  const stopped = threads.filter((thread) => !table.hasFlag(thread, ThreadFlag.CRASHED));
  for (const thread of stopped) releaseAll(table, thread, now);
  table.addFlag(stopped, ThreadFlag.STOPPED);
}

/** The thread has ended without closing the log. `keys`: some or all of its jobs. */
function recover<T>(
  table: JobTable<T>,
  thread: number,
  now: number,
  keys: readonly string[],
): CrashedAttempt<T>[] {
  const { length } = table.keysOf(thread);
  // As a flag, so that it also holds for the last of several batches.
  if (length > 1) table.addFlag([thread], ThreadFlag.CONCURRENT);
  const wasAlone = !table.hasFlag(thread, ThreadFlag.CONCURRENT);
  const crashed: CrashedAttempt<T>[] = [];
  for (const key of keys) {
    const job = table.get(key);
    if (job?.worker === undefined || incarnationOf(job.worker) !== thread) continue;
    if (table.hasFlag(thread, ThreadFlag.ENDING)) release(table, job, now);
    else crashed.push({ job, isCounted: crash(table, job, now, wasAlone) });
  }
  if (table.keysOf(thread).length === 0) table.clearFlags(thread);
  return crashed;
}

/**
 * Returns whether the attempt counts. Most crashes are not caused by a job, so the first crash is an ordinary
 * failure, and the jobs are retried side by side. After a second crash in a row, a job is isolated. A job
 * that was not alone loses at most one retry, and never its last attempt: it is isolated instead.
 */
function crash<T>(table: JobTable<T>, job: JobEntry<T>, now: number, wasAlone: boolean): boolean {
  const isRepeated = job.error === THREAD_ENDED;
  const hasRetry = job.attempt <= job.terms.retries;
  const isCounted = wasAlone || job.isIsolated || (hasRetry && !isRepeated);
  const isIsolated = job.isIsolated || isRepeated || !isCounted;
  const crashed = { ...job, error: THREAD_ENDED, isIsolated };
  if (isCounted) fail(table, crashed, now);
  else release(table, crashed, now);
  return isCounted;
}

/** The job has finished, so it is never retried. Its error goes to the job that has its key now, if any. */
function recordLateError<T>(table: JobTable<T>, operation: LateError<T>): void {
  const [, key, data, attempt, dueAt, error] = operation;
  const current = table.get(key);
  if (current !== undefined) return table.set({ ...current, error });
  const terms = { priority: 0, retries: 0, backoffMs: 0, everyMs: undefined, delayMs: undefined };
  table.setFailed({ ...table.create(key, { data: keep(data), terms, dueAt }), attempt, error });
  table.limitFailed();
}
