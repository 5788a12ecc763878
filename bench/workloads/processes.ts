/** A workload in which several processes open the same directory, and update or read random counters. */
import { tmpdir } from 'node:os';
import { SHARED_STORES, type SharedCounters } from '../stores/shared-counters.ts';
import { type CounterTask, countersOf } from './clients/counter-client.ts';
import { choice, range } from './knobs.ts';
import { storeSettings } from './store-locations.ts';
import { TrialFolder } from './trial-log.ts';
import { builtIn } from './workload.ts';

export const processes = builtIn('counter', {
  name: 'processes',
  summary: 'update or read keys from several processes that share a directory',
  knobs: {
    processes: range('processes that generate the load', 4, 1, 32),
    window: 1,
    durability: choice('disk: an update waits until it is durable; later: it does not', [
      'disk',
      'later',
    ]),
    operation: choice('an atomic read-modify-write of a key, or a linearizable read', [
      'update',
      'read',
    ]),
    store: choice('the store that holds the keys', SHARED_STORES),
    keys: range('number of keys', 1000, 1, 100_000),
    // Four processes on two cores need about 10 s until V8 has optimized tangolog's code.
    warmUpMs: range('duration of the load before the measurement', 11_000, 10, 60_000),
  },
  check({ operation, window }) {
    if (operation === 'update' || window === 1) return undefined;
    return `read needs a window of 1, because reads block: window=${window}`;
  },
  settings({ store, processes: clients, warmUpMs }) {
    return { ...storeSettings(store), attach: true, clientsAs: 'processes', clients, warmUpMs };
  },
  async setUp({ knobs, tango, use, afterLoad }): Promise<CounterTask> {
    const { path: directory } = use(new TrialFolder(tmpdir()));
    const task = { ...knobs, directory, isSynced: knobs.durability === 'disk' };
    await using created = await countersOf(task, tango);
    await created.create(knobs.keys);
    afterLoad(async (outcome) => {
      await using counters = await countersOf(task, outcome.tango);
      const updates = knobs.operation === 'update' ? outcome.operations : 0;
      checkSum(counters, knobs.keys, updates);
      return { figures: { verified_updates: updates } };
    });
    return task;
  },
});

export function checkSum(
  counters: Pick<SharedCounters, 'get'>,
  keys: number,
  updates: number,
): void {
  let sum = 0;
  for (let key = 0; key < keys; key++) sum += Number(counters.get(key));
  if (sum !== updates)
    throw new Error(`updates were lost or repeated: sum=${sum}, updates=${updates}`);
}
