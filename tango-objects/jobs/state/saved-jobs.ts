/** Jobs as they are exported and imported: independent of the threads and job numbers of one log. */
import { forReader, toStored } from '../../base/stored-value.ts';
import { type JobEntry, NEW_ISOLATION, stateOf } from './job-entry.ts';
import type { JobLimit } from './job-options.ts';
import type { JobTable } from './job-table.ts';
import type { JobTerms } from './job-terms.ts';
import { isUsed, type JobTotals, recentStarts, withLimit } from './queue-state.ts';

/** A JobSpec whose data is a plain value instead of a Stored value. */
export interface SavedSpec<T> {
  readonly data: T;
  readonly terms: JobTerms;
  readonly dueAt: number;
}

export interface SavedEntry<T> extends SavedSpec<T> {
  readonly key: string;
  readonly plannedAt: number;
  readonly attempt: number;
  readonly error: string | undefined;
  readonly wasReleased: boolean;
  readonly isFailed: boolean;
  readonly isDone: boolean;
  readonly isIsolated: boolean;
  readonly next: SavedSpec<T> | undefined;
  readonly progress: unknown;
  readonly kept: { readonly result: unknown; readonly expiresAt: number } | undefined;
}

export interface SavedQueue extends JobTotals {
  readonly isPaused: boolean;
  readonly limit: JobLimit;
  readonly starts: readonly number[];
}

/** A job, the state of the queue, or the place that the successor of a key has in its group. */
export type SavedJob<T> =
  SavedEntry<T> | { readonly queue: SavedQueue } | { readonly successor: string };

/**
 * Yields the queue's state, and then all jobs. A running job is saved as waiting, and its attempt counts. The
 * order of the jobs is their order in their groups.
 */
export function* savedJobs<T>(table: JobTable<T>): Iterable<SavedJob<T>> {
  const { queue } = table;
  if (isUsed(queue)) {
    const { finished, failed, isPaused, limit } = queue;
    yield { queue: { finished, failed, isPaused, limit, starts: recentStarts(queue) } };
  }
  yield* unfinishedJobs(table);
  for (const state of ['failed', 'done'] as const) {
    for (const job of table.list(state)) yield savedEntry(job);
  }
}

/**
 * Imports an element of savedJobs(). Returns false, and changes nothing, if the key of a job is in use, or if
 * a successor does not exist.
 */
export function putJob<T>(table: JobTable<T>, saved: SavedJob<T>): boolean {
  if ('key' in saved) return putEntry(table, saved);
  if ('queue' in saved) {
    const { starts, ...queue } = saved.queue;
    table.queue = withLimit({ ...table.queue, ...queue }, queue.limit, starts);
    return true;
  }
  const job = table.get(saved.successor);
  if (job?.next === undefined) return false;
  table.set({ ...job, next: { ...job.next, place: table.newNumber() } });
  return true;
}

function* unfinishedJobs<T>(table: JobTable<T>): Iterable<SavedJob<T>> {
  const places: { number: number; key: string; isSuccessor: boolean }[] = [];
  for (const state of ['waiting', 'running'] as const) {
    for (const job of table.list(state)) {
      const { key, number, next } = job;
      if (table.hasGroups) places.push({ number, key, isSuccessor: false });
      else yield savedEntry(job);
      if (next?.place !== undefined) places.push({ number: next.place, key, isSuccessor: true });
    }
  }
  for (const { key, isSuccessor } of places.sort((a, b) => a.number - b.number)) {
    yield isSuccessor ? { successor: key } : savedEntry(table.get(key)!);
  }
}

function savedEntry<T>(job: JobEntry<T>): SavedEntry<T> {
  const { key, terms, dueAt, plannedAt, attempt, error, wasReleased, next, kept } = job;
  return {
    key,
    terms,
    dueAt,
    plannedAt,
    attempt,
    error,
    wasReleased,
    data: forReader(job.data),
    isFailed: stateOf(job) === 'failed',
    isDone: stateOf(job) === 'done',
    isIsolated: job.isolation !== undefined,
    next: next && { data: forReader(next.data), terms: next.terms, dueAt: next.dueAt },
    progress: forReader(job.progress),
    kept: kept && { result: forReader(kept.result), expiresAt: kept.expiresAt },
  };
}

function putEntry<T>(table: JobTable<T>, saved: SavedEntry<T>): boolean {
  const { key, data, terms, dueAt, plannedAt, attempt, error, wasReleased, isDone, kept } = saved;
  if (table.has(key)) return false;
  const job: JobEntry<T> = {
    ...table.create(key, { data: toStored(data), terms, dueAt }),
    ...{ plannedAt, attempt, error, wasReleased },
    isolation: saved.isIsolated ? NEW_ISOLATION : undefined,
    next: saved.next && { ...saved.next, data: toStored(saved.next.data) },
    ...(saved.progress !== undefined && { progress: toStored(saved.progress) }),
    ...(kept && { isDone, kept: { ...kept, result: toStored(kept.result), pending: undefined } }),
  };
  if (!saved.isFailed) table.set(job);
  // A cron job is listed as failed only if it could not be scheduled, which this store tries again.
  else if (terms.cron !== undefined) table.setFailed({ ...job, timing: { setAt: dueAt } });
  else if (terms.keepMs === undefined) table.setFailed(job);
  else table.setFailed({ ...job, kept: job.kept && { ...job.kept, isFailure: true } });
  return true;
}
