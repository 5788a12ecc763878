/**
 * The operations of a TangoJobs, as the log stores them. `now` is the `Date.now()` of the thread that wrote
 * the operation. The meaning of a code never changes: new behaviour gets a new code, and the old code is
 * still replayed (format-1-rules.ts).
 *
 * In jobs/, "format 1" means the encoding of jobs in stores that are labelled format 1. See
 * docs/reference/format.md.
 */
import { type UnknownFormatError, unknownFormat } from '../../../common/unknown-format.ts';
import { OperationTable } from '../../../runtime/objects/base/operation-table.ts';
import type { SessionId } from '../../../runtime/objects/sessions/own-session.ts';
import { nextOccurrence } from './job-cron.ts';
import { type JobFields, type JobLimit, SUBMIT_FIELDS } from './job-options.ts';
import { appendFields } from './job-terms.ts';

/** The type name of the objects that accept these operations. */
export const JOBS_TYPE = 'jobs';

// Format 1. Only TAKE, DELETE and DRAIN are still written, and job-rules.ts applies them.
export const ADD = 0;
export const TAKE = 1;
export const FINISH = 2;
export const FAIL = 3;
export const GIVE_BACK = 4;
export const DELETE = 5;
export const END_WORKER = 6;
/** Written by drain(): the threads in a range of incarnations, which is one process, take no more jobs. */
export const DRAIN = 7;

// Format 2. Its other codes are in REPLACED_CODES.
/** Like TAKE, which takes the next due ordinary job, but for an isolated job. */
export const TAKE_ISOLATED = 9;
/** Requeues a job without counting its attempt. */
export const RELEASE = 12;
/** Sets a ThreadFlag. */
export const FLAG_THREADS = 14;
/** Releases the jobs of these threads and flags the threads as STOPPED, unless they are flagged CRASHED. */
export const STOP_THREADS = 15;
/** Releases the jobs of the writing thread, which is closing the log, and removes its flags. */
export const LEAVE = 16;
/** Removes a ThreadFlag. */
export const UNFLAG_THREADS = 18;
/** Sets the progress of a running job. */
export const PROGRESS = 21;
/** Replaces the limits of the queue. */
export const LIMIT = 23;
/** Pauses or resumes the whole queue. */
export const SET_PAUSED = 24;
/** Supplies the result of a job that was finished before its function returned. */
export const SET_RESULT = 26;

// Format 3. Its other codes are in REPLACED_CODES.
/** Moves the time at which an attempt counts against the rate limit. See start-permit.ts. */
export const MOVE_START = 27;
/** Adds a job. For a cron job, `delayMs` is the time until the first occurrence. */
export const SUBMIT = 28;
/** Finishes a job. */
export const COMPLETE = 29;
/** Requeues a running job for a later time without counting its attempt. */
export const POSTPONE = 33;
/** Makes a waiting or failed job due. */
export const RUN_NOW = 34;
/** Moves a waiting job for a clock that was set back, or resumes a cron job that could not be scheduled. */
export const RESCHEDULE = 35;
/** Moves the starts that count against the rate limit back to `now`, if they are later. */
export const REWIND_STARTS = 36;

// Format 5.
/** Records a failed attempt. */
export const REJECT = 37;
/** Retries, releases or fails the jobs of a dead thread. */
export const RECOVER = 38;
/** Fails a running job permanently, whatever retries it has left. */
export const ABANDON = 39;
/** Records an error that was thrown after finish(). */
export const LATE_ERROR = 40;
/** Removes up to EXPIRE_BATCH_SIZE outcomes whose `keepMs` has passed, with their finished or failed jobs. */
export const EXPIRE = 41;
/** Removes the jobs with these keys, if they have failed. */
export const DELETE_FAILED = 42;

/** The rules that distinguish an operation from the operation that has replaced it. */
export interface OperationRules {
  /** Whether it gives a job a timing: see job-timing.ts. */
  readonly isTimed: boolean;
  /** Whether it calls JobTable.limitFailed(). An EXPIRE then removes no other failed job. */
  readonly limitsFailed: boolean;
}

const FORMAT_2: OperationRules = { isTimed: false, limitsFailed: true };
const FORMAT_3: OperationRules = { isTimed: true, limitsFailed: true };
const CURRENT: OperationRules = { isTimed: true, limitsFailed: false };

