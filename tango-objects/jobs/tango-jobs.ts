/** Work that threads do later: added with the data it is about, done once, tried again if it fails. */

import { TangoError } from '../../actors/tango-error.ts';
import { wakeAfter, whenAborted } from '../../runtime/log/abort.ts';
import {
  checkFunction,
  checkInteger,
  checkKeys,
  checkSignal,
  invalid,
} from '../../runtime/log/arguments.ts';
import { inTurns } from '../../runtime/log/turns.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { SlicedObject, slicesOf } from '../../runtime/objects/base/sliced-object.ts';
import type { Undo } from '../../runtime/objects/base/trials.ts';
import { ANY_TERM, type SessionId } from '../../runtime/objects/sessions/own-session.ts';
import type { SessionHolder, Sessions } from '../../runtime/objects/sessions/sessions.ts';
import { shown } from '../kept-value.ts';
import { Job } from './job.ts';
import type { JobEntry } from './job-entry.ts';
import { tellFailure, textOf } from './job-failure.ts';
import {
  ADD,
  DELETE,
  describeJobs,
  END_WORKER,
  FAIL,
  FINISH,
  GIVE_BACK,
  type Operation,
  PAUSE,
  type Run,
  TAKE,
} from './job-operation.ts';
import { checkJob, checkKey, checkMs, type JobOptions } from './job-options.ts';
import { JobTable, type SavedJob, THREAD_ENDED } from './job-table.ts';
import { JobWorkers } from './job-workers.ts';

/** What a change that takes jobs depends on. */
const TAKING = 'taking';
/** No key of a job is the same as the one above. */
const keyOf = (key: string): string => `job ${key}`;
/** How many jobs of a dead thread are given to others in one change. */
const LOST_AT_ONCE = 256;
const WORKERS_MAX = 10_000;
/** What a timer can wait for. */
const TIMER_MS_MAX = 2 ** 31 - 1;
const STATES = ['waiting', 'running', 'failed'] as const;

export interface JobInfo<T> {
  readonly key: string;
  readonly data: T;
  /** How often it was begun. */
  readonly attempt: number;
  /** Comparable with Date.now(). */
  readonly dueAt: number;
  /** Why the last attempt has failed. */
  readonly error: string | undefined;
}

export interface JobStats {
  readonly waiting: number;
  readonly running: number;
  readonly failed: number;
  /** How long the first job that is due has waited. */
  readonly lateMs: number;
}

export interface WorkOptions {
  /** How many jobs run at once; default 1. */
  readonly concurrency?: number | undefined;
  /** Ends the work: no further job is taken. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Jobs for the threads that work on them, in any process. A job belongs to the thread that has taken it until
 * that thread ends, however long it computes. If its function throws, or its thread dies, the job is tried
 * again after a pause. Once its retries are used up it is set aside as failed; the last 1,000 of these are
 * kept. So a job runs at least once, and what it changes in the transaction that finishes it takes effect
 * exactly once.
 *
 * Jobs of a higher priority come first, then those that are due longest. Adding, taking and finishing are
 * O(log n). add conflicts with nothing, finish and delete with changes of the same job, list and stats with
 * every change. Times are those of Date.now(). Errors: see TangoObject.
 */
export class TangoJobs<T = unknown> extends SlicedObject<Operation<T>> implements SessionHolder {
  static readonly typeName: string = 'jobs';

  /** For change feeds. */
  static readonly describe = describeJobs;

  readonly #binding: ObjectBinding;
  readonly #sessions: Sessions | undefined;
  readonly #workers: JobWorkers<T>;
  #table = new JobTable<T>();
  /** Those that run in this thread, by key. */
  readonly #runs = new Map<string, Job<T>>();
  /** Requests for a job that are under way. */
  #taking = 0;
  /** How many keys this thread has made up; what they begin with is not used again, not even in a copy. */
  #keys = 0;
  #keyStart = '';

