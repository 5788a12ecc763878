/** The job object that `work` passes to its function. */

import { TangoError } from '../../../common/tango-error.ts';
import { timeSliced } from '../../../runtime/log/time-slices.ts';
import { checkCalls } from '../../../runtime/objects/base/signatures.ts';
import { mutableCopyOf } from '../../base/stored-value.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { checkMs, zeroIfNegative } from '../state/job-options.ts';

/** A call with which a job's function ends its attempt: finish(), retryIn() or fail(). */
export type JobEnding = 'finish' | { readonly delayMs: number } | { readonly error: unknown };

/**
 * Connects a Job to its attempt. end() and endSync() throw if this thread knows that the attempt is over.
 * Otherwise they return false if the log no longer assigns the attempt to this thread.
 */
export interface JobControl {
  signal(): AbortSignal;
  isInBody(): boolean;
  end(ending: JobEnding): Promise<boolean>;
  endSync(ending: JobEnding): boolean;
  progress(value: unknown): Promise<boolean>;
  progressSync(value: unknown): boolean;
}

/** One attempt at a job, as the function passed to {@link TangoJobs.work} receives it. */
export class Job<T = unknown> {
  /** The job's key: the `key` option of `add`, or a generated key. */
  readonly key: string;
  /** The data that was passed to `add`. Each attempt gets its own copy. */
  readonly data: T;
  /**
   * The number of this attempt, starting at 1. An earlier attempt is not counted if an orderly stop, such
   * as `close()`, interrupted it. An attempt that ended in a crash may not be counted either, if another
   * job could have caused the crash. See docs/reference/jobs.md.
   */
  readonly attempt: number;
  readonly #control: JobControl;

  /** @internal */
  constructor({ key, attempt, data }: JobEntry<T>, control: JobControl) {
    this.key = key;
    this.data = mutableCopyOf(data);
    this.attempt = attempt;
    this.#control = control;
  }

  /**
   * A signal that is aborted when this thread loses the job. After that, the function's result or error is
   * ignored. `signal.reason.code` gives the cause:
   *
   *  - `ERR_SESSION_EXPIRED`: the job was deleted, or other processes may consider this process dead,
   *    because it was frozen or cut off from its cluster for `sessionTimeoutMs`.
   *  - `ERR_TIMEOUT`: the job's `timeoutMs` has passed.
   *  - `ERR_DROPPED`: the jobs object was dropped.
   *  - `ERR_CLOSED`: the log or the thread's pool was closed.
   *
   * A computation that never awaits can poll `job.signal.aborted` outside a transaction. Read `job.signal`
   * each time instead of storing it in a variable: when it is read repeatedly, the getter checks the log
   * about every 40 ms.
   */
  get signal(): AbortSignal {
    return this.#control.signal();
  }

  /**
   * Finishes the job before its function returns. In a transaction, the job is finished if and only if the
   * transaction commits, so the transaction's changes take effect at most once. If the job's function throws
   * afterwards, the error is recorded, but the job is not retried. With `keepMs`, the job's result is still
   * the value that the function returns.
   *
   * @throws `ERR_SESSION_EXPIRED`, or the reason of {@link signal}, if this thread has lost the job, or
   *   the attempt has already ended or timed out. In a transaction the error is thrown synchronously, so the
   *   transaction fails and has no effect.
   */
  finish(): Promise<void> {
    return this.#end(() => 'finish');
  }

  /**
   * Finishes the job as part of the enclosing transaction. Outside a transaction, blocks until the change
   * is in the log. See {@link finish}.
   *
   * @example
   * ```js
   * const [mail, receipts] = [await tango.jobs('mail'), await tango.map('receipts')];
   * await mail.add({ order: 7 });
   * const stop = new AbortController();
   * await mail.work(async (job) => {
   *   await tango.transact(() => {
   *     receipts.setSync(job.data.order, 'sent');
   *     job.finishSync();
   *   });
   *   stop.abort();
   * }, { signal: stop.signal });
   * console.log(receipts.get(7)); // sent
   * ```
   */
  finishSync(): void {
    this.#endSync('finish');
  }

