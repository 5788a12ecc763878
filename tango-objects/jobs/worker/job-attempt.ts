/**
 * One attempt of this thread at a job: calls the job's function, carries out its calls on the Job, and
 * records its outcome. running-jobs.ts tracks the attempts and notices when they are lost.
 */
import { queueMicrotask } from '../../../shared-memory/real-time.ts';
import { contentOf } from '../../base/stored-value.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { errorText, errorTextWithStack, isCausedBy, retriesLeftOf } from '../state/job-failure.ts';
import {
  ABANDON,
  COMPLETE,
  LATE_ERROR,
  type Operation,
  POSTPONE,
  PROGRESS,
  RELEASE,
  type Run,
  SET_RESULT,
} from '../state/job-operation.ts';
import { type FailedAttempt, runOf } from '../state/job-rules.ts';
import { Job, type JobControl, type JobEnding, lostError } from './job.ts';
import { AttemptDeadline, type Clock } from './job-deadline.ts';
import {
  abandonOperation,
  completeOperation,
  finishEarlyOperation,
  rejectOperation,
} from './job-endings.ts';
import { reportFailure } from './job-reports.ts';
import { codeOf, isValueError, untilRecorded } from './job-retries.ts';
import type { JobsContext } from './jobs-context.ts';
import type { Slot } from './thread-slots.ts';

/**
 * A job's function typically reads `job.signal` twice: to test `aborted`, and to add a listener. Further
 * reads count as polling, for which `job.signal` promises to check the log (docs/reference/api/jobs.md).
 */
const SUBSCRIPTION_READS = 2;
const LATE_PREFIX = 'after the job had finished: ';

export type JobHandler<T> = (job: Job<T>) => unknown;

/** What the job's function has returned or thrown. */
export type Outcome = { readonly value: unknown } | { readonly error: unknown };

/** The RunningJobs of an attempt. */
export interface AttemptOwner<T> {
  readonly clock: Clock;
  /** Aborts the attempt if it is lost. Does nothing if the log was checked recently. */
  checkIfStale(attempt: Attempt<T>): void;
}

export class Attempt<T> implements JobControl {
  readonly entry: JobEntry<T>;
  readonly id: Run;
  readonly slot: Slot;
  /** The `now` of the operation that took the job. */
  readonly takenAt: number;
  /** Avoid reading `controller.signal`. Node creates it lazily, which costs as much as a short job. */
  readonly controller = new AbortController();
  /**
   * 'ended' follows retryIn() and fail(). In the state 'lost', the signal is aborted. In both states the
   * function's outcome is ignored.
   */
  state: 'running' | 'finished' | 'ended' | 'lost' = 'running';
  readonly #context: JobsContext<T>;
  readonly #owner: AttemptOwner<T>;
  #deadline: AttemptDeadline | undefined;
  #signalReads = 0;
  /** Resolves once the function's async calls of finish(), retryIn() and fail() have settled. */
  #endings: Promise<unknown> | undefined;
  /** The latest argument of fail(). */
  #failure: unknown;

  constructor(
    context: JobsContext<T>,
    owner: AttemptOwner<T>,
    entry: JobEntry<T>,
    slot: Slot,
    takenAt: number,
  ) {
    this.#context = context;
    this.#owner = owner;
    this.entry = entry;
    this.id = runOf(entry);
    this.slot = slot;
    this.takenAt = takenAt;
  }