/** The codes that are no longer written, each with its replacement, which has the same fields. */
const REPLACED_CODES: Readonly<
  Record<number, readonly [code: Operation<unknown>[0], rules: OperationRules] | undefined>
> = {
  8: [SUBMIT, FORMAT_2],
  10: [COMPLETE, FORMAT_2],
  11: [REJECT, FORMAT_2],
  13: [LATE_ERROR, FORMAT_2],
  17: [RECOVER, FORMAT_2],
  19: [ABANDON, FORMAT_2],
  20: [POSTPONE, FORMAT_2],
  22: [RUN_NOW, FORMAT_2],
  25: [EXPIRE, FORMAT_2],
  30: [REJECT, FORMAT_3],
  31: [RECOVER, FORMAT_3],
  32: [ABANDON, FORMAT_3],
};

/** Part of the stored format: every thread that plays an EXPIRE must remove the same results. */
export const EXPIRE_BATCH_SIZE = 1024;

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
  [DRAIN]: 3,
  [SUBMIT]: SUBMIT_FIELDS_START + SUBMIT_FIELDS.length,
  [TAKE_ISOLATED]: 4,
  [COMPLETE]: 9,
  [REJECT]: 9,
  [RELEASE]: 6,
  [LATE_ERROR]: 6,
  [FLAG_THREADS]: 3,
  [STOP_THREADS]: 3,
  [LEAVE]: 3,
  [RECOVER]: 5,
  [UNFLAG_THREADS]: 3,
  [ABANDON]: 8,
  [POSTPONE]: 7,
  [PROGRESS]: 6,
  [RUN_NOW]: 3,
  [LIMIT]: 4,
  [SET_PAUSED]: 2,
  [EXPIRE]: 2,
  [SET_RESULT]: 6,
  [MOVE_START]: 5,
  [RESCHEDULE]: 5,
  [REWIND_STARTS]: 2,
  [DELETE_FAILED]: 2,
};

const OPERATIONS = new OperationTable('jobs', {
  ...OPERATION_LENGTHS,
  ...Object.fromEntries(
    Object.entries(REPLACED_CODES).map(([old, current]) => [old, OPERATION_LENGTHS[current![0]]]),
  ),
});

/** Bits that record what the log knows about a thread, until the thread's exit is recorded. */
export const ThreadFlag = {
  /** The thread has run several jobs at once, or died with other threads, so its crash counts as shared. */
  CONCURRENT: 1,
  /** drain() timed out while the thread was running jobs, so their attempts are not counted if it exits. */
  TERMINATING: 2,
  /** The thread's jobs were released, and it takes no more jobs. */
  STOPPED: 4,
  /** The thread is exiting with running jobs. Their attempts count even if an orderly stop follows. */
  CRASHED: 8,
  /** Like TERMINATING, for a migration. Removed if the migration fails. */
  MIGRATING: 16,
} as const;
export type ThreadFlag = (typeof ThreadFlag)[keyof typeof ThreadFlag];
const ALL_FLAGS = 31;

/**
 * Identifies one attempt at a job. `number` is the job's sequence number. After a release, the next attempt
 * has the same `attempt` again, so `worker` is needed to distinguish attempts of different threads.
 */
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

/** The next run of a cron job, or the reason why the writing thread could not compute it. */
export type NextAt = number | string | undefined;

/**
 * What the writing thread decides when an attempt ends: the next occurrence of a cron job, and the random
 * number from 0 to 1 for a job with `jitter`. See job-endings.ts.
 */
export type Decisions = readonly [nextAt?: NextAt, random?: number | undefined];

export type Complete = readonly [
  typeof COMPLETE,
  ...run: Run,
  now: number,
  nextAt?: NextAt,
  result?: unknown,
  isResultPending?: boolean | undefined,
];

/** Without `from`, the attempt does not count yet. Without `to`, it will not start, and stops counting. */
export type MoveStart = readonly [
  typeof MOVE_START,
  thread: number,
  now: number,
  from: number | undefined,
  to?: number | undefined,
];