  /**
   * Ends this attempt without counting it, and makes the job due again in `ms` milliseconds. What the job's
   * function returns or throws afterwards is ignored. In a transaction, it behaves like {@link retryInSync}.
   *
   * @param ms A negative number counts as 0.
   * @throws `ERR_INVALID_ARGUMENT` if `ms` is not a number.
   * @throws The errors of {@link finish}, if the attempt is already over.
   * @example
   * ```js
   * const mail = await tango.jobs('mail');
   * await mail.add('hello', { key: 'a' });
   * const stop = new AbortController();
   * await mail.work((job) => job.retryIn(60_000).then(() => stop.abort()), { signal: stop.signal });
   * console.log(mail.get('a').state, mail.get('a').attempt); // waiting 0
   * ```
   */
  retryIn(ms: number): Promise<void> {
    return this.#end(() => postponement(ms));
  }

  /** Postpones the job as part of the enclosing transaction, or blocks outside one. See {@link retryIn}. */
  retryInSync(ms: number): void {
    this.#endSync(postponement(ms));
  }

  /**
   * Fails the job permanently with `error`, whatever retries it has left. A repeating job still has its next
   * run. What the job's function returns or throws afterwards is ignored. In a transaction, it behaves like
   * {@link failSync}.
   *
   * @throws The errors of {@link finish}, if the attempt is already over.
   */
  fail(error: unknown): Promise<void> {
    return this.#end(() => ({ error }));
  }

  /** Fails the job as part of the enclosing transaction, or blocks outside one. See {@link fail}. */
  failSync(error: unknown): void {
    this.#endSync({ error });
  }

  /**
   * Reports the job's progress, which {@link TangoJobs.get} and the dashboard show. Each call is a change in
   * the log. You need not await it.
   *
   * @param value Any encodable value, such as a percentage.
   * @returns False if the value was not recorded, because the attempt is over or the log rejects changes.
   * @throws `ERR_INVALID_ARGUMENT` or `ERR_ENTRY_TOO_LARGE` if the value cannot be stored.
   */
  progress(value: unknown): Promise<boolean> {
    if (this.#control.isInBody()) return Promise.resolve(this.progressSync(value));
    return timeSliced(this.#control.progress(value));
  }

  /**
   * Reports the job's progress as part of the enclosing transaction, or blocks outside one. Use it in a
   * function that never awaits. Returns false if the attempt is over. See {@link progress}.
   */
  progressSync(value: unknown): boolean {
    return this.#control.progressSync(value);
  }

  /** `ending` may throw for an invalid argument. */
  #end(ending: () => JobEnding): Promise<void> {
    // In a transaction, throw synchronously: its function would not notice a rejected promise.
    if (this.#control.isInBody()) return Promise.resolve(this.#endSync(ending()));
    return timeSliced(this.#endAsync(ending));
  }

  #endSync(ending: JobEnding): void {
    if (!this.#control.endSync(ending)) throw lostError(this.key);
  }

  async #endAsync(ending: () => JobEnding): Promise<void> {
    if (!(await this.#control.end(ending()))) throw lostError(this.key);
  }
}

checkCalls(Job.prototype, 'job', {
  async: 'finish() retryIn(ms) fail(error) progress(value)',
  remedies: {
    finish: 'the result of a job is what its function returns',
  },
});

function postponement(ms: number): JobEnding {
  const delayMs = zeroIfNegative(ms);
  checkMs('ms', delayMs);
  return { delayMs };
}

/** Returns the error for an attempt whose job no longer belongs to this thread. */
export function lostError(key: string): TangoError {
  const text = 'the job is already finished, was deleted, or was taken by another thread';
  return new TangoError('ERR_SESSION_EXPIRED', `${text}: key=${JSON.stringify(key)}`);
}
