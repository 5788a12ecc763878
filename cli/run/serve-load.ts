/** What a load thread of `tangolog run` does first: it attaches, and offers its load to the main thread. */
import { type MessagePort, workerData } from 'node:worker_threads';
import { exposeControl } from '../../actors/control.ts';
import { attach, type Tango, type TangoHandle } from '../../index.ts';
import { type Counters, CounterTable } from '../../shared-memory/counters.ts';
import { recordLatency } from './latencies.ts';
import { ServiceMarks } from './silences.ts';

/** The startup message. */
export interface RunThreadData<Workload> {
  readonly tango: TangoHandle;
  readonly workload: Workload;
  readonly thread: number;
  readonly counters: SharedArrayBuffer;
  readonly latency: Float64Array;
  readonly marks: SharedArrayBuffer;
  readonly control: MessagePort;
}

/** What a load is made of. */
export interface LoadParts<Workload, Name extends string> {
  readonly tango: Tango;
  readonly workload: Workload;
  readonly thread: number;
  readonly counters: Counters<Name>;
  readonly latency: Float64Array;
  readonly marks: ServiceMarks;
}

/** What the main thread can ask of any load. */
export interface RunThreadControl {
  /** Answered once the thread is attached. */
  attached(): void;
  /** load() resolves once everything under way has ended. */
  pause(): void;
  leave(): Promise<void>;
}

type RunLoad = Omit<RunThreadControl, 'leave'>;

/** What one thread does until it is told to pause. */
export abstract class Load<Workload, Name extends string> implements RunLoad {
  protected readonly parts: LoadParts<Workload, Name>;
  protected isLoading = false;

  constructor(parts: LoadParts<Workload, Name>) {
    this.parts = parts;
  }

  attached(): void {}

  pause(): void {
    this.isLoading = false;
  }

  /** Resolves once all of the loops have ended, which they do when `isLoading` is false. */
  protected async loadUntilPause(loops: () => Promise<void>[]): Promise<void> {
    this.parts.marks.mark(performance.now());
    this.isLoading = true;
    try {
      await Promise.all(loops());
    } finally {
      this.isLoading = false;
    }
    this.parts.counters.publish();
  }

  /** Something was acknowledged that began at `startMs`. */
  protected acknowledged(startMs: number): void {
    const nowMs = performance.now();
    recordLatency(this.parts.latency, nowMs - startMs);
    this.parts.marks.mark(nowMs);
  }
}

/** Does not block: the open port keeps the thread alive. */
export async function serveLoad<Workload, const Names extends readonly string[]>(
  names: Names,
  make: (parts: LoadParts<Workload, Names[number]>) => RunLoad | Promise<RunLoad>,
): Promise<void> {
  const data = workerData as RunThreadData<Workload>;
  const { workload, thread, control } = data;
  const tango = await attach(data.tango);
  const load = await make({
    tango,
    workload,
    thread,
    counters: new CounterTable(names, data.counters).countersOf(thread),
    latency: data.latency,
    marks: new ServiceMarks(data.marks),
  });
  // The port is closed only after the answer has been sent.
  const leave = () => tango.close().then(() => void setImmediate(() => control.close()));
  exposeControl<RunThreadControl>(Object.assign(load, { leave }), control);
}
