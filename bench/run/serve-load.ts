/** The startup of a load thread of `tangolog run`: it attaches, and exposes its load to the main thread. */
import { workerData } from 'node:worker_threads';
import { attach, type Tango, type TangoHandle } from '../../index.ts';
import { type Counters, CounterTable } from '../../shared-memory/counters.ts';
import { ServiceMarks } from '../harness/service-gaps.ts';
import { serveControl } from '../harness/threads.ts';
import { recordLatency } from './latencies.ts';

/** A load thread's `workerData`. */
export interface RunThreadData<Workload> {
  readonly tango: TangoHandle;
  readonly workload: Workload;
  /** The load thread's number, from 0. A replacement gets the number of the killed thread. */
  readonly thread: number;
  readonly counters: SharedArrayBuffer;
  /** This thread's histogram (latencies.ts). */
  readonly latency: Float64Array;
  /** The buffer of the run's ServiceMarks. */
  readonly marks: SharedArrayBuffer;
}

/** The dependencies of a load. */
export interface LoadContext<Workload, Name extends string> {
  readonly tango: Tango;
  readonly workload: Workload;
  readonly thread: number;
  readonly counters: Counters<Name>;
  readonly latency: Float64Array;
  readonly marks: ServiceMarks;
}

/** The methods that the main thread can call on any load. */
export interface RunThreadControl {
  /** Stops the load. The subclass's pending load() call resolves once nothing is in flight. */
  pause(): void;
}

/** The base class of one thread's load, which runs until it is paused. */
export abstract class Load<Workload, Name extends string> implements RunThreadControl {
  protected readonly context: LoadContext<Workload, Name>;
  protected isLoading = false;

  constructor(context: LoadContext<Workload, Name>) {
    this.context = context;
  }

  pause(): void {
    this.isLoading = false;
  }

  /**
   * Starts the loops, and resolves when all have returned. Each loop must return once `isLoading` is false.
   */
  protected async loadUntilPause(loops: () => Promise<void>[]): Promise<void> {
    this.context.marks.mark(performance.now());
    this.isLoading = true;
    try {
      await Promise.all(loops());
    } finally {
      this.isLoading = false;
    }
    this.context.counters.publish();
  }

  /** Records the acknowledgement of an operation that started at `startMs`. */
  protected acknowledged(startMs: number): void {
    const nowMs = performance.now();
    recordLatency(this.context.latency, nowMs - startMs);
    this.context.marks.mark(nowMs);
  }
}

/**
 * Attaches to the log and serves the main thread's calls. Resolves after setup; the open port keeps the
 * thread alive.
 */
export function serveLoad<Workload, const Names extends readonly string[]>(
  names: Names,
  make: (
    context: LoadContext<Workload, Names[number]>,
  ) => RunThreadControl | Promise<RunThreadControl>,
): Promise<void> {
  return serveControl(async () => {
    const data = workerData as RunThreadData<Workload>;
    const { workload, thread } = data;
    const tango = await attach(data.tango);
    const load = await make({
      tango,
      workload,
      thread,
      counters: new CounterTable(names, data.counters).countersOf(thread),
      latency: data.latency,
      marks: new ServiceMarks(data.marks),
    });
    return Object.assign(load, { [Symbol.asyncDispose]: () => tango.close() });
  });
}
