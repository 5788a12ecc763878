/** Jobs as they are exported and imported: independent of the threads and job numbers of one log. */
import { forReader, toStored } from '../base/stored-value.ts';
import { NEW_ISOLATION } from './job-entry.ts';
import type { JobTable } from './job-table.ts';
import type { JobTerms } from './job-terms.ts';

/** A JobSpec whose data is a plain value instead of a Stored value. */
export interface SavedSpec<T> {
  readonly data: T;
  readonly terms: JobTerms;
  readonly dueAt: number;
}

export interface SavedJob<T> extends SavedSpec<T> {
  readonly key: string;
  readonly plannedAt: number;
  readonly attempt: number;
  readonly error: string | undefined;
  readonly wasReleased: boolean;
  readonly isFailed: boolean;
  readonly isIsolated: boolean;
  readonly next: SavedSpec<T> | undefined;
}

/** Yields all jobs, waiting jobs first. A running job is saved as waiting, and its attempt counts. */
export function* savedJobs<T>(table: JobTable<T>): Iterable<SavedJob<T>> {
  for (const state of ['waiting', 'running', 'failed'] as const) {
    for (const job of table.list(state)) {
      const { key, terms, dueAt, plannedAt, attempt, error, wasReleased } = job;
      const data = forReader(job.data);
      const next = job.next && { ...job.next, data: forReader(job.next.data) };
      const isFailed = state === 'failed';
      const progress = { plannedAt, attempt, error, wasReleased };
      const isIsolated = job.isolation !== undefined;
      yield { key, data, terms, dueAt, ...progress, isFailed, isIsolated, next };
    }
  }
}

/** Adds an imported job. Returns false, and changes nothing, if the key already has a job. */
export function putJob<T>(table: JobTable<T>, saved: SavedJob<T>): boolean {
  const { key, data, terms, dueAt, plannedAt, attempt, error, wasReleased } = saved;
  if (table.has(key)) return false;
  const next = saved.next && { ...saved.next, data: toStored(saved.next.data) };
  const created = table.create(key, { data: toStored(data), terms, dueAt });
  const isolation = saved.isIsolated ? NEW_ISOLATION : undefined;
  const job = { ...created, plannedAt, attempt, error, wasReleased, isolation, next };
  if (saved.isFailed) {
    table.setFailed(job);
    table.limitFailed();
  } else table.set(job);
  return true;
}
