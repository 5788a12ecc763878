/**
 * A workload in which several processes open the same directory, and update or read random counters:
 *
 *   create the counters ──▶ cold load ──▶ rest of the warm-up ──▶ measured load ──▶ verify the sum
 */
import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { processMs } from '../../cli/run/service-gaps.ts';
import { UsageError } from '../../cli/text/option-values.ts';
import { checkInstalled } from '../stores/open-locations.ts';
import { type CountersLocation, openCounters, SHARED_STORES } from '../stores/shared-counters.ts';
import type { Trial } from '../sweep/trial.ts';
import type { LoadReport, ProcessTask } from './client-process.ts';
import { ClientProcesses } from './client-processes.ts';
import * as knob from './knobs.ts';
import { numberOf, wordOf } from './knobs.ts';
import { emptyTotals, LoadRecord, type LoadTotals } from './load-record.ts';
import { TENTH_OF_SECOND_MS } from './measure-load.ts';
import { TrialFolder } from './trial-log.ts';
import { resultOf } from './trial-result.ts';
import type { KnobDefinition, Workload } from './workload.ts';

/** The cold metrics cover this first part of the warm-up. */
const COLD_MS_MAX = 2000;
/** The measured load starts this long after it is requested, so that all processes can start together. */
const START_DELAY_MS = 20;
const NANOSECONDS_PER_US = 1000;
/** The type that Linux reports for a memory file system. */
const TMPFS_MAGIC = 0x0102_1994;

const KNOBS: readonly KnobDefinition[] = [
  {
    name: 'processes',
    description: 'processes that generate the load',
    defaultValue: 4,
    values: { min: 1, max: 32 },
  },
  { ...knob.window, description: 'calls in flight per process' },
  {
    name: 'durability',
    description: 'disk: an update completes when it is durable; later: it does not wait for a sync',
    defaultValue: 'disk',
    values: ['disk', 'later'],
  },
  {
    name: 'operation',
    description: 'update: an atomic read-modify-write of a key; read: a linearizable read',
    defaultValue: 'update',
    values: ['update', 'read'],
  },
  {
    name: 'store',
    description: 'the store that holds the keys',
    defaultValue: 'tangolog',
    values: SHARED_STORES,
  },
  { ...knob.keys, defaultValue: 1000, values: { min: 1, max: 100_000 } },
  {
    name: 'warmUpMs',
    description: 'duration of the load before the measurement',
    // Four processes on two cores need about 10 s until V8 has optimized tangolog's code.
    defaultValue: 11_000,
    values: { min: 10, max: 60_000 },
  },
];

export const processes: Workload = {
  name: 'processes',
  summary: 'update or read keys from several processes that share a directory',
  knobs: KNOBS,
  check(point) {
    knob.checkKnobs(point, KNOBS);
    const { operation, window } = point.knobs;
    if (operation === 'read' && window !== 1) {
      throw new UsageError(`read needs a window of 1, because reads block: window=${window}`);
    }
    checkInstalled(wordOf(point, 'store'));
  },
  async run(trial, warmUpMs) {
    const { point } = trial;
    processes.check(point);
    using folder = new TrialFolder(tmpdir());
    const location: CountersLocation = {
      store: wordOf(point, 'store'),
      directory: folder.path,
      isSynced: wordOf(point, 'durability') === 'disk',
    };
    const keys = numberOf(point, 'keys');
    await createCounters(location, keys);
    const loads = await runLoads(trial, location, warmUpMs ?? numberOf(point, 'warmUpMs'));
    const { cold, warmUp, warm } = loads;
    const calls = sumOf([...cold, ...warmUp, ...warm].map(({ operations }) => operations));
    const updates = wordOf(point, 'operation') === 'update' ? calls : 0;
    await verifySum(location, keys, updates);
    const figures = {
      cold_rate_per_s: sumOf(cold.map((one) => (1000 * one.operations) / one.elapsedMs)),
      cold_latency_max_us: totalsOf(cold).latency.maxValue / NANOSECONDS_PER_US,
      rss_bytes: Math.max(...warm.map(({ rssBytes }) => rssBytes)),
      verified_updates: updates,
    };
    const measured = { ...totalsOf(warm), counts: {}, blocked: numberOf(point, 'window') === 1 };
    const notes =
      statfsSync(folder.path).type === TMPFS_MAGIC
        ? [
            'The temporary folder is in memory, so nothing is synced. Set TMPDIR to a folder on a disk.',
          ]
        : [];
    return resultOf(trial, measured, { operations: 'calls', figures, notes });
  },
};

/** Opens the store, and rejects unless the sum of its counters equals the number of acknowledged updates. */
export async function verifySum(
  location: CountersLocation,
  keys: number,
  updates: number,
): Promise<void> {
  await using counters = await openCounters(location);
  const sum = sumOf(Array.from({ length: keys }, (_, key) => Number(counters.get(key))));
  if (sum === updates) return;
  throw new Error(
    `the counters do not match the acknowledged updates: sum=${sum}, updates=${updates}`,
  );
}

async function createCounters(location: CountersLocation, keys: number): Promise<void> {
  await using counters = await openCounters(location);
  await counters.create(keys);
}

/** Runs the three loads of a trial. This process does not have the store open meanwhile. */
async function runLoads(
  { point, seconds, rate: perSecond }: Trial,
  location: CountersLocation,
  warmUpMs: number,
): Promise<Record<'cold' | 'warmUp' | 'warm', LoadReport[]>> {
  const clients = numberOf(point, 'processes');
  const operation = wordOf<ProcessTask['operation']>(point, 'operation');
  const task = { location, operation, keys: numberOf(point, 'keys') };
  await using group = await ClientProcesses.start(
    Array.from({ length: clients }, (_, seed) => ({ ...task, seed })),
  );
  const load = { window: numberOf(point, 'window'), intervalMs: TENTH_OF_SECOND_MS };
  const coldMs = Math.min(COLD_MS_MAX, warmUpMs);
  const cold = await group.run(() => ({ ...load, ms: coldMs }));
  const warmUp = await group.run(() => ({ ...load, ms: warmUpMs - coldMs }));
  const startMs = processMs() + START_DELAY_MS;
  const warm = await group.run((client) => {
    const share = perSecond === undefined ? undefined : { perSecond, clients, client };
    return { ...load, ms: seconds * 1000, startMs, share };
  });
  await group.closeStores();
  return { cold, warmUp, warm };
}

function totalsOf(reports: readonly LoadReport[]): LoadTotals {
  const totals = emptyTotals();
  for (const { record } of reports) {
    const buffer = new SharedArrayBuffer(record.length);
    new Uint8Array(buffer).set(record);
    // The buffer determines the number of intervals, so the duration in the plan is not used.
    new LoadRecord({ ms: 0, intervalMs: TENTH_OF_SECOND_MS }, buffer).addTo(totals);
  }
  return totals;
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}
