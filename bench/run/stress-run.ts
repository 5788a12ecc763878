/**
 * The base class of both `tangolog run` workloads, unrelated to job queues. It runs and verifies in rounds:
 *
 *   load ──▶ pause ──▶ recover ──▶ verify ──▶ discard the verified data ──▶ load …
 *
 * faults.ts kills actor threads during the load. Verification starts only when every chain is fully
 * replicated again. Data is discarded only after it is verified, so a run of any length is verified
 * completely.
 */
import { LogMemory } from '../../actors/log-memory.ts';
import { count, humanise } from '../../common/text/numbers.ts';
import { Progress, type ProgressStream } from '../../common/text/progress.ts';
import { open, type Tango } from '../../index.ts';
import { describeSize } from '../../runtime/dashboard/format.ts';
import { readLogSize } from '../../runtime/dashboard/log-size.ts';
import { Faults, type RunEvent } from './faults.ts';
import { LoadTime } from './load-time.ts';
import { RunThreads, type RunThreadsOptions } from './run-threads.ts';
import type { RunThreadControl } from './serve-load.ts';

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
    directory,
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
  protected readonly time: LoadTime;
  protected readonly threads: RunThreads<Control, Workload, Names>;
  protected readonly faults: Faults;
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
    this.time = new LoadTime(options.seconds, stop);
    this.threads = new RunThreads({ ...load, tango: tango.handle, threads: options.threads });
    const { marks } = this.threads;
    const parts = { tango, memory: this.memory, loadMs: this.time.totalMs, marks };
    this.faults = new Faults(parts, options.faults);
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
