/** A job as a JobTable keeps it. Entries are replaced, never changed: trials and checkpoints share them. */
import type { SessionId } from '../../runtime/objects/sessions/own-session.ts';
import type { Kept } from '../kept-value.ts';
import type { JobTerms } from './job-operation.ts';

/** What was added under the key of a job that runs, and waits for its end. */
export interface Next<T> {
  readonly data: Kept<T>;
  readonly terms: JobTerms;
  readonly dueAt: number;
}

export interface JobEntry<T> extends Next<T> {
  readonly key: string;
  /** The jobs of the object are numbered as they are added. */
  readonly number: number;
  /** When it was to run, however often it is tried again: the times of a job that repeats count from here. */
  readonly plannedAt: number;
  /** How often a thread has taken it. */
  readonly attempt: number;
  /** The thread that runs it; undefined: none. */
  readonly worker: SessionId | undefined;
  readonly next: Next<T> | undefined;
  /** Why the last attempt has failed. */
  readonly error: string | undefined;
  /** Its place among the failed jobs; undefined: it is none. */
  readonly failure: number | undefined;
}

/** Most jobs have the terms of the one before, and share them. */
let lastTerms: JobTerms | undefined;

/** A job that was never taken. There may be millions, so what they have in common takes no memory. */
export class NewJob<T> implements JobEntry<T> {
  declare readonly key: string;
  declare readonly number: number;
  declare readonly data: Kept<T>;
  declare readonly terms: JobTerms;
  declare readonly dueAt: number;
  declare readonly worker: undefined;
  declare readonly next: undefined;
  declare readonly error: undefined;
  declare readonly failure: undefined;

  constructor(key: string, number: number, { data, terms, dueAt }: Next<T>) {
    if (lastTerms === undefined || !isSame(lastTerms, terms)) lastTerms = terms;
    this.key = key;
    this.number = number;
    this.data = data;
    this.terms = lastTerms;
    this.dueAt = dueAt;
  }

  get plannedAt(): number {
    return this.dueAt;
  }

  get attempt(): number {
    return 0;
  }
}

/** A copy of `job` with these changes. */
export function changed<T>(job: JobEntry<T>, changes: Partial<JobEntry<T>>): JobEntry<T> {
  const { key, number, data, terms, dueAt, plannedAt, attempt, worker, next, error, failure } = job;
  const all = { key, number, data, terms, dueAt, plannedAt, attempt, worker, next, error, failure };
  Object.assign(all, changes);
  const isNew =
    all.attempt === 0 &&
    all.plannedAt === all.dueAt &&
    (all.worker ?? all.next ?? all.error ?? all.failure) === undefined;
  return isNew ? new NewJob(key, number, all) : all;
}

/** 0 and -0 differ: every thread has to write the same checkpoint. */
function isSame(one: JobTerms, other: JobTerms): boolean {
  return (
    Object.is(one.priority, other.priority) &&
    Object.is(one.retries, other.retries) &&
    Object.is(one.backoffMs, other.backoffMs) &&
    one.everyMs === other.everyMs
  );
}
