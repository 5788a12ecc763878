/**
 * The operations of a TangoJobs, as the log stores them. `now` is the caller's clock. The meaning of a code
 * never changes: new behaviour gets a new code, and the old code is still replayed (format-1-rules.ts).
 */
import { type UnknownFormatError, unknownFormat } from '../../common/unknown-format.ts';
import { OperationTable } from '../../runtime/objects/base/operation-table.ts';
import type { SessionId } from '../../runtime/objects/sessions/own-session.ts';
import { type JobFields, SUBMIT_FIELDS } from './job-options.ts';
import { appendFields } from './job-terms.ts';

// Format 1. Of these codes, only TAKE, DELETE and PAUSE are still written. job-rules.ts applies these
// three.
export const ADD = 0;
export const TAKE = 1;
export const FINISH = 2;
export const FAIL = 3;
export const GIVE_BACK = 4;
export const DELETE = 5;
export const END_WORKER = 6;
export const PAUSE = 7;
// Format 2. REJECT records a failed attempt, RELEASE requeues a job without counting the attempt, and
// LATE_ERROR records an error thrown after finish(). STOP_THREADS and LEAVE release all jobs of other
// threads and of the writing thread, respectively. RECOVER handles the jobs of a dead thread.
export const SUBMIT = 8;
export const TAKE_ISOLATED = 9;
export const COMPLETE = 10;
export const REJECT = 11;
export const RELEASE = 12;
export const LATE_ERROR = 13;
export const FLAG_THREADS = 14;
export const STOP_THREADS = 15;
export const LEAVE = 16;
export const RECOVER = 17;
export const UNFLAG_THREADS = 18;

/** How many jobs of a dead thread are recovered in one change. */
export const RECOVER_BATCH_SIZE = 256;

/** The index of the first job field in a SUBMIT operation. */
export const SUBMIT_FIELDS_START = 4;

/** The maximum length of each operation, including its code. A longer operation is unknown. */
export const OPERATION_LENGTHS: Readonly<Record<Operation<unknown>[0], number>> = {
  [ADD]: 8,
  [TAKE]: 3,
  [FINISH]: 5,
  [FAIL]: 6,
  [GIVE_BACK]: 4,
  [DELETE]: 2,
  [END_WORKER]: 4,
  [PAUSE]: 3,
  [SUBMIT]: SUBMIT_FIELDS_START + SUBMIT_FIELDS.length,
  [TAKE_ISOLATED]: 4,
  [COMPLETE]: 6,
  [REJECT]: 7,
  [RELEASE]: 6,
  [LATE_ERROR]: 6,
  [FLAG_THREADS]: 3,
  [STOP_THREADS]: 3,
  [LEAVE]: 3,
  [RECOVER]: 4,
  [UNFLAG_THREADS]: 3,
};

const OPERATIONS = new OperationTable('jobs', OPERATION_LENGTHS);

/** Bits that record what the log knows about a thread, until the thread's exit is recorded. */
export const ThreadFlag = {
  /** The thread has run several jobs at once, so a crash cannot be attributed to one job. */
  CONCURRENT: 1,
  /** The thread is about to be terminated on purpose, so its exit costs no attempt. */
  TERMINATING: 2,
  /** The thread's jobs were released, and it takes no more jobs. */
  STOPPED: 4,
  /** The thread is exiting with running jobs, so a later shutdown does not refund their attempts. */
  CRASHED: 8,
  /** Like TERMINATING, for a migration. Removed if the migration fails. */
  MIGRATING: 16,
} as const;
export type ThreadFlag = (typeof ThreadFlag)[keyof typeof ThreadFlag];
const ALL_FLAGS = 31;

/** Identifies one attempt. A released attempt keeps its number, so the worker is part of the identity. */
export type Run = readonly [key: string, number, attempt: number, worker: SessionId];

/** Format 1 identifies an attempt without its worker. */
export type Format1Run = readonly [key: string, number, attempt: number];

type Format1Options = readonly [
  priority: number,
  retries: number,
  backoffMs: number,
  everyMs?: number | undefined,
];

/** Adds a job. `fields` has the values of SUBMIT_FIELDS; undefined values at the end may be left out. */
export type Submit<T> = readonly [
  typeof SUBMIT,
  key: string,
  data: T,
  now: number,
  ...fields: unknown[],
];

export type LateError<T> = readonly [
  typeof LATE_ERROR,
  key: string,
  data: T,
  attempt: number,
  dueAt: number,
  error: string,
];

