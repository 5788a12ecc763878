/** Checks that the cost of filling and opening objects on disk grows no faster than their size. */
import { tmpdir } from 'node:os';
import type { Experiment } from '../../harness/experiment.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';
import { type Metrics, runnerOf } from './contenders.ts';
import type { Task } from './large-objects-process.ts';

const run = runnerOf<Task>(new URL('./large-objects-process.js', import.meta.url));

const SIZE_FACTOR = 10;
const KINDS: readonly Task['kind'][] = ['maps', 'list', 'queue', 'namespace', 'jobs'];
/** `elements` is the smaller size. */
const parameters = { elements: { quick: 100, default: 5000, full: 30_000 } } as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'large-objects',
  title: 'Large objects that threads do not share',
  description: 'How CPU time and peak RSS grow when objects have ten times as many elements.',
  parameters,
  async run({ elements }, report) {
    for (const kind of KINDS) {
      report.progress(kind);
      const small = await measure(kind, elements);
      const large = await measure(kind, SIZE_FACTOR * elements);
      for (const [name, larger] of Object.entries(large)) {
        const details = { smaller: small[name], larger };
        const detailsUnit = name.endsWith('RSS') ? 'bytes' : 'ns';
        const result = { name, unit: '×', value: larger / small[name], details, detailsUnit };
        report.add({ ...result, parameters: { kind } }, { succeeded: elements, threads: 1 });
      }
    }
  },
};

async function measure(kind: Task['kind'], elements: number): Promise<Metrics> {
  using folder = new TrialFolder(tmpdir());
  const filled = await run({ directory: folder.path }, { kind, elements, fills: true });
  const opened = await run({ directory: folder.path }, { kind, elements, fills: false });
  return { fill: filled.ns, open: opened.ns, 'fill, RSS': filled.bytes, 'open, RSS': opened.bytes };
}
