/**
 * What each operation does to a JobTable. The result depends on the log alone:
 *
 *   submit ──▶ waiting ──take──▶ running ──complete──▶ gone, done, or waiting for its next repetition
 *               ▲   ▲             │   │
 *               │   └───release───┘   │ reject, or its thread crashes
 *               └───── backoff ───────┴──▶ failed, once its retries are used up
 */
import { incarnationOf } from '../../../runtime/objects/sessions/own-session.ts';
import { toStored } from '../../base/stored-value.ts';
import { applyFormat1 } from './format-1-rules.ts';
import { isUnscheduled, type JobEntry, type JobSpec, NEW_ISOLATION } from './job-entry.ts';
import { retriesLeftOf } from './job-failure.ts';
import {
  ABANDON,
  COMPLETE,
  type Complete,
  DELETE,
  DELETE_FAILED,
  type Decisions,
  DRAIN,
  EXPIRE,
  FLAG_THREADS,
  LATE_ERROR,
  type LateError,
  LEAVE,
  LIMIT,
  limitOf,
  MOVE_START,
  type MoveStart,
  type NextAt,
  type Operation,
  type OperationOf,
  type OperationRules,
  POSTPONE,
  PROGRESS,
  RECOVER,
  REJECT,
  RELEASE,
  RESCHEDULE,
  REWIND_STARTS,
  type Recover,
  RUN_NOW,
  type Run,
  readOperation,
  rulesOf,
  SET_PAUSED,
  SET_RESULT,
  STOP_THREADS,
  SUBMIT,
  type Submit,
  TAKE,
  TAKE_ISOLATED,
  ThreadFlag,
  UNFLAG_THREADS,
} from './job-operation.ts';
import {
  awaitingJob,
  entryAfter,
  expire,
  keptFailure,
  keptResult,
  settleAll,
  settled,
} from './job-results.ts';
import {
  dueNow,
  followingJob,
  mergeSuccessor,
  resubmitted,
  retryTimeOf,
  submittedJob,
  withSuccessor,
} from './job-schedule.ts';
import type { JobTable } from './job-table.ts';
import { blankTerms, repeats } from './job-terms.ts';
import { movedBack, restored, timed, timingAt } from './job-timing.ts';
import {
  isSameLimit,
  recentStarts,
  withLimit,
  withMovedStart,
  withoutStart,
  withStart,
} from './queue-state.ts';

/** The stored error of an attempt that crashed. crash() also uses it to recognize a second crash in a row. */
export const THREAD_ENDED = 'the thread that ran it has ended';
/**
 * An isolated job that had to start beside other jobs fails permanently after this many shared crashes. See
 * "Crashes" in docs/reference/jobs.md.
 */
const SHARED_CRASHES_MAX = 5;

/** The operations that apply to a running attempt, apart from REJECT. */
type AttemptCode =
  typeof COMPLETE | typeof RELEASE | typeof ABANDON | typeof POSTPONE | typeof PROGRESS;

/** An attempt that threw, timed out, or ended because its thread crashed. */
export interface FailedAttempt<T> {
  readonly job: JobEntry<T>;
  readonly retriesLeft: number;
}

/**
 * A take returns the job, or undefined. An AttemptCode returns whether the attempt was still running, DELETE,
 * RUN_NOW and SET_RESULT whether they found their job, and RECOVER the crashed attempts. REJECT returns the
 * failed attempt, or false if it was no longer running, and DELETE_FAILED the number of jobs that it removed.
 */
export type JobResult<T> =
  JobEntry<T> | FailedAttempt<T> | FailedAttempt<T>[] | boolean | number | undefined;

