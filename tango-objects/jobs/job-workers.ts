/**
 * The loops of work() in this thread, one for each unit of concurrency. Each loop runs one job at a time.
 * Idle loops form a queue, and only the loop at its head waits for the next job.
 */

import { abortedError } from '../../common/arguments.ts';
import { whenAborted } from '../../runtime/log/abort.ts';
import { clearTimeout, setTimeout } from '../../shared-memory/real-time.ts';
import { WaitQueue } from '../base/wait-queue.ts';
import { codeOf, isPermanent, pauseBeforeRetry } from './job-retries.ts';
import type { Attempt, JobHandler, RunningJobs } from './running-jobs.ts';
import { chooseTake, stopChoosing, type TakeKind } from './thread-slots.ts';

/** The longest delay that setTimeout() supports. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** What the loops need from their TangoJobs. */
export interface JobSource {
  /**
   * Returns when the next isolated or ordinary job is due for this thread, or Infinity if there is no job.
   */
  dueAt(isIsolated: boolean): number;
  /**
   * Resolves once `isDone` returns true. `isDone` is called after each change, and also polled frequently.
   */
  until(isDone: () => boolean, signal: AbortSignal): Promise<unknown>;
}

export class JobWorkers<T> {
  readonly #source: JobSource;
  readonly #jobs: RunningJobs<T>;
  readonly #idleLoops = new WaitQueue();

  constructor(source: JobSource, jobs: RunningJobs<T>) {
    this.#source = source;
    this.#jobs = jobs;
  }

  /** Runs one loop. Resolves once `signal` is aborted or the log is closed, and the current job has ended. */
  async work(handler: JobHandler<T>, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#jobs.run(await this.#next(signal), handler, signal);
      } catch (error) {
        // Reported even after an abort, because the result of the last job may not be durable.
        if (codeOf(error) === 'ERR_DISK_FAILED') throw error;
        if (signal.aborted || codeOf(error) === 'ERR_CLOSED') return;
        if (isPermanent(error)) throw error;
        await pauseBeforeRetry(signal);
      }
    }
  }

  /** Waits for this loop to reach the head of the queue and for a job to be due, then takes the job. */
  async #next(signal: AbortSignal): Promise<Attempt<T>> {
    for (let isRetry = false; ; isRetry = true) {
      await this.#idleLoops.acquire(signal, isRetry);
      let taking: Promise<Attempt<T> | undefined> | undefined;
      try {
        while (taking === undefined) {
          if (signal.aborted) throw abortedError(signal);
          const kind = this.#choose();
          if (kind === undefined) await this.#wait(signal);
          else taking = this.#jobs.take(kind);
        }
      } finally {
        stopChoosing(this);
        this.#idleLoops.release();
      }
      // Awaited AFTER leaving the head of the queue, so that the takes of several loops can overlap.
      const attempt = await taking;
      if (attempt !== undefined) return attempt;
    }
  }

  /** Returns the kind of job to take now, or undefined. Has the side effects of chooseTake(). */
  #choose(): TakeKind | undefined {
    this.#jobs.checkOpen();
    const source = this.#source;
    const now = Date.now();
    return chooseTake(this, source.dueAt(false) <= now, source.dueAt(true) <= now);
  }

  /**
   * Resolves when a job may be available. Each check reads the clock, so a clock that jumps is noticed. The
   * timer only makes a job start on time between two checks.
   */
  async #wait(signal: AbortSignal): Promise<void> {
    const dueAt = this.#source.dueAt(false);
    const isDone = (): boolean => this.#choose() !== undefined || this.#source.dueAt(false) < dueAt;
    const waitMs = dueAt - Date.now();
    // Skip the timer when it is not needed: with its own signal it would cost more than the next job.
    if (waitMs <= 0 || waitMs > TIMER_MS_MAX)
      return void (await this.#source.until(isDone, signal));
    const wait = new AbortController();
    const stop = (): void => wait.abort();
    const unsubscribe = whenAborted(signal, stop);
    const timer = setTimeout(stop, waitMs);
    try {
      await this.#source.until(isDone, wait.signal);
    } catch (error) {
      if (signal.aborted || !wait.signal.aborted) throw error;
    } finally {
      clearTimeout(timer);
      unsubscribe();
    }
  }
}