  /** @internal Use `tango.jobs`. */
  constructor(binding: ObjectBinding) {
    super(binding);
    this.#binding = binding;
    this.#sessions = binding.sessions;
    this.#workers = new JobWorkers<T>({
      dueAt: () => this.#dueAt(),
      until: (isDone, signal) => this.until(() => isDone() || undefined, signal),
      take: () => this.#take(),
      isRunning: ({ run }) => this.#table.isRunning(run),
      finish: ({ run }) => this.#end(run, [FINISH, ...run, Date.now()]),
      fail: ({ run }, error) => this.#fail(run, error),
      giveBack: ({ run }) => this.#end(run, [GIVE_BACK, ...run]),
      ended: (job) => {
        if (this.#runs.get(job.key) === job) this.#runs.delete(job.key);
      },
    });
  }

  /**
   * Adds a job, and resolves to its key once it is in the log. Under the key of a job that waits it takes the
   * place of that, and is due no later; under the key of one that runs it waits for its end.
   */
  add(data: T, options: JobOptions = {}): Promise<string> {
    if (this.#binding.isInBody()) return Promise.resolve(this.addSync(data, options));
    return inTurns(this.#add(data, options));
  }

  /** As add; blocks. */
  addSync(data: T, options: JobOptions = {}): string {
    const operation = this.#operationOf(data, options);
    this.writeSync(operation, [keyOf(operation[1])]);
    return operation[1];
  }

  /** Removes the job, whatever its state, and resolves to whether there was one. */
  delete(key: string): Promise<boolean> {
    checkKey(key);
    return this.change([DELETE, key], [keyOf(key)]);
  }

  /** As delete; blocks. */
  deleteSync(key: string): boolean {
    checkKey(key);
    return this.changeSync([DELETE, key], [keyOf(key)]);
  }

  /** The jobs that wait, in the order in which they are taken once they are due; that run; or that failed. */
  list(state: 'waiting' | 'running' | 'failed'): JobInfo<T>[] {
    if (!STATES.includes(state)) throw invalid('state', state, STATES.join(' or '));
    this.ready();
    return Array.from(this.#table.list(state), ({ key, data, attempt, dueAt, error }) => {
      return { key, data: shown(data), attempt, dueAt, error };
    });
  }

  /** How many jobs there are. */
  stats(): JobStats {
    this.ready();
    const { waiting, running, failed } = this.#table;
    const lateMs = Math.max(0, Date.now() - this.#table.firstDue());
    return { waiting, running, failed, lateMs };
  }

  /**
   * Runs `run` for one job after the other, in this thread; it may await. The job is finished when `run`
   * returns, and tried again later if it throws. Resolves once `signal` is raised or the log is closed, and
   * the jobs have ended. Keeps the thread alive meanwhile.
   */
  work(run: (job: Job<T>) => unknown, options: WorkOptions = {}): Promise<void> {
    this.outsideBody('jobs are waited for');
    return inTurns(this.#work(run, options));
  }

  /**
   * BEFORE the process ends: none of the threads it has takes further jobs. Resolves once those that run have
   * ended, or after `timeoutMs`. Closing the log then gives back the rest.
   */
  drain(options: { readonly timeoutMs?: number | undefined } = {}): Promise<void> {
    this.outsideBody('jobs are waited for');
    return inTurns(this.#drain(options));
  }

  /** @internal For exports. */
  saved(): Iterable<SavedJob<T>> {
    return this.#table.saved();
  }

  /** @internal For imports: part of the next checkpoint, and in no entry. False: the key has a job. */
  put(job: SavedJob<T>): boolean {
    if (this.#table.has(job.key)) return false;
    this.#table.put(job);
    return true;
  }

  /** @internal A thread keeps its jobs however long its event loop stands still: no session holds any. */
  sessions(): Iterable<SessionId> {
    return [];
  }

  /** @internal Of dead threads Sessions tells these, too. */
  endedSessions(): Iterable<SessionId> {
    return this.#table.workers();
  }

  /** @internal */
  async endSession(worker: SessionId): Promise<void> {
    for (;;) {
      const keys = this.#table.keysOf(worker, LOST_AT_ONCE);
      if (keys.length === 0) return;
      const end = [END_WORKER, worker, Date.now(), keys] as const;
      const lost = await this.change<JobEntry<T>[]>(end, keys.map(keyOf), ANY_TERM);
      for (const job of lost) tellFailure(this.name, job, new Error(THREAD_ENDED));
    }
  }

  /** @internal A job that was taken although the call has failed. */
  giveBack(): void {
    if (this.#taking > 0) return;
    for (const worker of this.#table.workers()) {
      if (!this.#sessions?.own.isOwn(worker)) continue;
      for (const key of this.#table.keysOf(worker)) {
        const run = this.#table.runOf(key);
        if (!this.#runs.has(key)) void this.#end(run, [GIVE_BACK, ...run]).catch(() => {});
      }
    }
  }

  /** @internal BEFORE the thread leaves the log. */
  leave(): void {
    const reason = new TangoError('ERR_CLOSED', 'the log is closed');
    for (const job of this.#runs.values()) {
      void this.#end(job.run, [GIVE_BACK, ...job.run]).catch(() => {});
      job.lose(reason);
    }
  }

  protected override hasEffect(operation: Operation<T>): boolean {
    const table = this.#table;
    switch (operation[0]) {
      case TAKE:
        return table.next(operation[1], operation[2]) !== undefined;
      case FINISH:
      case FAIL:
      case GIVE_BACK:
        return table.isRunning([operation[1], operation[2], operation[3]]);
      case DELETE:
        return table.has(operation[1]);
      default:
        return true;
    }
  }

  protected apply(operation: Operation<T>): JobEntry<T> | JobEntry<T>[] | boolean | undefined {
    const table = this.#table;
    switch (operation[0]) {
      case ADD: {
        const [, key, data, dueAt, priority, retries, backoffMs, everyMs] = operation;
        table.add(key, data, { priority, retries, backoffMs, everyMs }, dueAt);
        return undefined;
      }
      case TAKE: {
        const taken = table.take(operation[1], operation[2]);
        if (taken !== undefined) this.#sessions?.watch(this);
        return taken;
      }
      case DELETE:
        this.#look(operation[1]);
        return table.delete(operation[1]);
      case END_WORKER:
        for (const key of operation[3]) this.#look(key);
        return table.end(operation[1], operation[2], operation[3]);
      case PAUSE:
        table.pause(operation[1], operation[2]);
        return undefined;
      default:
        return this.#ended(operation);
    }
  }

  protected freeze(): FrozenState {
    return { slices: slicesOf(this.#table.states()) };
  }

  protected restoring(): Restoring {
    const table = new JobTable<T>();
    return {
      take: (slice) => {
        for (const state of slice as unknown[]) table.restore(state);
      },
      end: () => {
        this.#table = table;
        this.#sessions?.watch(this);
        for (const key of this.#runs.keys()) this.#look(key);
      },
    };
  }

  protected override tryOut(): Undo {
    return this.#table.tryOut();
  }

  #operationOf(data: T, options: JobOptions): Operation<T> & { readonly 0: typeof ADD } {
    const { key = this.#newKey(), delayMs, terms } = checkJob(options);
    const { priority, retries, backoffMs, everyMs } = terms;
    const job = [ADD, key, data, Date.now() + delayMs, priority, retries, backoffMs] as const;
    return everyMs === undefined ? job : [...job, everyMs];
  }

  #newKey(): string {
    this.#keyStart ||= `${Date.now().toString(36)}.${this.writer}`;
    return `${this.#keyStart}.${++this.#keys}`;
  }

  async #add(data: T, options: JobOptions): Promise<string> {
    const operation = this.#operationOf(data, options);
    await this.write(operation, [keyOf(operation[1])]);
    return operation[1];
  }

  async #work(run: (job: Job<T>) => unknown, options: WorkOptions): Promise<void> {
    checkFunction('run', run);
    checkKeys('work', options, ['concurrency', 'signal']);
    const concurrency = checkInteger('concurrency', options.concurrency ?? 1, 1, WORKERS_MAX);
    const signal = checkSignal(options.signal);
    const stop = new AbortController();
    if (signal?.aborted) stop.abort();
    const forget = whenAborted(signal, () => stop.abort());
    // While this listens, a wait for a job does not have to add a listener and remove it again.
    whenAborted(stop.signal, forget);
    const work = async (): Promise<void> => {
      try {
        await this.#workers.work(run, stop.signal);
      } finally {
        // If one of them fails, none goes on.
        stop.abort();
      }
    };
    const all = Array.from({ length: concurrency }, work);
    await Promise.allSettled(all);
    forget();
    await Promise.all(all);
  }

  async #drain(options: { readonly timeoutMs?: number | undefined }): Promise<void> {
    checkKeys('drain', options, ['timeoutMs']);
    const { timeoutMs } = options;
    if (timeoutMs !== undefined) checkMs('timeoutMs', timeoutMs);
    const [first, last] = this.#sessions?.ofProcess() ?? [0, 0];
    await this.change([PAUSE, first, last], [TAKING], ANY_TERM);
    const late = new AbortController();
    const stay =
      timeoutMs === undefined
        ? () => {}
        : wakeAfter(Math.min(timeoutMs, TIMER_MS_MAX), () => late.abort());
    try {
      await this.until(() => {
        this.ready();
        return !this.#table.hasWorkers(first, last) || undefined;
      }, late.signal);
    } catch (error) {
      if (!late.signal.aborted) throw error;
    } finally {
      stay();
    }
  }

  #dueAt(): number {
    this.ready();
    return this.#table.isPaused(this.writer) ? Number.POSITIVE_INFINITY : this.#table.firstDue();
  }

  async #take(): Promise<Job<T> | undefined> {
    this.#taking++;
    try {
      const take = [TAKE, this.#sessions?.take() ?? 0, Date.now()] as const;
      const taken = await this.change<JobEntry<T> | undefined>(take, [TAKING], ANY_TERM);
      if (taken === undefined) return undefined;
      const job = new Job(taken, {
        isInBody: () => this.#binding.isInBody(),
        finish: (run) => this.#end(run, [FINISH, ...run, Date.now()]),
        finishSync: (run) =>
          this.changeSync([FINISH, ...run, Date.now()], [keyOf(run[0])], ANY_TERM),
      });
      this.#runs.set(job.key, job);
      return job;
    } finally {
      this.#taking--;
    }
  }

  async #fail(run: Run, error: unknown): Promise<void> {
    const job = this.#table.get(run[0]);
    const wasRunning = await this.#end(run, [FAIL, ...run, Date.now(), textOf(error)]);
    if (wasRunning && job !== undefined) tellFailure(this.name, job, error);
  }

  #end(run: Run, operation: Operation<T>): Promise<boolean> {
    return this.change(operation, [keyOf(run[0])], ANY_TERM);
  }

  #ended(operation: Operation<T> & { readonly 0: EndKind }): boolean {
    const run: Run = [operation[1], operation[2], operation[3]];
    this.#look(run[0], ({ key }) => this.#runs.delete(key));
    if (operation[0] === GIVE_BACK) return this.#table.giveBack(run);
    if (operation[0] === FINISH) return this.#table.finish(run, operation[4]);
    return this.#table.fail(run, operation[4], operation[5]);
  }

  /** Tells what has become of a job of this thread: not at once, since apply() may run on trial. */
  #look(key: string, tell = (job: Job<T>): unknown => job.lose()): void {
    if (!this.#runs.has(key)) return;
    void Promise.resolve().then(() => {
      const job = this.#runs.get(key);
      if (job !== undefined && !this.#table.isRunning(job.run)) tell(job);
    });
  }
}

type EndKind = typeof FINISH | typeof FAIL | typeof GIVE_BACK;
