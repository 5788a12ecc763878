/** A progress line. It is updated in place on a terminal, and printed once per second elsewhere. */

/** The intervals between updates, on a terminal and elsewhere. */
const TERMINAL_MS = 100;
const PLAIN_MS = 1000;
const DEFAULT_COLUMNS = 80;

/** The output stream, such as process.stdout. */
export interface ProgressStream {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

export class Progress {
  readonly #stream: ProgressStream;
  readonly #line: () => string;
  readonly #timer: NodeJS.Timeout;

  /** Starts the timer immediately. `line` is called for each update. */
  constructor(stream: ProgressStream, line: () => string) {
    this.#stream = stream;
    this.#line = line;
    this.#timer = setInterval(() => this.#show(), stream.isTTY ? TERMINAL_MS : PLAIN_MS);
  }

  /** Stops the updates, and erases the line on a terminal. */
  stop(): void {
    clearInterval(this.#timer);
    if (this.#stream.isTTY) this.#stream.write('\r\x1b[2K');
  }

  #show(): void {
    showLine(this.#stream, this.#line());
  }
}

/** Replaces the current line on a terminal, and appends a line elsewhere. */
export function showLine(stream: ProgressStream, text: string): void {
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
