/**
 * Measures how many tasks per second a thread pool runs, for empty tasks and for tasks with a transaction.
 *
 *   main thread ── run ──▶ pool ──▶ a thread runs the task ──▶ result         1 or 64 in flight
 *
 * For comparison, the empty task also runs on bare piscina, on which the pool is built. The difference is
 * the pool's own work per task: its queue, the abort signal, timing and error handling.
 */
import { extname } from 'node:path';
import { Piscina } from 'piscina';
import { open } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import { watchLog } from '../../harness/evidence.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { callFor, measureRate, rateResult } from '../../harness/measure.ts';
import type * as tasks from './pool-bench-tasks.ts';
import { MAP } from './pool-bench-tasks.ts';

const TASKS = new URL(`./pool-bench-tasks${extname(import.meta.url)}`, import.meta.url);

const parameters = {
  logMib: { quick: 32, full: 256 },
  threads: { quick: [1], full: [1, 2] },
  windows: { quick: [1, 64], full: [1, 64] },
  roundMs: { quick: 5, full: 300 },
  warmUp: { quick: 1, full: 2 },
  rounds: { quick: 1, full: 5 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'pool',
  title: 'Thread pool tasks',
  description: 'Empty tasks and transactions on 1 and 2 threads, compared with bare piscina.',
  parameters,
  async run(values, report) {
    for (const threads of values.threads) {
      await using tango = await open({ logBytes: values.logMib * MIB });
      await using pool = tango.pool<typeof tasks>({
        module: TASKS,
        minThreads: threads,
        maxThreads: threads,
      });
      const filename = TASKS.href;
      const piscina = new Piscina({ filename, minThreads: threads, maxThreads: threads });
      let increments = 0;
      for (const window of values.windows) {
        const measure = async (name: string, run: (number: number) => unknown) => {
          const workOf = watchLog(tango, 1 + threads);
          const rate = await measureRate(
            () => callFor({ ms: values.roundMs, window }, run),
            values,
          );
          return {
            result: rateResult(name, 'tasks/s', rate, { threads, window }),
            work: workOf(rate.operations),
          };
        };
        const empty = await measure('empty task', () => pool.run('empty'));
        const bare = await measure('piscina', () => piscina.run(undefined, { name: 'empty' }));
        report.add({ ...empty.result, peers: { piscina: bare.result.value } }, empty.work);
        const { result, work } = await measure('task with a transaction', (n) =>
          pool.run('increment', n),
        );
        report.add(result, work);
        increments += work.succeeded;
      }
      await piscina.close();
      const sum = [...(await tango.map<number, number>(MAP)).values()].reduce((a, b) => a + b, 0);
      if (sum !== increments)
        throw new Error(`increments were lost: sum=${sum}, tasks=${increments}`);
    }
    report.note("The pool's threads attach with the direct link, as in normal use.");
  },
};
