/** The core workloads A to F of the Yahoo! Cloud Serving Benchmark (Cooper et al., SoCC 2010). */
import { join } from 'node:path';
import { memoryFolder } from '../stores/memory-folder.ts';
import { MIXES } from './clients/ycsb-client.ts';
import { choice, range } from './knobs.ts';
import { STORES } from './objects.ts';
import { startStore, storeSettings } from './store-locations.ts';
import { TrialFolder } from './trial-log.ts';
import { builtIn } from './workload.ts';

/** A trial fails if its mix is more than this many standard deviations from the definition. */
const DEVIATIONS_MAX = 6;

export const ycsb = builtIn('ycsb', {
  name: 'ycsb',
  summary: "YCSB's core workloads A to F, in tangolog or in another store",
  knobs: {
    mix: choice('the core workload', ['a', 'b', 'c', 'd', 'e', 'f']),
    store: choice('the store that holds the records', STORES),
    records: range('records of 1,000 bytes before the load starts', 10_000, 10, 500_000),
    clients: 1,
    clientsAs: ['threads', 'processes'],
    window: 1,
    durability: ['memory', 'disk', 'later'],
    warmUpMs: range('duration of the warm-up; 0: 20,000 operations, or 3 s at most', 0, 0, 60_000),
  },
  check({ store, mix, clientsAs, durability }) {
    if (store === 'zookeeper' && mix === 'e') return 'zookeeper cannot scan a range of keys: mix=e';
    if (store === 'postMessage' && durability !== 'memory')
      return `postMessage has no disk: durability=${durability}`;
    if (clientsAs === 'threads') return undefined;
    if (store === 'level' || store === 'postMessage')
      return `${store} can be used by only one process: clientsAs=processes`;
    if (store !== 'tangolog' || durability !== 'memory') return undefined;
    return 'processes cannot share a log in memory: durability=memory; use disk or later';
  },
  settings({ store, mix, warmUpMs }) {
    const kinds = [MIXES[mix].first, MIXES[mix].second];
    return { ...storeSettings(store), attach: true, kinds, warmUpMs: warmUpMs || undefined };
  },
  async setUp(context) {
    const { knobs, use } = context;
    const insertsPath = join(use(new TrialFolder(memoryFolder())).path, 'inserts');
    const next = knobs.store === 'tangolog' ? undefined : await startStore(context);
    return (client: number) => ({ ...knobs, ...next?.(), client, insertsPath });
  },
  verify({ knobs, allCounts, operations }) {
    const { first, share } = MIXES[knobs.mix];
    const deviation = Math.sqrt(operations * share * (1 - share) + 1);
    if (Math.abs(allCounts[first] - share * operations) <= DEVIATIONS_MAX * deviation) return;
    throw new Error(`the mix is wrong: ${first}=${allCounts[first]}, operations=${operations}`);
  },
});
