/** A large transaction competes with many small transactions, and both must make progress. */
import { once } from 'node:events';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open } from '../../tango.ts';
import { LINKS } from '../support/opened-logs.ts';
import type { ContenderData } from './contender-worker.ts';

const DEADLINE_MS = 60_000;
const KEYS = 100;
const CONTENDERS = 2;
/**
 * Longer than several small transactions, so that the large transaction would always lose without
 * precedence.
 */
const BODY_MS = 10;
const CONTENDER = new URL(
  `./contender-worker${extname(fileURLToPath(import.meta.url))}`,
  import.meta.url,
);

const fairness = suite('fairness');

for (const link of LINKS) {
  fairness(
    `a transaction over all keys commits despite contending small transactions: ${link}`,
    async () => {
      const tango = await open({ link, logBytes: 16 * 2 ** 20 });
      const map = await tango.map<number, number>('m');
      const workerData: ContenderData = { handle: tango.handle, map: 'm', keys: KEYS };
      const workers = Array.from(
        { length: CONTENDERS },
        () => new Worker(CONTENDER, { workerData }),
      );
      const exits = workers.map((worker) => once(worker, 'exit'));
      try {
        await within(
          DEADLINE_MS,
          'they begin',
          Promise.all(workers.map((one) => once(one, 'message'))),
        );
        let runs = 0;
        const total = (): number => {
          runs++;
          const end = performance.now() + BODY_MS;
          let sum = 0;
          do {
            sum = 0;
            for (let key = 0; key < KEYS; key++) sum += map.get(key) ?? 0;
          } while (performance.now() < end);
          map.setSync(-1, sum);
          return sum;
        };
        const sums: number[] = [];
        await until('conflicts, and progress in the other threads', async () => {
          const sum = await tango.transact(total, { retries: 30 });
          return sums.push(sum) >= 5 && sum > sums[0] && runs > sums.length;
        });
      } finally {
        await tango.close();
        await within(DEADLINE_MS, 'they end', Promise.all(exits));
      }
    },
  );
}

fairness.run();
