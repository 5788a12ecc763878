/** Work that threads do later: added with the data it is about, done once, tried again if it fails. */

import {
  checkFunction,
  checkInteger,
  checkKeys,
  checkSignal,
  invalid,
} from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { wakeAfter, whenAborted } from '../../runtime/log/abort.ts';
import { inTurns } from '../../runtime/log/turns.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { SlicedObject, slicesOf } from '../../runtime/objects/base/sliced-object.ts';
import { ELEMENT_COUNT, GROWTH_OF } from '../../runtime/objects/base/state-growth.ts';
import type { Undo } from '../../runtime/objects/base/trials.ts';
import { ON_TRIAL } from '../../runtime/objects/records/log-reference.ts';
import {
  ANY_TERM,
  firstSessionOf,
  incarnationOf,
  type SessionId,
} from '../../runtime/objects/sessions/own-session.ts';
import type { SessionHolder, Sessions } from '../../runtime/objects/sessions/sessions.ts';
import { isSameProcess } from '../../shared-memory/process-table.ts';
import { shown } from '../base/stored-value.ts';
import type { Job } from './job.ts';
import { publishFailure } from './job-failure.ts';
import { jobsGrowth } from './job-growth.ts';
import {
  COMPLETE,
  DELETE,
  describeJobs,
  FLAG_THREADS,
  LEAVE,
  type Operation,
  PAUSE,
  RECOVER,
  RECOVERED_AT_ONCE,
  STOP_THREADS,
  type Submit,
  submitOperation,
  TAKE,
  TAKE_ISOLATED,
  ThreadFlag,
} from './job-operation.ts';
import { checkJob, checkKey, checkMs, type JobOptions } from './job-options.ts';
import {
  applyOperation,
  type CrashedAttempt,
  hasEffect,
  type JobResult,
  runIn,
  THREAD_ENDED,
} from './job-rules.ts';
import { JobTable } from './job-table.ts';
import { JobWorkers, TIMER_MS_MAX } from './job-workers.ts';
import { RunningJobs } from './running-jobs.ts';
import { putJob, type SavedJob, savedJobs } from './saved-jobs.ts';

/** The conflict key of operations that name no job. */
const TAKING = 'taking';
/** The conflict key of a job, which never equals TAKING. */
const keyOf = (key: string): string => `job ${key}`;
const WORKERS_MAX = 10_000;
const STATES = ['waiting', 'running', 'failed'] as const;

export interface JobInfo<T> {
  readonly key: string;
  readonly data: T;
  /** How often it was begun. */
  readonly attempt: number;
  /** Comparable with Date.now(). */
  readonly dueAt: number;
  /** Why the last attempt failed, with its causes. A repeating job retains it until a run succeeds. */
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
  /** Stops taking jobs. Running jobs continue; one that throws this signal's reason loses no attempt. */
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
  readonly #running: RunningJobs<T>;
  readonly #workers: JobWorkers<T>;
  #table = new JobTable<T>();
  /** How many keys this thread has made up; what they begin with is not used again, not even in a copy. */
  #keys = 0;
  #keyStart = '';

