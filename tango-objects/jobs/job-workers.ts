/**
 * Callers of work() in this thread. Each runs one job after the other; only the one in front of their line
 * waits for the next job, with one timer for the earliest that is due.
 */
import { TangoError } from '../../actors/tango-error.ts';
import { whenAborted } from '../../runtime/log/abort.ts';
import { abortedError } from '../../runtime/log/arguments.ts';
import { clearTimeout, setTimeout } from '../../shared-memory/real-time.ts';
import { WaitingLine } from '../waiting-line.ts';
import type { Job } from './job.ts';

/** Clocks are set, and machines sleep: a job that is due later is looked for again. */
const LOOK_MS_MAX = 60_000;
/** After an error that may pass, such as a full log. */
const PAUSE_MS = 500;
/** No job of this object can be taken any more. */
const FINAL: ReadonlySet<string> = new Set(['ERR_CORRUPT', 'ERR_DROPPED', 'ERR_UNSUPPORTED']);

/** What workers need of the object. */
export interface JobSource<T> {
  /** When the next job is due that this thread may take; Infinity: none is there. */
  dueAt(): number;
  /** Resolves after a change with which `isDone` returns true. */
  until(isDone: () => boolean, signal: AbortSignal): Promise<unknown>;
  /** undefined: other threads were faster. */
  take(): Promise<Job<T> | undefined>;
  /** False: the view has seen the end of this attempt. */
  isRunning(job: Job<T>): boolean;
  finish(job: Job<T>): Promise<unknown>;
  fail(job: Job<T>, error: unknown): Promise<unknown>;
  giveBack(job: Job<T>): Promise<unknown>;
  /** The job's function has ended, and the log knows. */
  ended(job: Job<T>): void;
}

export type RunJob<T> = (job: Job<T>) => unknown;

export class JobWorkers<T> {
  readonly #source: JobSource<T>;
  readonly #line = new WaitingLine();

  constructor(source: JobSource<T>) {
    this.#source = source;
  }

  /** Resolves once `signal` is raised or the log is closed, and the jobs have ended. */
  async work(run: RunJob<T>, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const job = await this.#next(signal);
        if (signal.aborted) return void (await this.#end(job, () => this.#source.giveBack(job)));
        await this.#run(job, run);
      } catch (error) {
        if (signal.aborted || codeOf(error) === 'ERR_CLOSED') return;
        if (FINAL.has(codeOf(error))) throw error;
        await pause(PAUSE_MS, signal);
      }
    }
  }

  async #next(signal: AbortSignal): Promise<Job<T>> {
    for (let isBack = false; ; isBack = true) {
      await this.#line.stand(signal, isBack);
      let taking: Promise<Job<T> | undefined>;
      try {
        await this.#untilDue(signal);
        taking = this.#source.take();
      } finally {
        this.#line.leave();
      }
      const job = await taking;
      if (job !== undefined) return job;
    }
  }

  /** Rejects with ERR_ABORTED. */
  async #untilDue(signal: AbortSignal): Promise<void> {
    for (;;) {
      // It may have been raised while another thread got the job.
      if (signal.aborted) throw abortedError(signal);
      const dueAt = this.#source.dueAt();
      const waitMs = dueAt - Date.now();
      if (waitMs <= 0) return;
      const isEarlier = (): boolean => this.#source.dueAt() < dueAt;
      if (dueAt === Number.POSITIVE_INFINITY) {
        // A timer and a signal of its own would cost more than the next job.
        await this.#source.until(isEarlier, signal);
        continue;
      }
      const wait = new AbortController();
      const stop = (): void => wait.abort();
      const forget = whenAborted(signal, stop);
      const timer = setTimeout(stop, Math.min(waitMs, LOOK_MS_MAX));
      try {
        await this.#source.until(isEarlier, wait.signal);
      } catch (error) {
        if (signal.aborted || !wait.signal.aborted) throw error;
      } finally {
        clearTimeout(timer);
        forget();
      }
    }
  }

  async #run(job: Job<T>, run: RunJob<T>): Promise<void> {
    const source = this.#source;
    let end = (): Promise<unknown> => source.finish(job);
    try {
      await run(job);
    } catch (error) {
      end = () => source.fail(job, error);
    }
    if (source.isRunning(job)) await this.#end(job, end);
    else source.ended(job);
  }

  /** Says it until the log has it: otherwise the job would stay with this thread. */
  async #end(job: Job<T>, end: () => Promise<unknown>): Promise<void> {
    try {
      for (;;) {
        try {
          return void (await end());
        } catch (error) {
          if (codeOf(error) === 'ERR_CLOSED' || FINAL.has(codeOf(error))) throw error;
          await pause(PAUSE_MS);
        }
      }
    } finally {
      this.#source.ended(job);
    }
  }
}

function codeOf(error: unknown): string {
  return error instanceof TangoError ? error.code : '';
}

/** Ends early if the signal is raised. Keeps the thread alive. */
function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const forget = whenAborted(signal, () => {
      clearTimeout(timer);
      resolve();
    });
    const timer = setTimeout(() => {
      forget();
      resolve();
    }, ms);
  });
}
