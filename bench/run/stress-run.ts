/**
 * The base class of both `tangolog run` workloads. It runs and verifies in rounds:
 *
 *   load ──▶ pause ──▶ recover ──▶ verify ──▶ discard the verified data ──▶ load …
 *
 * fault-schedule.ts kills actor threads during the load. Verification starts only when every chain is
 * fully replicated again. Data is discarded only after it is verified, so a run of any length is verified
 * completely.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Controlled } from '../../actors/control.ts';
import { LogMemory } from '../../actors/log-memory.ts';
import { count, humanise } from '../../common/text/numbers.ts';
import { Progress, type ProgressStream } from '../../common/text/progress.ts';
import { open, type Tango, type TangoHandle } from '../../index.ts';
import { describeSize } from '../../runtime/dashboard/format.ts';
import { readLogSize } from '../../runtime/dashboard/log-size.ts';
import {
  allocateCounters,
  CounterTable,
  type CounterValues,
} from '../../shared-memory/counters.ts';
import { ServiceMarks } from '../harness/service-gaps.ts';
import { ControlledThread } from '../harness/threads.ts';
import { FaultSchedule, type RunEvent } from './fault-schedule.ts';
import { newLatencies, percentileOf } from './latencies.ts';
import type { RunThreadControl, RunThreadData } from './serve-load.ts';

export const LINKS = ['direct', 'mailbox'] as const;
export type Link = (typeof LINKS)[number];

export interface RunOptions {
  readonly link: Link;
  readonly threads: number;
  /** The duration of the load, excluding the pauses for verification. */
  readonly seconds: number;
  readonly units: number;
  readonly replicas: number;
  readonly actorThreads?: number;
  /** The size limit per chain, or Infinity for no limit. */
  readonly logBytes: number;
  /** Whether threads are killed during the load. */
  readonly faults: boolean;
  /** The directory of a new or existing store. If undefined, the log is in memory. */
  readonly directory?: string;
}

/** The result of a run over one link. */
export interface LinkReport {
  readonly link: Link;
  /** The duration of the load, as text. */
  readonly load: string;
  /**
   * The p50, p99, p99.9 and maximum latency of appends or transfers, as text. A transfer's latency includes
   * its retries.
   */
  readonly latency: readonly string[];
  readonly events: readonly RunEvent[];
  /** The targets that were not killed because the load ended first. */
  readonly notKilled: readonly string[];
  /** The number of verified entries or transfers. */
  readonly verified: number;
  /** The rates, formatted for a table. */
  readonly rates: readonly string[];
  /** Additional lines for the report. */
  readonly details: readonly string[];
}

export function openRunLog(options: RunOptions, entryBytesMax: number): Promise<Tango> {
  const { units, replicas, actorThreads, logBytes, threads, link, directory } = options;
  return open({
    link,
    ...(directory !== undefined && { directory }),
    storageUnits: units,
    replicas,
    logBytes,
    entryBytesMax,
    // Besides the load threads, allow for the main thread, and for a replacement that starts before the
    // killed thread's exit is noticed.
    attachMax: threads + 2,
    ...(actorThreads === undefined ? {} : { actorThreads }),
  });
}

/** The workload's own parts of the progress line. */
export interface ProgressParts {
  readonly rates: readonly string[];
  /** The parts that come last, where a narrow terminal truncates the line. */
  readonly others: readonly string[];
}

export abstract class StressRun<
  Control extends RunThreadControl,
  Workload,
  const Names extends readonly string[],