  /** @internal Use `tango.jobs`. */
  constructor(binding: ObjectBinding) {
    super(binding);
    this.#binding = binding;
    this.#sessions = binding.sessions;
    this.#running = new RunningJobs<T>({
      name: this.name,
      thread: binding.writer,
      // Missing only in a read-only view, where work() is refused.
      sessions: binding.sessions!,
      table: () => this.#table,
      now: () => Date.now(),
      refresh: () => this.ready(),
      isInBody: () => binding.isInBody(),
      change: (operation) => this.#change(operation),
      changeSync: (operation, durability) =>
        binding.withDurability(durability, () =>
          this.changeSync(operation, conflictKeysOf(operation), ANY_TERM),
        ),
    });
    this.#workers = new JobWorkers<T>(
      {
        dueAt: (isIsolated) => this.#table.dueAt(this.writer, isIsolated),
        until: (isDone, signal) => this.until(() => isDone() || undefined, signal),
      },
      this.#running,
    );
  }

  /**
   * Adds a job, and resolves to its key once it is in the log. If a job with that key is waiting, its data
   * and options are replaced: a one-off job never becomes due later, and a repeating job keeps its next run
   * unless the schedule has changed. If a job with that key is running, the new job waits for its end.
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

  /** Removes the job in any state, and resolves to whether there was one. A running job is aborted. */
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
   * returns, and tried again later if it throws. Resolves once `signal` is aborted or the log is closed, and
   * the jobs have ended. Keeps the thread alive meanwhile. Waits out a full log or disk; rejects with
   * ERR_DROPPED, ERR_DISK_FAILED, ERR_CORRUPT, ERR_UNSUPPORTED.
   */
  work(run: (job: Job<T>) => unknown, options: WorkOptions = {}): Promise<void> {
    this.outsideBody('jobs are waited for');
    return inTurns(this.#work(run, options));
  }

  /**
   * Call before the process ends: none of its current threads takes further jobs. Resolves once their running
   * jobs have ended, or after `timeoutMs`. The remaining jobs lose no attempt when their threads end.
   */
  drain(options: { readonly timeoutMs?: number | undefined } = {}): Promise<void> {
    this.outsideBody('jobs are waited for');
    return inTurns(this.#drain(options));
  }

  /** @internal For exports. */
  saved(): Iterable<SavedJob<T>> {
    // A view that has failed, for example at an unknown operation, must not be exported.
    this.ready();
    return savedJobs(this.#table);
  }

  /** @internal For imports: part of the next checkpoint, and in no entry. False: the key has a job. */
  put(job: SavedJob<T>): boolean {
    return putJob(this.#table, job);
  }

  /** @internal A thread keeps its jobs however long its event loop stands still: no session holds any. */
  sessions(): Iterable<SessionId> {
    return [];
  }

  /** @internal The threads whose death this object has to learn of. */
  endedSessions(): Iterable<SessionId> {
    const workers = this.#table.workers().map(incarnationOf);
    return Array.from(new Set([...workers, ...this.#table.flaggedThreads()]), firstSessionOf);
  }

  /** @internal Called for dead threads only. */
  async endSession(session: SessionId): Promise<void> {
    const thread = incarnationOf(session);
    // Several dead threads of one process: a job in any of them may have crashed the process.
    const dead = this.#workingThreads(true).filter((other) => isSameProcess(thread, other));
    // Other threads are not stopped for an isolated job, so they do not excuse its crash.
    const excused = dead.filter((other) => !this.#table.runsIsolated(other));
    const isFlagged = (other: number): boolean => this.#table.hasFlag(other, ThreadFlag.CONCURRENT);
    if (dead.length > 1 && !excused.every(isFlagged)) {
      await this.#change([FLAG_THREADS, excused, ThreadFlag.CONCURRENT]);
    }
    while ([...this.endedSessions()].includes(session)) {
      const keys = this.#table.keysOf(thread).slice(0, RECOVERED_AT_ONCE);
      const crashed = await this.#change<CrashedAttempt<T>[]>([RECOVER, thread, Date.now(), keys]);
      for (const { job, retriesLeft } of crashed) {
        publishFailure(this.name, job, retriesLeft, new Error(THREAD_ENDED));
      }
    }
  }

  /** @internal */
  isBusy(): boolean {
    return this.#running.isBusy;
  }

  /** @internal */
  giveBack(): void {
    this.#running.releaseOrphans();
  }

  /** @internal */
  leave(): void {
    this.#running.leave();
  }

  protected override hasEffect(operation: Operation<T>): boolean {
    return hasEffect(this.#table, operation);
  }

  protected apply(operation: Operation<T>, { position }: ApplyContext): JobResult<T> {
    const result = applyOperation(this.#table, operation);
    if (position === ON_TRIAL) return result;
    switch (operation[0]) {
      case COMPLETE:
        if (result) this.#running.finished(runIn(operation));
        break;
      case DELETE:
        this.#running.checkSoon([operation[1]]);
        break;
      case RECOVER:
        this.#running.checkSoon(operation[3]);
        break;
      case STOP_THREADS:
        this.#running.checkSoon();
        this.#sessions?.watch(this);
        break;
      case TAKE:
      case TAKE_ISOLATED:
      case FLAG_THREADS:
        this.#sessions?.watch(this);
    }
    return result;
  }

  /** @internal */
  protected [GROWTH_OF](operation: Operation<T>): number {
    return jobsGrowth(this.#table, operation);
  }

  /** @internal */
  protected [ELEMENT_COUNT](): number {
    return this.#table.size;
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
        this.#running.checkSoon();
      },
    };
  }

  protected override tryOut(): Undo {
    return this.#table.tryOut();
  }

  #operationOf(data: T, options: JobOptions): Submit<T> {
    const checked = checkJob(options);
    return submitOperation(checked.key ?? this.#newKey(), data, Date.now(), checked);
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
    if (this.#sessions === undefined) throw readOnlyError(this.name);
    // A job that has crashed a thread needs an idle thread, and this thread is idle until its first take.
    const recovery = this.#sessions.endDeadThreads(this);
    if (recovery !== undefined) await recovery;
    const stop = new AbortController();
    if (signal?.aborted) stop.abort(signal.reason);
    const forget = whenAborted(signal, () => stop.abort(signal?.reason));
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
    await this.#change([PAUSE, first, last]);
    const late = new AbortController();
    const stay =
      timeoutMs === undefined
        ? () => {}
        : wakeAfter(Math.min(timeoutMs, TIMER_MS_MAX), () => late.abort());
    try {
      const isDrained = (): true | undefined => {
        this.ready();
        return !this.#table.hasWorkers(first, last) || undefined;
      };
      await this.#durably(() => this.until(isDrained, late.signal));
    } catch (error) {
      if (!late.signal.aborted) throw error;
      await this.#expectEnd(first, last);
    } finally {
      stay();
    }
  }

  /** The living threads in the range that still run jobs are about to be ended on purpose. */
  async #expectEnd(first: number, last: number): Promise<void> {
    const threads = this.#workingThreads(false)
      .filter((thread) => thread >= first && thread <= last)
      .filter((thread) => !this.#table.hasFlag(thread, ThreadFlag.CRASHED));
    if (threads.length === 0) return;
    await this.#durably(() => this.#change([FLAG_THREADS, threads, ThreadFlag.ENDING]));
  }

  /** Waits for the disk whatever the object's durability, because the process may exit after drain(). */
  #durably<R>(call: () => Promise<R>): Promise<R> {
    return this.#binding.withDurability('commit', call);
  }

  /** The dead, or the living, threads to which the log assigns jobs. */
  #workingThreads(isDead: boolean): number[] {
    const workers = this.#table.workers().filter((one) => this.#sessions?.isDead(one) === isDead);
    return [...new Set(workers.map(incarnationOf))];
  }

  /** A worker's change. Jobs do not depend on the thread's session, so a lost session does not refuse it. */
  #change<R>(operation: Operation<T>): Promise<R> {
    // A thread that closes the log must find this object while its first take is in flight.
    if (operation[0] === TAKE || operation[0] === TAKE_ISOLATED) this.#sessions?.watch(this);
    return this.change<R>(operation, conflictKeysOf(operation), ANY_TERM);
  }
}

/** No keys means the whole object. */
function conflictKeysOf(operation: Operation<unknown>): string[] {
  if (operation[0] === LEAVE) return [];
  if (operation[0] === RECOVER) return [TAKING, ...operation[3].map(keyOf)];
  return [typeof operation[1] === 'string' ? keyOf(operation[1]) : TAKING];
}

function readOnlyError(object: string): TangoError {
  return new TangoError('ERR_UNSUPPORTED', `this view is read-only: object=${object}`, { object });
}
