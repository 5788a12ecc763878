/** Progress output for tasks that are usually short. Nothing is shown during the first second. */
import { type ProgressStream, showLine } from './progress.ts';

const DELAY_MS = 1000;
const TERMINAL_INTERVAL_MS = 100;
const PLAIN_INTERVAL_MS = 5000;

/** Sets the text that describes the task. `describe` is called only if the text is shown. */
export type ReportProgress = (describe: () => string) => void;

export interface ProgressOptions {
  /** Defaults to standard error. */
  readonly stream?: ProgressStream;
  /** The clock, in milliseconds. */
  readonly now?: () => number;
}

/** Updates one line in place on a terminal, and otherwise prints a line every few seconds. */
export class DelayedProgress implements Disposable {
  readonly #stream: ProgressStream;
  readonly #now: () => number;
  readonly #startMs: number;
  readonly #timer: NodeJS.Timeout;
  #describe: () => string;
  #nextMs: number;
  #isShown = false;

  constructor(text: string, options: ProgressOptions = {}) {
    this.#stream = options.stream ?? process.stderr;
    this.#now = options.now ?? (() => performance.now());
    this.#describe = () => text;
    this.#startMs = this.#now();
    this.#nextMs = this.#startMs + DELAY_MS;
    this.#timer = setInterval(() => this.#showIfDue(), TERMINAL_INTERVAL_MS).unref();
  }

  /** Sets the text. Also shows it if an update is due, since the timer cannot fire in synchronous work. */
  readonly report: ReportProgress = (describe) => {
    this.#describe = describe;
    this.#showIfDue();
  };

  /** Stops the output, and erases the line on a terminal. */
  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#nextMs = Number.POSITIVE_INFINITY;
    if (this.#isShown && this.#stream.isTTY) showLine(this.#stream, '');
    this.#isShown = false;
  }

  #showIfDue(): void {
    const nowMs = this.#now();
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + (this.#stream.isTTY ? TERMINAL_INTERVAL_MS : PLAIN_INTERVAL_MS);
    this.#isShown = true;
    const seconds = Math.floor((nowMs - this.#startMs) / 1000);
    showLine(this.#stream, `progress: ${this.#describe()} (${seconds} s)`);
  }
}

/** Runs `task` with a progress line on standard error. The progress stops before the result is returned. */
export async function withProgress<T>(
  text: string,
  task: (report: ReportProgress) => Promise<T>,
): Promise<T> {
  using progress = new DelayedProgress(text);
  return await task(progress.report);
}
