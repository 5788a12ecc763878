/**
 * Measures single calls in loops that do nothing else. A workload cannot do this, because it draws a random
 * key and times each call, which takes about as long as the call itself.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { Experiment } from '../../harness/experiment.ts';
import { spreadOf } from '../../harness/measure.ts';
import { openLocations } from '../../stores/open-locations.ts';
import { isPeerInstalled } from '../../stores/peer-packages.ts';
import type { LoopTask } from './plain-loops-worker.ts';

const WORKER = new URL('./plain-loops-worker.js', import.meta.url);
const STORES = { tangolog: 'tangolog', lmdb: 'lmdb', 'better-sqlite3': 'sqlite' } as const;

const parameters = {
  loops: { quick: ['turn'], full: ['get', 'setSync', 'transaction', 'turn'] },
  keys: { quick: ['strings'], full: ['strings', 'integers'] },
  /** The duration of a loop. An equally long warm-up precedes it. */
  ms: { quick: 10, full: 1000 },
  rounds: { quick: 1, full: 3 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'plain-loops',
  title: 'Single calls with warm code',
  description: 'Reads, sets and small transactions of one thread, compared with lmdb and SQLite.',
  parameters,
  async run({ loops, keys: kinds, ms, rounds }, report) {
    const stores = Object.entries(STORES).filter(
      ([name]) => name === 'tangolog' || isPeerInstalled(name),
    );
    for (const [loop, keys] of loops.flatMap((one) => kinds.map((kind) => [one, kind] as const))) {
      const rates = stores.map((): number[] => []);
      for (let round = 0; round < rounds; round++) {
        for (const [i, [, store]] of stores.entries()) {
          await using places = await openLocations(
            store,
            { workload: '', knobs: {} },
            { link: 'direct' },
          );
          const place = { ...places.next(), hasTextKeys: keys === 'strings' };
          const worker = new Worker(WORKER, { workerData: { place, loop, ms } as LoopTask });
          const [[rate]] = await Promise.all([once(worker, 'message'), once(worker, 'exit')]);
          rates[i].push(rate);
        }
      }
      const { median: value, ...details } = spreadOf(rates[0]);
      const medians = stores.map(([name], i) => [name, spreadOf(rates[i]).median]);
      const peers = Object.fromEntries(medians.slice(1));
      report.add({ name: loop, unit: 'ops/s', value, details, peers, parameters: { keys } });
    }
  },
};
