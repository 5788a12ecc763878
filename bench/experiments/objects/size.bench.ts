/**
 * Measures how memory use, reopening and loading depend on the size of a store and of its history. Each
 * measurement runs in a new process. The rates of single calls are measured too.
 */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sumOfWork } from '../../harness/evidence.ts';
import {
  type Experiment,
  isWanted,
  type ParameterValues,
  type Report,
} from '../../harness/experiment.ts';
import { spreadOf } from '../../harness/measure.ts';
import { memoryFolder } from '../../stores/memory-folder.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';
import {
  type Contender,
  findContenders,
  type Metrics,
  runnerOf,
  TANGOLOG,
  tryContender,
} from './contenders.ts';
import type { SizeTask } from './size-process.ts';

const runInNewProcess = runnerOf<SizeTask>(new URL('./size-process.js', import.meta.url));
/** One change for each of the 100 keys, which yields a store without history. */
const FEWEST_CHANGES = 100;

const parameters = {
  changes: { quick: 2000, default: 100_000, full: 2_000_000 },
  recordsOnDisk: { quick: 3000, default: 150_000, full: 3_000_000 },
  recordsInMemory: { quick: 2000, default: 150_000, full: 2_000_000 },
  /** The overall time per record is compared with the time per record of this many initial records. */
  firstRecords: { quick: 1000, default: 15_000, full: 300_000 },
  /** A peer's load is stopped after this time: one batch can take minutes in a nearly full store. */
  peerLoadMs: { quick: 10_000, default: 3000, full: 35_000 },
  /** The duration of a loop. An equally long warm-up precedes it. */
  loopMs: { quick: 5, default: 200, full: 400 },
  /**
   * The duration of a "sustained" loop and of its warm-up. At the full size, it is long enough for every
   * build to have written its first checkpoints.
   */
  sustainedMs: { quick: 5, default: 500, full: 2000 },
  rounds: { quick: 1, default: 1, full: 3 },
} as const;

type Sizes = ParameterValues<typeof parameters>;

/** Collects the results of each round, by contender name. */
class Samples {
  readonly #rounds = new Map<string, Metrics[]>();

  /** `metrics` is undefined if the trial has failed. */
  add({ name }: Contender, metrics: Metrics | undefined): void {
    if (metrics) this.#rounds.getOrInsert(name, []).push(metrics);
  }

  /** Reports tangolog's median as the value, and the medians of the other contenders as peers. */
  report(report: Report, metric: string, name: string, unit: string, parameters = {}): void {
    const medians = [...this.#rounds].map(([name, rounds]) => [
      name,
      spreadOf(rounds.map((round) => round[metric])).median,
    ]);
    const { [TANGOLOG.name]: value, ...peers } = Object.fromEntries(medians);
    const work = (this.#rounds.get(TANGOLOG.name) ?? []).map(
      ({ succeeded, failed, conflicts: retried, received: messages }) => ({
        succeeded,
        failed,
        retried,
        messages,
        threads: 1,
      }),
    );
    report.add({ name, unit, parameters, value, peers }, sumOfWork(work));
  }
}

export const experiment: Experiment<typeof parameters> = {
  name: 'size',
  title: 'Small and large stores',
  description:
    'Memory, reopening, loading and single calls, compared with an earlier build and lmdb.',
  parameters,
  async run(sizes, report) {
    const contenders = findContenders(report);
    await measureHistory(contenders, sizes, report);
    await measureLoad(contenders, 'disk', sizes, report);
    await measureLoad(contenders, 'memory', sizes, report);
    await measureLoops(contenders, sizes, report);
  },
};

/**
 * Measures the memory after many changes to a few keys, and how much these changes slow down reopening
 * compared with a store that has the same keys but no history.
 */
