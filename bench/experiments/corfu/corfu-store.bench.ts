/**
 * Measures the key-value store of corfu-store.ts by the number of keys per call (CORFU, NSDI 2012, figure 9).
 *
 *   multi-get of k keys: k reads of the log          multi-put of k keys: k + 1 appends
 *
 * In the paper, the rate of gets falls as 1/k while the rate of log reads stays constant. Puts are limited
 * by commit records up to four keys, and by log appends beyond that. Values are 4 KiB, as in the paper.
 */
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { open } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import type { Experiment, Report } from '../../harness/experiment.ts';
import { type Rounds, rateResult } from '../../harness/measure.ts';
import { measureThreads, RoundThreads } from '../../harness/round-threads.ts';
import type { CorfuStoreData, CorfuStoreRequest } from './corfu-store-worker.ts';

const WORKER = new URL(
  `./corfu-store-worker${extname(fileURLToPath(import.meta.url))}`,
  import.meta.url,
);
/** The fraction of the log that the puts of one round may fill. */
const LOG_FRACTION_PER_ROUND = 1 / 4;

const parameters = {
  logMib: { quick: 32, full: 512 },
  keys: { quick: 100, full: 1000 },
  valueBytes: { quick: 4096, full: 4096 },
  keysPerCall: { quick: [1, 8], full: [1, 2, 3, 4, 5, 6, 7, 8] },
  threads: { quick: [2], full: [1, 2] },
  putsInFlight: { quick: 16, full: 16 },
  roundMs: { quick: 5, full: 150 },
  warmUp: { quick: 0, full: 1 },
  rounds: { quick: 1, full: 3 },
} as const;

interface Plan extends Rounds {
  readonly logMib: number;
  readonly valueBytes: number;
  readonly keysPerCall: readonly number[];
  readonly threads: readonly number[];
  readonly putsInFlight: number;
  readonly roundMs: number;
}

export const experiment: Experiment<typeof parameters> = {
  name: 'corfu-store',
  title: 'CORFU-Store',
  description: 'Multi-gets and multi-puts of 1 to 8 keys, and the log operations that they cause.',
  parameters,
  async run(values, report) {
    const { logMib, keys, valueBytes } = values;
    await using tango = await open({ logBytes: logMib * MIB, link: 'direct', compaction: false });
    const { handle, log } = tango;
    const dataOf = (_: unknown, i: number): CorfuStoreData => {
      return { handle, keys, valueBytes, seed: 1 + i };
    };
    const data = Array.from({ length: Math.max(...values.threads) }, dataOf);
    await using threads = await RoundThreads.start<CorfuStoreRequest>(WORKER, data);
    const preload = { operation: 'preload', keysPerCall: 1, ms: Number.POSITIVE_INFINITY } as const;
    await threads.ask([preload]);
    await reportGets(threads, values, report);
    await reportPuts(threads, values, report, async () => {
      // Every thread must play the entries BEFORE they are trimmed.
      await threads.ask(data.map(() => ({ operation: 'play', keysPerCall: 0, ms: 0 }) as const));
      await log.trimPrefix(log.tailSync());
    });
    report.note(
      'With 44 clients and 32 drives, the CORFU paper (figure 9) reports these rates for 1 to 8 keys, ' +
        'in thousands per second. Multi-gets: 416, 208, 139, 104, 84, 70, 60, 52. ' +
        'Multi-puts: 54, 48, 42, 37.5, 32, 28, 24, 22.',
    );
  },
};

async function reportGets(
  threads: RoundThreads<CorfuStoreRequest>,
  plan: Plan,
  report: Report,
): Promise<void> {
  for (const count of plan.threads) {
    for (const keysPerCall of plan.keysPerCall) {
      const request: CorfuStoreRequest = { operation: 'multi-get', keysPerCall, ms: plan.roundMs };
      const rate = await measureThreads(threads, Array(count).fill(request), plan);
      const labels = { threads: count, keysPerCall };
      report.add(rateResult('multi-get', 'gets/s', rate, labels));
      const value = rate.median * keysPerCall;
      report.add({ name: 'multi-get, reads', unit: 'reads/s', value, parameters: labels });
    }
  }
}

async function reportPuts(
  threads: RoundThreads<CorfuStoreRequest>,
  plan: Plan,
  report: Report,
  afterEach: () => Promise<void>,
): Promise<void> {
  const { logMib, valueBytes, putsInFlight: window, roundMs: ms } = plan;
  for (const count of plan.threads) {
    for (const keysPerCall of plan.keysPerCall) {
      const putBytes = count * keysPerCall * valueBytes;
      const callsMax = Math.floor((logMib * MIB * LOG_FRACTION_PER_ROUND) / putBytes);
      const request: CorfuStoreRequest = {
        operation: 'multi-put',
        keysPerCall,
        ms,
        window,
        callsMax,
      };
      const rate = await measureThreads(threads, Array(count).fill(request), plan, afterEach);
      const labels = { threads: count, keysPerCall };
      report.add(rateResult('multi-put', 'puts/s', rate, labels));
      const value = rate.median * (keysPerCall + 1);
      report.add({ name: 'multi-put, appends', unit: 'appends/s', value, parameters: labels });
    }
  }
}
