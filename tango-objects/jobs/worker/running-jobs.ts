/** Takes, tracks and aborts this thread's attempts for one jobs object. */
import { TangoError } from '../../../common/tango-error.ts';
import { wakeAfter } from '../../../runtime/log/abort.ts';
import {
  clearInterval,
  performance,
  setInterval,
  type Timer,
} from '../../../shared-memory/real-time.ts';
import type { JobEntry } from '../state/job-entry.ts';
import {
  type ABANDON,
  type COMPLETE,
  FLAG_THREADS,
  LEAVE,
  type POSTPONE,
  RELEASE,
  type Run,
  TAKE,
  TAKE_ISOLATED,
  ThreadFlag,
} from '../state/job-operation.ts';
import { runOf } from '../state/job-rules.ts';
import { lostError } from './job.ts';
import { Attempt, type AttemptOwner, type JobHandler } from './job-attempt.ts';
import { codeOf } from './job-retries.ts';
import type { JobsContext } from './jobs-context.ts';
import { StartPermit } from './start-permit.ts';
import { Slot, type SlotOwner, type TakeKind } from './thread-slots.ts';

/**
 * How often the log is polled while jobs run. A wake-up for each append would slow down every writer.
 * docs/reference/jobs.md promises this interval.
 */
const POLL_MS = 20;

export class RunningJobs<T> implements SlotOwner, AttemptOwner<T> {
  readonly clock = { now: (): number => performance.now(), wakeAfter };
  readonly #context: JobsContext<T>;
  /** The attempts that hold a slot. */
  readonly #attempts = new Set<Attempt<T>>();
  /** The attempts in the state 'running', by key. */
  readonly #running = new Map<string, Attempt<T>>();
  /** How many takes are in flight. */
  #taking = 0;
  #timer: Timer | undefined;
  #isPolling = false;
  /** When the log was last checked. */
  #checkedMs = 0;
  /** The write of the CONCURRENT flag, while it is in flight. */
  #flagging: Promise<void> | undefined;

  constructor(context: JobsContext<T>) {
    this.#context = context;
  }

  get isBusy(): boolean {
    return this.#taking > 0 || this.#attempts.size > 0;
  }

  /** Throws ERR_CLOSED if this thread may run no more jobs. Also throws the errors of a read. */
  checkOpen(): void {
    const context = this.#context;
    if (context.sessions.isLogClosed) throw closedError();
    context.refresh();
    if (context.table().hasFlag(context.thread, ThreadFlag.STOPPED)) {
      throw new TangoError('ERR_CLOSED', "the log or this thread's pool is closed");
    }
  }

