/** Measures start-up, memory, reads and overwrites of a large map and a large sorted map on disk. */
import { cpSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Experiment, ParameterValues } from '../../harness/experiment.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';
import { findContenders, runnerOf, type StoreOptions, TANGOLOG } from './contenders.ts';
import type { Results, Task } from './large-maps-process.ts';

const run = runnerOf<Task, Results>(new URL('./large-maps-process.js', import.meta.url));

const parameters = {
  records: { quick: 1000, default: 50_000, full: 500_000 },
  /** Only this build is measured at this size, and only its first `get` in a new thread. */
  largerRecords: { quick: 2000, default: 100_000, full: 2_000_000 },
  threadCount: { quick: 2, full: 8 },
  /** The duration of a loop of reads. An equally long warm-up precedes it. */
  loopMs: { quick: 5, default: 150, full: 1000 },
  overwriteMs: { quick: 20, default: 1000, full: 20_000 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'large-maps',
  title: 'Large maps in many threads',
  description: 'Start-up, memory, reads and overwrites, compared with an earlier build and lmdb.',
  parameters,
  async run(sizes, report) {
    const contenders = findContenders(report);
    // lmdb has only one kind of map, so it is measured once.
    let lmdb: Results | undefined;
    for (const object of ['map', 'sortedMap']) {
      const measured: Results[] = [];
      for (const { name, build } of contenders) {
        report.progress(`${object}: ${name}`);
        if (build === undefined) lmdb ??= await measure({}, sizes);
        measured.push(build ? await measure({ build, isSorted: object !== 'map' }, sizes) : lmdb!);
      }
      for (const [name, { unit, value, ...work }] of Object.entries(measured[0])) {
        const others = contenders.map((peer, i) => [peer.name, measured[i][name]?.value]).slice(1);
        const peers = Object.fromEntries(others.filter(([, other]) => other !== undefined));
        report.add({ name, unit, value, parameters: { object }, peers }, work);
      }
    }
  },
};

async function measure(options: StoreOptions, sizes: ParameterValues<typeof parameters>) {
  using folder = new TrialFolder(tmpdir());
  const store = { ...options, directory: join(folder.path, 'store') };
  await run(store, { ...sizes, kind: 'load', from: 0 });
  const results = await run(store, { ...sizes, kind: 'start' });
  if (store.build === TANGOLOG.build) {
    using largerFolder = new TrialFolder(tmpdir());
    const larger = { ...options, directory: join(largerFolder.path, 'store') };
    const largerSizes = { ...sizes, records: sizes.largerRecords };
    cpSync(store.directory, larger.directory, { recursive: true });
    await run(larger, { ...largerSizes, kind: 'load', from: sizes.records });
    const started = await run(larger, { ...largerSizes, kind: 'start' });
    results['first get, new thread, larger map'] = started['first get, new thread'];
  }
  return { ...results, ...(await run(store, { ...sizes, kind: 'use' })) };
}
