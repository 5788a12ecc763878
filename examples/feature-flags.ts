/**
 * Feature flags that all threads share. Reading a flag is a local memory access, yet linearizable: once a
 * change has returned, no thread sees the old value (with etcd, this holds only within one process). A thread
 * that must react to changes follows a change feed.
 */
import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { attach, open, TangoError, type TangoHandle } from '../index.ts';

interface Flag {
  readonly isOn: boolean;
  /** The percentage of users who get the feature. */
  readonly share: number;
}

const WORKERS = 2;
const REQUESTS_PER_TICK = 1000;

async function serve(handle: TangoHandle): Promise<void> {
  await using tango = await attach(handle);
  const flags = await tango.map<string, Flag>('flags');
  const served = await tango.map<string, number>('served');
  const feed = follow(tango);
  let requests = 0;
  try {
    for (;;) {
      for (let i = 0; i < REQUESTS_PER_TICK; i++, requests++) {
        const flag = flags.get('new checkout');
        if (flag?.isOn && requests % 100 < flag.share) await served.update('new', (n = 0) => n + 1);
      }
      await new Promise((resolve) => setImmediate(resolve));
    }
  } finally {
    await feed;
  }
}

/** Reports every flag change to the main thread, in log order. */
async function follow(tango: Awaited<ReturnType<typeof attach>>): Promise<void> {
  const from = await tango.sync();
  parentPort?.postMessage('ready');
  try {
    for await (const { updates } of tango.changes({ objects: ['flags'], from })) {
      for (const { operation } of updates) parentPort?.postMessage(operation);
    }
  } catch (error) {
    ignoreClosed(error);
  }
}

async function main(): Promise<void> {
  await using tango = await open();
  const flags = await tango.map<string, Flag>('flags');
  const served = await tango.map<string, number>('served');
  await flags.set('new checkout', { isOn: false, share: 10 });

  const workers = Array.from(
    { length: WORKERS },
    () => new Worker(new URL(import.meta.url), { workerData: tango.handle }),
  );
  await Promise.all(workers.map((worker) => once(worker, 'message')));
  let reported = 0;
  for (const worker of workers) worker.on('message', () => reported++);

  console.log(`off: ${served.get('new') ?? 0} requests had the new checkout`);
  await flags.set('new checkout', { isOn: true, share: 10 });
  await tango.until(() => (served.get('new') ?? 0) > 100);
  await flags.set('new checkout', { isOn: false, share: 10 });
  // Every thread now reads the flag as off, but each may have one request in flight that read it as on.
  const whenOff = served.get('new') ?? 0;
  await new Promise((resolve) => setTimeout(resolve, 200));
  const since = (served.get('new') ?? 0) - whenOff;
  await tango.until(() => reported === 2 * WORKERS);
  console.log(`on, and off again: ${whenOff > 100 ? 'some' : 'too few'} requests had it`);
  const later = since <= WORKERS ? 'at most the requests in flight' : since;
  console.log(`${later} since, and ${reported} changes were reported`);

  const exits = workers.map((worker) => once(worker, 'exit'));
  await tango.close();
  await Promise.all(exits);
}

/** Ignores ERR_CLOSED, which is how a worker learns that the program is ending. */
function ignoreClosed(error: unknown): void {
  if (!(error instanceof TangoError) || error.code !== 'ERR_CLOSED') throw error;
}

if (isMainThread) void main();
else void serve(workerData as TangoHandle).catch(ignoreClosed);
