/** A line that says how a job is doing: rewritten in place on a terminal, otherwise one line per second. */

const TERMINAL_MS = 100;
const PLAIN_MS = 1000;
const COLUMNS_USUAL = 80;

/** Where the lines are written, such as process.stdout. */
export interface ProgressStream {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

export class Progress {
  readonly #stream: ProgressStream;
  readonly #line: () => string;
  readonly #timer: NodeJS.Timeout;

  /** Starts immediately. `line` is called whenever the text is to be shown. */
  constructor(stream: ProgressStream, line: () => string) {
    this.#stream = stream;
    this.#line = line;
    this.#timer = setInterval(() => this.#show(), stream.isTTY ? TERMINAL_MS : PLAIN_MS);
  }

  /** Ends the line; nothing more is shown. */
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
  const columns = stream.columns || COLUMNS_USUAL;
  stream.write(`\r\x1b[2K${text.slice(0, columns - 1)}`);
}

/** How often something happened per second since the previous call of `perSecond`. */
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
