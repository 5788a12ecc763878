/**
 * Measures how many tasks per second a thread pool runs, for empty tasks and for tasks with a transaction.
 *
 *   main thread ── run ──▶ pool ──▶ a thread runs the task ──▶ result         1 or 64 in flight
 *
 * For comparison, the empty task also runs on bare piscina, on which the pool is built. The difference is
 * the pool's own work per task: its queue, the abort signal, timing and error handling.
 */
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Piscina } from 'piscina';
import { open } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { measureRate, type Rate, type Rounds, rateResult } from '../../harness/measure.ts';
import { callFor } from '../../harness/timed-calls.ts';
import type * as tasks from './pool-bench-tasks.ts';

const TASKS = new URL(
  `./pool-bench-tasks${extname(fileURLToPath(import.meta.url))}`,
  import.meta.url,
);

const parameters = {
  logMib: { quick: 32, full: 256 },
  threads: { quick: [1], full: [1, 2] },
  windows: { quick: [1, 64], full: [1, 64] },
  roundMs: { quick: 5, full: 300 },
  warmUp: { quick: 1, full: 2 },
  rounds: { quick: 1, full: 5 },
} as const;

interface Plan extends Rounds {
  readonly roundMs: number;
}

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
      for (const window of values.windows) {
        const labels = { threads, window };
        const empty = await measureTasks(values, window, () => pool.run('empty'));
        const bare = await measureTasks(values, window, () =>
          piscina.run(undefined, { name: 'empty' }),
        );
        const peers = { piscina: bare.median };
        report.add({ ...rateResult('empty task', 'tasks/s', empty, labels), peers });
        const withTransaction = await measureTasks(values, window, (n) => pool.run('increment', n));
        report.add(rateResult('task with a transaction', 'tasks/s', withTransaction, labels));
      }
      await piscina.close();
    }
    report.note("The pool's threads attach with the direct link, as in normal use.");
  },
};

function measureTasks(
  { roundMs: ms, ...rounds }: Plan,
  window: number,
  run: (number: number) => unknown,
): Promise<Rate> {
  return measureRate(() => callFor({ ms, window }, run), rounds);
}
