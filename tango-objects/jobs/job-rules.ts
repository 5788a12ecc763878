/**
 * What each operation does to a JobTable. The result depends on the log alone:
 *
 *   submit ──▶ waiting ──take──▶ running ──complete──▶ gone, or waiting for its next repetition
 *               ▲   ▲             │   │
 *               │   └───release───┘   │ reject, or its thread crashes
 *               └───── backoff ───────┴──▶ failed, once its retries are used up
 */
import { incarnationOf } from '../../runtime/objects/sessions/own-session.ts';
import { toStored } from '../base/stored-value.ts';
import { applyFormat1 } from './format-1-rules.ts';
import { type JobEntry, NEW_ISOLATION } from './job-entry.ts';
import { retriesLeftOf } from './job-failure.ts';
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
  UNFLAG_THREADS,
} from './job-operation.ts';
import {
  backoffOf,
  followingJob,
  mergeSuccessor,
  replaceWaitingJob,
  submittedJob,
  withSuccessor,
} from './job-schedule.ts';
import type { JobTable } from './job-table.ts';
import { blankTerms } from './job-terms.ts';

/** The stored error of an attempt that crashed. crash() also uses it to recognize a second crash in a row. */
export const THREAD_ENDED = 'the thread that ran it has ended';
/** An isolated job that had to start beside other jobs fails permanently after this many shared crashes. */
const SHARED_CRASHES_MAX = 5;

/** An attempt that ended because its thread crashed. */
export interface CrashedAttempt<T> {
  readonly job: JobEntry<T>;
  readonly retriesLeft: number;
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
      return take(table, operation);
    case COMPLETE:
    case REJECT:
    case RELEASE: {
      const job = table.runningJob(runOfOperation(operation));
      if (job === undefined) return false;
      if (operation[0] === REJECT) {
        fail(table, { ...job, error: operation[6], isolation: undefined }, operation[5]);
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
    case UNFLAG_THREADS:
      for (const thread of operation[1]) table.clearFlags(thread, operation[2]);
      return undefined;
    case STOP_THREADS:
      return void stop(table, operation[1], operation[2]);
    case LEAVE:
      releaseAll(table, operation[1], operation[2]);
      return void table.clearFlags(operation[1]);
    default:
      return void applyFormat1(table, operation);
  }
}

/** Returns false only if applyOperation() would change nothing. The operation is then not appended. */
export function hasEffect<T>(table: JobTable<T>, operation: Operation<T>): boolean {
  switch (operation[0]) {
    case TAKE:
    case TAKE_ISOLATED:
      return table.next(operation[1], operation[2], operation[0] === TAKE_ISOLATED) !== undefined;
    case COMPLETE:
    case REJECT:
    case RELEASE:
      return table.runningJob(runOfOperation(operation)) !== undefined;
    case DELETE:
      return table.has(operation[1]);
    default:
      return true;
  }
}

/** Identifies the current attempt of a running job. */
export function runOf({ key, number, attempt, worker }: JobEntry<unknown>): Run {
  return [key, number, attempt, worker!];
}

/** Returns the attempt that an operation refers to. */
export function runOfOperation(operation: readonly [number, ...Run, ...unknown[]]): Run {
  return [operation[1], operation[2], operation[3], operation[4]];
}

function submit<T>(table: JobTable<T>, operation: Submit<T>): void {
  const [, key, , now] = operation;
  const found = table.get(key);
  const job = found?.failure === undefined ? found : undefined;
  const added = submittedJob(operation, job);
  if (job === undefined) table.set(table.create(key, added));
  else if (job.worker !== undefined) table.set(withSuccessor(job, added));
  else if (job.next !== undefined) table.set(mergeSuccessor(withSuccessor(job, added), now));
  else table.set(replaceWaitingJob(job, added, now, job.attempt > 0 || job.wasReleased));
}

function take<T>(
  table: JobTable<T>,
  operation: Extract<Operation<T>, { readonly 0: typeof TAKE | typeof TAKE_ISOLATED }>,
): JobEntry<T> | undefined {
  const worker = operation[1];
  const key = table.next(worker, operation[2], operation[0] === TAKE_ISOLATED);
  if (key === undefined) return undefined;
  const job = table.get(key)!;
  let { isolation } = job;
  if (operation[0] === TAKE_ISOLATED) {
    const [thread, hasJoined] = [incarnationOf(worker), operation[3]];
    isolation = { ...isolation!, hasJoined };
    // The job is alone in its thread, so a crash now is its fault. The thread sets CONCURRENT again before
    // it starts another job beside this job.
    if (!hasJoined && !table.runsIsolated(thread)) table.clearFlags(thread, ThreadFlag.CONCURRENT);
  }
  const taken = { ...job, worker, attempt: job.attempt + 1, isolation };
  table.set(taken);
  return taken;
}

function complete<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  const next = followingJob(job, now);
  if (next === undefined) table.delete(job.key);
  else table.set(table.create(job.key, next));
}

