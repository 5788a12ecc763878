/**
 * A workload that measures the first calls of a new process or thread. It has no warm-up, because
 * short-lived programs exit before V8 has optimized their code.
 */

import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { UsageError } from '../../cli/text/option-values.ts';
import { checkInstalled, openLocations } from '../stores/open-locations.ts';
import type { TransactionLocation } from './clients/transaction-client.ts';
import { type FirstCalls, type FirstCallsTask, makeFirstCalls } from './first-calls.ts';
import * as knob from './knobs.ts';
import { numberOf, wordOf } from './knobs.ts';
import { emptyTotals } from './load-record.ts';
import { resultOf } from './trial-result.ts';
import type { KnobDefinition, Workload } from './workload.ts';

const WORKER = new URL(`./first-calls-worker${extname(import.meta.url)}`, import.meta.url);
const NANOSECONDS_PER_MS = 1e6;

const STORES = ['tangolog', 'lmdb', 'sqlite'] as const;

const KNOBS: readonly KnobDefinition[] = [
  {
    name: 'store',
    description: 'the store that holds the keys',
    defaultValue: 'tangolog',
    values: STORES,
  },
  {
    name: 'operation',
    description: 'the call to make: a set, or a transaction that reads a key and writes it',
    defaultValue: 'transaction',
    values: ['set', 'transaction'],
  },
  {
    name: 'fresh',
    description: 'what is newly started: the whole process, or a thread',
    defaultValue: 'process',
    values: ['process', 'thread'],
  },
  {
    name: 'calls',
    description: 'calls whose latency is recorded; the rate counts all calls within --seconds',
    defaultValue: 100_000,
    values: { min: 1000, max: 1_000_000 },
  },
  { ...knob.keys, defaultValue: 1000 },
];

/** The metric `first_<n>_ms`, the total time of the first n calls, is reported if n calls were recorded. */
const REPORTED_COUNTS = [1000, 10_000, 100_000, 1_000_000];

export const startup: Workload = {
  name: 'startup',
  summary: 'call a store from a newly started process or thread',
  knobs: KNOBS,
  check(point, rate) {
    knob.checkKnobs(point, KNOBS);
    if (rate !== undefined)
      throw new UsageError('startup always runs at full speed: remove --rate');
    checkInstalled(wordOf(point, 'store'));
  },
  async run(trial) {
    const { point, seconds, rate } = trial;
    startup.check(point, rate);
    const store = wordOf<(typeof STORES)[number]>(point, 'store');
    const isThread = wordOf(point, 'fresh') === 'thread';
    const isOwner = store === 'tangolog' && !isThread;
    await using locations = isOwner
      ? undefined
      : await openLocations(store, point, { link: 'direct' });
    const task: FirstCallsTask = {
      location: locations?.next() as TransactionLocation | undefined,
      operation: wordOf(point, 'operation'),
      keys: numberOf(point, 'keys'),
      calls: numberOf(point, 'calls'),
      ms: seconds * 1000,
    };
    const { endedMs, tenths } = await (isThread ? inThread(task) : makeFirstCalls(task));
    const { latency, service } = emptyTotals();
    for (let i = 0; i < endedMs.length; i++) {
      const ms = endedMs[i] - (i === 0 ? 0 : endedMs[i - 1]);
      latency.recordValue(Math.max(1, Math.round(ms * NANOSECONDS_PER_MS)));
    }
    const times = REPORTED_COUNTS.filter((count) => count <= endedMs.length).map((count) => [
      `first_${count}_ms`,
      endedMs[count - 1],
    ]);
    const measured = { latency, service, ended: tenths, counts: {}, blocked: true };
    return resultOf(trial, measured, { operations: 'calls', figures: Object.fromEntries(times) });
  },
};

async function inThread(workerData: FirstCallsTask): Promise<FirstCalls> {
  const worker = new Worker(WORKER, { workerData });
  const exited = once(worker, 'exit');
  const [calls] = (await once(worker, 'message')) as [FirstCalls];
  await exited;
  return calls;
}
