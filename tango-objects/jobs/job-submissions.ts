/** Turns the arguments of add() into an operation: checks the options, and generates a missing key. */
import { checkUnambiguous } from './job-cron.ts';
import { type Submit, submitOperation } from './job-operation.ts';
import { checkJob, type JobOptions } from './job-options.ts';
import type { JobsContext } from './jobs-context.ts';

export class JobSubmissions<T> {
  readonly #context: JobsContext<T>;
  /**
   * A generated key is `#keyPrefix` plus the counter `#generatedKeys`. The prefix contains the time and the
   * thread, so keys stay unique even in a copy of the store.
   */
  #generatedKeys = 0;
  #keyPrefix = '';

  constructor(context: JobsContext<T>) {
    this.#context = context;
  }

  /** Returns the operation that adds a job. Throws ERR_INVALID_ARGUMENT if an option is invalid. */
  operationOf(data: T, options: JobOptions): Submit<T> {
    const checked = checkJob(options);
    checkUnambiguous(checked.timeZone);
    return submitOperation(checked.key ?? this.#newKey(), data, this.#context.now(), checked);
  }

  #newKey(): string {
    const { now, thread } = this.#context;
    this.#keyPrefix ||= `${now().toString(36)}.${thread}`;
    return `${this.#keyPrefix}.${++this.#generatedKeys}`;
  }
}
