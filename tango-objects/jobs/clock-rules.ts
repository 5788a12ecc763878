/** Applies the operations of job-rescheduler.ts, and undoes their moves at a take. See job-timing.ts. */
import { isUnscheduled, type JobEntry } from './job-entry.ts';
import { type OperationOf, type RESCHEDULE, type TAKE, TAKE_ISOLATED } from './job-operation.ts';
import { followingJob } from './job-schedule.ts';
import type { JobTable } from './job-table.ts';
import { movedBack, restored } from './job-timing.ts';
import { recentStarts, withLimit } from './queue-state.ts';

/** A take gives up after it has restored the times of this many jobs. The thread then takes again. */
const RESTORED_MAX = 256;

export function reschedule<T>(
  table: JobTable<T>,
  [, key, setAt, now, nextAt]: OperationOf<T, typeof RESCHEDULE>,
): void {
  const job = table.get(key);
  if (job?.timing?.setAt !== setAt || job.worker !== undefined) return;
  if (!isUnscheduled(job)) return table.set(movedBack(job, now, nextAt));
  const next = followingJob(job, now, nextAt);
  if (next !== undefined) table.set({ ...table.create(key, next), kept: job.kept });
}

/** Returns the job that a take assigns. First restores the moved jobs that it finds, which may not be due. */
export function jobToTake<T>(
  table: JobTable<T>,
  [code, worker, now]: OperationOf<T, typeof TAKE | typeof TAKE_ISOLATED>,
): JobEntry<T> | undefined {
  for (let count = 0; count < RESTORED_MAX; count++) {
    const key = table.next(worker, now, code === TAKE_ISOLATED);
    if (key === undefined) break;
    const job = table.get(key)!;
    const unmoved = restored(job, now);
    if (unmoved === job) return job;
    table.set(unmoved);
  }
  return undefined;
}

export function rewindStarts<T>(table: JobTable<T>, now: number): void {
  const starts = recentStarts(table.queue).map((time) => Math.min(time, now));
  table.queue = withLimit(table.queue, table.limit, starts);
}
