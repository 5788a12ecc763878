/** The experiment on processes that share a directory, compared with lmdb and SQLite. */
import { MIB } from '../harness/bench-log.ts';
import type { Knobs } from '../workloads/workload.ts';
import { pointsExperiment, type Row } from './points-experiment.ts';

const NANOSECONDS_PER_US = 1000;

/** The results that are reported for each point. */
const RESULTS = [
  { name: 'warm', unit: 'calls/s' },
  { name: 'cold', unit: 'calls/s', figure: 'cold_rate_per_s' },
  { name: 'longest call, warm', unit: 'ns', figure: 'latency_max_us', factor: NANOSECONDS_PER_US },
  {
    name: 'longest call, cold',
    unit: 'ns',
    figure: 'cold_latency_max_us',
    factor: NANOSECONDS_PER_US,
  },
  { name: 'RSS', unit: 'MiB', figure: 'rss_bytes', factor: 1 / MIB },
] as const;

export const processes = pointsExperiment({
  name: 'processes',
  title: 'Processes that share a directory',
  description: 'Updates and reads by several processes, compared with lmdb and SQLite.',
  parameters: {
    processes: { quick: 2, full: 4 },
    /** Additional numbers of processes for unsynced updates with a window of 1. */
    fewerProcesses: { quick: [], default: [], full: [1, 2] },
    windows: { quick: [1], default: [1], full: [1, 64] },
    durabilities: { quick: ['later'], full: ['disk', 'later'] },
    reads: { quick: true, default: false, full: true },
    /** tangolog always has the workload's warm-up of 11 s. The peers are mostly native code. */
    peerWarmUpMs: { quick: 2000, default: 2000, full: 11_000 },
    seconds: { quick: 0.1, default: 1.5, full: 3 },
    repeats: { quick: 1, full: 1 },
  },
  rows({ processes: count, fewerProcesses, windows, durabilities, reads, peerWarmUpMs: warmUpMs }) {
    const update = { operation: 'update', processes: count, durability: 'later', window: 1 };
    const points: Knobs[] = [
      ...durabilities.flatMap((durability) =>
        windows.map((window) => ({ ...update, durability, window })),
      ),
      ...fewerProcesses.map((fewer) => ({ ...update, processes: fewer })),
      ...(reads ? [{ ...update, operation: 'read', durability: 'disk' }] : []),
    ];
    return RESULTS.flatMap((result) =>
      points.map((knobs): Row => {
        const workload = 'processes';
        const peerIn = (store: string) => ({ workload, knobs: { ...knobs, store, warmUpMs } });
        const peers = { lmdb: peerIn('lmdb'), sqlite: peerIn('sqlite') };
        return { ...result, parameters: knobs, workload, knobs, peers };
      }),
    );
  },
});
