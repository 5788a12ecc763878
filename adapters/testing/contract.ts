/** What the cases of the adapters are made of. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Tango, TangoMap, TangoSortedMap } from '../../index.ts';

export const HOUR_MS = 3_600_000;

export interface Setting {
  readonly tango: Tango;
  /** A new map, as two clients of the log see it: each has a view of its own, as a thread has. */
  maps(): Promise<TangoMap[]>;
  sortedMaps(): Promise<TangoSortedMap[]>;
  /** Date.now() stands still but for this. */
  pass(ms: number): void;
}

export type Cases = Readonly<Record<string, (setting: Setting) => Promise<void>>>;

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

/** Whether an immediate runs while `step` is awaited repeatedly, with a millisecond of work in between. */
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

/** Keeps the thread busy. */
export function work(ms: number): void {
  for (const end = performance.now() + ms; performance.now() < end; );
}