/** A stored operation. Threads are identified by their incarnation numbers. */
export type Operation<T> =
  | readonly [typeof ADD, key: string, data: T, dueAt: number, ...Format1Options]
  | readonly [typeof TAKE, worker: SessionId, now: number]
  | readonly [typeof TAKE_ISOLATED, worker: SessionId, now: number, hasJoined: boolean]
  | readonly [typeof FINISH, ...run: Format1Run, now: number]
  | readonly [typeof FAIL, ...run: Format1Run, now: number, error: string]
  | readonly [typeof GIVE_BACK, ...run: Format1Run]
  | readonly [typeof DELETE, key: string]
  | readonly [typeof END_WORKER, worker: SessionId, now: number, keys: readonly string[]]
  | readonly [typeof PAUSE, firstThread: number, lastThread: number]
  | Submit<T>
  | readonly [typeof COMPLETE | typeof RELEASE, ...run: Run, now: number]
  | readonly [typeof REJECT, ...run: Run, now: number, error: string]
  | LateError<T>
  | readonly [
      typeof FLAG_THREADS | typeof UNFLAG_THREADS,
      threads: readonly number[],
      flag: ThreadFlag,
    ]
  | readonly [typeof STOP_THREADS, threads: readonly number[], now: number]
  | readonly [typeof LEAVE, thread: number, now: number]
  | readonly [typeof RECOVER, thread: number, now: number, keys: readonly string[]];

/**
 * A change to a jobs object, as `tango.changes()` reports it. The first property names the kind of change:
 *
 *  - `add`, `finish`, `fail`, `delete`: the key of the job that was added, finished, failed or deleted.
 *  - `take`: a worker asked for the next job.
 *  - `giveBack`: the keys of jobs whose attempts were interrupted.
 *  - `pause`: a process called `drain()`.
 *  - `stop`: threads that have stopped. Their running jobs are waiting again.
 *  - `threads`: threads whose bookkeeping has changed. No job is affected.
 */
export type JobChange<T = unknown> =
  | { readonly add: string; readonly data: T }
  | { readonly take: true }
  | { readonly finish: string }
  | { readonly fail: string; readonly error: string }
  | { readonly giveBack: readonly string[] }
  | { readonly delete: string }
  | { readonly pause: true }
  /** These threads have stopped, and their running jobs are waiting again. */
  | { readonly stop: readonly number[] }
  /** Bookkeeping about these threads that changes no job. */
  | { readonly threads: readonly number[] };

/** Builds the operation that adds a job. */
export function submitOperation<T>(
  key: string,
  data: T,
  now: number,
  fields: JobFields,
): Submit<T> {
  const operation: [...Submit<T>] = [SUBMIT, key, data, now];
  appendFields(operation, SUBMIT_FIELDS, fields);
  return operation;
}

/** Converts a stored operation to a JobChange. Throws ERR_UNSUPPORTED for an unknown operation. */
export function describeJobs(change: unknown): JobChange {
  checkOperation(change);
  switch (change[0]) {
    case ADD:
    case SUBMIT:
      return { add: change[1], data: change[2] };
    case TAKE:
    case TAKE_ISOLATED:
      return { take: true };
    case FINISH:
    case COMPLETE:
      return { finish: change[1] };
    case FAIL:
    case LATE_ERROR:
      return { fail: change[1], error: change[5] };
    case REJECT:
      return { fail: change[1], error: change[6] };
    case GIVE_BACK:
    case RELEASE:
      return { giveBack: [change[1]] };
    case DELETE:
      return { delete: change[1] };
    case END_WORKER:
    case RECOVER:
      return { giveBack: change[3] };
    case PAUSE:
      return { pause: true };
    case FLAG_THREADS:
    case UNFLAG_THREADS:
      return { threads: change[1] };
    case STOP_THREADS:
      return { stop: change[1] };
    case LEAVE:
      return { stop: [change[1]] };
  }
}

/** Throws ERR_UNSUPPORTED for an unknown operation. The message contains no application data. */
export function checkOperation(operation: unknown): asserts operation is Operation<unknown> {
  OPERATIONS.check(operation);
  const [code, , flags] = operation as Operation<unknown>;
  if (code === FLAG_THREADS || code === UNFLAG_THREADS) checkFlags('operation', flags);
}

/** Throws ERR_UNSUPPORTED unless `flags` is a combination of known thread flags. */
export function checkFlags(what: 'operation' | 'state', flags: unknown): asserts flags is number {
  if (typeof flags === 'number' && (flags & ALL_FLAGS) === flags) return;
  throw unknownData(what, `threadFlags=${typeof flags === 'number' ? flags : typeof flags}`);
}

/** The error for stored data that this version cannot interpret. `which` has the form `name=value`. */
export function unknownData(what: 'operation' | 'state', which: string): UnknownFormatError {
  return unknownFormat(what, `type=jobs, ${which}`);
}
