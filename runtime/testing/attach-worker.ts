/** A test worker that attaches to a log and executes commands from the test (attached-worker.ts). */
import { parentPort, workerData } from 'node:worker_threads';
// Import the bundled package, which loads in half the time.
import { attach, type Tango, TangoError } from 'tangolog';
import type { LogEntry, Position } from '../log/log-entry.ts';
import type { AppendOptions } from '../shared-log.ts';
import type { TangoStats } from '../stats/tango-stats.ts';
import type { TangoHandle } from '../tango-handle.ts';

/** The result of a load: the code of the error that ended it, and the acknowledged positions. */
export interface LoadEnd {
  readonly code: string;
  readonly positions: readonly Position[];
}

export interface Commands {
  attach(): Promise<void>;
  close(): Promise<void>;
  /** Appends `count` entries sequentially. Each payload is `text` followed by the entry's number. */
  append(count: number, text: string, options?: AppendOptions): Promise<Position[]>;
  appendSync(count: number, text: string): Position[];
  read(position: Position): Promise<LogEntry>;
  readSync(position: Position): LogEntry;
  /** Returns `position:text` for every data entry of the log. */
  texts(): Promise<string[]>;
  tail(): Promise<[fast: Position, slow: Position]>;
  stats(): TangoStats;
  /** Starts appending with 32 appends in flight, until the first error. */
  startLoad(bytes: number): void;
  loadEnd(): Promise<LoadEnd>;
  /** Appends synchronously until the first error. */
  loadSync(bytes: number): LoadEnd;
  /** Attaches and closes `count` times, appending in every tenth cycle. */
  cycle(count: number): Promise<void>;
  /** Unrefs the port to the test, so that only the attachment could keep the thread alive. */
  detach(): void;
}

export type CommandName = keyof Commands;

export interface Request {
  readonly id: number;
  readonly name: CommandName;
  readonly args: readonly unknown[];
}

export interface Reply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: unknown;
}

const LOAD_WINDOW = 32;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

class WorkerSide implements Commands {
  readonly #handle: TangoHandle;
  #tango: Tango | undefined;
  #load: Promise<LoadEnd> | undefined;

  constructor(handle: TangoHandle) {
    this.#handle = handle;
  }

  get #open(): Tango {
    if (this.#tango === undefined) throw new Error('the worker is attached');
    return this.#tango;
  }

  async attach(): Promise<void> {
    this.#tango = await attach(this.#handle);
  }

  async close(): Promise<void> {
    await this.#open.close();
  }

  async append(count: number, text: string, options?: AppendOptions): Promise<Position[]> {
    const positions: Position[] = [];
    for (let i = 0; i < count; i++) {
      positions.push(await this.#open.log.append(encoder.encode(`${text}${i}`), options));
    }
    return positions;
  }

  appendSync(count: number, text: string): Position[] {
    const { log } = this.#open;
    return Array.from({ length: count }, (_, i) => log.appendSync(encoder.encode(`${text}${i}`)));
  }

  async read(position: Position): Promise<LogEntry> {
    return this.#open.log.read(position);
  }

  readSync(position: Position): LogEntry {
    return this.#open.log.readSync(position);
  }

  async texts(): Promise<string[]> {
    const texts: string[] = [];
    for await (const entry of this.#open.log.entries()) {
      if (entry.kind === 'data') texts.push(`${entry.position}:${decoder.decode(entry.payload)}`);
    }
    return texts;
  }

  async tail(): Promise<[Position, Position]> {
    const { log } = this.#open;
    return [await log.tail(), await log.tail({ slow: true })];
  }

  stats(): TangoStats {
    return this.#open.stats();
  }

  startLoad(bytes: number): void {
    this.#load = this.#runLoad(new Uint8Array(bytes).fill(7));
  }

  async #runLoad(payload: Uint8Array): Promise<LoadEnd> {
    const positions: Position[] = [];
    let code = '';
    const lane = async (): Promise<void> => {
      try {
        while (code === '') positions.push(await this.#open.log.append(payload));
      } catch (error) {
        code ||= TangoError.from(error).code;
      }
    };
    await Promise.all(Array.from({ length: LOAD_WINDOW }, lane));
    return { code, positions };
  }

  async loadEnd(): Promise<LoadEnd> {
    if (this.#load === undefined) throw new Error('a load was started');
    return this.#load;
  }

  loadSync(bytes: number): LoadEnd {
    const payload = new Uint8Array(bytes).fill(7);
    const positions: Position[] = [];
    try {
      for (;;) positions.push(this.#open.log.appendSync(payload));
    } catch (error) {
      return { code: TangoError.from(error).code, positions };
    }
  }

  async cycle(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const tango = await attach(this.#handle);
      if (i % 10 === 0) await tango.log.append(encoder.encode('cycle'));
      await tango.close();
    }
  }

  detach(): void {
    parentPort?.unref();
  }
}

function serve(side: WorkerSide): void {
  const methods = side as unknown as Record<string, (...args: readonly unknown[]) => unknown>;
  parentPort?.on('message', async ({ id, name, args }: Request) => {
    let reply: Reply;
    try {
      reply = { id, value: await methods[name](...args) };
    } catch (error) {
      reply = { id, error: TangoError.from(error).toJSON() };
    }
    parentPort?.postMessage(reply);
  });
}

serve(new WorkerSide((workerData as { tango: TangoHandle }).tango));
