/**
 * A worker for late-gateway.test.ts. It acts as the owner of a process whose gateway dies while all its
 * threads are blocked, or as the thread in that process that holds a lock.
 */
import { extname } from 'node:path';
import { parentPort, Worker, workerData } from 'node:worker_threads';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { blockUntilNotified, unblock } from '../../../shared-memory/testing/block.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { attach, open } from '../../tango.ts';

export interface LateGatewayData {
  /** Set for the owner. */
  readonly options?: OpenOptions;
  /** Set for the lock holder. */
  readonly handle?: TangoHandle;
  /**
   * `taken` is signalled when another process has acquired the lock, and `served` when the next gateway is
   * running.
   */
  readonly taken: SharedArrayBuffer;
  readonly served: SharedArrayBuffer;
}

const { options, handle, taken, served } = workerData as LateGatewayData;

async function owner(): Promise<void> {
  const tango = await open(options);
  const file = new URL(`./late-gateway-worker${extname(import.meta.url)}`, import.meta.url);
  const data: LateGatewayData = { handle: tango.handle, taken, served };
  const other = new Worker(file, { workerData: data });
  await new Promise((done) => other.once('message', done));
  other.once('message', (isHeld) => parentPort?.postMessage(isHeld));
  await tango.kill('gateway');
  parentPort?.postMessage('killed');
  blockUntilNotified(taken);
  await until('the next gateway', () => tango.stats().cluster?.isCutOff === false);
  unblock(served);
}

async function holder(given: TangoHandle): Promise<void> {
  const tango = await attach(given);
  const hold = await (await tango.lock('l')).acquire();
  parentPort?.postMessage('has it');
  blockUntilNotified(served);
  parentPort?.postMessage(hold.isHeld);
}

void (handle === undefined ? owner() : holder(handle));
