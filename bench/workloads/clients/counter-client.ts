/** A client that increments or reads random counters in a directory that several processes share. */
import { setImmediate } from 'node:timers/promises';
import type { Client, ClientContext } from '../../define-workload.ts';
import { keysOf } from '../../harness/random.ts';
import { openNumberMap } from '../../stores/open-store.ts';
import { batched, type Location } from '../../stores/store.ts';

export type CounterTask = Location & {
  operation: 'update' | 'read';
  keys: number;
  processes: number;
  workUs: number;
};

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
  const update = (): unknown => blocking.increment(nextKey());
  if (index === data.processes) {
    const counts = { extraUpdates: 0 };
    const callSync = (): void => {
      update();
      counts.extraUpdates++;
    };
    return { callSync, counts };
  }
  if (data.workUs > 0)
    return { call: beforeWork(data.operation === 'read' ? read : update, data.workUs) };
  if (data.operation === 'read') return { callSync: read };
  // SQLite has only blocking calls, so its concurrent increments share one transaction.
  const increment =
    awaited?.increment ??
    batched((keys: number[]) => transact(() => keys.forEach(blocking.increment)));
  return { callSync: update, call: () => increment(nextKey()) };
}

/** Like a request of a service: a blocking call, other work, and a turn of the event loop. */
function beforeWork(call: () => unknown, workUs: number): () => Promise<void> {
  return () => {
    call();
    for (const endMs = performance.now() + workUs / 1000; performance.now() < endMs;);
    return setImmediate();
  };
}
