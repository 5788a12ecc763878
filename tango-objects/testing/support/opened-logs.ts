/** Helpers that open logs and clients, close them after a test, and capture error codes. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TangoError } from '../../../common/tango-error.ts';
import type { Views } from '../../../runtime/objects/views.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { LINKS, openLight } from '../../../runtime/testing/in-thread-log.ts';
import { attach, open, Tango } from '../../tango.ts';

const DISK_DURABILITY = process.env.KEPT as OpenOptions['durability'];

export { LINKS };

export class OpenedLogs {
  readonly #defaults: OpenOptions;
  readonly #opened: Tango[] = [];
  readonly #directories: string[] = [];

  constructor(defaults: OpenOptions = {}) {
    this.#defaults = defaults;
  }

  /** Opens a log with `openLight`. With KEPT=commit or KEPT=later, it opens a regular on-disk log instead. */
  async open(options: OpenOptions = {}): Promise<Tango> {
    if (DISK_DURABILITY !== undefined) return this.openWithThreads(options);
    return this.add(await openLight(Tango, { ...this.#defaults, ...options }));
  }

  /** Opens a log with the public `open`, as an application does. */
  async openWithThreads(options: OpenOptions = {}): Promise<Tango> {
    return this.add(await open({ ...this.#diskOptions(), ...this.#defaults, ...options }));
  }

  openOnDisk(durability: typeof DISK_DURABILITY, options?: OpenOptions): Promise<Tango> {
    return this.openWithThreads({ ...options, ...this.#diskOptions(durability) });
  }

  /** Attaches another client in this thread, with its own views. */
  async attach(tango: Tango): Promise<Tango> {
    return this.add(await attach(tango.handle));
  }

  add<T extends Tango>(tango: T): T {
    this.#opened.push(tango);
    return tango;
  }

  /** Closes everything in reverse order, so that attached clients close before their owner. */
  async close(): Promise<void> {
    for (const tango of this.#opened.splice(0).reverse()) await tango.close();
    for (const directory of this.#directories.splice(0)) rmSync(directory, { recursive: true });
  }

  #diskOptions(durability = DISK_DURABILITY): OpenOptions {
    if (durability === undefined) return {};
    const directory = mkdtempSync(join(tmpdir(), 'tangolog-disk-'));
    this.#directories.push(directory);
    return { directory, durability };
  }
}

/** Resolves to the code of the `TangoError` that `call` throws, or to 'none'. Other errors are rethrown. */
export async function codeOf(call: () => unknown): Promise<string> {
  try {
    await call();
  } catch (error) {
    if (error instanceof TangoError) return error.code;
    throw error;
  }
  return 'none';
}

/** Clears the shared verdict cache, so that the next reader must decide commits from the log. */
export function forgetVerdicts(tango: Tango): void {
  new BigInt64Array(tango.handle.buffers.verdicts).fill(0n);
}

/** Returns a client's internal `Views`. */
export function viewsOf(tango: Tango): Views {
  return (tango as unknown as { world: Views }).world;
}