  /**
   * Takes the next job. Resolves once the take is as durable as the object requires, or to undefined if no
   * job was left.
   */
  async take(kind: TakeKind): Promise<Attempt<T> | undefined> {
    const { sessions, change, now } = this.#context;
    const slot = new Slot(this, kind);
    const takenAt = now();
    let entry: JobEntry<T> | undefined;
    this.#taking++;
    try {
      const worker = sessions.take();
      entry = await change(
        kind === 'ordinary'
          ? [TAKE, worker, takenAt]
          : [TAKE_ISOLATED, worker, takenAt, kind === 'joining'],
      );
    } finally {
      this.#taking--;
      if (entry === undefined) slot.release();
    }
    if (entry === undefined) return undefined;
    if (entry.isolation !== undefined) slot.extendHold(entry.isolation.sharedCrashes);
    const attempt = new Attempt(this.#context, this, entry, slot, takenAt);
    // The key may have been deleted, added and taken again since the last check.
    const previous = this.#running.get(entry.key);
    this.#attempts.add(attempt);
    this.#running.set(entry.key, attempt);
    if (previous !== undefined) this.#lose(previous, lostError(entry.key));
    // The timer also keeps the thread alive while a job waits only for its signal.
    this.#timer ??= setInterval(() => void this.#poll(), POLL_MS);
    return attempt;
  }

  /**
   * Calls `handler` as soon as the rate limit allows, unless the job is lost, and records the result. `stop`
   * is the signal of `work`. If it is aborted before the call, the job is released instead.
   */
  async run(attempt: Attempt<T>, handler: JobHandler<T>, stop: AbortSignal): Promise<void> {
    const permit = new StartPermit(this.#context, attempt.takenAt);
    try {
      const flagging = attempt.state === 'running' ? attempt.slot.start() : undefined;
      if (flagging !== undefined) await flagging;
      // No await may separate the last checks from the call.
      for (;;) {
        if (!this.#check(attempt)) return;
        if (stop.aborted) return await attempt.release();
        if (permit.tryUse()) return await attempt.run(handler, stop);
        await permit.renew(() => stop.aborted || attempt.state !== 'running');
      }
    } finally {
      permit.cancel();
      this.#remove(attempt);
    }
  }

  /** Notifies an attempt that it has ended. Called from apply(), but not for a speculative change. */
  ended(id: Run, code: typeof COMPLETE | typeof ABANDON | typeof POSTPONE): void {
    const attempt = this.#running.get(id[0]);
    if (attempt?.id.every((part, i) => part === id[i]) !== true) return;
    this.#running.delete(id[0]);
    attempt.ended(code);
  }

  /** Schedules a check of these jobs (by default all). Called from apply() when they may have been lost. */
  checkSoon(keys: Iterable<string> = this.#running.keys()): void {
    for (const key of keys) {
      const attempt = this.#running.get(key);
      // Deferred, because apply() may be speculative and abort listeners may use the log.
      if (attempt !== undefined) void Promise.resolve().then(() => this.#check(attempt));
    }
  }

  /**
   * Releases the jobs that the log assigns to this thread but that have no attempt here. That can happen if
   * a take reached the log although its caller got an error.
   */
  releaseOrphans(): void {
    if (this.#taking > 0 || this.#context.sessions.isCutOff) return;
    const { table, thread, change, now } = this.#context;
    for (const key of table().keysOf(thread)) {
      const job = table().get(key);
      if (job?.worker === undefined || this.#running.has(key)) continue;
      // If the write fails, the next call of this method retries it.
      change([RELEASE, ...runOf(job), now()]).catch(() => {});
    }
  }

  /**
   * Releases and aborts this thread's jobs. Call BEFORE the thread closes the log. If a write fails, the
   * jobs are recovered like the jobs of a dead thread.
   */
  leave(): void {
    const { table, thread, change, now } = this.#context;
    const isKnown =
      table().keysOf(thread).length > 0 || [...table().flaggedThreads()].includes(thread);
    if (this.isBusy || isKnown) {
      // Released one by one, so that change feeds name the jobs. LEAVE also covers takes still in flight.
      for (const { id } of this.#running.values()) change([RELEASE, ...id, now()]).catch(() => {});
      change([LEAVE, thread, now()]).catch(() => {});
    }
    this.abortAll(closedError());
  }

  abortAll(reason: unknown): void {
    for (const attempt of [...this.#attempts]) this.#lose(attempt, reason);
    this.#stopPolling();
  }

  flagConcurrent(): Promise<void> | undefined {
    const { table, thread, change } = this.#context;
    if (this.#flagging !== undefined || table().hasFlag(thread, ThreadFlag.CONCURRENT)) {
      return this.#flagging;
    }
    // If the write fails, the job starts anyway, and the next job retries the write.
    const done = (): void => {
      this.#flagging = undefined;
    };
    this.#flagging = change([FLAG_THREADS, [thread], ThreadFlag.CONCURRENT]).then(done, done);
    return this.#flagging;
  }

  flagCrashed(): void {
    const { thread, changeSync } = this.#context;
    try {
      // Does not wait for the disk, because a full disk must not prevent the thread from exiting.
      changeSync([FLAG_THREADS, [thread], ThreadFlag.CRASHED], 'later');
    } catch {
      // The log is closed or full. The thread's death is still noticed.
    }
  }

  checkIfStale(attempt: Attempt<T>): void {
    if (performance.now() - this.#checkedMs > 2 * POLL_MS) this.#check(attempt);
  }

  /** Aborts the attempt if this thread has lost it. Returns whether it is still running. */
  #check(attempt: Attempt<T>): boolean {
    if (attempt.state === 'running' && this.#checkThread()) {
      const isLost = this.#context.table().runningJob(attempt.id) === undefined;
      if (isLost && attempt.state === 'running') this.#lose(attempt, lostError(attempt.entry.key));
    }
    return attempt.state === 'running';
  }

  /** Catches up with the log. If this thread has lost all its jobs, aborts them and returns false. */
  #checkThread(): boolean {
    this.#checkedMs = performance.now();
    try {
      this.checkOpen();
      if (!this.#context.sessions.isCutOff) return true;
      const text = "this process's lease has expired, and other processes may take its jobs";
      this.abortAll(new TangoError('ERR_SESSION_EXPIRED', text));
    } catch (error) {
      // A timeout means only that the log is slow, so the jobs continue. The next poll reads the log again.
      if (codeOf(error) === 'ERR_TIMEOUT') return true;
      this.abortAll(error);
    }
    return false;
  }

  /** Plays the log, so that apply() calls checkSoon() for the jobs that may be lost. */
  async #poll(): Promise<void> {
    if (this.#attempts.size === 0) return this.#stopPolling();
    if (this.#isPolling) return;
    this.#isPolling = true;
    // A backlog is played without blocking. The read that follows reports any error.
    await this.#context.sessions.follow().catch(() => {});
    this.#isPolling = false;
    this.#checkThread();
  }

  #stopPolling(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #lose(attempt: Attempt<T>, reason: unknown): void {
    this.#remove(attempt);
    // A function may still be running after finish(), so it gets the signal too.
    if (attempt.state === 'running') attempt.state = 'lost';
    attempt.controller.abort(reason);
  }

  #remove(attempt: Attempt<T>): void {
    const { key } = attempt.entry;
    attempt.slot.release();
    this.#attempts.delete(attempt);
    if (this.#running.get(key) === attempt) this.#running.delete(key);
  }
}

function closedError(): TangoError {
  return new TangoError('ERR_CLOSED', 'the log is closed');
}
