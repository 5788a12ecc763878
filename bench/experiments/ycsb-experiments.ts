/** YCSB's core workloads, by threads and by processes, compared with lmdb and SQLite. */
import { pointsExperiment, type Row } from './points-experiment.ts';

export const ycsb = experimentOf('ycsb', 'threads', 'memory');
export const ycsbProcesses = experimentOf('ycsb-processes', 'processes', 'later');

function experimentOf(name: string, clientsAs: string, durability: string) {
  return pointsExperiment({
    name,
    title: `YCSB by ${clientsAs}`,
    description: `YCSB's core workloads A to F by ${clientsAs}, compared with lmdb and SQLite.`,
    parameters: {
      mixes: { quick: ['a'], full: ['a', 'b', 'c', 'd', 'e', 'f'] },
      clients: { quick: 1, full: 2 },
      records: { quick: 100, default: 1000, full: 10_000 },
      warmUpMs: { quick: 0, default: 1000, full: 5000 },
      repeats: { quick: 1, full: 1 },
    },
    rows: ({ mixes, clients, records, warmUpMs }) =>
      mixes.map((mix): Row => {
        const parameters = { mix, clients, records, durability };
        const knobs = { ...parameters, clientsAs, warmUpMs };
        const pointIn = (store: string) => ({ workload: 'ycsb', knobs: { ...knobs, store } });
        const peers = { lmdb: pointIn('lmdb'), sqlite: pointIn('sqlite') };
        return { name: 'YCSB', unit: 'operations/s', parameters, ...pointIn('tangolog'), peers };
      }),
  });
}
