/** A worker that acquires a lock repeatedly, or holds it until it is killed, stalls or closes. */
import { isMainThread, parentPort, workerData } from 'node:worker_threads';
import { attach } from 'tangolog';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { blockUntilNotified } from '../../../shared-memory/testing/block.ts';

export interface LockWorkerConfig {
  readonly handle: TangoHandle;
  readonly lock: string;
  readonly permits?: number;
  /**
   * A number is how often to increment `shared` non-atomically under the lock. A string is what to do after
   * acquiring the lock once; 'stall' blocks until `shared` is signalled.
   */
  readonly what: number | 'hold' | 'stall' | 'close';
  readonly shared: SharedArrayBuffer;
}

async function run({ handle, lock: name, permits, what, shared }: LockWorkerConfig): Promise<void> {
  const tango = await attach(handle);
  const lock = await tango.lock(name, { permits });
  const words = new Int32Array(shared);
  if (typeof what === 'number') {
    for (let i = 0; i < what; i++) {
      await using _hold = await lock.acquire();
      const seen = words[0];
      // Yield, so that a second holder would cause a lost update.
      await new Promise((resolve) => setImmediate(resolve));
      words[0] = seen + 1;
    }
    parentPort?.postMessage('done');
    return tango.close();
  }
  const hold = await lock.acquire();
  parentPort?.postMessage(hold.token);
  if (what === 'hold') return void setInterval(() => {}, 1000);
  if (what === 'close') return tango.close();
  blockUntilNotified(shared);
  parentPort?.postMessage({ isHeld: hold.isHeld, wasHeld: await hold.release() });
  await using next = await lock.acquire();
  parentPort?.postMessage(next.token);
  await tango.close();
}

if (!isMainThread) void run(workerData as LockWorkerConfig);
