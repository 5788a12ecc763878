/**
 * The jobs of a JobTable. An entry is replaced, never mutated, because the undo log and checkpoints in
 * progress share it.
 *
 * The vocabulary of jobs/ (docs/reference/jobs.md describes the behaviour):
 *
 *   take      To assign the next due job to a thread, which starts an attempt.
 *   worker    The session id under which a thread took a job. The job belongs to the thread, not the session.
 *   run       One occurrence of a job, with all its attempts. (The type `Run` identifies a single attempt.)
 *   release   To requeue a running job without counting its attempt.
 *   terms     The options that are stored with a job.
 *   timing    What a job records about the clock that set its times. See job-timing.ts.
 *   isolated  Suspected of crashing its thread, and therefore run apart from ordinary jobs.
 *   shared    A shared crash interrupts several jobs, so it is unknown which of them caused it.
 */
import type { SessionId } from '../../../runtime/objects/sessions/own-session.ts';
import type { Stored } from '../../base/stored-value.ts';
import { SortedEntries } from '../../collections/sorted-entries.ts';
import { mapCursor } from '../../collections/versioned-entries.ts';
import { isSameTerms, type JobTerms, termsKey } from './job-terms.ts';

/**
 * The part of a job that `add` provides. As `JobEntry.next` it is a successor: a job that was added while a
 * job with the same key was running, and that waits for that job to end.
 */
export interface JobSpec<T> {
  readonly data: Stored<T>;
  readonly terms: JobTerms;
  readonly dueAt: number;
  /** The job number that is reserved for a successor in a group, which is its place in the group's order. */
  readonly place?: number | undefined;
  /** Undefined for a job that does not depend on the clock, that has ended, or that format 2 has written. */
  readonly timing?: Timing | undefined;
}

export interface Timing {
  /** The time at which `dueAt` was set or, while a repeating job runs, at which its attempt started. */
  readonly setAt: number;
  /** True if a planned run of this schedule has happened. */
  readonly hasRun?: boolean | undefined;
  /** True if runNow() has caused the current run, which the planned run follows. */
  readonly isExtra?: boolean | undefined;
  /** The times that the job had before it was moved for a clock that was set back. */
  readonly original?: Readonly<Record<'dueAt' | 'plannedAt' | 'setAt', number>> | undefined;
}

export type JobState = 'waiting' | 'running' | 'failed' | 'done';

/** The outcome of a job with `keepMs`. */
export interface KeptResult {
  readonly result: Stored<unknown>;
  readonly expiresAt: number;
  /** Set from finish() until the function returns: the number of the finished job, and its thread. */
  readonly pending: { readonly number: number; readonly thread: number } | undefined;
  /** True if the outcome is a failure. The job is then removed at `expiresAt`. */
  readonly isFailure?: boolean | undefined;
}

/** The state of a job that is suspected of crashing its thread, and therefore runs alone if possible. */
export interface Isolation {
  /** How many of the job's isolated attempts ended in a shared crash. */
  readonly sharedCrashes: number;
  /**
   * True if the latest attempt started beside other jobs, because the thread did not become idle. Reset when
   * a shared crash releases the job.
   */
  readonly hasJoined: boolean;
}

export const NEW_ISOLATION: Isolation = { sharedCrashes: 0, hasJoined: false };

export interface JobEntry<T> extends JobSpec<T> {
  readonly key: string;
  /** A sequence number. The jobs of an object are numbered in the order in which they are added. */
  readonly number: number;
  /** The original due time, which retries do not change. Repetitions are scheduled from this time. */
  readonly plannedAt: number;
  /** How many times the job was taken, minus the attempts that were released. */
  readonly attempt: number;
  /** The session of the thread that is running the job, or undefined if the job is not running. */
  readonly worker: SessionId | undefined;
  /** The successor: see JobSpec. */
  readonly next: JobSpec<T> | undefined;
  /** Why the last attempt failed. */
  readonly error: string | undefined;
  /** The job's sequence number among the failed jobs, or undefined if it has not failed permanently. */
  readonly failure: number | undefined;
  /** True if an attempt was released, so the run has begun even if `attempt` is 0. */
  readonly wasReleased: boolean;
  readonly isolation: Isolation | undefined;
  /** What the latest attempt has reported. */
  readonly progress: Stored<unknown> | undefined;
  /** The result of a finished job, or of the previous run of a repeating job. */
  readonly kept: KeptResult | undefined;
  readonly isDone: boolean | undefined;
}

export function stateOf({ worker, failure, isDone }: JobEntry<unknown>): JobState {
  if (worker !== undefined) return 'running';
  if (failure !== undefined) return 'failed';
  return isDone ? 'done' : 'waiting';
}

/** Returns true for a cron job that is listed as failed because its next run could not be computed. */
export function isUnscheduled({ failure, timing }: JobEntry<unknown>): boolean {
  return failure !== undefined && timing !== undefined;
}

/** Returns true if an attempt of the job's current run has started. */
export function hasBegun({ attempt, wasReleased }: JobEntry<unknown>): boolean {
  return attempt > 0 || wasReleased;
}

/** Returns true if a waiting job is due at its planned time, rather than for a retry or an extra run. */
export function awaitsPlannedRun(job: JobEntry<unknown>): boolean {
  return !hasBegun(job) && job.dueAt === job.plannedAt && !job.timing?.isExtra;
}

