/** A JobTable that tests drive directly, in the role of the log and of one working thread. */
import { firstSessionOf } from '../../../runtime/objects/sessions/own-session.ts';
import { decodeValue, encodeValue } from '../../../runtime/objects/values/value-codec.ts';
import { jobLines } from '../job-lines.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { type Operation, submitOperation, TAKE } from '../state/job-operation.ts';
import { checkJob, type JobOptions } from '../state/job-options.ts';
import { applyOperation } from '../state/job-rules.ts';
import { JobTable } from '../state/job-table.ts';
import { putJob, type SavedJob, savedJobs } from '../state/saved-jobs.ts';
import { completeOperation } from '../worker/job-endings.ts';
import { movingOperations } from '../worker/job-rescheduler.ts';

export const THREAD = 1;
export const WORKER = firstSessionOf(THREAD);

export class Jobs extends JobTable<number> {
  apply(operation: Operation<number>): unknown {
    return applyOperation(this, operation);
  }

  add(key: string, now: number, options: JobOptions = {}): void {
    this.apply(submitOperation(key, 0, now, checkJob({ key, ...options })));
  }

  take(now: number): JobEntry<number> {
    return this.apply([TAKE, WORKER, now]) as JobEntry<number>;
  }

  /** Takes and finishes jobs until none is due, and returns their keys. */
  runAll(now: number): string[] {
    const keys: string[] = [];
    for (let job = this.take(now); job !== undefined; job = this.take(now)) {
      keys.push(job.key);
      this.apply(completeOperation(job, now));
    }
    return keys;
  }

  /** Does what a worker does when its clock shows `now`. */
  repair(now: number): void {
    for (const operation of [...movingOperations(this, now)]) this.apply(operation);
  }

  restored(): Jobs {
    const copy = new Jobs();
    for (const state of this.states()) copy.restore(decodeValue(encodeValue(state, 'a state')));
    return copy;
  }

  lines(): Record<string, unknown>[] {
    return [...(jobLines.lines({ saved: () => savedJobs(this) } as never) as Iterable<never>)];
  }

  imported(): Jobs {
    const copy = new Jobs();
    const jobs = { put: (saved: SavedJob<number>) => putJob(copy, saved) };
    const importer = jobLines.createImporter(jobs as never, undefined as never);
    for (const line of this.lines()) importer.importLine(line, 0);
    return copy;
  }
}
