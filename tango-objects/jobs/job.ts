/** A job, as the function that does it gets it. */
import { TangoError } from '../../actors/tango-error.ts';
import { ownCopyOf } from '../kept-value.ts';
import type { JobEntry } from './job-entry.ts';
import type { Run } from './job-operation.ts';

/** How a job ends before its function does. False: the thread no longer has it. */
export interface JobEnd {
  isInBody(): boolean;
  finish(run: Run): Promise<boolean>;
  finishSync(run: Run): boolean;
}

export class Job<T = unknown> {
  readonly key: string;
  /** A copy of its own for each attempt. */
  readonly data: T;
  /** How often the job was begun, this time included. */
  readonly attempt: number;
  /** @internal */
  readonly run: Run;
  readonly #end: JobEnd;
  readonly #lost = new AbortController();

  /** @internal */
  constructor({ key, number, attempt, data }: JobEntry<T>, end: JobEnd) {
    this.key = key;
    this.data = ownCopyOf(data);
    this.attempt = attempt;
    this.run = [key, number, attempt];
    this.#end = end;
  }

  /**
   * Raised when the thread loses the job: it was deleted, the log is closed, or the process was cut off from
   * the cluster.
   */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /**
   * Ends the job before its function returns. In a transaction the job is finished if and only if the
   * transaction takes effect. Throws ERR_SESSION_EXPIRED if the thread has lost the job, which fails the
   * transaction around it.
   */
  async finish(): Promise<void> {
    if (this.#end.isInBody()) return this.finishSync();
    if (!(await this.#end.finish(this.run))) throw lostError(this.key);
  }

  /** As finish; blocks. */
  finishSync(): void {
    if (!this.#end.finishSync(this.run)) throw lostError(this.key);
  }

  /** @internal */
  lose(reason: unknown = lostError(this.key)): void {
    this.#lost.abort(reason);
  }
}

function lostError(key: string): TangoError {
  const text = `the job was deleted, or another thread has it: key=${JSON.stringify(key)}`;
  return new TangoError('ERR_SESSION_EXPIRED', text);
}
