/**
 * The owner's side of the actor threads: starts them, supervises them, stops them. An exit at any instruction
 * is an ordinary event: the thread table is told AFTER the exit was awaited, when the thread can write
 * nothing any more.
 */
import { existsSync } from 'node:fs';
import { MessageChannel, type Worker } from 'node:worker_threads';
import { assert } from '../shared-memory/assert.ts';
import type { Flight } from '../shared-memory/flight.ts';
import {
  apart,
  clearTimeout,
  setTimeout,
  type Timer,
  unheldDelay,
} from '../shared-memory/real-time.ts';
import { NO_THREAD, type ThreadIndex } from '../shared-memory/thread-table.ts';
import type { ActorThreadControl, ActorThreadData, ActorThreadStats } from './actor-thread.ts';
import { type Controlled, connectControl } from './control.ts';
import { type LogBuffers, type LogMemory, retireChunksOf } from './log-memory.ts';
import { CAN_END_THREADS, refuseDeno } from './other-runtimes.ts';
import { journalThread } from './placement.ts';
import { bundledError, isMissingModule, startThread } from './start-thread.ts';
import { TangoError } from './tango-error.ts';

/** An orderly stop that takes longer is ended by terminate(). The journal has no such limit. */
const STOP_MS_MAX = 2000;

/** A thread that dies before it is ready is started anew after this long, doubled each time. */
const RESPAWN_MS = 10;
const RESPAWN_MS_MAX = 1000;
/** Threads that nothing needs yet start this late: each takes a core from the owner for 100 ms. */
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
  /** What this entry wants beyond the common startup message. */
  readonly extra: Omit<Data, keyof ActorThreadData>;
  /** Called after an actor thread has exited without being asked to. */
  readonly onExit?: (thread: ThreadIndex, error: TangoError) => void;
  /**
   * Settles once nothing that the dead thread hosted is at home there any more, so that its index may have a
   * new tenant, or once `closing` is raised; without it, a thread that has exited is not replaced.
   */
  readonly vacated?: (thread: ThreadIndex, closing: AbortSignal) => Promise<void>;
  /** A message that an actor thread sends to its owner. */
  readonly onMessage?: (thread: ThreadIndex, message: unknown) => void;
}

export class ActorSystem<Data extends ActorThreadData = ActorThreadData> {
  readonly #options: ActorSystemOptions<Data>;
  readonly #threads: ActorThread[] = [];
  /** Deaths of a thread before it was ready, in a row. */
  readonly #stillborn: number[] = [];
  readonly #respawns = new Set<Promise<void>>();
  /** Waits for a respawn hold no process alive, and end at once. */
  readonly #closing = new AbortController();
  /** undefined: all threads were started, or never will be. */
  #deferred: Timer | undefined;

  private constructor(options: ActorSystemOptions<Data>) {
    this.#options = options;
  }

