/** A client thread of the `corfu-store` experiment. */
import { workerData } from 'node:worker_threads';
import { attach, type TangoHandle } from '../../../index.ts';
import { randomNumbers } from '../../harness/random.ts';
import { serveRequests } from '../../harness/request-thread.ts';
import { type CallsPlan, callFor, callForSync } from '../../harness/timed-calls.ts';
import { CorfuStore } from './corfu-store.ts';

export interface CorfuStoreData {
  readonly handle: TangoHandle;
  readonly keys: number;
  readonly valueBytes: number;
  /** The seed for the random keys. Give each thread a different seed. */
  readonly seed: number;
}

/** A request to run one operation repeatedly. The thread returns the number of calls, or 0 for `play`. */
export interface CorfuStoreRequest extends CallsPlan {
  /** `preload` puts each key once. `play` catches up with the puts of other threads. */
  readonly operation: 'preload' | 'play' | 'multi-get' | 'multi-put';
  readonly keysPerCall: number;
}

/** The number of random keys that are generated in advance. The calls cycle through them. */
const RANDOM_KEY_COUNT = 2 ** 16;

async function open({ handle, keys, valueBytes, seed }: CorfuStoreData) {
  const tango = await attach(handle, { link: 'direct' });
  const store = new CorfuStore(tango.log, tango.log.tailSync());
  const randomKeys = [...randomNumbers(RANDOM_KEY_COUNT, keys, seed)];
  const value = new Uint8Array(valueBytes).fill(1);
  const keysOf = (callIndex: number, count: number): number[] => {
    const from = (callIndex * count) % (RANDOM_KEY_COUNT - count);
    return randomKeys.slice(from, from + count);
  };
  const run = (request: CorfuStoreRequest): number | Promise<number> => {
    const { operation, keysPerCall } = request;
    switch (operation) {
      case 'preload':
        return callFor({ ...request, callsMax: keys }, (key) => store.multiPut([key], value));
      case 'play':
        store.play();
        return 0;
      case 'multi-get':
        return callForSync(request, (callIndex) => store.multiGet(keysOf(callIndex, keysPerCall)));
      default:
        return callFor(request, (callIndex) =>
          store.multiPut(keysOf(callIndex, keysPerCall), value),
        );
    }
  };
  return { run, [Symbol.asyncDispose]: () => tango.close() };
}

void serveRequests<CorfuStoreRequest>(() => open(workerData as CorfuStoreData));
