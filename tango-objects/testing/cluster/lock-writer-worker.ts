/** A worker that makes a change while it holds a lock, or after it has lost the lock. */

import { once } from 'node:events';
import { parentPort, workerData } from 'node:worker_threads';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { blockUntilNotified } from '../../../shared-memory/testing/block.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { attach } from '../../tango.ts';

export interface LockWriterData {
  readonly handle: TangoHandle;
  readonly lock: string;
  /**
   * If set, the worker blocks until this buffer is signalled. Otherwise it makes a change when it receives
   * a message.
   */
  readonly unblockSignal?: SharedArrayBuffer;
}

export interface AfterStall {
  readonly isHeld: boolean;
  /** The error codes of the first two changes after the stall. */
  readonly codes: readonly string[];
}

async function run({ handle, lock, unblockSignal }: LockWriterData): Promise<void> {
  const tango = await attach(handle);
  const map = await tango.map<string, string>('changes');
  const hold = await (await tango.lock(lock)).acquire();
  parentPort?.postMessage(hold.token);
  if (unblockSignal === undefined) {
    await once(parentPort!, 'message');
    await map.set('relies on the lock', 'holder');
  } else {
    blockUntilNotified(unblockSignal);
    const rejected = codeOf(() => map.set('relies on the lock', 'stalled'));
    const { isHeld } = hold;
    const codes = [await rejected, await codeOf(() => map.set('does not', 'stalled'))];
    parentPort?.postMessage({ isHeld, codes } satisfies AfterStall);
  }
  await tango.close();
}

void run(workerData as LockWriterData);
