/** Measures what threads cost that query the indexes of a large map while another thread rewrites it. */
import { tmpdir } from 'node:os';
import type { Experiment } from '../../harness/experiment.ts';
import { spreadOf } from '../../harness/measure.ts';
import { isPeerInstalled } from '../../stores/peer-packages.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';
import { findContenders, type Metrics, runnerOf, tryContender } from './contenders.ts';
import type { Task } from './index-readers-process.ts';
import type { RecordOptions } from './record-stores.ts';

const run = runnerOf<Task, Metrics, RecordOptions>(
  new URL('./index-readers-process.js', import.meta.url),
);

const parameters = {
  records: { quick: 1000, full: 40_000 },
  readers: { quick: [0, 2], full: [0, 1, 8] },
  /** How often every record is rewritten. */
  rewrites: { quick: 1, default: 1, full: 3 },
  /** The stores alternate, and each result is the median of this many runs. */
  repeats: { quick: 1, default: 1, full: 3 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'index-readers',
  title: 'Index queries beside a writer',
  description: 'CPU time and memory of threads that query a changing map, compared with SQLite.',
  parameters,
  async run({ records, readers: readerCounts, rewrites, repeats }, report) {
    const contenders = findContenders(report).filter(({ build }) => build !== undefined);
    if (isPeerInstalled('better-sqlite3')) contenders.push({ name: 'sqlite' });
    const tasks = readerCounts.map(
      (readers): Task => ({ kind: 'rewrite', records, readers, rewrites }),
    );
    for (const task of [...tasks, { kind: 'backlog', records, readers: 0, rewrites: 1 } as const]) {
      const { readers } = task;
      const runs = contenders.map((): Metrics[] => []);
      for (let repeat = 0; repeat < repeats; repeat++) {
        for (const [i, contender] of contenders.entries()) {
          report.progress(`${task.kind}, ${readers} readers: ${contender.name}`);
          const trial = (signal?: AbortSignal) => measure(contender.build, task, signal);
          const metrics = await tryContender(contender, report, trial);
          if (metrics) runs[i].push(metrics);
        }
      }
      for (const name of Object.keys(runs[0][0])) {
        const [[, value], ...others] = runs.flatMap((all, i): [string, number][] =>
          all.length ? [[contenders[i].name, spreadOf(all.map((one) => one[name])).median]] : [],
        );
        const peers = Object.fromEntries(others);
        report.add(
          {
            name,
            unit: name.endsWith('RSS') ? 'bytes' : 'ns',
            value,
            parameters: { readers },
            peers,
          },
          { succeeded: records * task.rewrites, threads: 1 + readers },
        );
      }
    }
  },
};

async function measure(build: string | undefined, task: Task, signal?: AbortSignal) {
  using folder = new TrialFolder(tmpdir());
  const store = { build, directory: folder.path, signal };
  await run(store, { ...task, kind: 'load' });
  return await run(store, task);
}
