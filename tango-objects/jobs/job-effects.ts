/** Predicts whether an operation would change a JobTable, so that a useless operation is not appended. */
import {
  ABANDON,
  COMPLETE,
  DELETE,
  EXPIRE,
  LIMIT,
  limitOf,
  type Operation,
  POSTPONE,
  PROGRESS,
  REJECT,
  RELEASE,
  RESCHEDULE,
  RUN_NOW,
  SET_PAUSED,
  SET_RESULT,
  TAKE,
  TAKE_ISOLATED,
} from './job-operation.ts';
import { awaitingJob } from './job-results.ts';
import { runOfOperation } from './job-rules.ts';
import type { JobTable } from './job-table.ts';
import { isSameLimit } from './queue-state.ts';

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
    case RUN_NOW:
    case DELETE:
      return table.has(operation[1]);
    default:
      return true;
  }
}
