/** The fixture for logs: it opens logs, clients and threads, and closes them after each test. */

import { rmSync } from 'node:fs';
import type { AttachOptions } from 'tangolog';
import { suite, type Test } from 'uvu';
import type { Views } from '../../../runtime/objects/views.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { LINKS, openLight } from '../../../runtime/testing/in-thread-log.ts';
import { assert } from '../../../shared-memory/assert.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { attach, open, Tango } from '../../tango.ts';
import { Peer } from '../processes/peer.ts';
import { withCaseFilter } from './case-filter.ts';

const DISK_DURABILITY = process.env.KEPT as OpenOptions['durability'];

export { LINKS };

export class OpenedLogs {
  readonly #defaults: OpenOptions;
  readonly #opened: Tango[] = [];
  readonly #peers: Peer[] = [];
  #directory: string | undefined;

  constructor(defaults: OpenOptions = {}) {
    this.#defaults = defaults;
  }

  /** Returns a suite that cleans up after each test. `CASE=words` selects tests by name. */
  suite(name: string): Test {
    const tests = withCaseFilter(suite(name));
    tests.after.each(async () => {
      await this.close();
      if (this.#directory !== undefined) rmSync(this.#directory, { recursive: true, force: true });
      this.#directory = undefined;
    });
    return tests;
  }

  /** A directory of the current test, which is empty at first. */
  get directory(): string {
    this.#directory ??= temporaryDirectory();
    return this.#directory;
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

  /** Attaches a client in a new thread. */
  attachThread({ handle }: Pick<Tango, 'handle'>, options?: AttachOptions): Promise<Peer> {
    return this.addPeer(Peer.inThread()).attach(handle, options);
  }

  addPeer(peer: Peer): Peer {
    this.#peers.push(peer);
    return peer;
  }

  add<T extends Tango>(tango: T): T {
    this.#opened.push(tango);
    return tango;
  }

  /** Kills the peers, and closes the clients in reverse order, so that an owner closes last. */
  async close(): Promise<void> {
    await Promise.all(this.#peers.splice(0).map((peer) => peer.kill()));
    for (const tango of this.#opened.splice(0).reverse()) await tango.close();
  }

  #diskOptions(durability = DISK_DURABILITY): OpenOptions {
    return durability === undefined ? {} : { directory: temporaryDirectory(), durability };
  }
}

/** Clears the shared verdict cache, so that the next reader must decide commits from the log. */
export function forgetVerdicts(tango: Tango): void {
  new BigInt64Array(tango.handle.buffers.verdicts).fill(0n);
}

/** Returns a client's internal `Views`. */
export function viewsOf(tango: Tango): Views {
  return (tango as unknown as { world: Views }).world;
}

/** Waits for `count` heartbeats of a client that has a session. */
export async function heartbeats(tango: Tango, count: number): Promise<void> {
  const { client, host } = viewsOf(tango);
  const beats = (): number => client.memory.views.beats(host.thread);
  for (let i = 0; i < count; i++) {
    const seen = beats();
    await until('a heartbeat', () => beats() !== seen);
  }
}

/** Ends a client's session, like a thread that detects a stall and dies before it announces the end. */
export function expireSession(tango: Tango): void {
  const { client, host } = viewsOf(tango);
  const { views } = client.memory;
  assert(views.endSession(host.thread, views.beats(host.thread)), 'the session ends');
}
