/** The threads of a pool. piscina starts and ends them, and each runs one task at a time. */
import type { TransferListItem } from 'node:worker_threads';
import type { Piscina } from 'piscina';
import { Conditions } from '../../actors/conditions.ts';
import { commonJsEntry, requirePackage } from '../../actors/start-thread.ts';
import { abortedError, invalid } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { whenAborted } from '../../runtime/log/abort.ts';
import type { TangoHandle } from '../../runtime/tango-handle.ts';
import { apart, queueMicrotask } from '../../shared-memory/real-time.ts';
import type { CheckedPool } from './pool-options.ts';
import type { LoadedMessage, PoolThreadData, TaskCall, TaskOutcome } from './task-call.ts';

/** A module that has not loaded by then may never do so. */
const LOAD_MS_MAX = 10_000;
/** How long tasks get to return after their jobs were aborted. */
const ABORT_MS_MAX = 1000;

/** Connects a pool with the jobs that its threads run. */
export interface PoolJobs {
  /** The tables that each thread of the pool joins. */
  readonly pools: PoolThreadData['pools'];
  /** Releases the jobs of the pool's members. Resolves to whether one of them may be running a job. */
  stop(): Promise<boolean>;
}

type Balancer = NonNullable<ConstructorParameters<typeof Piscina>[0]>['loadBalancer'];

/** A task that piscina has got. */
interface Placed {
  /** undefined while it has no thread. */
  thread?: number;
}

export class PoolThreads {
  readonly #piscina: Piscina;
  /** The symbol under which piscina passes the rest of a task to the balancer; symbols are not posted. */
  readonly #placedSymbol: symbol;
  /** Threads that have loaded all they need. */
  readonly #loaded = new Set<number>();
  readonly stopJobs: PoolJobs['stop'];
  readonly #conditions = new Conditions();
  /** The exits of threads that were told to end. */
  readonly #ending = new Set<Promise<void>>();
  /** Tasks under way. */
  readonly #tasks = new Map<AbortController, Placed>();
  /** How many threads ended by themselves. */
  exits = 0;
  /** Why the last thread that failed to get ready did so. */
  #lastError: unknown;
  #ended: Promise<void> | undefined;

