/** The main thread's handle on the load threads of `tangolog run`, for any workload. */

import { MessageChannel, Worker } from 'node:worker_threads';
import { type Controlled, connectControl } from '../../actors/control.ts';
import type { TangoHandle } from '../../index.ts';
import {
  allocateCounters,
  CounterTable,
  type CounterValues,
} from '../../shared-memory/counters.ts';
import { newLatencies, percentileOf } from './latencies.ts';
import type { RunThreadControl, RunThreadData } from './serve-load.ts';
import { ServiceMarks } from './service-gaps.ts';

/** A thread that has not exited this long after leave() is terminated. */
const EXIT_MS_MAX = 2000;

export interface RunThreadsOptions<Names extends readonly string[], Workload> {
  /** The threads' entry module, which calls serveLoad(). */
  readonly entry: URL;
  readonly tango: TangoHandle;
  readonly threads: number;
  /** The parameters shared by all threads. Must be structured-cloneable. */
  readonly workload: Workload;
  /** The names of the threads' counters. */
  readonly names: Names;
}

interface RunThread<Control> {
  readonly worker: Worker;
  readonly control: Controlled<Control>;
  readonly exited: Promise<void>;
}

export class RunThreads<
  Control extends RunThreadControl,
  Workload,
  const Names extends readonly string[],
> {
  readonly #options: RunThreadsOptions<Names, Workload>;
  readonly #threads: RunThread<Control>[];
  readonly #counters: CounterTable<Names>;
  readonly #counterBytes: SharedArrayBuffer;
  readonly #latencies: readonly Float64Array[];
  /** The acknowledgement times of all threads. */
  readonly marks = new ServiceMarks();
  /** The first uncaught error of a thread, which explains why the thread exited. */
  #failure: unknown;

  constructor(options: RunThreadsOptions<Names, Workload>) {
    const { names, threads } = options;
    this.#options = options;
    this.#counterBytes = allocateCounters(names, threads);
    this.#counters = new CounterTable(names, this.#counterBytes);
    this.#latencies = Array.from({ length: threads }, newLatencies);
    this.#threads = Array.from({ length: threads }, (_, thread) => this.#start(thread));
  }

  /** Resolves once every thread is attached. */
  async ready(): Promise<void> {
    await this.#awaitAll((control) => control.attached());
  }

  /**
   * Calls a method of one thread. If a thread has crashed, rejects with its uncaught error, which is more
   * informative than the failed call.
   */
  call<T>(thread: number, invoke: (control: Controlled<Control>) => Promise<T>): Promise<T> {
    const answer = invoke(this.#threads[thread].control);
    return answer.catch((error) => Promise.reject(this.#failure ?? error));
  }

  /** Calls a method of every thread, and returns one promise per thread. */
  callAll<T>(invoke: (control: Controlled<Control>) => Promise<T>): Promise<T>[] {
    return this.#threads.map((_, thread) => this.call(thread, invoke));
  }

  /** Ends the round. Each thread stops once its operations in flight have completed. */
  async pause(): Promise<void> {
    await this.#awaitAll((control) => control.pause());
  }

  /** Returns the counters summed over all threads. They may lag slightly. */
  counts(): CounterValues<Names[number]> {
    return this.#counters.sum();
  }

  /** Returns a latency percentile over all threads, in nanoseconds. */
  latency(percent: number): number {
    return percentileOf(this.#latencies, percent);
  }

  /** Terminates a thread and resolves once it has exited. Only then may a replacement start. */
  async kill(thread: number): Promise<void> {
    const { worker, exited } = this.#threads[thread];
    await worker.terminate();
    await exited;
  }

  /** Starts a replacement for a killed thread. */
  replace(thread: number): void {
    this.#threads[thread] = this.#start(thread);
  }

  /** Asks every thread to detach and exit, and terminates any thread that does not. */
  async leave(): Promise<void> {
    await Promise.all(
      this.#threads.map(async ({ control, worker, exited }) => {
        const late = setTimeout(() => worker.terminate(), EXIT_MS_MAX);
        // The call fails if the thread has already died, which is fine.
        await control.leave().catch(() => {});
        await exited;
        clearTimeout(late);
      }),
    );
  }

  /** Terminates all threads, and resolves once they have exited. */
  async terminate(): Promise<void> {
    await Promise.all(this.#threads.map((_, thread) => this.kill(thread)));
  }

  async #awaitAll(invoke: (control: Controlled<RunThreadControl>) => Promise<void>): Promise<void> {
    await Promise.all(this.callAll((control) => invoke(control as Controlled<RunThreadControl>)));
  }

  #start(thread: number): RunThread<Control> {
    const { entry, tango, workload } = this.#options;
    const { port1, port2 } = new MessageChannel();
    const shared = {
      counters: this.#counterBytes,
      latency: this.#latencies[thread],
      marks: this.marks.buffer,
    };
    const own = { thread, control: port2 };
    const workerData: RunThreadData<Workload> = { tango, workload, ...shared, ...own };
    const name = `tangolog run ${thread}`;
    const worker = new Worker(entry, { name, workerData, transferList: [port2] });
    worker.on('error', (error) => {
      this.#failure ??= error;
    });
    const exited = new Promise<void>((resolve) => {
      worker.once('exit', () => {
        port1.close();
        resolve();
      });
    });
    return { worker, control: connectControl<Control>(port1, name, exited), exited };
  }
}
