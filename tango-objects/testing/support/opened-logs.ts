/** For tests: logs that are opened and attached to, closed afterwards, and the code that a call ends with. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TangoError } from '../../../common/tango-error.ts';
import type { Views } from '../../../runtime/objects/views.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { LINKS, openLight } from '../../../runtime/testing/in-thread-log.ts';
import { attach, open, Tango } from '../../tango.ts';

const KEPT = process.env.KEPT as OpenOptions['durability'];

export { LINKS };

export class OpenedLogs {
  readonly #defaults: OpenOptions;
  readonly #opened: Tango[] = [];
  readonly #directories: string[] = [];

  constructor(defaults: OpenOptions = {}) {
    this.#defaults = defaults;
  }

  /** See openLight. With KEPT=commit or KEPT=later the log is kept on disk, as an application opens it. */
  async open(options: OpenOptions = {}): Promise<Tango> {
    if (KEPT !== undefined) return this.openWithThreads(options);
    return this.add(await openLight(Tango, { ...this.#defaults, ...options }));
  }

  /** As an application opens it. */
  async openWithThreads(options: OpenOptions = {}): Promise<Tango> {
    return this.add(await open({ ...this.#kept(), ...this.#defaults, ...options }));
  }

  openKept(durability: typeof KEPT, options?: OpenOptions): Promise<Tango> {
    return this.openWithThreads({ ...options, ...this.#kept(durability) });
  }

  /** A further client in this thread, with views of its own. */
  async attach(tango: Tango): Promise<Tango> {
    return this.add(await attach(tango.handle));
  }

  add<T extends Tango>(tango: T): T {
    this.#opened.push(tango);
    return tango;
  }

  /** Those that are attached first. */
  async close(): Promise<void> {
    for (const tango of this.#opened.splice(0).reverse()) await tango.close();
    for (const directory of this.#directories.splice(0)) rmSync(directory, { recursive: true });
  }

  #kept(durability = KEPT): OpenOptions {
    if (durability === undefined) return {};
    const directory = mkdtempSync(join(tmpdir(), 'tangolog-kept-'));
    this.#directories.push(directory);
    return { directory, durability };
  }
}

/** 'none' when it succeeds; what is no TangoError is thrown. */
export async function codeOf(call: () => unknown): Promise<string> {
  try {
    await call();
  } catch (error) {
    if (error instanceof TangoError) return error.code;
    throw error;
  }
  return 'none';
}

/** As if no thread had decided anything: the next reader has to find out from the log. */
export function forgetVerdicts(tango: Tango): void {
  new BigInt64Array(tango.handle.buffers.verdicts).fill(0n);
}

/** The internals of a thread's objects. */
export function viewsOf(tango: Tango): Views {
  return (tango as unknown as { world: Views }).world;
}
