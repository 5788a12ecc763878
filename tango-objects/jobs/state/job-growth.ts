/**
 * How the operations of a TangoJobs change the size of its state. Only an add, a progress report and a large
 * result or error can hit the data limit, because a job must always be able to end (see shortened()).
 */

import { TangoError } from '../../../common/tango-error.ts';
import {
  ALWAYS_ALLOWED,
  elementSize,
  encodedSize,
  overwriteGrowth,
} from '../../../runtime/objects/base/state-growth.ts';
import { isDataLimit } from '../../../runtime/objects/records/change-errors.ts';
import { contentOf } from '../../base/stored-value.ts';
import { type JobEntry, newJob } from './job-entry.ts';
import { splitError } from './job-failure.ts';
import {
  ABANDON,
  ADD,
  COMPLETE,
  DELETE,
  DELETE_FAILED,
  EXPIRE,
  LATE_ERROR,
  type Operation,
  PROGRESS,
  REJECT,
  readOperation,
  rulesOf,
  SET_RESULT,
  SUBMIT,
  type Submit,
} from './job-operation.ts';
import { awaitingJob, endsWithOutcome, entryAfter, expiredJobs } from './job-results.ts';
import { failedKeys, runOfOperation } from './job-rules.ts';
import { submittedJob, withSuccessor } from './job-schedule.ts';
import { encodeJob } from './job-state.ts';
import type { JobTable } from './job-table.ts';

/**
 * Estimates how many bytes `operation` adds to the encoded state. The result is negative if the operation
 * frees space, or if it is exempt from the data limit (ALWAYS_ALLOWED).
 */
export function jobsGrowth<T>(table: JobTable<T>, stored: Operation<T>): number {
  const operation = readOperation<T>(stored);
  switch (operation[0]) {
    case SUBMIT:
      return submitGrowth(table, operation);
    case ADD: {
      // ADD is the format 1 operation. Estimate its growth as for a SUBMIT at `dueAt` with a delay of 0.
      const [, key, data, dueAt, ...options] = operation;
      return submitGrowth(table, [SUBMIT, key, data, dueAt, 0, ...options]);
    }
    case DELETE: {
      const job = table.get(operation[1]);
      return job === undefined ? ALWAYS_ALLOWED : -jobSize(job);
    }
    case DELETE_FAILED: {
      const keys = failedKeys(table, operation[1]);
      return keys.reduce((sum, key) => sum - jobSize(table.get(key)!), 0) || ALWAYS_ALLOWED;
    }
    case COMPLETE: {
      const job = table.runningJob(runOfOperation(operation));
      if (job === undefined) return ALWAYS_ALLOWED;
      const after = entryAfter(job, operation, (key, spec) => newJob(key, job.number, spec));
      const remaining = after === undefined ? 0 : jobSize(after);
      return endingGrowth(operation, remaining - jobSize(job));
    }
    case SET_RESULT:
      if (awaitingJob(table, runOfOperation(operation)) === undefined) return ALWAYS_ALLOWED;
      return endingGrowth(operation, overwriteGrowth(undefined, outcomeOf(operation)));
    case REJECT:
    case ABANDON: {
      const job = table.runningJob(runOfOperation(operation));
      if (job === undefined) return ALWAYS_ALLOWED;
      return endingGrowth(operation, overwriteGrowth(job.error, outcomeOf(operation)));
    }
    case LATE_ERROR: {
      const [, key, data, , , error] = operation;
      const job = table.get(key);
      return endingGrowth(operation, overwriteGrowth(job?.error, job ? error : [key, data, error]));
    }
    case PROGRESS: {
      const job = table.runningJob(runOfOperation(operation));
      if (job === undefined) return ALWAYS_ALLOWED;
      return overwriteGrowth(contentOf(job.progress), operation[5]);
    }
    case EXPIRE: {
      let freed = 0;
      for (const job of expiredJobs(table, operation[1])) {
        const isRemoved = endsWithOutcome(job, rulesOf(stored));
        freed += jobSize(job) - (isRemoved ? 0 : jobSize({ ...job, kept: undefined }));
      }
      return Math.min(-freed, ALWAYS_ALLOWED);
    }
    default:
      return ALWAYS_ALLOWED;
  }
}

