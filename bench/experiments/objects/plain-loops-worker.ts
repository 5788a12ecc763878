/** Repeats one loop over a thousand keys, and posts its calls per second. */
import { parentPort, workerData } from 'node:worker_threads';
import { openPairs } from '../../stores/pairs.ts';

export interface LoopTask {
  readonly place: Parameters<typeof openPairs>[0] & { readonly hasTextKeys: boolean };
  readonly loop: 'get' | 'setSync' | 'transaction' | 'turn';
  readonly ms: number;
}

async function measure({ place, loop, ms }: LoopTask): Promise<number> {
  await using store = await openPairs(place);
  const keys = Array.from(
    { length: 1000 },
    (_, i) => (place.hasTextKeys ? `key${i}` : i) as number,
  );
  let value = 0;
  const loops = {
    get() {
      for (const key of keys) store.get(key);
    },
    setSync() {
      for (const key of keys) store.set(key, value++);
    },
    transaction() {
      for (const key of keys) store.transact(() => store.set(key, store.get(key)! + 1));
    },
    turn(): unknown {
      if (store.setAsync === undefined) return store.transact(loops.setSync);
      let last: unknown;
      for (const key of keys) last = store.setAsync(key, value++);
      return last;
    },
  };
  const rate = async (): Promise<number> => {
    const startMs = performance.now();
    let calls = 0;
    for (; performance.now() - startMs < ms || calls === 0; calls += keys.length)
      await loops[loop]();
    return (1000 * calls) / (performance.now() - startMs);
  };
  loops.setSync();
  await rate();
  return await rate();
}

void measure(workerData).then((rate) => parentPort!.postMessage(rate));
