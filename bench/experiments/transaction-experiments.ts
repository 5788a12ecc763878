/** Experiments on transactions, by the number of threads, the number of keys, and what the threads share. */
import { availableParallelism } from 'node:os';
import { measureCoreToCore } from '../sweep/core-to-core.ts';
import type { Knobs } from '../workloads/workload.ts';
import { pointsExperiment, type Row } from './points-experiment.ts';

const pointOn = (knobs: Knobs) => ({ workload: 'transactions', knobs });
const peersOn = (knobs: Knobs) => ({
  lmdb: pointOn({ ...knobs, store: 'lmdb' }),
  'better-sqlite3': pointOn({ ...knobs, store: 'sqlite' }),
});

/** Returns a row for the rate, with its peers, and a row for the abort percentage. */
function rowsOf(name: string, parameters: Row['parameters'], knobs: Knobs): Row[] {
  const base = { parameters, ...pointOn(knobs) };
  return [
    { name, unit: 'transactions/s', ...base, peers: peersOn(knobs) },
    { name: `${name}, aborted`, unit: '%', ...base, figure: 'aborted_percent' },
  ];
}

/** The knobs for a transaction that increments one key. */
const UPDATE = { reads: 0, writes: 0, updates: 1 };

export const objectIncrement = pointsExperiment({
  name: 'object-increment',
  title: 'Read, modify, write',
  description: 'Increments of a few keys by 1, 2 and 4 threads, compared with lmdb and SQLite.',
  parameters: {
    threads: { quick: [1, 2], full: [1, 2, 4] },
    keys: { quick: [1], full: [1, 16] },
  },
  rows({ threads: threadCounts, keys: keyCounts }) {
    return keyCounts.flatMap((keys) =>
      threadCounts.flatMap((threads) => {
        const parameters = { keys, distribution: 'uniform', threads };
        return rowsOf('increment', parameters, { ...UPDATE, keys, clients: threads });
      }),
    );
  },
});

/**
 * The workload from section 6.2 of the Tango paper. An aborted transaction is retried until it commits, and
 * counts once.
 */
export const objectTransactions = pointsExperiment({
  name: 'object-transactions',
  title: 'Transactions of three reads and three writes',
  description: 'Transaction rate and abort percentage by key count and key distribution.',
  parameters: {
    threads: { quick: [2], full: [1, 2] },
    keys: {
      quick: [10, 1000],
      default: [1000, 100_000],
      full: [10, 1000, 100_000, 1_000_000, 10_000_000],
    },
    distributions: { quick: ['uniform', 'zipf'], full: ['uniform', 'zipf'] },
    // Use few repeats, because each trial first sets all keys.
    repeats: { quick: 1, full: 2 },
  },
  rows: ({ threads: threadCounts, keys: keyCounts, distributions }) =>
    keyCounts.flatMap((keys) =>
      distributions.flatMap((distribution) =>
        threadCounts.flatMap((threads) => {
          const parameters = { keys, distribution, threads };
          const knobs = { keys, distribution, clients: threads };
          return rowsOf('read three, write three', parameters, knobs);
        }),
      ),
    ),
});

/** Maps each result name to the knobs that decide what the threads share. */
const SHARING_MODES = {
  'maps of their own': { keys: 1, objects: 'own' },
  'keys of their own': { keys: 1, objects: 'own-keys' },
  'random keys of one map': { keys: 10_000, objects: 'shared' },
  'one key': { keys: 1, objects: 'shared' },
} as const;

/** Objects that a thread has not opened should cost it nothing (Tango, figure 10, left). */
export const objectThreads = pointsExperiment({
  name: 'object-threads',
  title: 'Transactions by the number of threads',
  description:
    'Read-modify-write by 1, 2, 4 … threads on separate maps, on one map and on one key.',
  parameters: { threads: { quick: [1, 2], full: [1, 2, 4, 8, 16] } },
  async rows({ threads }, report) {
    const cores = availableParallelism();
    // Skip thread counts above the number of cores, but always include two threads.
    const threadCounts = threads.filter((number) => number <= Math.max(2, cores));
    const coreToCoreNs = Math.round(await measureCoreToCore());
    const latency = { name: 'from one core to another', unit: 'ns', parameters: {} };
    report.add({ ...latency, value: coreToCoreNs }, { succeeded: 1, threads: 2 });
    if (threadCounts.length < threads.length) {
      report.note(`Thread counts above ${Math.max(2, cores)} were skipped: cores=${cores}.`);
    }
    return Object.entries(SHARING_MODES).flatMap(([name, sharing]) => {
      const knobs = { ...UPDATE, ...sharing };
      // A peer has one write lock for all its tables, so separate keys take the place of separate maps.
      const objects = sharing.objects === 'own' ? 'own-keys' : sharing.objects;
      return threadCounts.map(
        (clients): Row => ({
          name,
          unit: 'transactions/s',
          parameters: { threads: clients },
          ...pointOn({ ...knobs, clients }),
          peers: {
            'one thread': pointOn({ ...knobs, clients: 1 }),
            ...peersOn({ ...knobs, objects, clients }),
          },
        }),
      );
    });
  },
});

/** Measures cold code, because short-lived processes and threads exit before V8 has optimized their code. */
export const firstCalls = pointsExperiment({
  name: 'first-calls',
  title: 'Transactions with cold code',
  description: 'The first transactions of a new process or thread, compared with lmdb and SQLite.',
  parameters: {
    calls: { quick: [1000], full: [1000, 10_000, 100_000] },
    repeats: { quick: 1, full: 5 },
  },
  rows: ({ calls: counts }) =>
    counts.flatMap((calls) =>
      ['process', 'thread'].map((fresh): Row => {
        const knobs = { fresh, calls: Math.max(...counts) };
        const startup = (store: string) => ({ workload: 'startup', knobs: { ...knobs, store } });
        return {
          name: 'first calls',
          unit: 'ns',
          parameters: { calls, fresh },
          ...startup('tangolog'),
          figure: `first_${calls}_ms`,
          factor: 1e6,
          peers: { lmdb: startup('lmdb'), 'better-sqlite3': startup('sqlite') },
        };
      }),
    ),
});
