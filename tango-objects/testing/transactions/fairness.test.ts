/** A large transaction competes with many small transactions, and both must make progress. */

import { until } from '../../../shared-memory/testing/within.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const KEYS = 100;
const CONTENDERS = 2;
/**
 * Longer than several small transactions, so that the large transaction would always lose without
 * precedence.
 */
const BODY_MS = 10;

const logs = new OpenedLogs({ logBytes: 16 * 2 ** 20 });
const fairness = logs.suite('fairness');

for (const link of LINKS) {
  fairness(
    `a transaction over all keys commits despite contending small transactions: ${link}`,
    async () => {
      const tango = await logs.openWithThreads({ link });
      const map = await tango.map<number, number>('m');
      const contenders = Array.from({ length: CONTENDERS }, async () => {
        const peer = await logs.attachThread(tango);
        return peer
          .start(async ({ tango, report }, keys) => {
            const map = await tango.map<number, number>('m');
            report();
            for (let key = 0; ; key = (key + 1) % keys)
              map.updateSync(key, (count = 0) => count + 1);
          }, KEYS)
          .reported();
      });
      await Promise.all(contenders);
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
    },
  );
}

fairness.run();
