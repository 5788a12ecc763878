/** A client that times its first calls, before V8 has optimized any of their code. */
import { open } from '../../../index.ts';
import type { Client, ClientContext } from '../../define-workload.ts';
import { openNumberMap } from '../../stores/open-store.ts';
import type { Location } from '../../stores/store.ts';

export interface StartupTask {
  /** The store to connect to. If absent, the client opens its own log, as a new program would. */
  readonly location?: Location;
  readonly operation: 'set' | 'transaction';
  readonly keys: number;
  readonly calls: number;
}

/** The count `first_<n>_ms` is the time until n calls have completed, for n = 1,000, 10,000 and so on. */
export async function client({ data, use }: ClientContext<StartupTask>): Promise<Client> {
  const { location, operation, keys, calls } = data;
  const tango = location ? undefined : use(await open());
  const { blocking: map, transact } = use(
    await openNumberMap(location ?? { store: 'tangolog' }, tango),
  );
  const counts: Record<string, number> = {};
  let [call, reported, begunMs] = [0, 1000, 0];
  // Key 0 holds the number of its transactions, or the number of the last call that set it.
  const expected = () =>
    operation === 'set' ? keys * Math.floor((call - 1) / keys) : Math.ceil(call / keys);
  use({
    close() {
      if (call > 0 && map.get(0) !== expected())
        throw new Error(`key 0 is wrong: value=${map.get(0)}`);
    },
  });
  const callSync = (): void => {
    if (call === 0) begunMs = performance.now();
    const key = call % keys;
    if (operation === 'set') map.put(key, call);
    else transact(() => map.put(key, (map.get(key) ?? 0) + 1));
    if (++call !== reported || call > calls) return;
    counts[`first_${call}_ms`] = performance.now() - begunMs;
    reported *= 10;
  };
  return { callSync, counts, tango };
}
