/** Notifies the parts of this thread that an applied operation may concern. */
import {
  ABANDON,
  COMPLETE,
  DELETE,
  EXPIRE,
  FLAG_THREADS,
  LEAVE,
  type Operation,
  POSTPONE,
  RECOVER,
  REJECT,
  readOperation,
  STOP_THREADS,
  TAKE,
  TAKE_ISOLATED,
} from './job-operation.ts';
import { type JobResult, runOfOperation } from './job-rules.ts';
import type { JobSweeper } from './job-sweeper.ts';
import type { ResultWaiters } from './result-waiters.ts';
import type { RunningJobs } from './running-jobs.ts';

export interface JobObservers<T> {
  readonly running: RunningJobs<T>;
  readonly results: ResultWaiters<T>;
  readonly sweeper: JobSweeper<T>;
  /** Makes the sessions report the death of a thread that has jobs or flags here. */
  readonly watchThreads: () => void;
}

/** Call from apply(), AFTER the table has changed, and not for a speculative change. */
export function notifyObservers<T>(
  { running, results, sweeper, watchThreads }: JobObservers<T>,
  stored: Operation<T>,
  result: JobResult<T>,
): void {
  const operation = readOperation<T>(stored);
  const [code, subject] = operation;
  switch (code) {
    case COMPLETE:
    case ABANDON:
    case POSTPONE:
      if (result) running.ended(runOfOperation(operation), code);
      sweeper.watch();
      break;
    case REJECT:
      sweeper.watch();
      break;
    case DELETE:
      running.checkSoon([subject]);
      break;
    case RECOVER:
      running.checkSoon(operation[3]);
      sweeper.watch();
      results.check();
      break;
    case STOP_THREADS:
      running.checkSoon();
      watchThreads();
      results.check();
      break;
    case LEAVE:
    case EXPIRE:
      results.check();
      break;
    case TAKE:
    case TAKE_ISOLATED:
    case FLAG_THREADS:
      watchThreads();
  }
  if (typeof subject === 'string') results.check(subject);
}
