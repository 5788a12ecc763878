/**
 * The indexes of a JobTable's waiting jobs. A job that its group holds back is in a queue of its own, which
 * a take never reads, so a take costs O(log n) however many groups there are. The indexes depend only on
 * the entries, so they are neither saved nor undone separately.
 */
import { hasBegun, type JobEntries, type JobEntry, stateOf } from './job-entry.ts';
import { JobQueue, type Queued } from './job-queue.ts';
import { repeats } from './job-terms.ts';

export class WaitingJobs<T> {
  readonly #jobs: JobEntries<T>;
  readonly #numberOf = (key: string): number => this.#jobs.numberOf(key);
  /** A job that may be taken is in one of three queues: see #queueOf(). */
  readonly #scheduled = new JobQueue(this.#numberOf);
  readonly #immediate = new JobQueue(this.#numberOf);
  readonly #isolated = new JobQueue(this.#numberOf);
  readonly #blocked = new JobQueue(this.#numberOf);
  /** The waiting and running jobs of each group that has any. */
  readonly #groups = new Map<string, JobGroup>();

  constructor(jobs: JobEntries<T>) {
    this.#jobs = jobs;
  }

  get size(): number {
    return this.#scheduled.size + this.#immediate.size + this.#isolated.size + this.#blocked.size;
  }

  get hasGroups(): boolean {
    return this.#groups.size > 0;
  }

  get hasIsolated(): boolean {
    return this.#isolated.size > 0;
  }

  /** Lists the jobs in queue order (see JobQueue), with the isolated jobs that may be taken first. */
  *list(group?: string): Iterable<JobEntry<T>> {
    if (group !== undefined) return yield* this.#listGroup(this.#groups.get(group));
    yield* this.#entries(this.#isolated);
    const ready = merge(this.#entries(this.#immediate), this.#entries(this.#scheduled));
    yield* merge(ready, this.#entries(this.#blocked));
  }

  /** Returns the earliest `dueAt` of any waiting job, or Infinity. */
  firstDue(): number {
    const queues = [this.#scheduled, this.#immediate, this.#isolated, this.#blocked];
    return Math.min(...queues.map((queue) => queue.firstDue()));
  }

  /** Returns the earliest time at which next() finds a job. */
  dueAt(isIsolated: boolean): number {
    if (isIsolated) return this.#isolated.firstDue();
    return this.#immediate.size > 0 ? Number.NEGATIVE_INFINITY : this.#scheduled.firstDue();
  }

  /** Returns the key of the next isolated or ordinary job that is due. */
  next(now: number, isIsolated: boolean): string | undefined {
    if (isIsolated) return this.#isolated.next(now);
    const immediate = this.#immediate.next(Number.POSITIVE_INFINITY);
    const scheduled = this.#scheduled.next(now);
    if (immediate === undefined || scheduled === undefined) return immediate ?? scheduled;
    return precedes(this.#jobs.get(immediate)!, this.#jobs.get(scheduled)!) ? immediate : scheduled;
  }

  /** Removes a job in any state from the indexes. Call BEFORE its entry changes. */
  delete(job: JobEntry<T>): void {
    const name = groupOf(job);
    if (name === undefined) {
      if (stateOf(job) === 'waiting') this.#queueOf(job).delete(job);
      return;
    }
    const group = this.#groups.get(name)!;
    group.delete(job);
    if (group.offered.includes(job.key)) {
      this.#queueOf(job).delete(job);
      group.offered = group.offered.filter((key) => key !== job.key);
    } else if (job.worker === undefined) this.#blocked.delete(job);
    this.#offerCandidates(group);
    if (group.size === 0) this.#groups.delete(name);
  }

  /** Adds a job in any state to the indexes. Call AFTER its entry is stored. */
  add(job: JobEntry<T>): void {
    const name = groupOf(job);
    if (name === undefined) {
      if (stateOf(job) === 'waiting') this.#queueOf(job).add(job);
      return;
    }
    const group = this.#groups.get(name) ?? new JobGroup(this.#numberOf);
    this.#groups.set(name, group);
    group.add(job);
    if (job.worker === undefined) this.#blocked.add(job);
    this.#offerCandidates(group);
  }

  #listGroup(group: JobGroup | undefined): JobEntry<T>[] {
    if (group === undefined) return [];
    const rank = (job: JobEntry<T>): number =>
      job.isolation !== undefined && group.offered.includes(job.key) ? 0 : 1;
    return Array.from(group.keys(), (key) => this.#jobs.get(key)!)
      .filter((job) => job.worker === undefined)
      .sort((job, other) => rank(job) - rank(other) || (precedes(job, other) ? -1 : 1));
  }

  /** Unblocks the candidates of a group, and blocks the jobs that are no longer candidates. */
  #offerCandidates(group: JobGroup): void {
    const former = new Set(group.offered);
    group.offered = group.candidates();
    for (const key of group.offered) {
      if (former.delete(key)) continue;
      const job = this.#jobs.get(key)!;
      this.#blocked.delete(job);
      this.#queueOf(job).add(job);
    }
    for (const key of former) {
      const job = this.#jobs.get(key)!;
      this.#queueOf(job).delete(job);
      this.#blocked.add(job);
    }
  }

  /**
   * Returns the queue of a job that may be taken. A job that was added without a delay waits for its first
   * attempt in `#immediate`, where it is always due, so a clock that is set back cannot stall it.
   */
  #queueOf({ isolation, attempt, terms }: JobEntry<T>): JobQueue {
    if (isolation !== undefined) return this.#isolated;
    return attempt === 0 && terms.isImmediate ? this.#immediate : this.#scheduled;
  }

  *#entries(queue: JobQueue): Generator<JobEntry<T>, undefined> {
    for (const key of queue.keys()) yield this.#jobs.get(key)!;
  }
}

/** Returns the group in which the job has a place. Failed and finished jobs have none. */
function groupOf(job: JobEntry<unknown>): string | undefined {
  return job.failure === undefined && !job.isDone ? job.terms.group : undefined;
}

/** Returns true if `job` sorts before `other` in a JobQueue. */
function precedes<T>(job: JobEntry<T>, other: JobEntry<T>): boolean {
  const order = other.terms.priority - job.terms.priority || job.dueAt - other.dueAt;
  return (order || job.number - other.number) < 0;
}

/** Merges two sorted sequences lazily. */
function* merge<T>(
  jobs: Iterable<JobEntry<T>>,
  others: Generator<JobEntry<T>, undefined>,
): Iterable<JobEntry<T>> {
  let other = others.next().value;
  for (const job of jobs) {
    for (; other !== undefined && precedes(other, job); other = others.next().value) yield other;
    yield job;
  }
  if (other !== undefined) yield other;
  yield* others;
}

/** The ranks of the jobs in a group, as priorities of a JobQueue. Equal ranks are in job number order. */
const RUNNING = { priority: 2 };
const BEGUN = { priority: 1 };
const ORDERED = { priority: 0 };

/**
 * The waiting and running jobs of one group. Finding the group's next job costs O(log n) for each different
 * priority among its repeating jobs.
 */
class JobGroup {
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

  *keys(): Iterable<string> {
    for (const queue of [this.#ranked, this.#repeating, this.#repeatingIsolated])
      yield* queue?.keys() ?? [];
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