  /** Calls `handler` and records its outcome, or records a timeout. `stop` is the signal of `work`. */
  async run(handler: JobHandler<T>, stop: AbortSignal): Promise<void> {
    const { key, terms } = this.entry;
    if (terms.timeoutMs === undefined) return this.#record(await this.#call(handler), stop);
    const deadline = new AttemptDeadline(key, terms.timeoutMs, this.controller, this.#owner.clock);
    this.#deadline = deadline;
    let outcome!: Promise<Outcome>;
    const hasEnded = await deadline.race(
      () => (outcome = this.#call((job) => deadline.measure(() => handler(job)))),
    );
    if (deadline.error === undefined) return this.#record(await outcome, stop);
    await this.#endings;
    if (this.state === 'running') await this.#reject(deadline.error);
    if (this.state === 'running') this.state = 'lost';
    // A job that had finished in time stays finished, and still gets its result.
    const recorded = outcome.then((late) => this.#record(late, stop));
    // If the function is still running, the slot is freed now, and an error of the write has no recipient.
    if (hasEnded) await recorded;
    else recorded.catch(() => {});
  }

  /** Requeues the job without counting the attempt. */
  async release(): Promise<void> {
    await this.#write((now) => [RELEASE, ...this.id, now]);
  }

  /** Called from apply() when an operation has ended this attempt. */
  ended(code: typeof COMPLETE | typeof ABANDON | typeof POSTPONE): void {
    this.state = code === COMPLETE ? 'finished' : 'ended';
    if (code !== ABANDON) return;
    // Deferred, because subscribers may use the log.
    queueMicrotask(() => reportFailure(this.#context, this.entry, 0, this.#failure));
  }

  signal(): AbortSignal {
    // Check only for a function that polls. A check at every read could abort the signal after the function
    // has tested `aborted` and before it adds its listener, which would then never fire. Never check in a
    // transaction, where the view has uncommitted changes.
    if (++this.#signalReads > SUBSCRIPTION_READS && !this.isInBody()) {
      this.#deadline?.check();
      this.#owner.checkIfStale(this);
    }
    return this.controller.signal;
  }

  isInBody(): boolean {
    return this.#context.isInBody();
  }

  end(ending: JobEnding): Promise<boolean> {
    const written = this.#context.change<boolean>(this.#operationOf(ending));
    this.#endings = Promise.allSettled([this.#endings, written]);
    return written;
  }

  endSync(ending: JobEnding): boolean {
    return this.#context.changeSync(this.#operationOf(ending));
  }

  async progress(value: unknown): Promise<boolean> {
    if (!this.#isActive) return false;
    try {
      return await this.#context.change([PROGRESS, ...this.id, value]);
    } catch (error) {
      // Progress is often not awaited, so a log that is closing or full must not cause a rejection.
      if (isValueError(error)) throw error;
      return false;
    }
  }

  progressSync(value: unknown): boolean {
    return this.#isActive && this.#context.changeSync([PROGRESS, ...this.id, value]);
  }

  /**
   * Whether the function may still change its job. The log alone cannot decide that, because this thread may
   * have retaken the job with the same attempt number.
   */
  get #isActive(): boolean {
    return this.state === 'running' && this.#deadline?.hasPassed !== true;
  }

  #operationOf(ending: JobEnding): Operation<T> {
    if (!this.#isActive) {
      if (this.state === 'lost') throw this.controller.signal.reason;
      if (this.state !== 'running') throw lostError(this.entry.key);
      throw this.#deadline?.error ?? this.#deadline?.newError();
    }
    const now = this.#context.now();
    if (ending === 'finish') return finishEarlyOperation(this.entry, now);
    if ('delayMs' in ending) return [POSTPONE, ...this.id, now, ending.delayMs];
    this.#failure = ending.error;
    // A commit cannot drop a stack that does not fit, so the stack could make a transaction fail.
    const text = this.isInBody() ? errorText(ending.error) : errorTextWithStack(ending.error);
    return abandonOperation(this.entry, now, text);
  }

  async #call(handler: JobHandler<T>): Promise<Outcome> {
    try {
      return { value: await handler(new Job(this.entry, this)) };
    } catch (error) {
      return { error };
    }
  }

  async #record(outcome: Outcome, stop: AbortSignal): Promise<void> {
    // Wait for a retryIn() that the function has not awaited. Otherwise the next write could end a new
    // attempt that has the same number.
    if (this.#endings !== undefined) await this.#endings;
    if ('value' in outcome) return this.#recordValue(outcome.value);
    const { error } = outcome;
    const isStopped = isCausedBy(stop, error);
    if (this.state === 'running') await (isStopped ? this.release() : this.#reject(error));
    if (this.state !== 'finished') return;
    if (isStopped || isCausedBy(this.controller.signal, error)) return this.#recordValue(undefined);
    await this.#recordLateError(error);
  }

  /** A value that cannot be stored fails the job permanently: a retry would only repeat the job's effects. */
  async #recordValue(value: unknown): Promise<void> {
    const { entry } = this;
    const isKept = entry.terms.keepMs !== undefined;
    try {
      // This write has no effect if a transaction that the function has not awaited finishes the job first.
      if (
        this.state === 'running' &&
        (await this.#write((now) => completeOperation(entry, now, value)))
      )
        return;
      if (isKept && this.state === 'finished')
        await this.#write(() => [SET_RESULT, ...this.id, value]);
    } catch (cause) {
      if (!isKept || !isValueError(cause)) throw cause;
      const error = new Error("the job's result cannot be stored", { cause });
      if (this.state === 'finished') return this.#recordLateError(error);
      this.#failure = error;
      await this.#write((now) => abandonOperation(entry, now, errorTextWithStack(error)));
    }
  }

  async #reject(error: unknown): Promise<void> {
    const { random } = this.#context;
    const { entry } = this;
    // During an outage, the stacks of a whole backlog that waits for retries could fill the store.
    const text = retriesLeftOf(entry) > 0 ? errorText(error) : errorTextWithStack(error);
    const failed = await this.#write<FailedAttempt<T> | false>((now) =>
      rejectOperation(entry, now, text, random),
    );
    if (failed) reportFailure(this.#context, entry, failed.retriesLeft, error);
  }

  async #recordLateError(error: unknown): Promise<void> {
    const { key, attempt, dueAt } = this.entry;
    const text = LATE_PREFIX + errorTextWithStack(error);
    const record = (data: T): Promise<unknown> =>
      this.#write(() => [LATE_ERROR, key, data, attempt, dueAt, text]);
    try {
      await record(contentOf(this.entry.data));
    } catch (cause) {
      if (codeOf(cause) !== 'ERR_ENTRY_TOO_LARGE') throw cause;
      await record(undefined as T);
    } finally {
      // Reported even if the log is closed: the job will not run again, so this is the error's only trace.
      reportFailure(this.#context, this.entry, 0, error);
    }
  }

  #write<R = boolean>(build: (now: number) => Operation<T>): Promise<R> {
    const { change, now } = this.#context;
    return untilRecorded(() => change(build(now())));
  }
}
