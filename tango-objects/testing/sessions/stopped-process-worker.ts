/**
 * A process that holds a lock in a worker. It prints the holder's token at the start and again on request.
 */
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { open } from 'tangolog';
import type { LockWorkerConfig } from './lock-worker.ts';

const LOCK_WORKER = new URL(`./lock-worker${extname(import.meta.url)}`, import.meta.url);
async function run(): Promise<void> {
  const tango = await open({ sessionTimeoutMs: 1000 });
  const shared = new SharedArrayBuffer(4);
  const order: LockWorkerConfig = { handle: tango.handle, lock: 'l', what: 'hold', shared };
  const worker = new Worker(LOCK_WORKER, { workerData: order });
  await once(worker, 'message');
  const lock = await tango.lock('l');
  console.log(`held by ${lock.holder?.token}`);
  await once(process.stdin, 'data');
  console.log(`held by ${lock.holder?.token}`);
  process.exit();
}

void run();
