/** The threads of a pool. piscina starts and terminates them, and each runs one task at a time. */

import type { Piscina } from 'piscina';
import { Conditions } from '../../actors/conditions.ts';
import { requirePackage, threadEntry } from '../../actors/start-thread.ts';
import { abortedError } from '../../common/arguments.ts';
import { isError } from '../../common/sandbox.ts';
import { stackOf, TangoError, withUnknownOutcome } from '../../common/tango-error.ts';
import { wakeAfter, whenAborted } from '../../runtime/log/abort.ts';
import type { TangoHandle } from '../../runtime/tango-handle.ts';
import { inRootContext, queueMicrotask } from '../../shared-memory/real-time.ts';
import { errorText } from '../jobs/state/job-failure.ts';
import type { TransferListItem } from './moved-values.ts';
import type { CheckedPool } from './pool-options.ts';
import type { LoadedMessage, PoolThreadData, TaskCall, TaskOutcome } from './task-call.ts';

/**
 * How long to wait for a thread to load before terminating it anyway. A module may never finish loading, and
 * close() must still resolve.
 */
const LOAD_MS_MAX = 10_000;
/** A terminated thread runs no more code, but cannot exit while it has a call on a stalled mount. */
const EXIT_MS_MAX = 10_000;
/**
 * How long running tasks get to return when the pool closes, after their jobs were aborted
 * (docs/reference/jobs.md).
 */
const JOB_GRACE_MS = 1000;

/** Lets a closing pool store its threads' changes, and release the jobs (see jobs/) that they are running. */
export interface PoolJobs {
  /** The membership tables of this pool and its enclosing pools. Each thread registers in all of them. */
  readonly pools: PoolThreadData['pools'];
  /** Releases the jobs of the pool's threads. Resolves to true if a thread may still be running a job. */
  stop(): Promise<boolean>;
  /**
   * Stops the threads that have pending changes, and waits for those changes and for new indexes. Resolves to
   * the error for close() if a change may be lost.
   */
  settle(): Promise<TangoError | undefined>;
}

type Balancer = NonNullable<ConstructorParameters<typeof Piscina>[0]>['loadBalancer'];

/** Records where a task runs, once it has been handed to piscina. */
interface Placement {
  /** The id of the task's thread, or undefined until piscina has assigned a thread. */
  thread?: number;
}

export class PoolThreads {
  readonly #piscina: Piscina;
  /** The key under which a task carries its Placement to the balancer. postMessage omits symbol keys. */
  readonly #placementSymbol: symbol;
  /** The ids of the threads that have finished loading the task module, successfully or not. */
  readonly #loaded = new Set<number>();
  readonly stopJobs: PoolJobs['stop'];
  /** Checked whenever a task ends, or a thread finishes loading or is removed. */
  readonly #conditions = new Conditions();
  /** One promise for each thread that is being terminated. It resolves when the thread exits. */
  readonly #pendingExits = new Set<Promise<void>>();
  /** The tasks in progress, by the controller that terminates each task. */
  readonly #tasks = new Map<AbortController, Placement>();
  /** The number of threads that died without being terminated by the pool. */
  exits = 0;
  /** The error of the last thread that died before it was ready. */
  #lastError: unknown;
  /** Set by the first call of end(). Resolves once all threads have exited. */
  #ended: Promise<void> | undefined;

