/** A progress line. It is updated in place on a terminal, and printed at longer intervals elsewhere. */

/** The interval between updates on a terminal. */
const TERMINAL_MS = 100;
const DEFAULT_COLUMNS = 80;

/** The output stream, such as process.stdout. */
export interface ProgressStream {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

export interface ProgressOptions {
  /** The time before the first line. Defaults to one interval. */
  readonly delayMs?: number;
  /** The interval between lines if the stream is not a terminal. Defaults to one second. */
  readonly plainMs?: number;
  /** The clock, in milliseconds. */
  readonly now?: () => number;
}

/** Sets the text that describes a task. `describe` is called only if the text is shown. */
export type ReportProgress = (describe: () => string) => void;

export class Progress {
  readonly #stream: ProgressStream;
  readonly #line: (seconds: number) => string;
  readonly #now: () => number;
  readonly #startMs: number;
  readonly #intervalMs: number;
  readonly #timer: NodeJS.Timeout;
  #nextMs: number;
  #isShown = false;

  /** Starts the timer immediately. `line` is called for each update, with the time since the start. */
  constructor(
    stream: ProgressStream,
    line: (seconds: number) => string,
    options: ProgressOptions = {},
  ) {
    this.#stream = stream;
    this.#line = line;
    this.#now = options.now ?? (() => performance.now());
    this.#startMs = this.#now();
    this.#intervalMs = stream.isTTY ? TERMINAL_MS : (options.plainMs ?? 1000);
    this.#nextMs = this.#startMs + (options.delayMs ?? this.#intervalMs);
    this.#timer = setInterval(() => this.showIfDue(), TERMINAL_MS / 2).unref();
    this.showIfDue();
  }

  /** Updates the line if it is time to. Call it during synchronous work, in which the timer cannot fire. */
  showIfDue(): void {
    const nowMs = this.#now();
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + this.#intervalMs;
    this.#isShown = true;
    showLine(this.#stream, this.#line((nowMs - this.#startMs) / 1000));
  }

  /** Stops the updates, and erases the line on a terminal. */
  stop(): void {
    clearInterval(this.#timer);
    this.#nextMs = Number.POSITIVE_INFINITY;
    if (this.#isShown && this.#stream.isTTY) showLine(this.#stream, '');
    this.#isShown = false;
  }
}

/** Runs a task that is usually short. After a second, its progress is shown on standard error. */
export async function withProgress<T>(
  text: string,
  task: (report: ReportProgress) => Promise<T>,
): Promise<T> {
  let describe = () => text;
  const line = (seconds: number) => `progress: ${describe()} (${Math.floor(seconds)} s)`;
  const progress = new Progress(process.stderr, line, { delayMs: 1000, plainMs: 5000 });
  try {
    return await task((next) => {
      describe = next;
      progress.showIfDue();
    });
  } finally {
    progress.stop();
  }
}

/** Replaces the current line on a terminal, and appends a line elsewhere. */
function showLine(stream: ProgressStream, text: string): void {
  if (!stream.isTTY) return void stream.write(`${text}\n`);
  const columns = stream.columns || DEFAULT_COLUMNS;
  stream.write(`\r\x1b[2K${text.slice(0, columns - 1)}`);
}

/** Computes the rate of a counter between consecutive calls of `perSecond`. */
export class RateMeter {
  #before = 0;
  #beforeMs = performance.now();

  perSecond(total: number): number {
    const now = performance.now();
    const rate = ((total - this.#before) * 1000) / Math.max(now - this.#beforeMs, 1);
    this.#before = total;
    this.#beforeMs = now;
    return rate;
  }
}
