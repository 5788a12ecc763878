/**
 * The state of a TangoJobs: its jobs, indexed by state, and what is known about the threads that run them.
 * The transitions are in job-rules.ts. Starting a speculative change or a checkpoint costs O(1).
 *
 * A `thread` is identified by its incarnation. A `worker` is the session under which a thread runs a job.
 * An isolated job is suspected of crashing its thread, and runs apart from other jobs (see thread-slots.ts).
 */
import { nestable, type Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { incarnationOf, type SessionId } from '../../runtime/objects/sessions/own-session.ts';
import { isSameProcess } from '../../shared-memory/process-table.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import { mapCursor } from '../map/versioned-entries.ts';
import { JobEntries, type JobEntry, type JobSpec, newJob } from './job-entry.ts';
import { type Run, ThreadFlag } from './job-operation.ts';
import { JobQueue } from './job-queue.ts';
import { decodeState, encodeStates } from './job-state.ts';

/** How many failed jobs are retained. */
const FAILED_MAX = 1000;
/** How many drained processes are remembered. Beyond that, the oldest is forgotten and may take jobs. */
const PAUSES_MAX = 256;
/**
 * The maximum number of flagged threads. Beyond it, the oldest are forgotten. A limit is needed because a
 * dead thread's flags are removed only while some thread has the object open.
 */
const FLAGGED_MAX = 4096;

export type JobState = 'waiting' | 'running' | 'failed';

export class JobTable<T> {
  readonly #jobs = new JobEntries<T>();
  /** A waiting job is in one of three queues: see #queueOf(). */
  readonly #scheduled = this.#newQueue();
  readonly #immediate = this.#newQueue();
  readonly #isolated = this.#newQueue();
  /** The keys of running jobs, by worker. */
  readonly #running = new Map<SessionId, Set<string>>();
  /** The thread of each isolated job that is running. */
  readonly #runningIsolated = new Map<string, number>();
  /** The keys of failed jobs, by JobEntry.failure. */
  readonly #failed = new SortedEntries<number, string>();
  /** The last sequence numbers given to an added job and to a failed job. */
  #added = 0;
  #failures = 0;
  /** For each drained process, the range of its threads, which take no more jobs. Maps first to last. */
  #paused: ReadonlyMap<number, number> = new Map();
  /** The ThreadFlag bits of each thread. Like #paused, it is replaced on change, so it is cheap to save. */
  #flags: ReadonlyMap<number, number> = new Map();
  /** The undo log: the entry that each speculative change has replaced. Undefined outside tryOut(). */
  #undoLog: { readonly key: string; readonly before: JobEntry<T> | undefined }[] | undefined;

  get size(): number {
    return this.#jobs.size;
  }

  get waiting(): number {
    return this.#scheduled.size + this.#immediate.size + this.#isolated.size;
  }

  get running(): number {
    return [...this.#running.values()].reduce((sum, { size }) => sum + size, 0);
  }

  get failed(): number {
    return this.#failed.size;
  }

  get(key: string): JobEntry<T> | undefined {
    return this.#jobs.get(key);
  }

  has(key: string): boolean {
    return this.#jobs.get(key) !== undefined;
  }

  /** Lists the jobs in a state. Waiting jobs are in queue order (see JobQueue), with isolated jobs first. */
  *list(state: JobState): Iterable<JobEntry<T>> {
    if (state === 'waiting') {
      yield* this.#entries(this.#isolated.keys());
      yield* merge(this.#entries(this.#immediate.keys()), this.#entries(this.#scheduled.keys()));
    } else if (state === 'running') {
      for (const worker of this.workers()) {
        yield* this.#entries([...this.#running.get(worker)!].sort());
      }
    } else yield* this.#entries(mapCursor(this.#failed.cursor(), ({ value }) => value));
  }

  /** Returns the earliest `dueAt` of a waiting job, or Infinity if no job is waiting. */
  firstDue(): number {
    const queues = [this.#scheduled, this.#immediate, this.#isolated];
    return Math.min(...queues.map((queue) => queue.firstDue()));
  }

  /**
   * Returns the earliest time at which next() finds a job for the thread: -Infinity if a job is due
   * regardless of the clock, and Infinity if there is no job that the thread may take.
   */
  dueAt(thread: number, isIsolated: boolean): number {
    if (!this.#mayTake(thread, isIsolated)) return Number.POSITIVE_INFINITY;
    if (isIsolated) return this.#isolated.firstDue();
    return this.#immediate.size > 0 ? Number.NEGATIVE_INFINITY : this.#scheduled.firstDue();
  }

  /** Returns the key of the isolated or ordinary job that the worker would take now. */
  next(worker: SessionId, now: number, isIsolated: boolean): string | undefined {
    if (!this.#mayTake(incarnationOf(worker), isIsolated)) return undefined;
    if (isIsolated) return this.#isolated.next(now);
    const immediate = this.#immediate.next(Number.POSITIVE_INFINITY);
    const scheduled = this.#scheduled.next(now);
    if (immediate === undefined || scheduled === undefined) return immediate ?? scheduled;
    return precedes(this.get(immediate)!, this.get(scheduled)!) ? immediate : scheduled;
  }

  /** Returns the job if this attempt is still running. */
  runningJob([key, number, attempt, worker]: Run): JobEntry<T> | undefined {
    const job = this.#jobs.get(key);
    const isRunning = job?.worker === worker && job.number === number && job.attempt === attempt;
    return isRunning ? job : undefined;
  }

  /** Whether a thread in the inclusive range is running a job. */
  hasWorkers(first: number, last: number): boolean {
    return this.workers()
      .map(incarnationOf)
      .some((thread) => thread >= first && thread <= last);
  }

  /** The sessions under which jobs are running. A thread may have several. */
  workers(): SessionId[] {
    return [...this.#running.keys()].sort((a, b) => a - b);
  }

  /** The sorted keys of the jobs that the thread is running. */
  keysOf(thread: number): string[] {
    const own = this.workers().filter((worker) => incarnationOf(worker) === thread);
    return own.flatMap((worker) => [...this.#running.get(worker)!]).sort();
  }

  runsIsolated(thread: number): boolean {
    return [...this.#runningIsolated.values()].includes(thread);
  }

  /** Stops the threads from `first` to `last`, inclusive, from taking jobs. */
  pause(first: number, last: number): void {
    const others = [...this.#paused].filter(([start]) => start !== first);
    this.#paused = new Map([...others, [first, last] as const].slice(-PAUSES_MAX));
  }

  flaggedThreads(): Iterable<number> {
    return this.#flags.keys();
  }

  hasFlag(thread: number, flag: ThreadFlag): boolean {
    return ((this.#flags.get(thread) ?? 0) & flag) !== 0;
  }

  addFlag(threads: readonly number[], flag: ThreadFlag): void {
    const flags = new Map(this.#flags);
    for (const thread of threads) flags.set(thread, (flags.get(thread) ?? 0) | flag);
    this.#flags = new Map([...flags].slice(-FLAGGED_MAX));
  }

  /** Removes the flags in `mask` from the thread, by default all flags. */
  clearFlags(thread: number, mask = ~0): void {
    if (!this.#flags.has(thread)) return;
    const flags = new Map(this.#flags);
    const rest = flags.get(thread)! & ~mask;
    if (rest === 0) flags.delete(thread);
    else flags.set(thread, rest);
    this.#flags = flags;
  }

  /** Allocates the next sequence number and returns a new job. Call set() to put the job in the table. */
  create(key: string, spec: JobSpec<T>): JobEntry<T> {
    return newJob(key, ++this.#added, spec);
  }

  /** Adds the job, or replaces the job with its key. */
  set(job: JobEntry<T>): void {
    this.#replace(job.key, this.#jobs.get(job.key), job);
  }

  /** Stores the job as the most recently failed job. */
  setFailed(job: JobEntry<T>): void {
    this.set({ ...job, worker: undefined, failure: ++this.#failures });
  }

  /** Call after setFailed(): removes the oldest failed jobs if there are too many. */
  limitFailed(): void {
    // Loop, because earlier versions did not apply the limit when they imported jobs.
    while (this.#failed.size > FAILED_MAX) {
      const [oldest] = this.list('failed');
      this.delete(oldest.key);
    }
  }

  /** Returns whether the key had a job. */
  delete(key: string): boolean {
    const job = this.#jobs.get(key);
    if (job !== undefined) this.#replace(key, job, undefined);
    return job !== undefined;
  }

  /** Makes the following changes speculative. The returned function undoes them. */
  tryOut(): Undo {
    const outerUndoLog = this.#undoLog;
    const replaced = (this.#undoLog ??= []);
    const { length } = replaced;
    const added = this.#added;
    const failures = this.#failures;
    const paused = this.#paused;
    const flags = this.#flags;
    return nestable(() => {
      this.#undoLog = undefined;
      while (replaced.length > length) {
        const { key, before } = replaced.pop()!;
        this.#replace(key, this.#jobs.get(key), before);
      }
      this.#undoLog = outerUndoLog;
      this.#added = added;
      this.#failures = failures;
      this.#paused = paused;
      this.#flags = flags;
    });
  }

  /** The elements of a checkpoint of the current state. Later changes do not affect them. */
  states(): Iterable<unknown> {
    const counters = { added: this.#added, failures: this.#failures, paused: this.#paused };
    return encodeStates(counters, this.#flags, this.#jobs.frozen());
  }

  /** Restores one element of states(). Throws ERR_UNSUPPORTED for an unknown element. */
  restore(element: unknown): void {
    const state = decodeState<T>(element);
    if ('job' in state) this.set(state.job);
    else if ('flags' in state) this.#flags = state.flags;
    else {
      this.#added = state.added;
      this.#failures = state.failures;
      this.#paused = state.paused;
    }
  }

  #newQueue(): JobQueue {
    return new JobQueue((key) => this.#jobs.numberOf(key));
  }

  /**
   * Returns the queue of a waiting job. A job that was added without a delay waits for its first attempt in
   * `#immediate`, where it is always due, so a clock that is set back cannot stall it.
   */
  #queueOf({ isolation, attempt, terms }: JobEntry<T>): JobQueue {
    if (isolation !== undefined) return this.#isolated;
    return attempt === 0 && terms.isImmediate ? this.#immediate : this.#scheduled;
  }

  /**
   * Returns true if the thread may take a job. Only one thread per process runs isolated jobs at a time,
   * because a job may crash the whole process.
   */
  #mayTake(thread: number, isIsolated: boolean): boolean {
    if (isIsolated) {
      if (this.#isolated.size === 0) return false;
      for (const other of this.#runningIsolated.values()) {
        if (other !== thread && isSameProcess(thread, other)) return false;
      }
    }
    for (const [first, last] of this.#paused) if (thread >= first && thread <= last) return false;
    return !this.hasFlag(thread, ThreadFlag.STOPPED);
  }

  *#entries(keys: Iterable<string>): Generator<JobEntry<T>, undefined> {
    for (const key of keys) yield this.#jobs.get(key)!;
  }

  /**
   * Replaces or removes an entry and updates the indexes. A queue reads the numbers of its jobs, so a job
   * must leave its queue BEFORE its entry changes.
   */
  #replace(key: string, before: JobEntry<T> | undefined, job: JobEntry<T> | undefined): void {
    const running = this.#running;
    this.#undoLog?.push({ key, before });
    if (before?.worker !== undefined) {
      const keys = running.get(before.worker)!;
      keys.delete(key);
      if (keys.size === 0) running.delete(before.worker);
      if (before.isolation !== undefined) this.#runningIsolated.delete(key);
    } else if (before?.failure !== undefined) this.#failed.delete(before.failure);
    else if (before !== undefined) this.#queueOf(before).delete(before);
    if (job === undefined) return this.#jobs.delete(key);
    this.#jobs.set(job);
    const { worker, failure } = job;
    if (worker !== undefined) {
      running.set(worker, (running.get(worker) ?? new Set<string>()).add(key));
      if (job.isolation !== undefined) this.#runningIsolated.set(key, incarnationOf(worker));
    } else if (failure !== undefined) this.#failed.set(failure, key, 0);
    else this.#queueOf(job).add(job);
  }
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
