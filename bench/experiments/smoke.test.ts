import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { ETCD_VERSION } from '../../runtime/cluster/testing/etcd-cluster.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { collectGarbage } from '../../tango-objects/testing/support/heap-bytes.ts';
import {
  type Experiment,
  type ExperimentRun,
  type Result,
  runExperiment,
} from '../harness/experiment.ts';
import { benchCommand } from './bench-command.ts';
import { experiments, findExperiment } from './experiments.ts';

const smoke = suite('experiments');

/** A deadline that every experiment meets, even on a busy machine. */
const EXPERIMENT_MS_MAX = 180_000;

const SWEPT = new Set([
  'payloadBytes',
  'windows',
  'clients',
  'threads',
  'writers',
  'keys',
  'underWay',
]);

smoke('registers every *.bench.ts file under its name', () => {
  const folder = import.meta.dirname;
  const files = readdirSync(folder, { recursive: true }).map((file) => basename(String(file)));
  const names = files.flatMap((file) => /^(.*)\.bench\.[jt]s$/.exec(file)?.[1] ?? []);
  assert.equal(
    names.filter((name) => findExperiment(name) === undefined),
    [],
  );
});

smoke('runs a named experiment in its own process and writes JSON', async () => {
  const json = join(temporaryDirectory(), 'results.json');
  const { code, text } = await command(['random-read'], { quick: true, json });
  assert.is(code, 0, text);
  assert.match(text, /^readSync +\d/m);
  const { machine, date, results } = JSON.parse(readFileSync(json, 'utf8'));
  assert.is(machine.date, date);
  assert.is(results.length, 1);
  checkRun({ ...results[0], machine });
});

smoke('lists the experiments without running any', async () => {
  const { code, text } = await command([], { list: true });
  assert.is(code, 0);
  for (const { name } of experiments) assert.ok(text.includes(name), name);
});

smoke('rejects an unwritable file before anything runs', async () => {
  const json = join(tmpdir(), 'no-such-folder', 'results.json');
  const { code, text } = await command(['playback'], { quick: true, json });
  assert.is(code, 2);
  assert.match(text, /^cannot write the results/);
});

for (const experiment of experiments) {
  if (!experiment.name.includes(process.env.CASE ?? '')) continue;
  // On one core, two threads that spin for each other would run for minutes.
  const canRun =
    availableParallelism() > 1 && (experiment.name !== 'cluster' || ETCD_VERSION !== undefined);
  (canRun ? inLongRun(smoke) : smoke.skip)(`${experiment.name} yields its results`, async () =>
    checkRun(await runQuickly(experiment)),
  );
}

smoke.run();

async function runQuickly(experiment: Experiment): Promise<ExperimentRun> {
  // Linux cannot fork a process that maps more memory than exists, and closed logs count until collected.
  collectGarbage();
  const run = runExperiment(narrowed(experiment), 'quick');
  return within(EXPERIMENT_MS_MAX, `the experiment ${experiment.name}`, run);
}

/** Reduces each swept parameter to its largest value. Other values run the same code, except for 0. */
function narrowed(experiment: Experiment): Experiment {
  const parameters = Object.entries(experiment.parameters).map(([name, { quick, full }]) => {
    const isSweep = SWEPT.has(name) && Array.isArray(quick) && !quick.includes(0);
    return [name, { quick: isSweep ? [Math.max(...quick)] : quick, full }];
  });
  return { ...experiment, parameters: Object.fromEntries(parameters) };
}

/** Checks only that the results exist and are in range, because a busy machine must not fail the test. */
function checkRun({ name, results }: ExperimentRun): void {
  assert.ok(results.length > 0, `${name} has results`);
  for (const result of results) {
    const { value, limit = 1, ratio = 1, details = {}, peers = {} } = result;
    assert.ok(result.evidence && result.evidence.busyThreads > 0, JSON.stringify(result));
    // The heap shrinks if more of the earlier experiments' memory is collected than this experiment retains.
    const isHeapDifference = result.unit === 'bytes' && result.name.endsWith('memory');
    assert.ok(Number.isFinite(value), JSON.stringify(result));
    const figures = [isHeapDifference ? 1 : value, limit, ratio];
    for (const figure of [...figures, ...Object.values(details), ...Object.values(peers)]) {
      assert.ok(Number.isFinite(figure) && isInRange(figure, result), JSON.stringify(result));
    }
  }
}

function isInRange(figure: number, { name, unit }: Result): boolean {
  if (unit !== '%') return figure > 0;
  // `idle` is the CPU time of all threads as a percentage of one core. The others are parts of a whole.
  return figure >= 0 && (name === 'idle' || figure <= 100);
}

async function command(
  names: string[],
  options: Parameters<typeof benchCommand>[1],
): Promise<{ code: number; text: string }> {
  const lines: string[] = [];
  const add = (text: string): unknown => lines.push(text);
  const done = benchCommand(names, options, add, add);
  const code = await within(EXPERIMENT_MS_MAX, 'the bench command', done);
  return { code, text: lines.join('\n') };
}
