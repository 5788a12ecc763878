/** A worker that changes keys in small transactions until the log is closed. */
import { isMainThread, parentPort, workerData } from 'node:worker_threads';
import { attach, TangoError } from 'tangolog';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';

export interface ContenderData {
  readonly handle: TangoHandle;
  readonly map: string;
  readonly keys: number;
}

const TRANSACTIONS_PER_TICK = 20;

async function contend({ handle, map: name, keys }: ContenderData): Promise<void> {
  const tango = await attach(handle);
  const map = await tango.map<number, number>(name);
  let next = 0;
  const increase = (): void => map.setSync(next, (map.get(next) ?? 0) + 1);
  parentPort?.postMessage('ready');
  try {
    for (;;) {
      for (let i = 0; i < TRANSACTIONS_PER_TICK; i++) {
        next = (next + 1) % keys;
        tango.transactSync(increase);
      }
      // Yield to the event loop, so that the thread learns when the owner closes.
      await new Promise((resolve) => setImmediate(resolve));
    }
  } catch (error) {
    if (!(error instanceof TangoError) || error.code !== 'ERR_CLOSED') throw error;
  } finally {
    await tango.close();
  }
}

if (!isMainThread) void contend(workerData as ContenderData);