  constructor(handle: TangoHandle, options: CheckedPool, { pools, stop }: PoolJobs) {
    this.stopJobs = stop;
    // Loaded only now: most threads that attach to a log have no pool, and do not need it.
    const { Piscina: Pool } = requirePackage('piscina') as typeof import('piscina');
    const { module, minThreads, maxThreads, idleTimeoutMs, worker } = options;
    this.#placedSymbol = Pool.queueOptionsSymbol;
    this.#piscina = new Pool({
      filename: commonJsEntry('tango-objects/pool/pool-entry'),
      minThreads,
      maxThreads,
      idleTimeout: idleTimeoutMs,
      ...worker,
      workerData: { handle, module, pools } satisfies PoolThreadData,
      loadBalancer: this.#balancer,
      // A thread that waited for its next task in Atomics.wait would be unavailable to the log.
      atomics: 'async',
      // The pool measures for itself, including the time that a task waits for a thread.
      recordTiming: false,
    });
    this.#piscina.on('message', (message: unknown) => this.#onMessage(message));
    this.#piscina.on('workerDestroy', ({ id }: { id: number }) => this.#onEnding(id));
    // The error of a thread without a task, caused by something that an earlier one left behind.
    this.#piscina.on('error', (error: unknown) => {
      this.exits++;
      if (this.#isDeserted) this.#lastError = error;
      else process.emitWarning(`a thread of a pool has exited: ${error}`, 'TangoPoolWarning');
    });
  }

  /** How many threads there are, including those that are starting. */
  get count(): number {
    return this.#piscina.threads.length;
  }

  /**
   * Runs a task. Rejects with ERR_ABORTED, ERR_ACTOR_EXITED (its thread has died), ERR_CLOSED (end() was
   * called), ERR_INVALID_ARGUMENT (what cannot be posted), in each case once it does nothing any more.
   */
  async run(
    call: TaskCall,
    transferList: readonly TransferListItem[],
    signal: AbortSignal | undefined,
  ): Promise<TaskOutcome> {
    if (this.#ended !== undefined) throw closedError();
    if (signal?.aborted) throw abortedError(signal);
    const stop = new AbortController();
    const placed: Placed = {};
    const onAbort = async (): Promise<void> => {
      await this.#onceLoaded(() => (placed.thread === undefined ? [] : [placed.thread]));
      stop.abort(signal && abortedError(signal));
    };
    const forget = whenAborted(signal, onAbort);
    this.#tasks.set(stop, placed);
    try {
      const options = { transferList: [...transferList], signal: stop.signal };
      const task = { ...call, [this.#placedSymbol]: placed };
      const outcome = (await apart(() => this.#piscina.run(task, options))) as TaskOutcome;
      if (!signal?.aborted) return outcome;
    } catch (cause) {
      throw await this.#failure(call, stop.signal, cause);
    } finally {
      this.#tasks.delete(stop);
      this.#conditions.look();
      forget();
    }
    // The task finished before its thread could be ended.
    throw abortedError(signal);
  }

  async #failure(call: TaskCall, stop: AbortSignal, cause: unknown): Promise<unknown> {
    if (isNotPosted(cause)) return invalidInput(call, cause);
    await Promise.all(this.#ending);
    if (isStop(cause, stop)) return stop.reason;
    if (this.#ended !== undefined) return closedError();
    this.exits++;
    const text = `the thread exited in the middle of a task: task=${call.task}`;
    // Of an uncaught error Node passes on the properties, but not the class.
    const isOurs = cause instanceof Error && cause.name === 'TangoError';
    const details = { cause: isOurs ? TangoError.from(cause) : cause };
    return new TangoError('ERR_ACTOR_EXITED', `${text}: ${cause}`, details);
  }

  /** Ends every thread, whatever it is doing; settles after their last instructions. */
  end(): Promise<void> {
    this.#ended ??= this.#end();
    return this.#ended;
  }

  async #end(): Promise<void> {
    for (const [stop, { thread }] of this.#tasks) {
      if (thread === undefined) stop.abort(closedError());
    }
    if (await this.stopJobs())
      await this.#conditions.once(() => this.#tasks.size === 0, ABORT_MS_MAX);
    // When a thread that was ended by a signal is gone, piscina starts another one, closed or not.
    do {
      let isLate = false;
      while (!isLate && (this.#ending.size > 0 || this.#allThreads().some(this.#isLoading))) {
        isLate = !(await this.#onceLoaded(this.#allThreads));
        await Promise.all(this.#ending);
      }
      await this.#piscina.destroy();
    } while (this.#ending.size > 0 || this.#piscina.threads.length > 0);
  }

  /** A message from a thread, or from a task that posts something of its own. */
  #onMessage(message: unknown): void {
    const { loaded } = (message ?? {}) as Partial<LoadedMessage>;
    if (typeof loaded !== 'number') return;
    this.#loaded.add(loaded);
    this.#conditions.look();
  }

  /** Called while the thread is still listed. -1: it has already exited. */
  #onEnding(id: number): void {
    const worker = this.#piscina.threads.find(({ threadId }) => threadId === id);
    if (worker !== undefined && id >= 0) {
      const exited = new Promise<void>((resolve) => worker.once('exit', () => resolve()));
      this.#ending.add(exited);
      void exited.then(() => this.#ending.delete(exited));
    }
    // After piscina is done with this one, and has started another if it wants to.
    queueMicrotask(() => {
      this.#loaded.delete(id);
      this.#stopIfDeserted();
      this.#conditions.look();
    });
  }

  /** The first thread that is idle. */
  readonly #balancer: NonNullable<Balancer> = (task, workers) => {
    const free = workers.find(({ currentUsage }) => currentUsage === 0);
    if (free === undefined) return null;
    const { [this.#placedSymbol]: placed } = task as unknown as Record<symbol, Placed>;
    placed.thread = free.id;
    return free;
  };

  readonly #allThreads = (): number[] => this.#piscina.threads.map(({ threadId }) => threadId);

  readonly #isLoading = (thread: number): boolean =>
    !this.#loaded.has(thread) && this.#allThreads().includes(thread);

  /**
   * Resolves to true once those of the `threads` that still exist have loaded, or to false if that takes
   * too long. If a thread is ended while it loads ES modules, the files that it has open stay open.
   */
  #onceLoaded(threads: () => readonly number[]): Promise<boolean> {
    return this.#conditions.once(() => !threads().some(this.#isLoading), LOAD_MS_MAX, false);
  }

  /** piscina does not start another thread for tasks whose thread dies before it is ready. */
  get #isDeserted(): boolean {
    return this.#tasks.size > 0 && this.#piscina.threads.length === 0;
  }

  #stopIfDeserted(): void {
    if (!this.#isDeserted) return;
    const cause = this.#lastError;
    const why = cause === undefined ? '' : `: ${cause}`;
    const text = `the thread exited before it was ready for a task${why}`;
    const error = new TangoError('ERR_ACTOR_EXITED', text, { cause });
    for (const stop of this.#tasks.keys()) stop.abort(error);
  }
}

export function closedError(): TangoError {
  return new TangoError('ERR_CLOSED', 'the pool is closed');
}

/**
 * Whether piscina rejected because `signal` was aborted, and not because of an earlier failure in the thread.
 */
function isStop(error: unknown, signal: AbortSignal): boolean {
  return signal.aborted && error instanceof Error && error.cause === signal.reason;
}

const TRANSFER_ERRORS: ReadonlySet<unknown> = new Set([
  'ERR_INVALID_TRANSFER_OBJECT',
  'ERR_MISSING_TRANSFERABLE_IN_TRANSFER_LIST',
]);

/** postMessage failed in this thread: an error from another thread is no DOMException here. */
function isNotPosted(error: unknown): boolean {
  const { code } = (error ?? {}) as { code?: unknown };
  return error instanceof DOMException || TRANSFER_ERRORS.has(code);
}

function invalidInput({ task, input }: TaskCall, cause: unknown): TangoError {
  const error = invalid('input', input, `cloneable, with transferList what it moves (${task})`);
  return new TangoError('ERR_INVALID_ARGUMENT', `${error.message}: ${cause}`, { cause });
}
