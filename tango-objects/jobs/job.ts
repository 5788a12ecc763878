/** A job, as the function of `work` receives it. */
import { TangoError } from '../../common/tango-error.ts';
import { ownCopyOf } from '../base/stored-value.ts';
import type { JobEntry } from './job-entry.ts';

/** Connects a job with its attempt. The finish calls return false if the thread no longer has the job. */
export interface JobControl {
  signal(): AbortSignal;
  isInBody(): boolean;
  finish(): Promise<boolean>;
  finishSync(): boolean;
}

export class Job<T = unknown> {
  readonly key: string;
  /** A separate copy for each attempt. */
  readonly data: T;
  /** The number of this attempt, from 1. An attempt that a shutdown interrupted is not counted. */
  readonly attempt: number;
  readonly #control: JobControl;

  /** @internal */
  constructor({ key, attempt, data }: JobEntry<T>, control: JobControl) {
    this.key = key;
    this.data = ownCopyOf(data);
    this.attempt = attempt;
    this.#control = control;
  }

  /**
   * Aborted when the thread loses the job: the job was deleted, its object was dropped, the log or the pool
   * was closed, or the process was cut off from the cluster. A computation that never awaits can poll
   * `job.signal.aborted`, if it reads this property each time.
   */
  get signal(): AbortSignal {
    return this.#control.signal();
  }

  /**
   * Ends the job before its function returns. In a transaction the job is finished if and only if the
   * transaction takes effect. Throws ERR_SESSION_EXPIRED if the thread has lost the job, which fails the
   * transaction around it.
   */
  async finish(): Promise<void> {
    if (this.#control.isInBody()) return this.finishSync();
    if (!(await this.#control.finish())) throw lostError(this.key);
  }

  /** As finish; blocks. */
  finishSync(): void {
    if (!this.#control.finishSync()) throw lostError(this.key);
  }
}

export function lostError(key: string): TangoError {
  const text = `the job was deleted, or another thread has it: key=${JSON.stringify(key)}`;
  return new TangoError('ERR_SESSION_EXPIRED', text);
}
