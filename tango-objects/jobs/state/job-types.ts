/** The options and results of the methods of TangoJobs. The options of `add` are in job-options.ts. */

/** The schedule of a repeating job. A job has only the properties that apply to it. */
export interface JobSchedule {
  /** The interval of a job that was added with `everyMs`, in milliseconds. */
  readonly everyMs?: number;
  /** The expression of a job that was added with `cron`. */
  readonly cron?: string;
  /** The time zone of `cron`, which is `'UTC'` if the option was omitted. */
  readonly timeZone?: string;
}

/** A job, as {@link TangoJobs.list} returns it. */
export interface JobInfo<T> extends JobSchedule {
  /** The job's key. */
  readonly key: string;
  /** The group that was passed to `add`. The property exists only if the job has a group. */
  readonly group?: string;
  /** The data that was passed to `add`. */
  readonly data: T;
  /** The number of attempts that have started and count against `retries`. See {@link Job.attempt}. */
  readonly attempt: number;
  /** The time at which the job is or was due, comparable with `Date.now()`. */
  readonly dueAt: number;
  /**
   * Why the last attempt failed: the error and its causes, in at most 4,000 characters. Undefined if there
   * is no error. A job that follows a permanently failed run under the same key, such as the next run of a
   * repeating job, inherits the error.
   */
  readonly error: string | undefined;
  /**
   * The stack traces of `error` and its causes, in at most 3,000 characters. The property exists only if the
   * failed attempt was the last attempt of its run, and the thrown value had a stack.
   */
  readonly stack?: string;
}

/** The result of {@link TangoJobs.stats}. */
export interface JobStats {
  /** The number of waiting jobs, including jobs that are not due yet. */
  readonly waiting: number;
  /** The number of running jobs, in all threads and processes. */
  readonly running: number;
  /** The number of permanently failed jobs that are retained. See {@link TangoJobs.list}. */
  readonly failed: number;
  /** The time since the earliest due time of any waiting job, in milliseconds, or 0 if no job is due. */
  readonly lateMs: number;
}

/** The options of {@link TangoJobs.work}. */
export interface WorkOptions {
  /**
   * The number of jobs that this call runs at once, from 1 to 10,000.
   * @default `1`
   */
  readonly concurrency?: number | undefined;
  /**
   * Aborting this signal stops the call from taking more jobs. Running jobs continue. If a job's function
   * throws the signal's reason, or an error caused by it, the job is requeued and the attempt is not counted.
   */
  readonly signal?: AbortSignal | undefined;
}

/** The options of {@link TangoJobs.list}. */
export interface JobListOptions {
  /**
   * Lists only the jobs of this group, to which `offset` and `limit` then apply. For waiting jobs, this sorts
   * the group's jobs. For the other states, it reads the jobs of all groups.
   * @default All jobs, with or without a group. `undefined` is rejected.
   */
  readonly group?: string;
  /**
   * The number of jobs to skip at the start of the list. Skipping takes time for each job, but does not copy
   * its data. It is a non-negative integer or, as from the query of a URL, a string of digits or `null`.
   * @default `0`
   */
  readonly offset?: number | string | null | undefined;
  /**
   * The maximum number of jobs to return, after `offset`: a non-negative integer, or `Infinity`.
   * @default No limit.
   */
  readonly limit?: number | undefined;
}

/** The options of {@link TangoJobs.deleteFailed}. `undefined` is rejected, because it would delete more. */
export interface DeleteFailedOptions {
  /**
   * Deletes only the jobs of this group.
   * @default All failed jobs, with or without a group.
   */
  readonly group?: string;
  /**
   * The maximum number of jobs to delete, oldest first: a non-negative integer, or `Infinity`.
   * @default No limit.
   */
  readonly limit?: number;
}

/** A job with its state and data, as {@link TangoJobs.get} returns it. */
export interface JobDetails<T = unknown> extends JobStatus {
  /** The data that was passed to `add`. It is frozen or, if it cannot be frozen, a copy. */
  readonly data: T;
}

/** The state of one job. See {@link JobDetails}. */
export interface JobStatus extends JobSchedule {
  /** `'failed'` means failed permanently. Only a job with `keepMs` is ever `'done'`. */
  readonly state: 'waiting' | 'running' | 'failed' | 'done';
  /** The group that was passed to `add`. The property exists only if the job has a group. */
  readonly group?: string;
  /** The number of attempts that have started and count against `retries`. See {@link Job.attempt}. */
  readonly attempt: number;
  /** The time at which the job is or was due, comparable with `Date.now()`. */
  readonly dueAt: number;
  /** The latest value that the job passed to {@link Job.progress}, or undefined. */
  readonly progress: unknown;
  /** What the job's function returned, while `keepMs` retains it. Otherwise undefined. */
  readonly result: unknown;
  /** Why the last attempt failed, or undefined. See {@link JobInfo.error}. */
  readonly error: string | undefined;
  /** Where `error` was thrown, if the failure was permanent. See {@link JobInfo.stack}. */
  readonly stack?: string;
}