/** Throws ERR_UNSUPPORTED for an unknown operation, and changes nothing in that case. */
export function applyOperation<T>(table: JobTable<T>, stored: Operation<T>): JobResult<T> {
  const operation = readOperation<T>(stored);
  const rules = rulesOf(stored);
  switch (operation[0]) {
    case TAKE:
    case TAKE_ISOLATED:
      return take(table, operation);
    case REJECT:
      return reject(table, operation, rules);
    case COMPLETE:
    case RELEASE:
    case ABANDON:
    case POSTPONE:
    case PROGRESS: {
      const job = table.runningJob(runOfOperation(operation));
      if (job !== undefined) applyToAttempt(table, job, operation, rules);
      return job !== undefined;
    }
    case SET_RESULT: {
      const job = awaitingJob(table, runOfOperation(operation));
      if (job !== undefined) table.set(settled(job, operation[5]));
      return job !== undefined;
    }
    case RUN_NOW:
      return runNow(table, operation[1], operation[2], rules.isTimed);
    case RESCHEDULE:
      return void reschedule(table, operation);
    case REWIND_STARTS:
      return void rewindStarts(table, operation[1]);
    case LIMIT:
      table.queue = withLimit(table.queue, limitOf(operation));
      return undefined;
    case MOVE_START:
      return moveStart(table, operation);
    case SET_PAUSED:
      table.queue = { ...table.queue, isPaused: operation[1] };
      return undefined;
    case EXPIRE:
      return void expire(table, operation[1], rules);
    case DELETE:
      return table.delete(operation[1]);
    case DELETE_FAILED:
      return failedKeys(table, operation[1]).filter((key) => table.delete(key)).length;
    case RECOVER:
      return recover(table, operation, rules);
    case SUBMIT:
      return void submit(table, operation, rules.isTimed);
    case LATE_ERROR:
      return void recordLateError(table, operation, rules);
    case DRAIN:
      return void table.drain(operation[1], operation[2]);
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

/** Identifies the current attempt of a running job. */
export function runOf({ key, number, attempt, worker }: JobEntry<unknown>): Run {
  return [key, number, attempt, worker!];
}

/** Returns the attempt that an operation refers to. */
export function runOfOperation(operation: readonly [number, ...Run, ...unknown[]]): Run {
  return [operation[1], operation[2], operation[3], operation[4]];
}

/** Returns the keys whose jobs have failed permanently. */
export function failedKeys<T>(table: JobTable<T>, keys: readonly string[]): string[] {
  return keys.filter((key) => table.get(key)?.failure !== undefined);
}

function submit<T>(table: JobTable<T>, operation: Submit<T>, isTimed: boolean): void {
  const [, key, , now] = operation;
  const found = table.get(key);
  const job = found?.failure === undefined && !found?.isDone ? found : undefined;
  const spec = submittedJob(operation, job, isTimed);
  if (job === undefined) return table.set(table.create(key, spec));
  if (job.worker === undefined && job.next === undefined) {
    return setWaiting(table, job, resubmitted(job, spec, now));
  }
  const added = withPlace(table, job, spec);
  if (job.worker !== undefined) table.set(withSuccessor(job, added));
  else requeue(table, withSuccessor(job, added), now);
}

/** Reserves a place in its group for a successor of `job`, or passes on the replaced successor's place. */
function withPlace<T>(table: JobTable<T>, { next }: JobEntry<T>, added: JobSpec<T>): JobSpec<T> {
  if (added.terms.group === undefined || repeats(added.terms)) return added;
  const place = next?.terms.group === added.terms.group ? next.place : undefined;
  return { ...added, place: place ?? table.newNumber() };
}

/**
 * Stores a waiting job whose terms may have been replaced. A job that enters the order of a group goes to the
 * end, with no attempts, so that it overtakes no job.
 */
function setWaiting<T>(table: JobTable<T>, before: JobEntry<T>, job: JobEntry<T>): void {
  const { group } = job.terms;
  const stays = group === before.terms.group && repeats(job.terms) === repeats(before.terms);
  if (group === undefined || stays) return table.set(job);
  const number = before.next?.place ?? table.newNumber();
  table.set({ ...job, number, attempt: 0, wasReleased: false });
}

/** Returns false if the key has no waiting or failed job. A failed job gets all its retries again. */
function runNow<T>(table: JobTable<T>, key: string, now: number, isTimed: boolean): boolean {
  const job = table.get(key);
  if (job === undefined || job.worker !== undefined || job.isDone) return false;
  const { data, terms, failure } = job;
  const due = failure === undefined ? job : table.create(key, { data, terms, dueAt: now });
  table.set(dueNow(isTimed ? timed(restored(due, now), now) : due, now));
  return true;
}

function take<T>(
  table: JobTable<T>,
  operation: OperationOf<T, typeof TAKE | typeof TAKE_ISOLATED>,
): JobEntry<T> | undefined {
  const worker = operation[1];
  const job = jobToTake(table, operation);
  if (job === undefined) return undefined;
  let { isolation } = job;
  if (operation[0] === TAKE_ISOLATED) {
    const [thread, hasJoined] = [incarnationOf(worker), operation[3]];
    isolation = { ...isolation!, hasJoined };
    // The job is alone in its thread, so a crash now is its fault. The thread sets CONCURRENT again before
    // it starts another job beside this job.
    if (!hasJoined && !table.runsIsolated(thread)) table.clearFlags(thread, ThreadFlag.CONCURRENT);
  }
  const taken = { ...job, worker, attempt: job.attempt + 1, isolation };
  taken.timing = timingAt(job, operation[2]);
  if (taken.progress !== undefined) taken.progress = undefined;
  table.set(taken);
  table.queue = withStart(table.queue, operation[2]);
  return taken;
}

/** Applies MOVE_START. Returns false if the rate limit rejects the move. */
export function moveStart<T>(table: JobTable<T>, [, , now, from, to]: MoveStart): boolean {
  const { queue } = table;
  const moved =
    to === undefined ? withoutStart(queue, from!) : withMovedStart(queue, from, to, now);
  table.queue = moved ?? queue;
  return moved !== undefined;
}

function applyToAttempt<T>(
  table: JobTable<T>,
  running: JobEntry<T>,
  operation: OperationOf<T, AttemptCode>,
  rules: OperationRules,
): void {
  if (operation[0] === PROGRESS) return table.set({ ...running, progress: toStored(operation[5]) });
  const now = operation[5];
  if (operation[0] === RELEASE) return release(table, running, now);
  // A one-off job that finishes needs no timing.
  const needsTiming = rules.isTimed && (operation[0] !== COMPLETE || repeats(running.terms));
  const job = needsTiming ? timed(running, now) : running;
  switch (operation[0]) {
    case COMPLETE:
      return complete(table, job, operation);
    case ABANDON: {
      const [, , , , , , error, nextAt] = operation;
      return failPermanently(table, { ...job, error, isolation: undefined }, now, nextAt, rules);
    }
    case POSTPONE: {
      const terms = { ...job.terms, isImmediate: false };
      const [dueAt, timing] = [now + operation[6], timingAt(job, now)];
      return release(table, { ...job, terms, dueAt, timing, isolation: undefined }, now);
    }
  }
}

function complete<T>(table: JobTable<T>, job: JobEntry<T>, operation: Complete): void {
  table.queue = { ...table.queue, finished: table.queue.finished + 1 };
  const nextAt = operation[6];
  if (typeof nextAt === 'string' && job.next === undefined) {
    const kept = keptResult(job, operation);
    return table.setFailed({ ...job, error: nextAt, isolation: undefined, kept });
  }
  const after = entryAfter(job, operation, (key, spec) => table.create(key, spec));
  if (after === undefined) table.delete(job.key);
  else table.set(after);
}

function reject<T>(
  table: JobTable<T>,
  operation: OperationOf<T, typeof REJECT>,
  rules: OperationRules,
): FailedAttempt<T> | false {
  const [, , , , , now, error, ...decisions] = operation;
  const running = table.runningJob(runOfOperation(operation));
  if (running === undefined) return false;
  const job = { ...(rules.isTimed ? timed(running, now) : running), error, isolation: undefined };
  return { job, retriesLeft: fail(table, job, now, decisions, rules) };
}

/**
 * Schedules a retry, or fails the job permanently, and returns how many retries the run has left. `job`
 * already contains the attempt's error.
 */
function fail<T>(
  table: JobTable<T>,
  job: JobEntry<T>,
  now: number,
  decisions: Decisions,
  rules: OperationRules,
): number {
  const dueAt = retryTimeOf(job, now, decisions);
  if (dueAt === undefined) failPermanently(table, job, now, /* nextAt */ decisions[0], rules);
  else requeue(table, { ...job, dueAt, timing: timingAt(job, now) }, now);
  return dueAt === undefined ? 0 : retriesLeftOf(job);
}

/**
 * Marks a job as failed. A key has only one job, so if a successor or repetition follows, it replaces the
 * failed job and inherits its error. If the following job repeats, it inherits the isolation too.
 */
function failPermanently<T>(
  table: JobTable<T>,
  job: JobEntry<T>,
  now: number,
  nextAt: NextAt,
  rules: OperationRules,
): void {
  table.queue = { ...table.queue, failed: table.queue.failed + 1 };
  const next = followingJob(job, now, nextAt);
  if (next !== undefined) {
    const isolation = repeats(next.terms) ? job.isolation : undefined;
    table.set({ ...table.create(job.key, next), error: job.error, isolation });
  } else if (typeof nextAt === 'string') {
    table.setFailed({ ...job, error: `${nextAt}\n${job.error}`, isolation: undefined });
  } else {
    const kept = keptFailure(job, now);
    table.setFailed({ ...job, isolation: undefined, timing: undefined, kept });
    if (rules.limitsFailed) table.limitFailed();
  }
}

/** Requeues a running job without counting its attempt. */
function release<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  requeue(table, { ...job, attempt: job.attempt - 1, wasReleased: true }, now);
}

function requeue<T>(table: JobTable<T>, job: JobEntry<T>, now: number): void {
  setWaiting(table, job, mergeSuccessor({ ...job, worker: undefined }, now));
}

function releaseAll<T>(table: JobTable<T>, thread: number, now: number): void {
  for (const key of table.keysOf(thread)) release(table, table.get(key)!, now);
  settleAll(table, thread);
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
  operation: Recover,
  rules: OperationRules,
): FailedAttempt<T>[] {
  const [, thread, now, keys, decisions] = operation;
  settleAll(table, thread);
  const { length } = table.keysOf(thread);
  // Record the shared crash as a flag, because a later RECOVER may find only one of the jobs left.
  if (length > 1) table.addFlag([thread], ThreadFlag.CONCURRENT);
  const wasAlone = !table.hasFlag(thread, ThreadFlag.CONCURRENT);
  const wasOrderly =
    table.hasFlag(thread, ThreadFlag.TERMINATING) || table.hasFlag(thread, ThreadFlag.MIGRATING);
  const crashed: FailedAttempt<T>[] = [];
  for (const [i, key] of keys.entries()) {
    const found = table.get(key);
    const job = found && rules.isTimed ? timed(found, now) : found;
    if (job?.worker === undefined || incarnationOf(job.worker) !== thread) continue;
    if (wasOrderly) release(table, job, now);
    else
      crashed.push({
        job,
        retriesLeft: crash(table, job, now, wasAlone, decisions?.[i] ?? [], rules),
      });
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
function crash<T>(
  table: JobTable<T>,
  job: JobEntry<T>,
  now: number,
  wasAlone: boolean,
  decisions: Decisions,
  rules: OperationRules,
): number {
  const retriesLeft = retriesLeftOf(job);
  const isFirst = job.isolation === undefined && job.error !== THREAD_ENDED;
  const crashed = { ...job, error: THREAD_ENDED };
  if (wasAlone || (isFirst && retriesLeft > 0)) {
    const isolation = isFirst ? undefined : (job.isolation ?? NEW_ISOLATION);
    return fail(table, { ...crashed, isolation }, now, decisions, rules);
  }
  const sharedCrashes = job.isolation === undefined ? 0 : job.isolation.sharedCrashes + 1;
  if (job.isolation?.hasJoined && sharedCrashes >= SHARED_CRASHES_MAX) {
    failPermanently(table, crashed, now, /* nextAt */ decisions[0], rules);
    return 0;
  }
  // An isolated job waits for its due time, which may come from a clock that was ahead.
  const dueAt = job.timing === undefined ? job.dueAt : Math.min(job.dueAt, now);
  release(table, { ...crashed, dueAt, isolation: { sharedCrashes, hasJoined: false } }, now);
  return retriesLeft + 1;
}

/**
 * Records an error thrown after finish(). The job is not retried. If the key has a new job, that job gets
 * the error. Otherwise the error is listed as a failed job.
 */
function recordLateError<T>(
  table: JobTable<T>,
  operation: LateError<T>,
  rules: OperationRules,
): void {
  const [, key, data, attempt, dueAt, error] = operation;
  const current = table.get(key);
  if (current !== undefined) return table.set({ ...settled(current), error });
  const terms = blankTerms();
  table.setFailed({ ...table.create(key, { data: toStored(data), terms, dueAt }), attempt, error });
  if (rules.limitsFailed) table.limitFailed();
}

/**
 * A take gives up after it has restored the times of this many jobs. The thread then takes again. This is
 * part of the stored format, because it decides which job a stored take assigns.
 */
const RESTORED_MAX = 256;

/** Applies an operation of job-rescheduler.ts. See job-timing.ts. */
function reschedule<T>(
  table: JobTable<T>,
  [, key, setAt, now, nextAt]: OperationOf<T, typeof RESCHEDULE>,
): void {
  const job = table.get(key);
  if (job?.timing?.setAt !== setAt || job.worker !== undefined) return;
  if (!isUnscheduled(job)) return table.set(movedBack(job, now, nextAt));
  const next = followingJob(job, now, nextAt);
  if (next !== undefined) table.set({ ...table.create(key, next), kept: job.kept });
}

/** Returns the job that a take assigns. First restores the moved jobs that it finds, which may not be due. */
function jobToTake<T>(
  table: JobTable<T>,
  [code, worker, now]: OperationOf<T, typeof TAKE | typeof TAKE_ISOLATED>,
): JobEntry<T> | undefined {
  for (let count = 0; count < RESTORED_MAX; count++) {
    const key = table.next(worker, now, code === TAKE_ISOLATED);
    if (key === undefined) break;
    const job = table.get(key)!;
    const unmoved = restored(job, now);
    if (unmoved === job) return job;
    table.set(unmoved);
  }
  return undefined;
}

function rewindStarts<T>(table: JobTable<T>, now: number): void {
  const starts = recentStarts(table.queue).map((time) => Math.min(time, now));
  table.queue = withLimit(table.queue, table.limit, starts);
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
    case ABANDON:
    case POSTPONE:
    case PROGRESS:
      return table.runningJob(runOfOperation(operation)) !== undefined;
    case SET_RESULT:
      return awaitingJob(table, runOfOperation(operation)) !== undefined;
    case LIMIT:
      return !isSameLimit(table.limit, limitOf(operation));
    case SET_PAUSED:
      return table.isPaused !== operation[1];
    case EXPIRE:
      return table.firstExpiry() <= operation[1];
    case RESCHEDULE:
      return table.get(operation[1])?.timing?.setAt === operation[2];
    case DELETE_FAILED:
      return failedKeys(table, operation[1]).length > 0;
    case RUN_NOW:
    case DELETE:
      return table.has(operation[1]);
    default:
      return true;
  }
}
