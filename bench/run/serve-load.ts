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

/** The dependencies of a load: the thread's data, with the log, the counters and the marks opened. */
export interface LoadContext<Workload, Name extends string>
  extends Pick<RunThreadData<Workload>, 'workload' | 'thread' | 'latency'> {
  readonly tango: Tango;
  readonly counters: Counters<Name>;
  readonly marks: ServiceMarks;
}

/** The methods that the main thread can call on any load. */
export type RunThreadControl = Pick<Load<unknown, string>, 'pause'>;

/** The base class of one thread's load, which runs until it is paused. */
export abstract class Load<Workload, Name extends string> {
  protected readonly context: LoadContext<Workload, Name>;
  protected isLoading = false;

  constructor(context: LoadContext<Workload, Name>) {
    this.context = context;
  }

  /** Stops the load. The subclass's pending load() call resolves once nothing is in flight. */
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
    const tango = await attach(data.tango);
    const counters = new CounterTable(names, data.counters).countersOf(data.thread);
    const load = await make({ ...data, tango, counters, marks: new ServiceMarks(data.marks) });
    return Object.assign(load, { [Symbol.asyncDispose]: () => tango.close() });
  });
}