async function measureHistory(contenders: Contender[], sizes: Sizes, report: Report) {
  const [onDisk, inMemory, reopened] = [new Samples(), new Samples(), new Samples()];
  const change = { kind: 'change', changes: sizes.changes } as const;
  const wantsMemory = isWanted({ name: 'RSS', parameters: { place: 'memory' } }, sizes);
  for (const contender of contenders) {
    const { build } = contender;
    const measured = await tryContender(contender, report, async (signal) => {
      using folder = new TrialFolder(tmpdir());
      const used = { build, signal, directory: join(folder.path, 'used') };
      const fresh = { build, signal, directory: join(folder.path, 'fresh') };
      const all = [await runInNewProcess(used, change)];
      await runInNewProcess(fresh, { kind: 'change', changes: FEWEST_CHANGES });
      for (let round = 0; round < sizes.rounds; round++) {
        const metrics = await runInNewProcess(used, { kind: 'reopen' });
        const { ns: freshNs } = await runInNewProcess(fresh, { kind: 'reopen' });
        all.push({ ...metrics, ratio: metrics.ns / freshNs });
      }
      return all;
    });
    const [changed, ...reopenings] = measured ?? [];
    onDisk.add(contender, changed);
    for (const metrics of reopenings) reopened.add(contender, metrics);
    if (build === undefined || !wantsMemory) continue;
    const trial = (signal?: AbortSignal) =>
      runInNewProcess({ build, historyBytes: 0, signal }, change);
    inMemory.add(contender, await tryContender(contender, report, trial));
  }
  onDisk.report(report, 'rssMiB', 'RSS', 'MiB', { place: 'disk' });
  if (wantsMemory) inMemory.report(report, 'rssMiB', 'RSS', 'MiB', { place: 'memory' });
  reopened.report(report, 'ns', 'reopen', 'ns');
  reopened.report(report, 'ratio', 'reopen, slowdown', '×');
}

async function measureLoad(
  contenders: Contender[],
  place: 'disk' | 'memory',
  sizes: Sizes,
  report: Report,
): Promise<void> {
  const names = ['loaded', 'load', 'load, slowdown'];
  if (!names.some((name) => isWanted({ name, parameters: { place } }, sizes))) return;
  const samples = new Samples();
  const records = place === 'disk' ? sizes.recordsOnDisk : sizes.recordsInMemory;
  for (const contender of contenders) {
    if (place === 'memory' && contender.build === undefined) continue;
    const timeoutMs = contender === TANGOLOG ? 0 : sizes.peerLoadMs;
    const task = { kind: 'load', records, first: sizes.firstRecords } as const;
    const metrics = await tryContender(contender, report, async (signal) => {
      using folder = new TrialFolder(tmpdir());
      const directory = place === 'disk' ? join(folder.path, 'store') : undefined;
      return await runInNewProcess({ build: contender.build, directory, signal }, task, timeoutMs);
    });
    samples.add(contender, metrics);
    if (metrics === undefined || metrics.succeeded === records) continue;
    const cause = metrics.failed ? 'ERR_LOG_FULL' : 'the time limit';
    report.note(
      `${contender.name}, ${place}: ${cause} stopped loading at ${metrics.succeeded} records.`,
    );
  }
  samples.report(report, 'succeeded', 'loaded', '', { place });
  samples.report(report, 'rate', 'load', 'records/s', { place });
  samples.report(report, 'slowdown', 'load, slowdown', '×', { place });
}

async function measureLoops(contenders: Contender[], sizes: Sizes, report: Report): Promise<void> {
  const loops = (['setSync', 'transaction', 'get'] as const).flatMap((loop) => [
    { name: loop, loop, ms: sizes.loopMs },
    ...(loop === 'get' ? [] : [{ name: `${loop}, sustained`, loop, ms: sizes.sustainedMs }]),
  ]);
  for (const { name, loop, ms } of loops) {
    const names = [name, `${loop}, overall`];
    if (!names.some((one) => isWanted({ name: one, parameters: {} }, sizes))) continue;
    const samples = new Samples();
    for (let round = 0; round < sizes.rounds; round++) {
      for (const contender of contenders) {
        const { build } = contender;
        const metrics = await tryContender(contender, report, async (signal) => {
          using folder = new TrialFolder(memoryFolder());
          const directory = build === undefined ? join(folder.path, 'store') : undefined;
          return await runInNewProcess({ build, directory, signal }, { kind: 'loop', loop, ms });
        });
        samples.add(contender, metrics);
      }
    }
    samples.report(report, 'rate', name, 'ops/s');
    if (name.endsWith('sustained')) samples.report(report, 'overall', `${loop}, overall`, 'ops/s');
  }
}
