/**
 * The waiting and running jobs of one group. Finding the group's next job costs O(log n) for each different
 * priority among its repeating jobs.
 */
import { hasBegun, type JobEntry } from './job-entry.ts';
import { JobQueue, type Queued } from './job-queue.ts';
import { repeats } from './job-terms.ts';

/** The ranks of the jobs in a group, as priorities of a JobQueue. Equal ranks are in job number order. */
const RUNNING = { priority: 2 };
const BEGUN = { priority: 1 };
const ORDERED = { priority: 0 };

export class JobGroup {
  /** The keys of the jobs that a take can find. WaitingJobs sets it to the result of candidates(). */
  offered: readonly string[] = [];
  readonly #numberOf: (key: string) => number;
  /** All jobs except the repeating jobs that are between two runs. */
  readonly #ranked: JobQueue;
  /** The ordinary and the isolated repeating jobs that are between two runs. Created on first use. */
  #repeating: JobQueue | undefined;
  #repeatingIsolated: JobQueue | undefined;

  constructor(numberOf: (key: string) => number) {
    this.#numberOf = numberOf;
    this.#ranked = new JobQueue(numberOf);
  }

  get size(): number {
    return this.#ranked.size + (this.#repeating?.size ?? 0) + (this.#repeatingIsolated?.size ?? 0);
  }

  add(job: JobEntry<unknown>): void {
    if (isBetweenRuns(job)) this.#repeatingQueueOf(job).add(job);
    else this.#ranked.add(rankedOf(job));
  }

  delete(job: JobEntry<unknown>): void {
    if (isBetweenRuns(job)) this.#repeatingQueueOf(job).delete(job);
    else this.#ranked.delete(rankedOf(job));
  }

  /**
   * Returns the keys of the jobs that may be the group's next job, depending on the time: none while a job
   * runs, else the job that has begun, else the oldest one-off job and the foremost repeating jobs.
   */
  candidates(): string[] {
    const rank = this.#ranked.topPriority;
    if (rank === RUNNING.priority) return [];
    const keys = rank === undefined ? [] : [this.#ranked.next(Number.POSITIVE_INFINITY)!];
    if (rank === BEGUN.priority) return keys;
    this.#repeating?.addContenders(keys);
    this.#repeatingIsolated?.addContenders(keys);
    return keys;
  }

  #repeatingQueueOf({ isolation }: JobEntry<unknown>): JobQueue {
    if (isolation === undefined) return (this.#repeating ??= new JobQueue(this.#numberOf));
    return (this.#repeatingIsolated ??= new JobQueue(this.#numberOf));
  }
}

function isBetweenRuns(job: JobEntry<unknown>): boolean {
  return job.worker === undefined && !hasBegun(job) && repeats(job.terms);
}

function rankOf(job: JobEntry<unknown>): Queued['terms'] {
  if (job.worker !== undefined) return RUNNING;
  return hasBegun(job) ? BEGUN : ORDERED;
}

function rankedOf(job: JobEntry<unknown>): Queued {
  return { key: job.key, number: job.number, dueAt: job.number, terms: rankOf(job) };
}