/**
 * Returns the entry of a job that has never been taken. It has every field, because a spread that adds a
 * field is many times slower than a spread that replaces a field.
 */
export function newJob<T>(
  key: string,
  number: number,
  { data, terms, dueAt, timing }: JobSpec<T>,
): JobEntry<T> {
  return {
    key,
    number,
    data,
    terms,
    dueAt,
    plannedAt: dueAt,
    attempt: 0,
    worker: undefined,
    next: undefined,
    error: undefined,
    failure: undefined,
    wasReleased: false,
    isolation: undefined,
    timing,
    progress: undefined,
    kept: undefined,
    isDone: undefined,
  };
}

/**
 * The maximum number of distinct terms that get an index. Jobs with other terms are stored as objects. See
 * JobEntries for the promise about memory, and `tangolog bench expiry`, row "memory" of jobs.
 */
const TERMS_MAX = 4096;
/** From this job number on, the packed number would not be a safe integer. */
const NUMBER_MAX = 2 ** 53 / TERMS_MAX;
/** The `version` of a row whose value is a JobEntry object. */
const UNPACKED = -1;

/** The value of a packed job with a group or a timing. These vary widely, so the indexed terms omit them. */
class AnnotatedData {
  readonly data: unknown;
  readonly group: string | undefined;
  readonly timing: Timing | undefined;

  constructor({ data, terms, timing }: JobSpec<unknown>) {
    this.data = data;
    this.group = terms.group;
    this.timing = timing;
  }
}

/**
 * Jobs by key. There may be millions of jobs that have never been taken, so they are not stored as JobEntry
 * objects: docs/reference/jobs.md promises about the size of a map entry. Each is packed into a row of
 * SortedEntries, whose three columns are named for their use in maps:
 *
 *                  value       version                                   deadline
 *    never taken   data        number * TERMS_MAX + index of its terms   dueAt
 *    any other     the entry   UNPACKED                                  unused
 */
export class JobEntries<T> {
  readonly #rows = new SortedEntries<string, unknown>();
  /** The terms by index. Append-only, since a checkpoint may still read older rows. Not replicated state. */
  readonly #terms: JobTerms[] = [];
  /** Maps each termsKey() to an index in #terms. */
  readonly #indexes = new Map<string, number>();

  get size(): number {
    return this.#rows.size;
  }

  get(key: string): JobEntry<T> | undefined {
    const rows = this.#rows;
    const version = rows.version(key);
    if (version === undefined) return undefined;
    const dueAt = version === UNPACKED ? 0 : rows.deadline(key);
    return this.#entryOf(key, rows.get(key), version, dueAt);
  }

  /** Returns the sequence number of a job. The key must have a job. */
  numberOf(key: string): number {
    const version = this.#rows.version(key)!;
    return version === UNPACKED ? this.get(key)!.number : Math.floor(version / TERMS_MAX);
  }

  set(job: JobEntry<T>): void {
    const isNew =
      job.attempt === 0 &&
      !job.wasReleased &&
      Object.is(job.plannedAt, job.dueAt) &&
      (job.worker ?? job.next ?? job.error ?? job.failure ?? job.isolation ?? job.kept) ===
        undefined &&
      job.progress === undefined;
    const { group } = job.terms;
    const terms = group === undefined ? job.terms : { ...job.terms, group: undefined };
    const index = isNew && job.number < NUMBER_MAX ? this.#indexOf(terms) : undefined;
    const value = (group ?? job.timing) === undefined ? job.data : new AnnotatedData(job);
    if (index === undefined) this.#rows.set(job.key, job, UNPACKED);
    else this.#rows.set(job.key, value, job.number * TERMS_MAX + index, job.dueAt);
  }

  delete(key: string): void {
    this.#rows.delete(key);
  }

  /** Returns a snapshot of the jobs in key order, in O(1). Later changes do not affect it. */
  frozen(): Iterable<JobEntry<T>> {
    return mapCursor(this.#rows.cursor(), (row) =>
      this.#entryOf(row.key, row.value, row.version, row.deadline),
    );
  }

  #entryOf(key: string, value: unknown, version: number, dueAt: number): JobEntry<T> {
    if (version === UNPACKED) return value as JobEntry<T>;
    const terms = this.#terms[version % TERMS_MAX];
    const number = Math.floor(version / TERMS_MAX);
    if (!(value instanceof AnnotatedData)) {
      return newJob(key, number, { data: value, terms, dueAt } as JobSpec<T>);
    }
    const { data, group, timing } = value;
    const spec = { data, terms: group === undefined ? terms : { ...terms, group }, dueAt, timing };
    return newJob(key, number, spec as JobSpec<T>);
  }

  /** Returns the index of these terms, adding them if they are new, or undefined if they get no index. */
  #indexOf(terms: JobTerms): number | undefined {
    const all = this.#terms;
    const name = termsKey(terms);
    if (!this.#indexes.has(name) && all.length < TERMS_MAX)
      this.#indexes.set(name, all.push(terms) - 1);
    const index = this.#indexes.get(name);
    return index !== undefined && isSameTerms(all[index], terms) ? index : undefined;
  }
}

/**
 * Returns when a result may be removed. A pending result does not expire, because result() may be waiting for
 * it. Its time is still finite, so that the queue's sweeper stays registered.
 */
export function removalTimeOf({ expiresAt, pending }: KeptResult): number {
  return pending === undefined ? expiresAt : Number.MAX_SAFE_INTEGER;
}
