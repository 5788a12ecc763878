/** The main thread's handle on the load threads of `tangolog run`, for any workload. */

import type { Controlled } from '../../actors/control.ts';
import type { TangoHandle } from '../../index.ts';
import {
  allocateCounters,
  CounterTable,
  type CounterValues,
} from '../../shared-memory/counters.ts';
import { ControlledThread } from './controlled-thread.ts';
import { newLatencies, percentileOf } from './latencies.ts';
import type { RunThreadControl, RunThreadData } from './serve-load.ts';
import { ServiceMarks } from './service-gaps.ts';

/** A thread that has not exited this long after close() is terminated. */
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

export class RunThreads<
  Control extends RunThreadControl,
  Workload,
  const Names extends readonly string[],
> {
  readonly #options: RunThreadsOptions<Names, Workload>;
  readonly #threads: ControlledThread<Control>[];
  readonly #counters: CounterTable<Names>;
  readonly #counterBytes: SharedArrayBuffer;
  readonly #latencies: readonly Float64Array[];
  /** The acknowledgement times of all threads. */
  readonly marks = new ServiceMarks();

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
    await Promise.all(this.#threads.map((thread) => thread.ready()));
  }

  call<T>(thread: number, invoke: (control: Controlled<Control>) => Promise<T>): Promise<T> {
    return this.#threads[thread].call(invoke);
  }

  /** Calls a method of every thread, and returns one promise per thread. */
  callAll<T>(invoke: (control: Controlled<Control>) => Promise<T>): Promise<T>[] {
    return this.#threads.map((_, thread) => this.call(thread, invoke));
  }

  /** Asks every thread to end its round. Does not wait for the operations in flight. */
  async pause(): Promise<void> {
    await Promise.all(this.callAll((control) => (control as Controlled<RunThreadControl>).pause()));
  }

  /** Returns the counters summed over all threads, as each thread last published them. */
  counts(): CounterValues<Names[number]> {
    return this.#counters.sum();
  }

  /** Returns a latency percentile over all threads, in nanoseconds. */
  latency(percent: number): number {
    return percentileOf(this.#latencies, percent);
  }

  /** Terminates a thread and resolves once it has exited. Only then may a replacement start. */
  kill(thread: number): Promise<void> {
    return this.#threads[thread].kill();
  }

  /** Starts a replacement for a killed thread. */
  replace(thread: number): void {
    this.#threads[thread] = this.#start(thread);
  }

  /** Asks every thread to detach and exit, and terminates any thread that does not. */
  async close(): Promise<void> {
    await Promise.all(
      this.#threads.map(async (thread) => {
        const timer = setTimeout(() => thread.kill(), EXIT_MS_MAX);
        // The run is already verified, so a thread that fails now does not change its result.
        await thread.close().catch(() => {});
        clearTimeout(timer);
      }),
    );
  }

  /** Terminates all threads, and resolves once they have exited. */
  async terminate(): Promise<void> {
    await Promise.all(this.#threads.map((_, thread) => this.kill(thread)));
  }

  #start(thread: number): ControlledThread<Control> {
    const { entry, tango, workload } = this.#options;
    const data: RunThreadData<Workload> = {
      tango,
      workload,
      thread,
      counters: this.#counterBytes,
      latency: this.#latencies[thread],
      marks: this.marks.buffer,
    };
    return new ControlledThread(entry, data, `tangolog run ${thread}`);
  }
}
