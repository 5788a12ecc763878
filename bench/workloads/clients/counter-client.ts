/** A client that increments or reads random counters in a directory that several processes share. */
import type { Tango } from '../../../index.ts';
import type { Client, ClientContext } from '../../define-workload.ts';
import { keysOf } from '../../harness/random.ts';
import {
  type CountersLocation,
  openCounters,
  type SharedCounters,
} from '../../stores/shared-counters.ts';

export type CounterTask = CountersLocation & { operation: 'update' | 'read'; keys: number };

export async function client({
  data,
  tango,
  index,
  use,
}: ClientContext<CounterTask>): Promise<Client> {
  const counters = use(await countersOf(data, tango));
  const nextKey = keysOf('uniform', data.keys, index);
  const read = (): void => {
    const key = nextKey();
    if (counters.get(key) === undefined) throw new Error(`a key is missing: key=${key}`);
  };
  if (data.operation === 'read') return { callSync: read };
  return {
    callSync: () => counters.incrementSync(nextKey()),
    call: () => counters.increment(nextKey()),
  };
}

/** Opens the counters of a peer, or the counters in the trial's log. */
export async function countersOf(task: CounterTask, tango: Tango): Promise<SharedCounters> {
  if (task.store !== 'tangolog') return await openCounters(task);
  const map = await tango.map<number, number>('counters');
  const addOne = (value = 0): number => value + 1;
  return {
    create: async (length) =>
      void (await Promise.all(Array.from({ length }, (_, key) => map.set(key, 0)))),
    get: (key) => map.get(key),
    incrementSync: (key) => map.updateSync(key, addOne),
    increment: (key) => map.update(key, addOne),
    async [Symbol.asyncDispose]() {},
  };
}
