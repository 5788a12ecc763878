/** Jobs as a JobTable keeps them. Entries are replaced, never changed: trials and checkpoints share them. */
import type { SessionId } from '../../runtime/objects/sessions/own-session.ts';
import type { Kept } from '../base/stored-value.ts';
import { compareKeys } from '../collections/key-order.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import { allOf } from '../map/versioned-entries.ts';
import { isSameTerms, type JobTerms, termsKey } from './job-terms.ts';

/** What `add` provides. As `JobEntry.next`: a successor, which waits until the job before it has ended. */
export interface Next<T> {
  readonly data: Kept<T>;
  readonly terms: JobTerms;
  readonly dueAt: number;
}

/** The state of a job that is suspected of crashing its thread, and runs alone if it can. */
export interface Isolation {
  /** How many of its isolated attempts ended in a crash while other jobs ran in the thread. */
  readonly sharedCrashes: number;
  /** Its latest attempt started beside other jobs, because the thread did not become idle. */
  readonly hasJoined: boolean;
}

export const NEW_ISOLATION: Isolation = { sharedCrashes: 0, hasJoined: false };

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
  /** An attempt was interrupted and not counted, so the run has begun even if `attempt` is 0. */
  readonly wasReleased: boolean;
  readonly isolation: Isolation | undefined;
}

/** A job that was never taken. */
export function newJob<T>(
  key: string,
  number: number,
  { data, terms, dueAt }: Next<T>,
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
  };
}

const WIDTH = 64;
/** How many different terms have an index. Jobs with further ones are kept whole. */
const TERMS_MAX = 4096;
const NUMBER_MAX = 2 ** 53 / TERMS_MAX;
const WHOLE = -1;

/**
 * Jobs by key. There may be millions that were never taken, so these are rows of a tree, not objects:
 *
 *                 value       version                                   deadline
 *   never taken   data        number * TERMS_MAX + index of its terms   dueAt
 *   any other     the entry   WHOLE
 */
export class JobEntries<T> {
  readonly #rows = new SortedEntries<string, unknown>(compareKeys, WIDTH);
  /** Only added to, since a checkpoint may still read older rows. No part of the state. */
  readonly #terms: JobTerms[] = [];
  readonly #indexes = new Map<string, number>();
  #lastIndex = 0;
  /** The entry that was last read or set. Each step of a job reads its entry several times. */
  #recent: JobEntry<T> | undefined;

  get size(): number {
    return this.#rows.size;
  }

  get(key: string): JobEntry<T> | undefined {
    if (this.#recent?.key === key) return this.#recent;
    const rows = this.#rows;
    const version = rows.version(key);
    if (version === undefined) return undefined;
    const dueAt = version === WHOLE ? 0 : rows.deadline(key);
    this.#recent = this.#entryOf(key, rows.get(key), version, dueAt);
    return this.#recent;
  }

  /** The key has a job. */
  numberOf(key: string): number {
    const version = this.#rows.version(key)!;
    return version === WHOLE ? this.get(key)!.number : Math.floor(version / TERMS_MAX);
  }

  set(job: JobEntry<T>): void {
    this.#recent = job;
    const isNew =
      job.attempt === 0 &&
      !job.wasReleased &&
      Object.is(job.plannedAt, job.dueAt) &&
      (job.worker ?? job.next ?? job.error ?? job.failure ?? job.isolation) === undefined;
    const index = isNew && job.number < NUMBER_MAX ? this.#indexOf(job.terms) : undefined;
    if (index === undefined) this.#rows.set(job.key, job, WHOLE);
    else this.#rows.set(job.key, job.data, job.number * TERMS_MAX + index, job.dueAt);
  }

  delete(key: string): void {
    this.#recent = undefined;
    this.#rows.delete(key);
  }

  /** In the order of their keys, as they are now, whatever is changed later. O(1). */
  frozen(): Iterable<JobEntry<T>> {
    return allOf(this.#rows.cursor(), (row) =>
      this.#entryOf(row.key, row.value, row.version, row.deadline),
    );
  }

  #entryOf(key: string, value: unknown, version: number, dueAt: number): JobEntry<T> {
    if (version === WHOLE) return value as JobEntry<T>;
    const terms = this.#terms[version % TERMS_MAX];
    return newJob(key, Math.floor(version / TERMS_MAX), { data: value as Kept<T>, terms, dueAt });
  }

  #indexOf(terms: JobTerms): number | undefined {
    const all = this.#terms;
    if (all.length > 0 && isSameTerms(all[this.#lastIndex], terms)) return this.#lastIndex;
    const name = termsKey(terms);
    if (!this.#indexes.has(name) && all.length < TERMS_MAX)
      this.#indexes.set(name, all.push(terms) - 1);
    this.#lastIndex = this.#indexes.get(name) ?? 0;
    return isSameTerms(all[this.#lastIndex], terms) ? this.#lastIndex : undefined;
  }
}
