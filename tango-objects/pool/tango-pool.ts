/** A pool of threads that are attached to a log and run the tasks of a module. */
import { Conditions } from '../../actors/conditions.ts';
import { checkInteger, checkKeys, checkSignal, invalid } from '../../common/arguments.ts';
import { TangoError, withCaller } from '../../common/tango-error.ts';
import { inTurns, runInTurns } from '../../runtime/log/turns.ts';
import type { TangoHandle } from '../../runtime/tango-handle.ts';
import { type Histogram, newHistogram, recordMs } from '../../shared-memory/histogram.ts';
import { apart, clearTimeout, performance, setTimeout } from '../../shared-memory/real-time.ts';
import { WaitingLine } from '../base/wait-queue.ts';
import {
  type CheckedPool,
  CLOSE_MS_MAX,
  type PoolCloseOptions,
  type TaskOptions,
} from './pool-options.ts';
import { closedError, type PoolJobs, PoolThreads } from './pool-threads.ts';
import type { TaskOutcome } from './task-call.ts';
import { errorFrom } from './task-error.ts';
import type { TaskArguments, TaskModule, TaskName, TaskResult } from './task-types.ts';

/** In milliseconds, to three digits. All are 0 if there was no task. */
export interface TaskTimes {
  readonly count: number;
  readonly mean: number;
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly max: number;
}

export interface PoolStats {
  /** How many threads there are, including those that are starting. */
  readonly threads: number;
  readonly running: number;
  readonly waiting: number;
  /** How many tasks have returned. */
  readonly completed: number;
  /** How many calls failed: refused, thrown, aborted, or dead with their threads. */
  readonly failed: number;
  /** How many threads died during a task, or of an uncaught error. */
  readonly exits: number;
  /** For tasks that have returned or thrown: how long they ran in their threads. */
  readonly runMs: TaskTimes;
  /** For the same tasks: the time until the answer arrived without runMs, such as waiting for a thread. */
  readonly waitMs: TaskTimes;
}

export class TangoPool<M = TaskModule> implements AsyncDisposable {
  readonly #threads: PoolThreads;
  /**
   * Not piscina's own queue: that leaves out tasks with a signal when it counts, and may change the order.
   */
  readonly #line: WaitingLine;
  readonly #maxQueue: number;
  /** Asked whenever a task has begun or ended, or waits no more. */
  readonly #conditions = new Conditions();
  readonly #runTimes = newHistogram();
  readonly #waitTimes = newHistogram();
  readonly #onClosed: () => void;
  #completed = 0;
  #failed = 0;
  #closing: Promise<void> | undefined;
  /** The most threads that it may have. */
  readonly maxThreads: number;

  /** @internal Use `tango.pool()`. `onClosed` is called when its last thread has ended. */
  constructor(handle: TangoHandle, options: CheckedPool, onClosed: () => void, jobs: PoolJobs) {
    const { maxThreads, maxQueue } = options;
    this.#threads = new PoolThreads(handle, options, jobs);
    this.#line = new WaitingLine(maxThreads);
    this.#maxQueue = maxQueue;
    this.#onClosed = onClosed;
    this.maxThreads = maxThreads;
  }

