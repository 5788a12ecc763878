/** The job object that `work` passes to its function. */
import { TangoError } from '../../common/tango-error.ts';
import { mutableCopyOf } from '../base/stored-value.ts';
import type { JobEntry } from './job-entry.ts';

/**
 * Connects a Job to its attempt. If the signal was aborted because the job is lost, the finish calls throw
 * its reason. Otherwise they return false if the log no longer assigns the attempt to this thread.
 */
export interface JobControl {
  signal(): AbortSignal;
  isInBody(): boolean;
  finish(): Promise<boolean>;
  finishSync(): boolean;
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
   * job could have caused the crash. See docs/guides/jobs.md.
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
   * afterwards, the error is recorded, but the job is not retried.
   *
   * @throws `ERR_SESSION_EXPIRED`, or the reason of {@link signal}, if this thread has lost the job or has
   *   already finished it. In a transaction the error is thrown synchronously, so the transaction fails and
   *   has no effect.
   */
  finish(): Promise<void> {
    // In a transaction, throw synchronously: its function would not notice a rejected promise.
    if (this.#control.isInBody()) return Promise.resolve(this.finishSync());
    return this.#finishAsync();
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
    if (!this.#control.finishSync()) throw lostError(this.key);
  }

  async #finishAsync(): Promise<void> {
    if (!(await this.#control.finish())) throw lostError(this.key);
  }
}

/** Returns the error for an attempt whose job no longer belongs to this thread. */
export function lostError(key: string): TangoError {
  const text = 'the job is already finished, was deleted, or was taken by another thread';
  return new TangoError('ERR_SESSION_EXPIRED', `${text}: key=${JSON.stringify(key)}`);
}
