/** Types and helpers shared by the adapters' test cases. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Tango, TangoMap, TangoSortedMap } from '../../index.ts';
import { MapAccess } from '../map-access.ts';

export const HOUR_MS = 3_600_000;

export interface Setting {
  readonly tango: Tango;
  /** Opens a new map in two clients of the log. Each client has its own view, as a thread would. */
  maps(): Promise<TangoMap[]>;
  sortedMaps(): Promise<TangoSortedMap[]>;
  /** Advances the fake clock. Date.now() does not change otherwise. */
  pass(ms: number): void;
}

export type Cases = Readonly<Record<string, (setting: Setting) => Promise<void>>>;

/** With etcd, a read waits for a round trip, during which a later write may complete. */
export function readsSeeLaterWrites(map: TangoMap): boolean {
  return new MapAccess(map, false).needsSync;
}

export async function serve(app: RequestListener): Promise<{ readonly url: string } & Disposable> {
  // A connection that times out just as a slow test uses it again would fail the request.
  const server = createServer({ keepAliveTimeout: 0 }, app).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Returns true if an immediate runs while `step` is awaited in a loop with 1 ms of work per iteration. */
export async function letsEventLoopRun(step: () => Promise<unknown>): Promise<boolean> {
  await step();
  let hasRun = false;
  setImmediate(() => (hasRun = true));
  for (let i = 0; i < 20 && !hasRun; i++) {
    work(1);
    await step();
  }
  return hasRun;
}

/** Busy-waits for `ms` milliseconds. */
export function work(ms: number): void {
  for (const end = performance.now() + ms; performance.now() < end;);
}
