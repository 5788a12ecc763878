/** A client thread of the `corfu-store` experiment. */
import { workerData } from 'node:worker_threads';
import { attach, type TangoHandle } from '../../../index.ts';
import { serveOrders } from '../../harness/order-thread.ts';
import { randomNumbers } from '../../harness/random.ts';
import { type CallsPlan, callFor, callForSync } from '../../harness/timed-calls.ts';
import { CorfuStore } from './corfu-store.ts';

export interface CorfuStoreData {
  readonly handle: TangoHandle;
  readonly keys: number;
  readonly valueBytes: number;
  /** Nonzero, and different for each thread. */
  readonly seed: number;
}

/** The answer is the number of calls that were made. */
export interface CorfuStoreOrder extends CallsPlan {
  /** `preload` puts each key once. `play` catches up with the puts of other threads. */
  readonly what: 'preload' | 'play' | 'multi-get' | 'multi-put';
  readonly keysPerCall: number;
}

/** The number of keys that are drawn in advance. The calls cycle through them. */
const RANDOM_KEYS = 2 ** 16;

async function open({ handle, keys, valueBytes, seed }: CorfuStoreData) {
  const tango = await attach(handle, { link: 'direct' });
  const store = new CorfuStore(tango.log, tango.log.tailSync());
  const randomKeys = [...randomNumbers(RANDOM_KEYS, keys, seed)];
  const value = new Uint8Array(valueBytes).fill(1);
  const keysOf = (number: number, count: number): number[] => {
    const from = (number * count) % (RANDOM_KEYS - count);
    return randomKeys.slice(from, from + count);
  };
  const run = (order: CorfuStoreOrder): number | Promise<number> => {
    const { what, keysPerCall } = order;
    switch (what) {
      case 'preload':
        return callFor({ ...order, callsMax: keys }, (key) => store.multiPut([key], value));
      case 'play':
        store.play();
        return 0;
      case 'multi-get':
        return callForSync(order, (number) => store.multiGet(keysOf(number, keysPerCall)));
      default:
        return callFor(order, (number) => store.multiPut(keysOf(number, keysPerCall), value));
    }
  };
  return { run, [Symbol.asyncDispose]: () => tango.close() };
}

void serveOrders<CorfuStoreOrder>(() => open(workerData as CorfuStoreData));
