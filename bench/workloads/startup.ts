/**
 * A workload that measures the first calls of a new process or thread. It has no warm-up, because
 * short-lived programs exit before V8 has optimized their code.
 */
import type { StartupTask } from './clients/startup-client.ts';
import type { TransactionLocation } from './clients/transaction-client.ts';
import { choice, keys, range } from './knobs.ts';
import { startStore, storeSettings } from './store-locations.ts';
import { builtIn } from './workload.ts';

export const startup = builtIn('startup', {
  name: 'startup',
  summary: 'call a store from a newly started process or thread',
  knobs: {
    store: choice('the store that holds the keys', ['tangolog', 'lmdb', 'sqlite']),
    operation: choice('a transaction that reads a key and writes it, or a set', [
      'transaction',
      'set',
    ]),
    fresh: choice('what is newly started: the whole process, or a thread', ['process', 'thread']),
    calls: range('calls whose latency is recorded; the rate counts all calls', 100_000, 1000, 1e6),
    keys: { ...keys, defaultValue: 1000 },
  },
  check: (_knobs, rate) => (rate ? 'startup always runs at full speed: remove --rate' : undefined),
  settings: ({ store, fresh, calls }) => ({
    ...storeSettings(store),
    ...(fresh === 'process' && { clientsAs: 'processes', log: false }),
    calls,
    warmUpMs: 0,
  }),
  async setUp(context): Promise<StartupTask> {
    const { knobs } = context;
    if (knobs.store === 'tangolog' && knobs.fresh === 'process') return knobs;
    return { ...knobs, location: (await startStore<TransactionLocation>(context))() };
  },
  verify: ({ counts }) => ({ figures: counts }),
});