> {
  protected readonly tango: Tango;
  protected readonly memory: LogMemory;
  protected readonly time: LoadClock;
  protected readonly threads: RunThreads<Control, Workload, Names>;
  protected readonly faults: FaultSchedule;
  readonly #link: Link;
  #phase: 'load' | 'verify' = 'load';
  #rounds = 0;

  /** Aborting `stop` ends the load early. */
  constructor(
    tango: Tango,
    options: RunOptions,
    load: Pick<RunThreadsOptions<Names, Workload>, 'entry' | 'workload' | 'names'>,
    stop: AbortSignal,
  ) {
    this.tango = tango;
    this.memory = new LogMemory(tango.handle.buffers);
    this.time = new LoadClock(options.seconds, stop);
    this.threads = new RunThreads({ ...load, tango: tango.handle, threads: options.threads });
    const { marks } = this.threads;
    const parts = { tango, memory: this.memory, loadMs: this.time.totalMs, marks };
    this.faults = new FaultSchedule(parts, options.faults);
    this.#link = options.link;
  }

  /** Runs the load until the round ends. */
  protected abstract loadRound(): Promise<void>;
  /** Verifies the round while all load threads are paused. */
  protected abstract verify(): Promise<void>;
  /** Discards the verified data to free space for the next round. */
  protected abstract discardVerified(): Promise<void>;
  /** Returns the workload's parts of the progress line, which should include the text `logSize`. */
  protected abstract progressParts(logSize: string): ProgressParts;

  /**
   * Runs until the time is up or `stop` is aborted. Rejects if a check or a thread fails. All load threads
   * have exited when it settles.
   */
  async run(stream: ProgressStream): Promise<void> {
    const progress = new Progress(stream, () => this.#describe());
    try {
      await this.threads.ready();
      for (;;) {
        await this.loadRound();
        await this.faults.settled();
        this.#phase = 'verify';
        await this.verify();
        this.#rounds++;
        if (this.time.isOver) break;
        await this.discardVerified();
        this.#phase = 'load';
      }
      await this.threads.close();
    } finally {
      progress.stop();
      await this.threads.terminate();
    }
  }

  /** Returns the fill level of the fullest unit, from 0 to 1, by slots or by chunks, whichever is higher. */
  protected fullness(): number {
    const shares = this.tango.stats().log.units.map((stats) => {
      const { slots } = this.memory.unit(stats.unit);
      const usedSlots = (stats.writtenLimit - stats.watermark) / slots.count;
      return Math.max(usedSlots, 1 - stats.freeChunks / stats.chunks);
    });
    return Math.max(...shares);
  }

  /** Completes the workload's own results with the fields that all workloads share. */
  protected linkReport(own: Pick<LinkReport, 'verified' | 'rates' | 'details'>): LinkReport {
    const early = this.time.stoppedEarly ? ', stopped early' : '';
    const seconds = (this.time.elapsedMs / 1000).toFixed(1);
    const times = [50, 99, 99.9, 100].map((percent) => this.threads.latency(percent));
    return {
      link: this.#link,
      load: `${seconds} s of load in ${count(this.#rounds, 'round')}${early}`,
      latency: times.map((time) => humanise(time, 'ns')),
      events: this.faults.injected,
      notKilled: this.faults.notKilled,
      ...own,
    };
  }

  /**
   * Describes the log's size. On disk, the units hold only the most recent entries, so their fill level
   * would be misleading.
   */
  #describeSize(): string {
    const { memory } = this;
    if (!memory.sizes.hasWindow) return `log ${Math.round(this.fullness() * 100)} % full`;
    return `log ${describeSize(readLogSize(memory))}`;
  }

  #describe(): string {
    const { rates, others } = this.progressParts(this.#describeSize());
    const { status } = this.faults;
    return [
      `${(this.time.elapsedMs / 1000).toFixed(1).padStart(5)} s`,
      `${this.#link} ${this.#phase}`.padEnd('mailbox verify'.length),
      ...rates,
      ...(status === '' ? [] : [status]),
      ...others,
    ].join('   ');
  }
}

/** How often the main thread checks whether the round should end. */
const POLL_MS = 10;

/** Tracks how long the load has run, excluding the pauses between rounds. */
class LoadClock {
  readonly totalMs: number;
  readonly #stop: AbortSignal;
  #earlierRoundsMs = 0;
  /** When the current round began, or 0 between rounds. */
  #roundStartMs = 0;

  /** Aborting `stop` ends the load early. */
  constructor(seconds: number, stop: AbortSignal) {
    this.totalMs = seconds * 1000;
    this.#stop = stop;
  }

  get elapsedMs(): number {
    const round = this.#roundStartMs === 0 ? 0 : performance.now() - this.#roundStartMs;
    return this.#earlierRoundsMs + round;
  }

  get isOver(): boolean {
    return this.#stop.aborted || this.elapsedMs >= this.totalMs;
  }

  get stoppedEarly(): boolean {
    return this.elapsedMs < this.totalMs;
  }

  begin(): void {
    this.#roundStartMs = performance.now();
  }

  /** Polls `shouldEnd`, and resolves when it returns true, the time is up or `stop` is aborted. */
  async waitForEnd(shouldEnd: () => boolean): Promise<void> {
    while (!shouldEnd() && !this.isOver) await sleep(POLL_MS);
  }

  end(): void {
    this.#earlierRoundsMs = this.elapsedMs;
    this.#roundStartMs = 0;
  }
}

/** A thread that has not exited this long after close() is terminated. */
const EXIT_MS_MAX = 2000;

interface RunThreadsOptions<Names extends readonly string[], Workload> {
  /** The threads' entry module, which calls serveLoad(). */
  readonly entry: URL;
  readonly tango: TangoHandle;
  readonly threads: number;
  /** The parameters shared by all threads. Must be structured-cloneable. */
  readonly workload: Workload;
  /** The names of the threads' counters. */
  readonly names: Names;
}

/** The main thread's handle on the load threads of `tangolog run`, for any workload. */
class RunThreads<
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