export type Recover = readonly [
  typeof RECOVER,
  thread: number,
  now: number,
  keys: readonly string[],
  decisions?: readonly Decisions[],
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
  | readonly [typeof DELETE_FAILED, keys: readonly string[]]
  | readonly [typeof END_WORKER, worker: SessionId, now: number, keys: readonly string[]]
  | readonly [typeof DRAIN, firstThread: number, lastThread: number]
  | Submit<T>
  | Complete
  | readonly [typeof RELEASE, ...run: Run, now: number]
  | readonly [typeof REJECT, ...run: Run, now: number, error: string, ...Decisions]
  | readonly [typeof ABANDON, ...run: Run, now: number, error: string, nextAt?: NextAt]
  | readonly [typeof POSTPONE, ...run: Run, now: number, delayMs: number]
  | readonly [typeof PROGRESS, ...run: Run, progress: unknown]
  | readonly [typeof SET_RESULT, ...run: Run, result: unknown]
  | readonly [typeof RUN_NOW, key: string, now: number]
  | readonly [
      typeof LIMIT,
      concurrency: number | undefined,
      max: number | undefined,
      perMs: number | undefined,
    ]
  | readonly [typeof SET_PAUSED, isPaused: boolean]
  | readonly [typeof EXPIRE, now: number]
  | readonly [
      typeof RESCHEDULE,
      key: string,
      setAt: number,
      now: number,
      nextAt: number | undefined,
    ]
  | readonly [typeof REWIND_STARTS, now: number]
  | LateError<T>
  | MoveStart
  | readonly [
      typeof FLAG_THREADS | typeof UNFLAG_THREADS,
      threads: readonly number[],
      flag: ThreadFlag,
    ]
  | readonly [typeof STOP_THREADS, threads: readonly number[], now: number]
  | readonly [typeof LEAVE, thread: number, now: number]
  | Recover;

export type OperationOf<T, Code> = Extract<Operation<T>, { readonly 0: Code }>;

/** Builds the operation that adds a job. */
export function submitOperation<T>(
  key: string,
  data: T,
  now: number,
  fields: JobFields,
): Submit<T> {
  const operation: [...Submit<T>] = [SUBMIT, key, data, now];
  const { cron, timeZone } = fields;
  const logged =
    cron === undefined ? fields : { ...fields, delayMs: nextOccurrence(cron, timeZone, now) - now };
  appendFields(operation, SUBMIT_FIELDS, logged);
  return operation;
}

export function limitOf(operation: OperationOf<unknown, typeof LIMIT>): JobLimit {
  return { concurrency: operation[1], max: operation[2], perMs: operation[3] };
}

/** Builds the operation that sets limits. Call checkLimit() first. */
export function limitOperation({ concurrency, max, perMs }: JobLimit): Operation<never> {
  return [LIMIT, concurrency, max, perMs];
}

/**
 * Returns a stored operation or, if its code is in REPLACED_CODES, a copy with the current code. Throws
 * ERR_UNSUPPORTED for an unknown operation. The message contains no application data.
 */
export function readOperation<T>(stored: unknown): Operation<T> {
  OPERATIONS.check(stored);
  const operation = stored as Operation<T>;
  const [code, , flags] = operation;
  if (code === FLAG_THREADS || code === UNFLAG_THREADS) checkFlags('operation', flags);
  const current = REPLACED_CODES[code];
  return current === undefined ? operation : ([current[0], ...operation.slice(1)] as never);
}

export function rulesOf([code]: Operation<unknown>): OperationRules {
  return REPLACED_CODES[code]?.[1] ?? CURRENT;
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

/** The conflict key of operations that name no job, such as a take. */
export const TAKE_CONFLICT_KEY = 'taking';
/** The conflict key of EXPIRE, which may remove any finished or failed job. */
export const EXPIRY_CONFLICT_KEY = 'expiry';

/** Returns the conflict key of a job, which never equals one of the keys above. */
export function conflictKeyOfJob(key: string): string {
  return `job ${key}`;
}

/** Returns the conflict keys of an operation. An empty list conflicts with the whole object. */
export function conflictKeysOf(operation: Operation<unknown>): string[] {
  if (operation[0] === LEAVE) return [];
  if (operation[0] === EXPIRE) return [EXPIRY_CONFLICT_KEY];
  if (operation[0] === DELETE_FAILED) return operation[1].map(conflictKeyOfJob);
  if (operation[0] === RECOVER) return [TAKE_CONFLICT_KEY, ...operation[3].map(conflictKeyOfJob)];
  return [typeof operation[1] === 'string' ? conflictKeyOfJob(operation[1]) : TAKE_CONFLICT_KEY];
}
