/**
 * Starts, supervises and stops the actor threads. It runs in the thread that owns the log.
 *
 * An actor thread may exit at any instruction. This class records the exit in the thread table only AFTER the
 * worker's `exit` event, when the thread can no longer write to shared memory. The monitor (watch.ts) may
 * have recorded it already.
 */
import { existsSync } from 'node:fs';
import { MessageChannel, type Worker } from 'node:worker_threads';
import { CAN_TERMINATE_THREADS, throwIfDeno } from '../common/other-runtimes.ts';
import { TangoError } from '../common/tango-error.ts';
import { assert } from '../shared-memory/assert.ts';
import type { Flight } from '../shared-memory/flight.ts';
import {
  clearTimeout,
  inRootContext,
  setTimeout,
  type Timer,
  unrefDelay,
} from '../shared-memory/real-time.ts';
import { NO_THREAD, type ThreadIndex } from '../shared-memory/thread-table.ts';
import type { ActorThreadControl, ActorThreadData, ActorThreadStats } from './actor-thread.ts';
import { type Controlled, connectControl } from './control.ts';
import { type LogBuffers, type LogMemory, retireChunksOf } from './log-memory.ts';
import { journalThread } from './placement.ts';
import { bundledError, isMissingModule, startThread } from './start-thread.ts';

/** A thread that takes longer than this to stop is terminated. The journal's thread has no such limit. */
const STOP_MS_MAX = 2000;

/** The base delay for restarting a thread that died before it was ready. It doubles with each failure. */
const RESPAWN_MS = 10;
const RESPAWN_MS_MAX = 1000;
/** The delay for starting threads that are not needed yet. Each start occupies a core for about 100 ms. */
const DEFERRED_MS = 250;

interface ActorThread {
  readonly thread: ThreadIndex;
  readonly worker: Worker;
  readonly control: Controlled<ActorThreadControl>;
  readonly exited: Promise<TangoError>;
}

interface ActorSystemOptions<Data extends ActorThreadData> {
  readonly buffers: LogBuffers;
  readonly memory: LogMemory;
  readonly flight: Flight;
  readonly entry: URL;
  /** Additional `workerData` for this entry module. */
  readonly extra: Omit<Data, keyof ActorThreadData>;
  /** Called after an actor thread has exited without being asked to. */
  readonly onExit?: (thread: ThreadIndex, error: TangoError) => void;
  /**
   * Resolves once all actors of the dead thread have moved elsewhere, so that its index can be reused, or
   * once `closing` is aborted. Without this option, threads that exit are not replaced.
   */
  readonly whenReplaceable?: (thread: ThreadIndex, closing: AbortSignal) => Promise<void>;
  /** Called for each message that an actor thread posts to its parent. */
  readonly onMessage?: (thread: ThreadIndex, message: unknown) => void;
}

export class ActorSystem<Data extends ActorThreadData = ActorThreadData> {
  readonly #options: ActorSystemOptions<Data>;
  readonly #threads: ActorThread[] = [];
  /** For each thread index, the number of consecutive starts that did not become ready. */
  readonly #failedStarts: number[] = [];
  readonly #respawns = new Set<Promise<void>>();
  /** Aborted on close, which cancels the waits before restarts. Those waits do not keep the process alive. */
  readonly #closing = new AbortController();
  /** The timer for the deferred start. It is undefined once all threads have started or the system closes. */
  #deferred: Timer | undefined;

  private constructor(options: ActorSystemOptions<Data>) {
    this.#options = options;
  }