  /**
   * Starts every actor thread and waits until each is ready, unless the caller can do without them for now:
   * then begin() starts them. Nothing is left behind on failure.
   */
  static async start<Data extends ActorThreadData>(
    options: ActorSystemOptions<Data>,
    waits = true,
  ): Promise<ActorSystem<Data>> {
    const system = new ActorSystem(options);
    if (!existsSync(options.entry)) throw bundledError();
    const { actorThreads } = options.memory.sizes;
    for (let thread = 0; thread < actorThreads; thread++) system.#claim(thread);
    // A process with permissions may lack the one for threads, and open() has to say so.
    if (!waits && process.permission === undefined) {
      system.#deferred = setTimeout(system.begin, DEFERRED_MS).unref();
      return system;
    }
    try {
      for (let thread = 0; thread < actorThreads; thread++) system.#spawn(thread);
      await Promise.all(system.#threads.map(({ control }) => control.ready()));
      // From here on only the owner's own work keeps the process alive. Not later: #stop() holds it again.
      for (const { worker } of system.#threads) worker.unref();
      return system;
    } catch (error) {
      await system.terminate();
      throw error;
    }
  }

  /** Starts the threads that were deferred. One that fails is replaced, like any other. */
  readonly begin = (): void => {
    if (this.#deferred === undefined) return;
    const { actorThreads } = this.#options.memory.sizes;
    clearTimeout(this.#deferred);
    try {
      while (this.#threads.length < actorThreads) apart(() => this.#launch(this.#threads.length));
      this.#deferred = undefined;
    } catch {
      // The system cannot start a thread just now.
      this.#deferred = setTimeout(this.begin, DEFERRED_MS).unref();
    }
  };

  async stats(): Promise<ActorThreadStats[]> {
    this.begin();
    const told = await Promise.allSettled(this.#threads.map(({ control }) => control.stats()));
    return told.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  }

  /** Kills an actor thread where it stands; settles after its last instruction. */
  async kill(thread: ThreadIndex): Promise<void> {
    refuseDeno('killing a thread of the log');
    this.begin();
    // One that the system has had no room for looks as if it had stalled.
    if (this.#deferred !== undefined && thread >= this.#threads.length) return;
    const { worker, exited } = this.#found(thread);
    await worker.terminate();
    await exited;
  }

  /** Stalls an actor thread for `ms` milliseconds; settles once it resumes, or has been ended. */
  async stall(thread: ThreadIndex, ms: number): Promise<void> {
    await this.#found(thread)
      .control.stall(ms)
      .catch(() => {});
  }

  #found(thread: ThreadIndex): ActorThread {
    this.begin();
    const found = this.#threads[thread];
    assert(found !== undefined, 'the thread hosts actors');
    return found;
  }

  /** Stops all threads: asks first, terminates what does not answer in time. */
  async close(): Promise<void> {
    await this.#endStarts();
    // The journal FIRST: the monitor seals the log when a thread exits, and then no hole can be filled.
    const journal = this.#threads[journalThread(this.#options.memory.sizes)];
    journal?.worker.ref();
    await journal?.control.stop().catch(() => {});
    await Promise.all(this.#threads.map((one) => this.#stop(one)));
  }

  async terminate(): Promise<void> {
    await this.#endStarts();
    await Promise.all(this.#threads.map(({ worker }) => worker.terminate()));
    await Promise.all(this.#threads.map(({ exited }) => exited));
  }

  #endStarts(): Promise<unknown> {
    clearTimeout(this.#deferred);
    this.#deferred = undefined;
    this.#closing.abort();
    return Promise.all(this.#respawns);
  }

  #claim(thread: ThreadIndex): void {
    const claimed = this.#options.memory.threads.claim(thread, thread + 1);
    assert(claimed !== NO_THREAD, 'an actor thread has an index of its own');
  }

  get #isClosing(): boolean {
    return this.#closing.signal.aborted;
  }

  async #stop({ thread, control, worker, exited }: ActorThread): Promise<void> {
    worker.ref();
    // The journal writes the end of the log while it stops, and the disk may be slow.
    const mayTerminate = CAN_END_THREADS && thread !== journalThread(this.#options.memory.sizes);
    const late = setTimeout(() => mayTerminate && worker.terminate(), STOP_MS_MAX);
    // A thread that has already exited need not be asked.
    await control.stop().catch(() => {});
    await exited;
    clearTimeout(late);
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
      // The system has no room for a thread: nothing is left behind.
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
    const { memory, flight, onExit, vacated } = this.#options;
    memory.threads.markExited(thread, incarnation);
    retireChunksOf(memory, flight, incarnation);
    memory.threads.ringAll();
    if (this.#isClosing) return;
    onExit?.(thread, error);
    if (vacated === undefined) return;
    const respawn = this.#respawn(thread).finally(() => this.#respawns.delete(respawn));
    this.#respawns.add(respawn);
  }

  async #respawn(thread: ThreadIndex): Promise<void> {
    const { signal } = this.#closing;
    const before = this.#stillborn[thread] ?? 0;
    const pauseMs = Math.min(RESPAWN_MS * 2 ** before, RESPAWN_MS_MAX);
    if (before > 0) await unheldDelay(pauseMs, signal);
    if (!this.#isClosing) await this.#options.vacated?.(thread, signal);
    if (this.#isClosing) return;
    this.#options.memory.threads.release(thread);
    this.#stillborn[thread] = before + 1;
    this.#claim(thread);
    try {
      this.#launch(thread);
    } catch {
      // The system cannot start a thread just now; the index is free, and is tried again.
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
        this.#stillborn[thread] = 0;
      },
      // Its exit is noticed like any other, also of one that lives and cannot serve.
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
