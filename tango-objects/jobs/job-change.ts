/** The changes of a jobs object, as change feeds report them. */
import { splitError } from './state/job-failure.ts';
import {
  ABANDON,
  ADD,
  COMPLETE,
  DELETE,
  DELETE_FAILED,
  DRAIN,
  END_WORKER,
  EXPIRE,
  FAIL,
  FINISH,
  FLAG_THREADS,
  GIVE_BACK,
  LATE_ERROR,
  LEAVE,
  LIMIT,
  limitOf,
  MOVE_START,
  POSTPONE,
  PROGRESS,
  RECOVER,
  REJECT,
  RELEASE,
  RESCHEDULE,
  REWIND_STARTS,
  RUN_NOW,
  readOperation,
  SET_PAUSED,
  SET_RESULT,
  STOP_THREADS,
  SUBMIT,
  TAKE,
  TAKE_ISOLATED,
  UNFLAG_THREADS,
} from './state/job-operation.ts';
import type { JobLimit } from './state/job-options.ts';

/**
 * A change to a jobs object, as `tango.changes()` reports it. An operation that reached the log is reported
 * even if it had no effect there. The first property names the kind of change:
 *
 *  - `add`, `finish`, `fail`, `delete`: the key of the job that was added, was finished, had a failed
 *    attempt, or was deleted. `fail` also reports an error that was thrown after `job.finish()`.
 *  - `deleteFailed`: the keys of failed jobs that were deleted.
 *  - `postpone`, `progress`, `runNow`: the key of the job for which `retryIn`, `progress` or `runNow` was
 *    called.
 *  - `result`: the key of a job whose function returned after `job.finish()`.
 *  - `reschedule`: the key of a job that got a new due time, because the clock was set back or its cron
 *    schedule was resumed.
 *  - `limit`, `paused`: the queue got new limits, or was paused or resumed.
 *  - `expire`: finished and failed jobs whose `keepMs` had passed at this time were removed.
 *  - `take`: a thread asked for the next job.
 *  - `giveBack`: the keys of jobs whose attempts were interrupted by an orderly stop or a crash.
 *  - `pause`: a process called `drain()`.
 *  - `stop`: threads that have stopped. Their running jobs are waiting again.
 *  - `threads`: threads whose bookkeeping has changed. No job is affected.
 */
export type JobChange<T = unknown> =
  | { readonly add: string; readonly data: T }
  | { readonly take: true }
  /** `value` is the result of a job with `keepMs`. */
  | { readonly finish: string; readonly value?: unknown }
  | { readonly fail: string; readonly error: string }
  | { readonly giveBack: readonly string[] }
  | { readonly delete: string }
  | { readonly deleteFailed: readonly string[] }
  | { readonly postpone: string; readonly delayMs: number }
  | { readonly progress: string; readonly value: unknown }
  | { readonly result: string; readonly value: unknown }
  | { readonly runNow: string }
  | { readonly reschedule: string }
  | { readonly limit: JobLimit }
  | { readonly paused: boolean }
  | { readonly expire: number }
  | { readonly pause: true }
  /** These threads have stopped, and their running jobs are waiting again. */
  | { readonly stop: readonly number[] }
  /** Bookkeeping about these threads that changes no job. */
  | { readonly threads: readonly number[] };

/** Converts a stored operation to a JobChange. Throws ERR_UNSUPPORTED for an unknown operation. */
export function describeJobs(stored: unknown): JobChange {
  const change = readOperation(stored);
  switch (change[0]) {
    case ADD:
    case SUBMIT:
      return { add: change[1], data: change[2] };
    case TAKE:
    case TAKE_ISOLATED:
      return { take: true };
    case FINISH:
      return { finish: change[1] };
    case COMPLETE:
      return change[7] === undefined
        ? { finish: change[1] }
        : { finish: change[1], value: change[7] };
    case POSTPONE:
      return { postpone: change[1], delayMs: change[6] };
    case PROGRESS:
      return { progress: change[1], value: change[5] };
    case SET_RESULT:
      return { result: change[1], value: change[5] };
    case RUN_NOW:
      return { runNow: change[1] };
    case RESCHEDULE:
      return { reschedule: change[1] };
    case REWIND_STARTS:
      return { threads: [] };
    case LIMIT:
      return { limit: limitOf(change) };
    case SET_PAUSED:
      return { paused: change[1] };
    case EXPIRE:
      return { expire: change[1] };
    case FAIL:
    case LATE_ERROR:
      return { fail: change[1], error: splitError(change[5]).error };
    case REJECT:
    case ABANDON:
      return { fail: change[1], error: splitError(change[6]).error };
    case GIVE_BACK:
    case RELEASE:
      return { giveBack: [change[1]] };
    case DELETE:
      return { delete: change[1] };
    case DELETE_FAILED:
      return { deleteFailed: change[1] };
    case END_WORKER:
    case RECOVER:
      return { giveBack: change[3] };
    case DRAIN:
      return { pause: true };
    case FLAG_THREADS:
    case UNFLAG_THREADS:
      return { threads: change[1] };
    case MOVE_START:
      return { threads: [change[1]] };
    case STOP_THREADS:
      return { stop: change[1] };
    case LEAVE:
      return { stop: [change[1]] };
  }
}
