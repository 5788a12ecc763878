/**
 * The state of a TangoJobs: its jobs, indexed by state, and what is known about the threads that run them.
 * The transitions are in job-rules.ts. Starting a speculative change or a checkpoint costs O(1).
 *
 * A `thread` is identified by its incarnation. A `worker` is the session under which a thread runs a job.
 * An isolated job is suspected of crashing its thread, and runs apart from other jobs (see thread-slots.ts).
 */
import { nestable, type Undo } from '../../../runtime/objects/base/undo-scopes.ts';
import { incarnationOf, type SessionId } from '../../../runtime/objects/sessions/own-session.ts';
import { isSameProcess } from '../../../shared-memory/process-table.ts';
import { SortedEntries } from '../../collections/sorted-entries.ts';
import { mapCursor } from '../../collections/versioned-entries.ts';
import {
  isUnscheduled,
  JobEntries,
  type JobEntry,
  type JobSpec,
  type JobState,
  newJob,
  removalTimeOf,
} from './job-entry.ts';
import { type Run, ThreadFlag } from './job-operation.ts';
import type { JobLimit } from './job-options.ts';
import { JobQueue, type Queued } from './job-queue.ts';
import { decodeState, encodeStates } from './job-state.ts';
import { type JobTotals, newQueueState, opensAt, withSavedStarts } from './queue-state.ts';
import { WaitingJobs } from './waiting-jobs.ts';

/**
 * How many failed jobs the operations of formats 1 to 4 retain, apart from kept failures and unscheduled cron
 * jobs. See OperationRules.
 */
const FAILED_MAX = 1000;
/**
 * How many drained processes are remembered. Beyond that, the oldest is forgotten and may take jobs. This
 * limit and the next are part of the stored format, because playback applies them.
 */
const DRAINED_MAX = 256;
/**
 * The maximum number of flagged threads. Beyond it, the oldest are forgotten. A limit is needed because a
 * dead thread's flags are removed only while some thread has the object open.
 */
const FLAGGED_MAX = 4096;

export class JobTable<T> {
  queue = newQueueState();
  readonly #jobs = new JobEntries<T>();
  readonly #waiting = new WaitingJobs(this.#jobs);
  /** The keys of the jobs that hold a result, by its expiry time. */
  readonly #kept = new JobQueue((key) => this.#jobs.numberOf(key));
  /** The thread of each job whose result is pending. */
  readonly #pending = new Map<string, number>();
  #doneCount = 0;
  #runningCount = 0;
  /** The keys of running jobs, by worker. */
  readonly #running = new Map<SessionId, Set<string>>();
  /** The thread of each isolated job that is running. */
  readonly #runningIsolated = new Map<string, number>();
  /** The keys of failed jobs, by JobEntry.failure. */
  readonly #failed = new SortedEntries<number, string>();
  /** The part of #failed that counts against FAILED_MAX. */
  readonly #evictable = new SortedEntries<number, string>();
  /** The keys of the cron jobs whose next run could not be computed. */
  readonly #unscheduled = new Set<string>();
  /** The keys of the waiting jobs that have a timing, with the latest `setAt` first. */
  readonly #timed = new JobQueue((key) => this.#jobs.numberOf(key));
  /** The last sequence numbers given to an added job and to a failed job. */
  #added = 0;
  #failures = 0;
  /** For each drained process, the range of its threads, which take no more jobs. Maps first to last. */
  #drained: ReadonlyMap<number, number> = new Map();
  /** The ThreadFlag bits of each thread. Like #drained, it is replaced on change, so it is cheap to save. */
  #flags: ReadonlyMap<number, number> = new Map();
  /** The undo log: the entry that each speculative change has replaced. Undefined outside tryOut(). */
  #undoLog: { readonly key: string; readonly before: JobEntry<T> | undefined }[] | undefined;

