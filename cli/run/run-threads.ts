/** The load threads of `tangolog run`, as the main thread sees them, whatever their load is. */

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
import { ServiceMarks } from './silences.ts';

/** A thread that has not left after this long is terminated. */
const LEAVE_MS_MAX = 2000;

export interface RunThreadsOptions<Names extends readonly string[], Workload> {
  /** The entry file of the threads, which calls serveLoad(). */
  readonly entry: URL;
  readonly tango: TangoHandle;
  readonly threads: number;
  /** What every thread must agree on; structured-cloneable. */
  readonly workload: Workload;
  /** The names of their counters. */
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
  /** Acknowledgements of all threads. */
  readonly marks = new ServiceMarks();
  /** What a thread threw outside its answers: why it has exited. */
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
    await this.#tellAll((control) => control.attached());
  }

  /** If the thread has exited, the error that it threw says more than the fact that it is gone. */
  ask<T>(thread: number, question: (control: Controlled<Control>) => Promise<T>): Promise<T> {
    const answer = question(this.#threads[thread].control);
    return answer.catch((error) => Promise.reject(this.#failure ?? error));
  }

  /** Asks every thread: one promise each. */
  askAll<T>(question: (control: Controlled<Control>) => Promise<T>): Promise<T>[] {
    return this.#threads.map((_, thread) => this.ask(thread, question));
  }

  /** Ends a round: every thread stops once everything it has under way is done. */
  async pause(): Promise<void> {
    await this.#tellAll((control) => control.pause());
  }

  /** The sums over all threads, with a short delay. */
  counts(): CounterValues<Names[number]> {
    return this.#counters.sum();
  }

  /** A percentile over all threads, in nanoseconds. */
  latency(percent: number): number {
    return percentileOf(this.#latencies, percent);
  }

  /** Ends a thread, whatever it is doing; settles after its last instruction. Then a successor may start. */
  async kill(thread: number): Promise<void> {
    const { worker, exited } = this.#threads[thread];
    await worker.terminate();
    await exited;
  }

  /** Starts a thread in the place of one that was killed. */
  succeed(thread: number): void {
    this.#threads[thread] = this.#start(thread);
  }

  /** Every thread detaches and ends by itself; one that does not is terminated. */
  async leave(): Promise<void> {
    await Promise.all(
      this.#threads.map(async ({ control, worker, exited }) => {
        const late = setTimeout(() => worker.terminate(), LEAVE_MS_MAX);
        // A thread that has died already has left.
        await control.leave().catch(() => {});
        await exited;
        clearTimeout(late);
      }),
    );
  }

  /** Ends all threads, whatever they are doing; settles after their last instructions. */
  async terminate(): Promise<void> {
    await Promise.all(this.#threads.map((_, thread) => this.kill(thread)));
  }

  async #tellAll(tell: (control: Controlled<RunThreadControl>) => Promise<void>): Promise<void> {
    await Promise.all(this.askAll((control) => tell(control as Controlled<RunThreadControl>)));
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