function endingGrowth<T>(operation: Operation<T>, bytes: number): number {
  return bytes > 0 && hasLargeOutcome(operation) ? bytes : Math.min(bytes, ALWAYS_ALLOWED);
}

function submitGrowth<T>(table: JobTable<T>, operation: Submit<T>): number {
  const [, key, data] = operation;
  const job = table.get(key);
  if (job === undefined)
    return jobSize(newJob(key, table.size, submittedJob(operation, undefined)));
  if (job.isDone) {
    return jobSize(newJob(key, job.number, submittedJob(operation, undefined))) - jobSize(job);
  }
  // If the job is running and has no successor yet, the new job is stored beside it as its successor.
  if (job.worker !== undefined && job.next === undefined) {
    return jobSize(withSuccessor(job, submittedJob(operation, job))) - jobSize(job);
  }
  // Otherwise the new data replaces the data of the successor, or of the job if it has no successor.
  return overwriteGrowth(contentOf((job.next ?? job).data), data);
}

function jobSize<T>(job: JobEntry<T>): number {
  return elementSize(encodeJob(job));
}

/**
 * The largest outcome that is always accepted: characters of an error, or bytes of a result
 * (docs/reference/jobs.md).
 */
const SMALL_OUTCOME_MAX = 100;

/** Returns the result or the error that the operation stores, or undefined. */
export function outcomeOf(operation: Operation<unknown>): unknown {
  switch (operation[0]) {
    case COMPLETE:
      return operation[7];
    case REJECT:
    case ABANDON:
      return operation[6];
    case SET_RESULT:
    case LATE_ERROR:
      return operation[5];
    default:
      return undefined;
  }
}

/** Returns true if the data limit may reject the operation because of its result or error. */
function hasLargeOutcome(operation: Operation<unknown>): boolean {
  const outcome = outcomeOf(operation);
  if (outcome === undefined) return false;
  const size = hasResult(operation) ? encodedSize(outcome) : (outcome as string).length;
  return size > SMALL_OUTCOME_MAX;
}

/**
 * How an attempt ends at the data limit. Results and errors count as data, but a job must always be able to
 * end, or a backlog that fills the log could never be cleared. Small outcomes are therefore always accepted.
 * If a larger outcome is rejected, an error loses its stack and is then shortened, and a result fails its
 * job. If the log or the disk lacks space for another reason, a result waits for it, like any other change.
 *
 * Returns the operation to write in place of an operation that failed with `error`. Rethrows the error unless
 * a large outcome did not fit. For a result at the data limit, throws the kind of error that an unstorable
 * value causes.
 */
export function shortened<T>(operation: Operation<T>, error: unknown): Operation<T> {
  const code = error instanceof TangoError && error.code;
  const isFull = code === 'ERR_LOG_FULL' || code === 'ERR_DISK_FULL';
  if (!isFull && code !== 'ERR_ENTRY_TOO_LARGE') throw error;
  if (!hasLargeOutcome(operation)) throw error;
  if (hasResult(operation)) {
    throw isDataLimit(error) ? new Error('the data limit is reached', { cause: error }) : error;
  }
  const { error: whole, stack } = splitError(outcomeOf(operation) as string);
  // A change that is too large even without the stack may be so because of the job's data.
  if (!isFull && stack === undefined && operation[0] === LATE_ERROR) throw error;
  const text = stack === undefined ? `${whole.slice(0, SMALL_OUTCOME_MAX - 1)}…` : whole;
  const short: [...Operation<T>] = [...operation];
  short[operation[0] === LATE_ERROR ? 5 : 6] = text;
  return short;
}

function hasResult([code]: Operation<unknown>): boolean {
  return code === COMPLETE || code === SET_RESULT;
}