/** Schedules a retry, or fails the job permanently. `job` already contains the attempt's error. */
function fail<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  if (job.attempt > job.terms.retries) failPermanently(table, job, now);
  else requeue(table, { ...job, dueAt: now + backoffOf(job) }, now);
}

/**
 * Marks a job as failed. A key has only one job, so if a successor or repetition follows, it replaces the
 * failed job and inherits its error. If the following job repeats, it inherits the isolation too.
 */
function failPermanently<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  const next = followingJob(job, now);
  if (next === undefined) {
    table.setFailed({ ...job, isolation: undefined });
    return table.limitFailed();
  }
  const isolation = next.terms.everyMs === undefined ? undefined : job.isolation;
  table.set({ ...table.create(job.key, next), error: job.error, isolation });
}

/** Requeues a running job without counting its attempt. */
function release<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  requeue(table, { ...job, attempt: job.attempt - 1, wasReleased: true }, now);
}

function requeue<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  table.set(mergeSuccessor({ ...job, worker: undefined }, now));
}

function releaseAll<T>(table: JobTable<T>, thread: number, now: number): void {
  for (const key of table.keysOf(thread)) release(table, table.get(key)!, now);
}

/**
 * Releases the threads' jobs. The STOPPED flag rejects their later takes, including takes in flight. Skips
 * threads that have crashed, so that recover() counts their attempts.
 */
function stop<T>(table: JobTable<T>, threads: readonly number[], now: number): void {
  const stopped = threads.filter((thread) => !table.hasFlag(thread, ThreadFlag.CRASHED));
  for (const thread of stopped) releaseAll(table, thread, now);
  table.addFlag(stopped, ThreadFlag.STOPPED);
}

/** Handles the jobs of a thread that exited without closing the log. `keys` is some or all of its jobs. */
function recover<T>(
  table: JobTable<T>,
  thread: number,
  now: number,
  keys: readonly string[],
): CrashedAttempt<T>[] {
  const { length } = table.keysOf(thread);
  // Record the shared crash as a flag, because a later RECOVER may find only one of the jobs left.
  if (length > 1) table.addFlag([thread], ThreadFlag.CONCURRENT);
  const wasAlone = !table.hasFlag(thread, ThreadFlag.CONCURRENT);
  const wasOrderly =
    table.hasFlag(thread, ThreadFlag.TERMINATING) || table.hasFlag(thread, ThreadFlag.MIGRATING);
  const crashed: CrashedAttempt<T>[] = [];
  for (const key of keys) {
    const job = table.get(key);
    if (job?.worker === undefined || incarnationOf(job.worker) !== thread) continue;
    if (wasOrderly) release(table, job, now);
    else crashed.push({ job, retriesLeft: crash(table, job, now, wasAlone) });
  }
  if (table.keysOf(thread).length === 0) table.clearFlags(thread);
  return crashed;
}

/**
 * Ends an attempt whose thread crashed, and returns how many retries the job has left.
 *
 * - Most crashes are not caused by a job, so a first crash is an ordinary failed attempt, and the job is
 *   not isolated. The exception is a shared crash during the job's last attempt.
 * - In that case, and from the second crash in a row, the job is isolated. The attempt counts only if the
 *   job was alone. Otherwise it is released.
 *
 * A job that crashes every thread still fails in the end. If it starts in an idle thread, it blocks other
 * jobs for longer after each shared crash (Slot.extendHold), until it crashes alone. If it finds no idle
 * thread, it fails after SHARED_CRASHES_MAX shared crashes.
 */
function crash<T>(table: JobTable<T>, job: JobEntry<T>, now: number, wasAlone: boolean): number {
  const retriesLeft = retriesLeftOf(job);
  const isFirst = job.isolation === undefined && job.error !== THREAD_ENDED;
  const crashed = { ...job, error: THREAD_ENDED };
  if (wasAlone || (isFirst && retriesLeft > 0)) {
    const isolation = isFirst ? undefined : (job.isolation ?? NEW_ISOLATION);
    fail(table, { ...crashed, isolation }, now);
    return retriesLeft;
  }
  const sharedCrashes = job.isolation === undefined ? 0 : job.isolation.sharedCrashes + 1;
  if (job.isolation?.hasJoined && sharedCrashes >= SHARED_CRASHES_MAX) {
    failPermanently(table, crashed, now);
    return 0;
  }
  release(table, { ...crashed, isolation: { sharedCrashes, hasJoined: false } }, now);
  return retriesLeft + 1;
}

/**
 * Records an error thrown after finish(). The job is not retried. If the key has a new job, that job gets
 * the error. Otherwise the error is listed as a failed job.
 */
function recordLateError<T>(table: JobTable<T>, operation: LateError<T>): void {
  const [, key, data, attempt, dueAt, error] = operation;
  const current = table.get(key);
  if (current !== undefined) return table.set({ ...current, error });
  const terms = blankTerms();
  table.setFailed({ ...table.create(key, { data: toStored(data), terms, dueAt }), attempt, error });
  table.limitFailed();
}
