/**
 * How an attempt ends at the data limit. Results and errors count as data, but a job must always be able to
 * end, or a backlog that fills the log could never be cleared. Small outcomes are therefore always accepted
 * (job-growth.ts). If a larger outcome is rejected, an error is shortened, and a result fails its job.
 * If the log or the disk lacks space for another reason, a result waits for it, like any other change.
 */
import { encodedSize } from '../../runtime/objects/base/state-growth.ts';
import { isDataLimit } from '../../runtime/objects/records/change-errors.ts';
import {
  ABANDON,
  COMPLETE,
  LATE_ERROR,
  type Operation,
  REJECT,
  SET_RESULT,
} from './job-operation.ts';
import { codeOf } from './job-retries.ts';

/** The largest outcome that is always accepted: characters of an error, or bytes of a result. */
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
export function hasLargeOutcome(operation: Operation<unknown>): boolean {
  const outcome = outcomeOf(operation);
  if (outcome === undefined) return false;
  const size = hasResult(operation) ? encodedSize(outcome) : (outcome as string).length;
  return size > SMALL_OUTCOME_MAX;
}

/**
 * Returns the operation to write in place of an operation that failed with `error`. Rethrows the error unless
 * a large outcome did not fit. For a result at the data limit, throws the kind of error that an unstorable
 * value causes.
 */
export function shortened<T>(operation: Operation<T>, error: unknown): Operation<T> {
  const isFull = codeOf(error) === 'ERR_LOG_FULL' || codeOf(error) === 'ERR_DISK_FULL';
  if (!isFull || !hasLargeOutcome(operation)) throw error;
  if (hasResult(operation)) {
    throw isDataLimit(error) ? new Error('the data limit is reached', { cause: error }) : error;
  }
  const text = `${(outcomeOf(operation) as string).slice(0, SMALL_OUTCOME_MAX - 1)}…`;
  const short: [...Operation<T>] = [...operation];
  short[operation[0] === LATE_ERROR ? 5 : 6] = text;
  return short;
}

function hasResult([code]: Operation<unknown>): boolean {
  return code === COMPLETE || code === SET_RESULT;
}
