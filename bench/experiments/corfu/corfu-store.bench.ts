/**
 * Measures the key-value store `CorfuStore` by the number of keys per call (CORFU, NSDI 2012, figure 9).
 *
 *   multi-get of k keys: k reads of the log          multi-put of k keys: k + 1 appends
 *
 * In the paper, the rate of gets falls as 1/k while the rate of log reads stays constant. Puts are limited
 * by commit records up to four keys, and by log appends beyond that. Values are 4 KiB, as in the paper.
 */
import { extname } from 'node:path';
import { open } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import { watchLog } from '../../harness/evidence.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { measureRate, rateResult } from '../../harness/measure.ts';
import { RoundThreads } from '../../harness/threads.ts';
import type { CorfuStoreData, CorfuStoreRequest } from './corfu-store-worker.ts';

const WORKER = new URL(`./corfu-store-worker${extname(import.meta.url)}`, import.meta.url);
/** The fraction of the log that the puts of one round may fill. */
const LOG_FRACTION_PER_ROUND = 1 / 4;

const parameters = {
  logMib: { quick: 32, full: 512 },
  keys: { quick: 100, full: 1000 },
  valueBytes: { quick: 4096, full: 4096 },
  keysPerCall: { quick: [1, 8], default: [1, 2, 4, 8], full: [1, 2, 3, 4, 5, 6, 7, 8] },
  threads: { quick: [2], full: [1, 2] },
  putsInFlight: { quick: 16, full: 16 },
  roundMs: { quick: 5, default: 100, full: 150 },
  warmUp: { quick: 0, full: 1 },
  rounds: { quick: 1, full: 3 },
} as const;

/** For each call, the log operations that it causes in addition to one per key, and their name. */
const CALLS = [
  { operation: 'multi-get', unit: 'gets/s', extra: 0, caused: 'reads' },
  { operation: 'multi-put', unit: 'puts/s', extra: 1, caused: 'appends' },
] as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'corfu-store',
  title: 'CORFU-Store',
  description: 'Multi-gets and multi-puts of 1 to 8 keys, and the log operations that they cause.',
  parameters,
  async run(values, report) {
    const { logMib, keys, valueBytes, roundMs: ms, putsInFlight: window } = values;
    await using tango = await open({ logBytes: logMib * MIB, link: 'direct', compaction: false });
    const { handle, log } = tango;
    const length = Math.max(...values.threads);
    const data = Array.from(
      { length },
      (_, i): CorfuStoreData => ({ handle, keys, valueBytes, seed: 1 + i }),
    );
    await using threads = await RoundThreads.start<CorfuStoreRequest>(WORKER, data);
    const preload = { operation: 'preload', keysPerCall: 1, ms: Number.POSITIVE_INFINITY } as const;
    await threads.ask([preload]);
    const trim = async (): Promise<void> => {
      // Every thread must play the entries BEFORE they are trimmed.
      await threads.ask(data.map(() => ({ operation: 'play', keysPerCall: 0, ms: 0 }) as const));
      await log.trimPrefix(log.tailSync());
    };
    for (const { operation, unit, extra, caused } of CALLS) {
      for (const count of values.threads) {
        for (const keysPerCall of values.keysPerCall) {
          const putsMax =
            (logMib * MIB * LOG_FRACTION_PER_ROUND) / (count * keysPerCall * valueBytes);
          const isPut = operation === 'multi-put';
          const request = {
            operation,
            keysPerCall,
            ms,
            window,
            ...(isPut && { callsMax: Math.floor(putsMax) }),
          };
          const round = async () =>
            (await threads.ask(Array(count).fill(request))).reduce((a, b) => a + b);
          const workOf = watchLog(tango, count);
          const rate = await measureRate(round, { ...values, ...(isPut && { afterEach: trim }) });
          const parameters = { threads: count, keysPerCall };
          report.add(rateResult(operation, unit, rate, parameters), workOf(rate.operations));
          const perCall = keysPerCall + extra;
          const derived = { name: `${operation}, ${caused}`, unit: `${caused}/s`, parameters };
          report.add(
            { ...derived, value: rate.median * perCall },
            workOf(rate.operations * perCall),
          );
        }
      }
    }
    report.note(
      'With 44 clients and 32 drives, the CORFU paper (figure 9) reports these rates for 1 to 8 keys, ' +
        'in thousands per second. Multi-gets: 416, 208, 139, 104, 84, 70, 60, 52. ' +
        'Multi-puts: 54, 48, 42, 37.5, 32, 28, 24, 22.',
    );
  },
};
