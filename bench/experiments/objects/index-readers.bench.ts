/** Measures what threads cost that query the indexes of a large map while another thread rewrites it. */
import { tmpdir } from 'node:os';
import type { Experiment } from '../../harness/experiment.ts';
import { spreadOf } from '../../harness/measure.ts';
import { isPeerInstalled } from '../../stores/peer-packages.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';
import { findContenders, type Metrics, runnerOf, TANGOLOG } from './contenders.ts';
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
        for (const [i, { name, build }] of contenders.entries()) {
          report.progress(`${task.kind}, ${readers} readers: ${name}`);
          runs[i].push(await measure(build, task));
        }
      }
      for (const name of Object.keys(runs[0][0])) {
        const [value, ...others] = runs.map((all) => spreadOf(all.map((one) => one[name])).median);
        const peers = Object.fromEntries(others.map((other, i) => [contenders[i + 1].name, other]));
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

async function measure(build: string | undefined, task: Task): Promise<Metrics> {
  using folder = new TrialFolder(tmpdir());
  // An earlier build may lack stored indexes.
  const store = { build, directory: folder.path, isStored: build === TANGOLOG.build };
  await run(store, { ...task, kind: 'load' });
  return await run(store, task);
}
