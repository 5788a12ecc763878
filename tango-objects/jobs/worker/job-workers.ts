/**
 * The loops of work() in this thread, one for each unit of concurrency. Each loop runs one job at a time.
 * Idle loops form a queue, and only the loop at its head waits for the next job.
 */

import { abortedError } from '../../../common/arguments.ts';
import { clockMs } from '../../../common/dates.ts';
import { withUnknownOutcome } from '../../../common/tango-error.ts';
import { whenAborted } from '../../../runtime/log/abort.ts';
import { WaitQueue } from '../../base/wait-queue.ts';
import type { Attempt, JobHandler } from './job-attempt.ts';
import type { JobRescheduler } from './job-rescheduler.ts';
import { codeOf, delayAfterError, isPermanent } from './job-retries.ts';
import type { JobsContext } from './jobs-context.ts';
import type { RunningJobs } from './running-jobs.ts';
import { chooseTake, stopChoosing, type TakeKind } from './thread-slots.ts';
import { timedWait } from './timed-wait.ts';

/**
 * How often a due job checks whether the other jobs of this thread let it start. It must be well below
 * ORDINARY_PHASE_MS_MIN in thread-slots.ts.
 */
const SLOT_POLL_MS = 25;

export class JobWorkers<T> {
  readonly #context: JobsContext<T>;
  readonly #jobs: RunningJobs<T>;
  readonly #rescheduler: JobRescheduler<T>;
  readonly #idleLoops = new WaitQueue();
  /** While the thread has a lost hold, the time before which it takes no job. */
  #pausedUntil: number | undefined;

  constructor(context: JobsContext<T>, jobs: RunningJobs<T>, rescheduler: JobRescheduler<T>) {
    this.#context = context;
    this.#jobs = jobs;
    this.#rescheduler = rescheduler;
  }

  /** Runs `concurrency` loops, and settles once all of them have ended. */
  async work(handler: JobHandler<T>, concurrency: number, signal?: AbortSignal): Promise<void> {
    const stop = new AbortController();
    if (signal?.aborted) stop.abort(signal.reason);
    const unsubscribe = whenAborted(signal, () => stop.abort(signal?.reason));
    // With this permanent listener, each wait for a job need not add and remove a listener on the signal.
    whenAborted(stop.signal, unsubscribe);
    // If one loop fails, the other loops stop too.
    const loop = (): Promise<void> => this.#loop(handler, stop.signal).finally(() => stop.abort());
    const loops = Array.from({ length: concurrency }, loop);
    await Promise.allSettled(loops);
    unsubscribe();
    await Promise.all(loops).catch((error: unknown) => {
      throw codeOf(error) === 'ERR_READ_ONLY' ? error : withUnknownOutcome(error);
    });
  }

  /** Runs one loop. Resolves once `signal` is aborted or the log is closed, and the current job has ended. */
  async #loop(handler: JobHandler<T>, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#jobs.run(await this.#next(signal), handler, signal);
      } catch (error) {
        // Reported even after an abort, because the result of the last job may not be durable.
        if (codeOf(error) === 'ERR_DISK_FAILED') throw error;
        if (signal.aborted || codeOf(error) === 'ERR_CLOSED') return;
        if (isPermanent(error)) throw error;
        await delayAfterError(signal);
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
        this.#pausedUntil = undefined;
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
    const now = clockMs();
    this.#rescheduler.check(now);
    if (this.#isPaused(now)) return chooseTake(this, false, false);
    return chooseTake(this, this.#dueAt(false) <= now, this.#dueAt(true) <= now);
  }

  /**
   * While the thread has a lost hold, the changes of every job would fail. It still takes one job for each
   * session timeout, because the former holder may be waiting for that job's result.
   */
  #isPaused(now: number): boolean {
    const { own, timeoutMs } = this.#context.sessions;
    this.#pausedUntil = own.hasLostHolds ? (this.#pausedUntil ?? now + timeoutMs) : undefined;
    return this.#pausedUntil !== undefined && now < this.#pausedUntil;
  }

  /** Returns when this thread can take the next isolated or ordinary job. See JobTable.dueAt(). */
  #dueAt(isIsolated: boolean): number {
    return this.#context.table().dueAt(this.#context.thread, isIsolated);
  }

  /** Resolves when a job may be available. */
  #wait(signal: AbortSignal): Promise<void> {
    const firstDueAt = (): number => Math.min(this.#dueAt(false), this.#dueAt(true));
    const [dueAt, now] = [firstDueAt(), clockMs()];
    const isDone = (): boolean => this.#choose() !== undefined || firstDueAt() < dueAt;
    const wakeAt = Math.min(dueAt, this.#rescheduler.nextCheckAt(now));
    return timedWait(this.#context, isDone, dueAt <= now ? now + SLOT_POLL_MS : wakeAt, signal);
  }
}
