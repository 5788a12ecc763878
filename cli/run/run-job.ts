/**
 * What both jobs of `tangolog run` do: rounds of load, each of them verified.
 *
 *   load ──▶ pause ──▶ whole ──▶ verify ──▶ forget what was verified ──▶ load …
 *
 * Threads of the log are killed in the middle of the load (faults.ts); nothing is verified before every chain
 * has its replicas again. Nothing is forgotten before it is verified, so a run of any length verifies it all.
 */
import { LogMemory } from '../../actors/log-memory.ts';
import { open, type Tango } from '../../index.ts';
import { readLogSize } from '../../runtime/dashboard/log-size.ts';
import { describeSize } from '../../runtime/dashboard/shown-figures.ts';
import { count } from '../text/counted-words.ts';
import { humanise } from '../text/table.ts';
import { Faults, type RunEvent } from './faults.ts';
import { LoadTime } from './load-time.ts';
import { Progress, type ProgressStream } from './progress.ts';
import { RunThreads, type RunThreadsOptions } from './run-threads.ts';
import type { RunThreadControl } from './serve-load.ts';

export const LINKS = ['direct', 'mailbox'] as const;
export type Link = (typeof LINKS)[number];

export interface RunOptions {
  readonly link: Link;
  readonly threads: number;
  /** Seconds of load; the pauses in which the log is verified do not count. */
  readonly seconds: number;
  readonly units: number;
  readonly replicas: number;
  readonly actorThreads?: number;
  /** The limit of each chain; Infinity: none. */
  readonly logBytes: number;
  /** Whether threads are killed in the middle of the load. */
  readonly faults: boolean;
  /** Where the log is kept, and may be already; undefined: in memory alone. */
  readonly directory?: string;
}

/** The result of a run over one link. */
export interface LinkReport {
  readonly link: Link;
  /** How long the load lasted. */
  readonly load: string;
  /**
   * p50, p99, p99.9 and the longest, as text: of appends, or of transfers with their attempts that ended in
   * conflict.
   */
  readonly latency: readonly string[];
  readonly events: readonly RunEvent[];
  /** Victims that were not killed, because the load ended first. */
  readonly spared: readonly string[];
  /** How many entries, or transfers. */
  readonly verified: number;
  /** As text, for a table. */
  readonly rates: readonly string[];
  /** Further sentences. */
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
    // The main thread, and a thread that starts before the exit of another has been noticed.
    attachMax: threads + 2,
    ...(actorThreads === undefined ? {} : { actorThreads }),
  });
}

/** What the progress line says besides time, phase and news. */
export interface JobFigures {
  readonly rates: readonly string[];
  readonly others: readonly string[];
}

export abstract class RunJob<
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

  /** `stop` ends the load early. */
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
    const parts = { tango, memory: this.memory, loadMs: this.time.wholeMs, marks };
    this.faults = new Faults(parts, options.faults);
    this.#link = options.link;
  }

  /** Lets the threads load the log until the round ends. */
  protected abstract loadRound(): Promise<void>;
  /** Checks the round, while no thread changes anything. */
  protected abstract verify(): Promise<void>;
  /** Makes room for the next round. */
  protected abstract forget(): Promise<void>;
  protected abstract figures(full: string): JobFigures;

  /** Runs until the time is up or `stop`. Rejects if a check or a thread fails. No thread is left behind. */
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
        await this.forget();
        this.#phase = 'load';
      }
      await this.threads.leave();
    } finally {
      progress.stop();
      await this.threads.terminate();
    }
  }

  /** How full the fullest unit is, by slots or by chunks: from 0 to 1. */
  protected fullness(): number {
    const shares = this.tango.stats().log.units.map((stats) => {
      const { slots } = this.memory.unit(stats.unit);
      const usedSlots = (stats.writtenLimit - stats.watermark) / slots.count;
      return Math.max(usedSlots, 1 - stats.freeChunks / stats.chunks);
    });
    return Math.max(...shares);
  }

  /** `own`: what only the workload knows. */
  protected linkReport(own: Pick<LinkReport, 'verified' | 'rates' | 'details'>): LinkReport {
    const early = this.time.stoppedEarly ? ', stopped early' : '';
    const seconds = (this.time.elapsedMs / 1000).toFixed(1);
    const times = [50, 99, 99.9, 100].map((percent) => this.threads.latency(percent));
    return {
      link: this.#link,
      load: `${seconds} s of load in ${count(this.#rounds, 'round')}${early}`,
      latency: times.map((time) => humanise(time, 'ns')),
      events: this.faults.inflicted,
      spared: this.faults.spared,
      ...own,
    };
  }

  /** On disk the units hold only a window of the log, so their fullness says nothing about its size. */
  #describeSize(): string {
    const { memory } = this;
    if (!memory.sizes.hasWindow) return `log ${Math.round(this.fullness() * 100)} % full`;
    return `log ${describeSize(readLogSize(memory))}`;
  }

  #describe(): string {
    const { rates, others } = this.figures(this.#describeSize());
    const { news } = this.faults;
    return [
      `${(this.time.elapsedMs / 1000).toFixed(1).padStart(5)} s`,
      `${this.#link} ${this.#phase}`.padEnd('mailbox verify'.length),
      ...rates,
      ...(news === '' ? [] : [news]),
      ...others,
    ].join('   ');
  }
}
