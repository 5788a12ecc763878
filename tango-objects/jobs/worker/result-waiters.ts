/**
 * The calls of result() that wait in this thread. They are settled from apply(), so they cannot miss a
 * result that expires or is replaced right away, and a change costs nothing for the calls of other keys.
 */
import { abortedError } from '../../../common/arguments.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { unlessAborted } from '../../../runtime/log/abort.ts';
import { PlaybackWaiters } from '../../base/playback-waiters.ts';
import { forReader } from '../../base/stored-value.ts';
import { hasBegun } from '../state/job-entry.ts';
import { splitError } from '../state/job-failure.ts';
import { repeats } from '../state/job-terms.ts';
import type { Outcome } from './job-attempt.ts';
import type { JobsContext } from './jobs-context.ts';

interface Waiter {
  readonly key: string;
  /** The job's number when the call began. Each run of a repeating job has a new number. */
  run: number | undefined;
  settle(outcome: Outcome): void;
}

const NO_RESULT = {
  ERR_NO_JOB: ['there is no such job', 'it was never added, was deleted, or its keepMs has passed'],
  ERR_INVALID_ARGUMENT: ['the job has no result to wait for', 'add it with keepMs'],
};

export class ResultWaiters<T> extends PlaybackWaiters {
  readonly #context: JobsContext<T>;
  readonly #waiters = new Map<string, Set<Waiter>>();

  constructor(context: JobsContext<T>) {
    super((check) =>
      context.until(() => {
        context.refresh();
        return check();
      }),
    );
    this.#context = context;
  }

  /** Implements TangoJobs.result(). */
  async wait(key: string, signal: AbortSignal | undefined): Promise<unknown> {
    const { until } = this.#context;
    const { promise: settled, resolve: settle } = Promise.withResolvers<Outcome>();
    const waiter: Waiter = { key, run: undefined, settle };
    try {
      await until(() => this.#add(waiter), signal);
      if (this.hasWaiters()) this.play();
      if (signal?.aborted) throw abortedError(signal);
      const outcome = await unlessAborted(settled, signal);
      if ('error' in outcome && outcome.error instanceof TangoError) throw outcome.error;
      // Waits until the outcome is as durable as the object requires.
      await until(() => true, signal);
      if ('error' in outcome) throw outcome.error;
      return outcome.value;
    } finally {
      this.#remove(waiter);
    }
  }

  /** Settles the calls whose jobs have ended. Call it after a change of this key or, by default, any key. */
  check(key?: string): void {
    if (this.#waiters.size === 0) return;
    for (const one of key === undefined ? this.#waiters.keys() : [key]) {
      for (const waiter of this.#waiters.get(one) ?? [])
        this.#settle(waiter, this.#outcomeOf(waiter));
    }
  }

  #add(waiter: Waiter): true {
    const { refresh, table } = this.#context;
    const { key } = waiter;
    refresh();
    this.#waiters.getOrInsert(key, new Set()).add(waiter);
    waiter.run = table().get(key)?.number;
    this.#settle(waiter, this.#outcomeOf(waiter));
    return true;
  }

  /** Returns undefined if the call has to wait. */
  #outcomeOf({ key, run }: Waiter): Outcome | undefined {
    const job = this.#context.table().get(key);
    if (job === undefined) return this.#noResult('ERR_NO_JOB', key);
    const isOver = job.failure !== undefined || job.isDone === true;
    if (!isOver) {
      if ((job.next ?? job).terms.keepMs === undefined)
        return this.#noResult('ERR_INVALID_ARGUMENT', key);
      const isActive = hasBegun(job) || job.dueAt <= this.#context.now();
      if (!repeats(job.terms) || (isActive && job.number === run)) return undefined;
    }
    // Until its next run begins, a repeating job carries the error of a run that has failed permanently.
    if (job.error !== undefined && (isOver || !hasBegun(job))) {
      const { error: message, ...trace } = splitError(job.error);
      return { error: Object.assign(new Error(message), trace) };
    }
    if (job.failure !== undefined && (job.kept?.isFailure ?? true))
      return { error: new Error('the job has failed') };
    if (job.kept === undefined || job.kept.pending !== undefined) return undefined;
    return { value: forReader(job.kept.result) };
  }

  #noResult(code: keyof typeof NO_RESULT, key: string): Outcome {
    const [problem, remedy] = NO_RESULT[code];
    const text = `${problem}: key=${JSON.stringify(key)}; ${remedy}`;
    return { error: new TangoError(code, text, { object: this.#context.name(), key }) };
  }

  protected hasWaiters(): boolean {
    return this.#waiters.size > 0;
  }

  protected fail(error: unknown): void {
    for (const waiters of this.#waiters.values()) {
      for (const waiter of waiters) this.#settle(waiter, { error });
    }
  }

  #settle(waiter: Waiter, outcome: Outcome | undefined): void {
    if (outcome === undefined) return;
    this.#remove(waiter);
    waiter.settle(outcome);
  }

  #remove(waiter: Waiter): void {
    const waiters = this.#waiters.get(waiter.key);
    if (waiters?.delete(waiter) && waiters.size === 0) this.#waiters.delete(waiter.key);
  }
}