  get size(): number {
    return this.#jobs.size;
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  get running(): number {
    return this.#runningCount;
  }

  get failed(): number {
    return this.#failed.size;
  }

  get done(): number {
    return this.#doneCount;
  }

  get hasGroups(): boolean {
    return this.#waiting.hasGroups;
  }

  get hasUnscheduled(): boolean {
    return this.#unscheduled.size > 0;
  }

  /** The latest `setAt` of a waiting job, or -Infinity. */
  get latestSetAt(): number {
    return -this.#timed.firstDue();
  }

  get limit(): JobLimit {
    return this.queue.limit;
  }

  get isPaused(): boolean {
    return this.queue.isPaused;
  }

  get totals(): JobTotals {
    return { finished: this.queue.finished, failed: this.queue.failed };
  }

  get(key: string): JobEntry<T> | undefined {
    return this.#jobs.get(key);
  }

  has(key: string): boolean {
    return this.#jobs.get(key) !== undefined;
  }

  /** Lists the jobs in a state. Waiting jobs are in queue order (see JobQueue), with isolated jobs first. */
  *list(state: JobState, group?: string): Iterable<JobEntry<T>> {
    if (state === 'waiting') yield* this.#waiting.list(group);
    else if (group !== undefined) {
      for (const job of this.list(state)) if (job.terms.group === group) yield job;
    } else if (state === 'done') {
      for (const job of this.withResults()) if (job.isDone) yield job;
    } else if (state === 'running') {
      for (const worker of this.workers()) {
        yield* this.#entries([...this.#running.get(worker)!].sort());
      }
    } else yield* this.#entries(mapCursor(this.#failed.cursor(), ({ value }) => value));
  }

  /** Returns the earliest `dueAt` of a waiting job, or Infinity if no job is waiting. */
  firstDue(): number {
    return this.#waiting.firstDue();
  }

  /** Returns the earliest time at which a result expires, or Infinity if there is no result. */
  firstExpiry(): number {
    return this.#kept.firstDue();
  }

  /** Lists the waiting jobs that have a timing, with the latest `setAt` first. */
  latestSet(): Iterable<JobEntry<T>> {
    return this.#entries(this.#timed.keys());
  }

  unscheduled(): Iterable<JobEntry<T>> {
    return this.#entries(this.#unscheduled);
  }

  /** Lists the jobs that hold a result, by its expiry time. */
  withResults(): Iterable<JobEntry<T>> {
    return this.#entries(this.#kept.keys());
  }

  /**
   * Returns the earliest time at which next() finds a job for the thread: -Infinity if a job is due
   * regardless of the clock, and Infinity if there is no job that the thread may take.
   */
  dueAt(thread: number, isIsolated: boolean): number {
    if (!this.#mayTake(thread, isIsolated)) return Number.POSITIVE_INFINITY;
    return Math.max(opensAt(this.queue, this.running), this.#waiting.dueAt(isIsolated));
  }

  /** Returns the key of the isolated or ordinary job that the worker would take now. */
  next(worker: SessionId, now: number, isIsolated: boolean): string | undefined {
    if (!this.#mayTake(incarnationOf(worker), isIsolated)) return undefined;
    if (now < opensAt(this.queue, this.running)) return undefined;
    return this.#waiting.next(now, isIsolated);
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
  drain(first: number, last: number): void {
    const others = [...this.#drained].filter(([start]) => start !== first);
    this.#drained = new Map([...others, [first, last] as const].slice(-DRAINED_MAX));
  }

  /** The threads that have flags or owe a result. The exit of such a thread has to be recorded. */
  flaggedThreads(): Iterable<number> {
    return new Set([...this.#flags.keys(), ...this.#pending.values()]).values();
  }

  /** The keys of the jobs whose results the thread owes. */
  pendingKeysOf(thread: number): string[] {
    return [...this.#pending].filter(([, owner]) => owner === thread).map(([key]) => key);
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

  /** Allocates the next sequence number. */
  newNumber(): number {
    return ++this.#added;
  }

  /** Returns a new job, with its reserved number or a new number. Call set() to put the job in the table. */
  create(key: string, spec: JobSpec<T>): JobEntry<T> {
    return newJob(key, spec.place ?? this.newNumber(), spec);
  }

  /** Adds the job, or replaces the job with its key. */
  set(job: JobEntry<T>): void {
    this.#replace(job.key, this.#jobs.get(job.key), job);
  }

  /** Stores the job as the most recently failed job. */
  setFailed(job: JobEntry<T>): void {
    this.set({ ...job, worker: undefined, failure: ++this.#failures });
  }

  /** Removes the oldest failed jobs beyond FAILED_MAX. Only the operations of formats 1 to 4 call it. */
  limitFailed(): void {
    // Loop, because earlier versions did not apply the limit when they imported jobs.
    while (this.#evictable.size > FAILED_MAX) {
      const [oldest] = mapCursor(this.#evictable.cursor(), ({ value }) => value);
      this.delete(oldest);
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
    const drained = this.#drained;
    const flags = this.#flags;
    const { queue } = this;
    return nestable(() => {
      this.#undoLog = undefined;
      while (replaced.length > length) {
        const { key, before } = replaced.pop()!;
        this.#replace(key, this.#jobs.get(key), before);
      }
      this.#undoLog = outerUndoLog;
      this.#added = added;
      this.#failures = failures;
      this.#drained = drained;
      this.#flags = flags;
      this.queue = queue;
    });
  }

  /** The elements of a checkpoint of the current state. Later changes do not affect them. */
  states(): Iterable<unknown> {
    const counters = { added: this.#added, failures: this.#failures, drained: this.#drained };
    return encodeStates(counters, this.#flags, this.queue, this.#jobs.frozen());
  }

  /** Restores one element of states(). Throws ERR_UNSUPPORTED for an unknown element. */
  restore(element: unknown): void {
    const state = decodeState<T>(element);
    if ('job' in state) this.set(state.job);
    else if ('flags' in state) this.#flags = state.flags;
    else if ('queue' in state) this.queue = state.queue;
    else if ('starts' in state) this.queue = withSavedStarts(this.queue, state.starts);
    else {
      this.#added = state.added;
      this.#failures = state.failures;
      this.#drained = state.drained;
    }
  }

  /**
   * Returns true if the thread may take a job. Only one thread per process runs isolated jobs at a time,
   * because a job may crash the whole process.
   */
  #mayTake(thread: number, isIsolated: boolean): boolean {
    if (isIsolated) {
      if (!this.#waiting.hasIsolated) return false;
      for (const other of this.#runningIsolated.values()) {
        if (other !== thread && isSameProcess(thread, other)) return false;
      }
    }
    for (const [first, last] of this.#drained) if (thread >= first && thread <= last) return false;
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
    this.#undoLog?.push({ key, before });
    if (before !== undefined) this.#unindex(before);
    if (job === undefined) return this.#jobs.delete(key);
    this.#jobs.set(job);
    this.#index(job);
  }

  #unindex(job: JobEntry<T>): void {
    const { key, worker, failure, kept } = job;
    if (worker !== undefined) {
      const keys = this.#running.get(worker)!;
      keys.delete(key);
      if (keys.size === 0) this.#running.delete(worker);
      if (job.isolation !== undefined) this.#runningIsolated.delete(key);
      this.#runningCount--;
    } else if (failure !== undefined) {
      this.#failed.delete(failure);
      this.#evictable.delete(failure);
      this.#unscheduled.delete(key);
    } else if (job.isDone) this.#doneCount--;
    else if (job.timing !== undefined) this.#timed.delete(queuedAt(job, -job.timing.setAt));
    this.#waiting.delete(job);
    if (kept === undefined) return;
    this.#kept.delete(queuedAt(job, removalTimeOf(kept)));
    this.#pending.delete(key);
  }

  #index(job: JobEntry<T>): void {
    const { key, worker, failure, kept } = job;
    if (worker !== undefined) {
      this.#running.set(worker, (this.#running.get(worker) ?? new Set<string>()).add(key));
      if (job.isolation !== undefined) this.#runningIsolated.set(key, incarnationOf(worker));
      this.#runningCount++;
    } else if (failure !== undefined) {
      this.#failed.set(failure, key, 0);
      if (isUnscheduled(job)) this.#unscheduled.add(key);
      else if (!kept?.isFailure) this.#evictable.set(failure, key, 0);
    } else if (job.isDone) this.#doneCount++;
    else if (job.timing !== undefined) this.#timed.add(queuedAt(job, -job.timing.setAt));
    this.#waiting.add(job);
    if (kept === undefined) return;
    this.#kept.add(queuedAt(job, removalTimeOf(kept)));
    if (kept.pending !== undefined) this.#pending.set(key, kept.pending.thread);
  }
}

function queuedAt({ key, number }: JobEntry<unknown>, dueAt: number): Queued {
  return { key, number, dueAt, terms: { priority: 0 } };
}
