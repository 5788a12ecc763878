/** A client that increments or reads random counters in a directory that several processes share. */
import type { Client, ClientContext } from '../../define-workload.ts';
import { keysOf } from '../../harness/random.ts';
import { openNumberMap } from '../../stores/open-store.ts';
import { batched, type Location } from '../../stores/store.ts';

export type CounterTask = Location & { operation: 'update' | 'read'; keys: number };

export async function client({
  data,
  tango,
  index,
  use,
}: ClientContext<CounterTask>): Promise<Client> {
  const { blocking, awaited, transact } = use(await openNumberMap(data, tango));
  const nextKey = keysOf('uniform', data.keys, index);
  const read = (): void => {
    const key = nextKey();
    if (blocking.get(key) === undefined) throw new Error(`a key is missing: key=${key}`);
  };
  if (data.operation === 'read') return { callSync: read };
  // SQLite has only blocking calls, so its concurrent increments share one transaction.
  const increment =
    awaited?.increment ??
    batched((keys: number[]) => transact(() => keys.forEach(blocking.increment)));
  return { callSync: () => blocking.increment(nextKey()), call: () => increment(nextKey()) };
}
