/** A client that times its first calls, before V8 has optimized any of their code. */
import { open } from '../../../index.ts';
import type { Client, ClientContext } from '../../define-workload.ts';
import { openPairs, pairsIn } from '../../stores/pairs.ts';
import type { TransactionLocation } from './transaction-client.ts';

export interface StartupTask {
  /** The store to connect to. If absent, the client opens its own log, as a new program would. */
  readonly location?: TransactionLocation;
  readonly operation: 'set' | 'transaction';
  readonly keys: number;
  readonly calls: number;
}

/** The count `first_<n>_ms` is the total time of the first n calls, for n = 1,000, 10,000 and so on. */
export async function client({ data, use }: ClientContext<StartupTask>): Promise<Client> {
  const { location, operation, keys, calls } = data;
  const tango = location ? undefined : await open();
  const store = use(await (tango ? pairsIn(tango) : openPairs(location as TransactionLocation)));
  const counts: Record<string, number> = {};
  let [call, reported, begunMs] = [0, 1000, 0];
  // Key 0 holds the number of its transactions, or the number of the last call that set it.
  const expected = () =>
    operation === 'set' ? keys * Math.floor((call - 1) / keys) : Math.ceil(call / keys);
  use({
    close() {
      if (store.get(0) !== expected()) throw new Error(`key 0 is wrong: value=${store.get(0)}`);
    },
  });
  const callSync = (): void => {
    if (call === 0) begunMs = performance.now();
    const key = call % keys;
    if (operation === 'set') store.set(key, call);
    else store.transact(() => store.set(key, (store.get(key) ?? 0) + 1));
    if (++call !== reported || call > calls) return;
    counts[`first_${call}_ms`] = performance.now() - begunMs;
    reported *= 10;
  };
  return { callSync, counts, tango };
}
