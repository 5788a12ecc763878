/** The Tango paper's transactions: on one shared map, on one map per client, or on separate keys. */
import {
  sumOfValues,
  type TransactionLocation,
  type TransactionTask,
} from './clients/transaction-client.ts';
import { choice, distribution, keys, range } from './knobs.ts';
import { startStore, storeSettings } from './store-locations.ts';
import { keysLogBytes } from './trial-log.ts';
import { builtIn, checkAtLeast } from './workload.ts';

/** The other stores use one map and only blocking calls, so these knobs must have their defaults. */
const PEER_KNOBS = { window: 1, objects: 'shared', sharePercent: 0, link: 'direct' } as const;

export const transactions = builtIn('transaction', {
  name: 'transactions',
  summary: 'read some keys of a map and write others, in one transaction',
  knobs: {
    clients: 1,
    window: 1,
    reads: range('keys that a transaction reads', 3, 0, 100),
    writes: range('other keys that a transaction writes', 3, 0, 100),
    keys,
    distribution,
    objects: choice(
      'shared: one map; own: one map per client; own-keys: one map, with --keys separate keys per client',
      ['shared', 'own', 'own-keys'],
    ),
    sharePercent: range('transactions whose last read and write go to a common map', 0, 0, 100),
    link: 'direct',
    durability: ['memory', 'disk'],
    updates: range('additional keys that a transaction reads and increments', 0, 0, 100),
    store: choice('the store that holds the keys', ['tangolog', 'lmdb', 'sqlite']),
  },
  check(knobs) {
    const { keys, store } = knobs;
    const used = knobs.reads + knobs.writes + knobs.updates;
    if (used === 0) return 'a transaction must read or write: reads=0, writes=0, updates=0';
    if (used > keys)
      return `keys must be at least reads + writes + updates, which is ${used}: keys=${keys}`;
    const names = Object.keys(PEER_KNOBS) as (keyof typeof PEER_KNOBS)[];
    const name = names.find((one) => store !== 'tangolog' && knobs[one] !== PEER_KNOBS[one]);
    return name && `${name} applies only to tangolog: store=${store}, ${name}=${knobs[name]}`;
  },
  settings(knobs) {
    const common = knobs.sharePercent > 0 ? 1 : 0;
    const maps = common + (knobs.objects === 'shared' ? 1 : knobs.clients);
    return storeSettings(knobs.store, () => ({ logBytes: keysLogBytes(knobs, maps, 1 + common) }));
  },
  async setUp(context): Promise<TransactionTask> {
    const { knobs } = context;
    const task = { ...knobs, ...(await startStore<TransactionLocation>(context))() };
    context.afterLoad(async ({ operations }) => {
      // Every write stores a positive value. Without writes, the values count the updates.
      const sum = await sumOfValues(task, knobs.clients);
      const updates = operations * knobs.updates;
      if (knobs.writes > 0) checkAtLeast('sum', sum, Math.min(1, operations));
      else if (sum !== updates)
        throw new Error(`updates were lost: sum=${sum}, updates=${updates}`);
    });
    return task;
  },
  // `aborted` counts attempts, and `retried` counts the transactions that needed more than one attempt.
  verify({ knobs: { store }, counts: { aborted, retried }, succeeded, seconds }) {
    const percent = (part: number, whole: number): number => (100 * part) / Math.max(1, whole);
    const figures = {
      attempts_per_s: (succeeded + aborted) / seconds,
      aborted,
      aborted_percent: percent(aborted, succeeded + aborted),
      retried_percent: percent(retried, succeeded),
    };
    const peerNote = `${store} runs one transaction at a time and never aborts one.`;
    return { figures, notes: [store === 'tangolog' ? 'The rate counts commits.' : peerNote] };
  },
});