  /**
   * Starts all actor threads and waits until they are ready. If that fails, all threads are terminated. If
   * `waitUntilReady` is false, it returns immediately, and the threads start after DEFERRED_MS or when
   * startDeferred() is called. Under Node's permission model it always waits.
   */
  static async start<Data extends ActorThreadData>(
    options: ActorSystemOptions<Data>,
    waitUntilReady = true,
  ): Promise<ActorSystem<Data>> {
    const system = new ActorSystem(options);
    if (!existsSync(options.entry)) throw bundledError();
    const { actorThreads } = options.memory.sizes;
    for (let thread = 0; thread < actorThreads; thread++) system.#claim(thread);
    // Do not defer under the permission model: threads may be forbidden, and open() must report that.
    if (!waitUntilReady && process.permission === undefined) {
      system.#deferred = setTimeout(system.startDeferred, DEFERRED_MS).unref();
      return system;
    }
    try {
      for (let thread = 0; thread < actorThreads; thread++) system.#spawn(thread);
      await Promise.all(system.#threads.map(({ control }) => control.ready()));
      // Idle actor threads must not keep the process alive. Unref them now, because a later unref could undo
      // the ref() in #stop().
      for (const { worker } of system.#threads) worker.unref();
      return system;
    } catch (error) {
      await system.terminate();
      throw error;
    }
  }

  /** Starts the deferred threads. A thread that fails is replaced as usual. */
  readonly startDeferred = (): void => {
    if (this.#deferred === undefined) return;
    const { actorThreads } = this.#options.memory.sizes;
    clearTimeout(this.#deferred);
    try {
      while (this.#threads.length < actorThreads)
        inRootContext(() => this.#launch(this.#threads.length));
      this.#deferred = undefined;
    } catch {
      // The thread could not be created, so retry later.
      this.#deferred = setTimeout(this.startDeferred, DEFERRED_MS).unref();
    }
  };

  async stats(): Promise<ActorThreadStats[]> {
    this.startDeferred();
    const results = await Promise.allSettled(this.#threads.map(({ control }) => control.stats()));
    return results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  }

  /** Terminates an actor thread immediately, and resolves once it has exited. */
  async kill(thread: ThreadIndex): Promise<void> {
    throwIfDeno('killing a thread of the log');
    this.startDeferred();
    // There is nothing to terminate if the thread could not be created yet.
    if (this.#deferred !== undefined && thread >= this.#threads.length) return;
    const { worker, exited } = this.#threadAt(thread);
    await worker.terminate();
    await exited;
  }

  /** Stalls an actor thread for `ms` milliseconds. Resolves when the thread resumes or exits. */
  async stall(thread: ThreadIndex, ms: number): Promise<void> {
    await this.#threadAt(thread)
      .control.stall(ms)
      .catch(() => {});
  }

  #threadAt(thread: ThreadIndex): ActorThread {
    this.startDeferred();
    const found = this.#threads[thread];
    assert(found !== undefined, 'the index must belong to an actor thread');
    return found;
  }

  /** Asks all threads to stop. Terminates any thread but the journal's that takes longer than STOP_MS_MAX. */
  async close(): Promise<void> {
    await this.#cancelStarts();
    // Stop the journal FIRST. The housekeeper seals the log when a thread exits, and the journal could then
    // no longer fill the holes among its last entries.
    const journal = this.#threads[journalThread(this.#options.memory.sizes)];
    journal?.worker.ref();
    await journal?.control.stop().catch(() => {});
    await Promise.all(this.#threads.map((one) => this.#stop(one)));
  }

  async terminate(): Promise<void> {
    await this.#cancelStarts();
    await Promise.all(this.#threads.map(({ worker }) => worker.terminate()));
    await Promise.all(this.#threads.map(({ exited }) => exited));
  }

  #cancelStarts(): Promise<unknown> {
    clearTimeout(this.#deferred);
    this.#deferred = undefined;
    this.#closing.abort();
    return Promise.all(this.#respawns);
  }

  #claim(thread: ThreadIndex): void {
    const claimed = this.#options.memory.threads.claim(thread, thread + 1);
    assert(claimed !== NO_THREAD, 'the index of an actor thread must be free');
  }

  get #isClosing(): boolean {
    return this.#closing.signal.aborted;
  }

  async #stop({ thread, control, worker, exited }: ActorThread): Promise<void> {
    worker.ref();
    // The journal flushes the end of the log while it stops, and the disk may be slow.
    const mayTerminate =
      CAN_TERMINATE_THREADS && thread !== journalThread(this.#options.memory.sizes);
    const timeout = setTimeout(() => mayTerminate && worker.terminate(), STOP_MS_MAX);
    // The call rejects if the thread has already exited, which is fine.
    await control.stop().catch(() => {});
    await exited;
    clearTimeout(timeout);
  }

  #spawn(thread: ThreadIndex): void {
    const { memory, buffers, entry, extra, onMessage } = this.#options;
    const { threads } = memory;
    const { port1, port2 } = new MessageChannel();
    const workerData = { buffers, thread, control: port2, ...extra };
    const name = `tangolog actors ${thread}`;
    let worker: Worker;
    try {
      worker = startThread(entry, { name, workerData, transferList: [port2] });
    } catch (error) {
      // The thread could not be created, so release its port.
      port1.close();
      throw error;
    }
    const incarnation = threads.incarnation(thread);
    let failure: unknown;
    worker.on('error', (error) => {
      failure = error;
    });
    worker.on('message', (message) => onMessage?.(thread, message));
    const exited = new Promise<TangoError>((resolve) => {
      worker.once('exit', (code) => {
        port1.close();
        const error = exitError(name, code, failure);
        this.#onExit(thread, incarnation, error);
        resolve(error);
      });
    });
    const control = connectControl<ActorThreadControl>(port1, name, exited);
    this.#threads[thread] = { thread, worker, control, exited };
  }

  #onExit(thread: ThreadIndex, incarnation: number, error: TangoError): void {
    const { memory, flight, onExit, whenReplaceable } = this.#options;
    memory.threads.markExited(thread, incarnation);
    retireChunksOf(memory, flight, incarnation);
    memory.threads.wakeAll();
    if (this.#isClosing) return;
    onExit?.(thread, error);
    if (whenReplaceable === undefined) return;
    const respawn = this.#respawn(thread).finally(() => this.#respawns.delete(respawn));
    this.#respawns.add(respawn);
  }

  async #respawn(thread: ThreadIndex): Promise<void> {
    const { signal } = this.#closing;
    const failures = this.#failedStarts[thread] ?? 0;
    const pauseMs = Math.min(RESPAWN_MS * 2 ** failures, RESPAWN_MS_MAX);
    if (failures > 0) await unrefDelay(pauseMs, signal);
    if (!this.#isClosing) await this.#options.whenReplaceable?.(thread, signal);
    if (this.#isClosing) return;
    this.#options.memory.threads.release(thread);
    // Count this start as failed in advance. #launch() resets the count once the thread is ready.
    this.#failedStarts[thread] = failures + 1;
    this.#claim(thread);
    try {
      this.#launch(thread);
    } catch {
      // The thread could not be created. Free the index and retry.
      this.#options.memory.threads.release(thread);
      return this.#respawn(thread);
    }
  }

  /** Starts a thread without waiting for it. */
  #launch(thread: ThreadIndex): void {
    this.#spawn(thread);
    const { worker, control } = this.#threads[thread];
    worker.unref();
    control.ready().then(
      () => {
        this.#failedStarts[thread] = 0;
      },
      // Terminate a thread that runs but failed to become ready. Its exit is then handled as usual.
      () => void worker.terminate(),
    );
  }
}

function exitError(name: string, code: number, cause: unknown): TangoError {
  if (isMissingModule(cause)) return bundledError(cause);
  const known = TangoError.from(cause);
  if (known.code === 'ERR_UNSUPPORTED') return known;
  const why = cause === undefined ? '' : `: ${known.message}`;
  const text = `an actor thread has exited: thread=${name}, exit code=${code}${why}`;
  return new TangoError('ERR_ACTOR_EXITED', text, { cause });
}