  /**
   * Runs `task`, a function that the module exports, with `input` in a thread of the pool, and resolves to
   * what it returns. Each thread runs one task at a time, first come, first served. Input and result are
   * copied as by postMessage; the input is copied when the task begins. Rejects with what the task throws:
   * a TangoError with its code and fields, any other error with its name, message, stack, cause and
   * properties. Also rejects with ERR_INVALID_ARGUMENT (no such task, and nothing was run; a module that
   * does not load; something that cannot be cloned), ERR_QUEUE_FULL (not run), ERR_ABORTED,
   * ERR_ACTOR_EXITED (its thread has died), ERR_TOO_MANY_THREADS (no room to attach), ERR_CLOSED.
   *
   * Once the task has returned or thrown, the pool waits for every call that the task has made on the log,
   * awaited there or not: their changes are in the log when this settles. If one of them fails and the task
   * does not catch the error, that is an unhandled rejection as anywhere in Node: it ends the thread, and
   * this rejects with ERR_ACTOR_EXITED, with the error as its cause. If a task is ended, what it had changed
   * before remains, and what was under way is either in the log or not; the task does nothing more.
   */
  run<K extends TaskName<M>>(
    task: K,
    ...rest: TaskArguments<M, K, TaskOptions>
  ): Promise<TaskResult<M, K>> {
    const [input, options = {}] = rest as [input?: unknown, options?: TaskOptions];
    return inTurns(this.#run<TaskResult<M, K>>(task, input, options));
  }

  /**
   * Resolves once fewer than `waiting` tasks wait for a thread: back-pressure for callers that submit many
   * tasks. With a limit of at most `maxQueue`, a single producer is never refused.
   */
  onceBelow(waiting: number): Promise<void> {
    return runInTurns(async () => {
      checkInteger('waiting', waiting, 1, Number.MAX_SAFE_INTEGER);
      await this.#conditions.once(() => this.#line.length < waiting);
    });
  }

  /** Resolves once no task is waiting or running. */
  drained(): Promise<void> {
    return runInTurns(async () => {
      await this.#conditions.once(() => this.#line.taken === 0);
    });
  }

  /** Counters since the pool was made. Never blocks, also after close(). */
  stats(): PoolStats {
    return {
      threads: this.#threads.count,
      running: this.#line.taken,
      waiting: this.#line.length,
      completed: this.#completed,
      failed: this.#failed,
      exits: this.#threads.exits,
      runMs: timesOf(this.#runTimes),
      waitMs: timesOf(this.#waitTimes),
    };
  }

  /**
   * Refuses further tasks (ERR_CLOSED), waits for those that run or wait unless `drain` is false, then ends
   * the threads. Resolves after their last instructions. A second call with less patience shortens the
   * first one.
   */
  close(options: PoolCloseOptions = {}): Promise<void> {
    return runInTurns(async () => {
      checkKeys('close', options, ['drain', 'timeoutMs']);
      const { drain = true, timeoutMs } = options;
      if (typeof drain !== 'boolean') throw invalid('drain', drain, 'a boolean');
      if (timeoutMs !== undefined) checkInteger('timeoutMs', timeoutMs, 0, CLOSE_MS_MAX);
      this.#closing ??= apart(() => this.#close());
      if (!drain || timeoutMs === 0) this.#stop();
      else if (timeoutMs !== undefined) {
        const late = setTimeout(() => this.#stop(), timeoutMs).unref();
        await this.#closing;
        clearTimeout(late);
      }
      await this.#closing;
    });
  }

  /** @internal Releases the jobs that the pool's threads are running, and ends their work() calls. */
  stopJobs(): Promise<unknown> {
    return this.#threads.stopJobs();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run<R>(task: unknown, input: unknown, options: TaskOptions): Promise<R> {
    if (typeof task !== 'string') throw invalid('task', task, 'a string');
    checkKeys('run', options, ['signal', 'transferList']);
    const { transferList = [] } = options;
    if (!Array.isArray(transferList)) throw invalid('transferList', transferList, 'an array');
    const signal = checkSignal(options.signal);
    if (this.#closing !== undefined) throw closedError();
    const began = performance.now();
    try {
      const outcome = await this.#runInTurn({ task, input }, transferList, signal);
      recordMs(this.#runTimes, outcome.ms);
      recordMs(this.#waitTimes, performance.now() - began - outcome.ms);
      if ('error' in outcome) throw errorFrom(outcome.error);
      this.#completed++;
      return outcome.value as R;
    } catch (error) {
      this.#failed++;
      throw withCaller(error);
    } finally {
      this.#conditions.look();
    }
  }

  async #runInTurn(...run: Parameters<PoolThreads['run']>): Promise<TaskOutcome> {
    const { taken, length } = this.#line;
    if (taken === this.maxThreads && length >= this.#maxQueue) {
      const text = `the pool runs ${taken} tasks and ${this.#maxQueue} may wait`;
      throw new TangoError('ERR_QUEUE_FULL', `${text}: maxQueue=${this.#maxQueue}`);
    }
    const [, , signal] = run;
    await this.#line.stand(signal);
    try {
      return await this.#threads.run(...run);
    } finally {
      this.#line.leave();
    }
  }

  async #close(): Promise<void> {
    await this.drained();
    await this.#threads.end();
    this.#onClosed();
  }

  /** The remaining tasks end with ERR_CLOSED. */
  #stop(): void {
    this.#line.refuseAll(closedError());
    void this.#threads.end();
  }
}

const NS_PER_MS = 1e6;

function timesOf(histogram: Histogram): TaskTimes {
  const percentile = (percent: number): number => histogram.percentile(percent) / NS_PER_MS;
  return {
    count: histogram.count,
    mean: histogram.count === 0 ? 0 : histogram.mean / NS_PER_MS,
    p50: percentile(50),
    p90: percentile(90),
    p99: percentile(99),
    max: histogram.max / NS_PER_MS,
  };
}
