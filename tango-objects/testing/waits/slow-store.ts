/** A store whose disk a test can stop, with a short drain, so that close() need not wait for seconds. */
import { ok } from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { Views } from '../../../runtime/objects/views.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { blockWrites } from '../support/blocked-writes.ts';
import { type OpenedLogs, viewsOf } from '../support/opened-logs.ts';

export const MIB = 2 ** 20;
const DRAIN_MS = 5;
/** A read that has not returned by then is waiting for the test, which it blocks. */
const DEADLOCK_MS = 10_000;

export class SlowStore {
  readonly logs: OpenedLogs;
  readonly options: OpenOptions;
  owner!: Tango;
  /** The owner, or an attached client. */
  writer!: Tango;
  map!: TangoMap<string, unknown>;
  readonly #releases: (() => unknown)[] = [];

  constructor(logs: OpenedLogs, options: OpenOptions = {}) {
    this.logs = logs;
    this.options = { directory: logs.directory, durability: 'later', ...options };
  }

  /** Opens the store and the map, in which the key 'other' has the value 1. */
  async open(isAttached = false): Promise<this> {
    this.owner = await this.logs.openWithThreads(this.options);
    await this.use(isAttached ? await this.logs.attach(this.owner) : this.owner);
    await this.map.set('other', 1);
    await this.writer.flush();
    return this;
  }

  async use(writer: Tango): Promise<void> {
    this.writer = writer;
    this.map = await writer.map<string, unknown>('map');
  }

  get views(): Views {
    return viewsOf(this.writer);
  }

  get fileBytes(): number {
    return statSync(join(this.logs.directory, 'log')).size;
  }

  /** Grows the file, so that the following changes do not wait for that. */
  allocate(bytes: number): Promise<void> {
    return this.views.run(this.views.client.fileSpace.allocate(bytes));
  }

  /** Returns the runtime of a new client, which stands for another thread. */
  async otherThread(): Promise<Views> {
    return viewsOf(await this.logs.attach(this.owner));
  }

  /** Nothing is written until release(). */
  async stopDisk(): Promise<void> {
    this.onRelease(await blockWrites(this.owner));
  }

  onRelease(release: () => unknown): void {
    this.#releases.push(release);
  }

  release(): void {
    for (const release of this.#releases.splice(0)) release();
  }

  /** Returns the result of `read`. Throws instead of blocking forever. */
  read<T>(read: () => T): T {
    const { host } = this.views;
    const [{ drive }, endMs] = [host, performance.now() + DEADLOCK_MS];
    host.drive = (done) =>
      drive.call(host, () => {
        ok(performance.now() < endMs, 'the read waits');
        return done();
      });
    try {
      return read();
    } finally {
      host.drive = drive;
    }
  }

  /** Calls close(), and release() once the drain has ended or has run out of time twice. */
  async closeAndRelease(tango = this.writer): Promise<void> {
    const isOver = shortenDrain(tango);
    const closed = tango.close();
    closed.catch(() => {});
    await until('the drain', isOver);
    this.release();
    await closed;
  }

  /** Closes all clients, although some of those calls reject. */
  async discard(): Promise<void> {
    this.release();
    await this.logs.close().catch(() => this.owner.close().catch(() => {}));
  }

  /** Closes all clients, and opens the store again. */
  async reopen(): Promise<void> {
    await this.logs.close();
    this.owner = await this.logs.openWithThreads({ ...this.options, durability: 'commit' });
    await this.use(this.owner);
  }
}

/** Returns a function that shows whether the drain has ended, or has run out of time twice. */
export function shortenDrain(tango: Tango): () => boolean {
  const host = viewsOf(tango).host as unknown as {
    drained(ms: number, isDone: () => boolean): Promise<boolean>;
  };
  const drained = host.drained.bind(host);
  let timeouts = 0;
  host.drained = async (_ms, isDone) => {
    const isDrained = await drained(DRAIN_MS, isDone);
    timeouts += isDrained ? Infinity : 1;
    return isDrained;
  };
  return () => timeouts >= 2 || viewsOf(tango).client.pins.isClosed;
}

/** Resolves to 'none', or to the code of the rejection. Call it at once, so that a rejection is handled. */
export function outcomeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'none',
    (error: { code?: string }) => error.code ?? `${error}`,
  );
}