  constructor(handle: TangoHandle, options: CheckedPool, { pools, stop }: PoolJobs) {
    this.stopJobs = stop;
    // Loaded lazily, because most threads that attach to a log have no pool.
    const { Piscina: Pool } = requirePackage('piscina', 'dist/main.js') as typeof import('piscina');
    const { module, minThreads, maxThreads, idleTimeoutMs, worker } = options;
    this.#placementSymbol = Pool.queueOptionsSymbol;
    this.#piscina = new Pool({
      filename: threadEntry('tango-objects/pool/pool-worker').href,
      minThreads,
      maxThreads,
      idleTimeout: idleTimeoutMs,
      ...worker,
      workerData: { handle, module, pools } satisfies PoolThreadData,
      loadBalancer: this.#balancer,
      // By default an idle thread blocks in Atomics.wait, where it could not respond to the log.
      atomics: 'async',
      // The pool records its own timings, which include the time that a task waits for a thread.
      recordTiming: false,
    });
    this.#piscina.on('message', (message: unknown) => this.#onMessage(message));
    this.#piscina.on('workerDestroy', ({ id }: { id: number }) => this.#onThreadDestroyed(id));
    // An uncaught error in a starting or idle thread, for example from a timer that a task left behind.
    this.#piscina.on('error', (error: unknown) => {
      this.exits++;
      if (this.#hasOrphanedTasks) this.#lastError = error;
      else
        process.emitWarning(
          `a pool thread exited with an uncaught error: ${describeUncaught(error)}`,
          {
            type: 'TangoPoolWarning',
            code: 'TANGO_POOL_THREAD_EXITED',
            detail: stackOf(Object(error)),
          },
        );
    });
  }

  /** How many threads there are, including those that are starting. */
  get count(): number {
    return this.#piscina.threads.length;
  }

  /**
   * Runs a task. Rejects with ERR_ABORTED if `signal` is aborted, ERR_ACTOR_EXITED if the thread died, or
   * ERR_CLOSED after end(). It rejects only once the task can have no more effects.
   */
  async run(
    call: TaskCall,
    transferList: readonly TransferListItem[],
    signal: AbortSignal | undefined,
  ): Promise<TaskOutcome> {
    if (this.#ended !== undefined) throw closedError();
    if (signal?.aborted) throw abortedError(signal);
    const stop = new AbortController();
    const placement: Placement = {};
    const onAbort = async (): Promise<void> => {
      await this.#onceLoaded(() => (placement.thread === undefined ? [] : [placement.thread]));
      stop.abort(signal && abortedError(signal));
    };
    const unsubscribe = whenAborted(signal, onAbort);
    this.#tasks.set(stop, placement);
    try {
      // piscina takes an array, but infers its type from the wrong overload of postMessage().
      const options = { transferList: [...transferList] as never, signal: stop.signal };
      const task = { ...call, [this.#placementSymbol]: placement };
      const outcome = (await inRootContext(() => this.#piscina.run(task, options))) as
        | TaskOutcome
        | undefined;
      // piscina takes an uncaught null for success.
      if (!outcome) throw null;
      if (!signal?.aborted) return outcome;
    } catch (cause) {
      throw withUnknownOutcome(await this.#taskError(call, stop.signal, cause));
    } finally {
      this.#tasks.delete(stop);
      this.#conditions.check();
      unsubscribe();
    }
    // The signal was aborted, but the task finished before its thread could be terminated.
    throw withUnknownOutcome(abortedError(signal));
  }

  /** Converts piscina's rejection into the error of run(). Waits for terminated threads to exit first. */
  async #taskError(call: TaskCall, stop: AbortSignal, cause: unknown): Promise<unknown> {
    await Promise.all(this.#pendingExits);
    if (isCausedByAbort(cause, stop)) return stop.reason;
    if (this.#ended !== undefined) return closedError();
    this.exits++;
    const text = `the thread exited in the middle of a task: task=${call.task}`;
    // Node forwards the properties of an uncaught error, but not its class.
    const isTangoError = isError(cause) && cause.name === 'TangoError';
    const details = { cause: isTangoError ? TangoError.from(cause) : cause };
    return new TangoError('ERR_ACTOR_EXITED', `${text}: ${describeUncaught(cause)}`, details);
  }

  /** Terminates all threads, even busy threads. Resolves once they have exited. */
  end(): Promise<void> {
    this.#ended ??= this.#end();
    return this.#ended;
  }

  async #end(): Promise<void> {
    for (const [stop, { thread }] of this.#tasks) {
      if (thread === undefined) stop.abort(closedError());
    }
    if (await this.stopJobs())
      await this.#conditions.once(() => this.#tasks.size === 0, JOB_GRACE_MS);
    // Loop, because piscina replaces a thread that an abort has terminated, even after destroy(). Each
    // round first waits for loading threads: see #onceLoaded().
    do {
      let hasTimedOut = false;
      while (
        !hasTimedOut &&
        (this.#pendingExits.size > 0 || this.#allThreads().some(this.#isLoading))
      ) {
        hasTimedOut = !(await this.#onceLoaded(this.#allThreads));
        await Promise.all(this.#pendingExits);
      }
      await Promise.race([this.#piscina.destroy(), Promise.all(this.#pendingExits)]);
    } while (this.#pendingExits.size > 0 || this.#piscina.threads.length > 0);
    // piscina never destroys its async resource, which Jest would report as an open handle.
    this.#piscina.emitDestroy();
  }

  /** Handles a LoadedMessage. Ignores any other message, which a task may have posted. */
  #onMessage(message: unknown): void {
    const { loaded } = (message ?? {}) as Partial<LoadedMessage>;
    if (typeof loaded !== 'number') return;
    this.#loaded.add(loaded);
    this.#conditions.check();
  }

  /** Tracks the exit of a thread that piscina is removing. `id` is -1 if the thread has already exited. */
  #onThreadDestroyed(id: number): void {
    const worker = this.#piscina.threads.find(({ threadId }) => threadId === id);
    if (worker !== undefined && id >= 0) {
      const exited = new Promise<void>((resolve) => {
        worker.once('exit', wakeAfter(EXIT_MS_MAX, resolve)).once('exit', () => resolve());
      });
      this.#pendingExits.add(exited);
      void exited.then(() => this.#pendingExits.delete(exited));
    }
    // Deferred until piscina has removed this thread and started any replacement.
    queueMicrotask(() => {
      this.#loaded.delete(id);
      this.#failOrphanedTasks();
      this.#conditions.check();
    });
  }

  /** Assigns a task to the first idle thread, and records the thread in the task's Placement. */
  readonly #balancer: NonNullable<Balancer> = (task, workers) => {
    const free = workers.find(({ currentUsage }) => currentUsage === 0);
    if (free === undefined) return null;
    const { [this.#placementSymbol]: placement } = task as unknown as Record<symbol, Placement>;
    placement.thread = free.id;
    return free;
  };

  readonly #allThreads = (): number[] => this.#piscina.threads.map(({ threadId }) => threadId);

  readonly #isLoading = (thread: number): boolean =>
    !this.#loaded.has(thread) && this.#allThreads().includes(thread);

  /**
   * Resolves to true once the `threads` that still exist have loaded, or to false after LOAD_MS_MAX.
   * Terminating a thread while it loads ES modules would leak its open files.
   */
  #onceLoaded(threads: () => readonly number[]): Promise<boolean> {
    return this.#conditions.once(() => !threads().some(this.#isLoading), LOAD_MS_MAX, false);
  }

  /**
   * True if tasks remain but no thread does. piscina does not replace a thread that dies before it is
   * ready.
   */
  get #hasOrphanedTasks(): boolean {
    return this.#tasks.size > 0 && this.#piscina.threads.length === 0;
  }

  #failOrphanedTasks(): void {
    if (!this.#hasOrphanedTasks) return;
    const cause = this.#lastError;
    const reason = cause === undefined ? '' : `: ${describeUncaught(cause)}`;
    const text = `the thread exited before it was ready for a task${reason}`;
    const error = new TangoError('ERR_ACTOR_EXITED', text, { cause });
    for (const stop of this.#tasks.keys()) stop.abort(error);
  }
}

/** Describes any value. Node forwards a DOMException without its name and message, but with its stack. */
function describeUncaught(value: unknown): string {
  const stack = isError(value) && value.message === '' ? stackOf(value) : undefined;
  return stack?.split('\n')[0] ?? errorText(value);
}

export function closedError(): TangoError {
  return new TangoError('ERR_CLOSED', 'the pool is closed');
}

/**
 * Whether piscina rejected because `signal` was aborted, and not because of an earlier failure in the thread.
 */
function isCausedByAbort(error: unknown, signal: AbortSignal): boolean {
  return signal.aborted && isError(error) && error.cause === signal.reason;
}
