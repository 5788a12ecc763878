/**
 * `tangolog bench T5` runs a paper's experiment. It measures what one machine can run, and models the
 * paper's cluster. Modelled values have their own table and file, and are never mixed with measured values:
 *
 *   the model ─▶ table, model.csv ──────────────┐
 *   a sweep ─▶ table, results.csv ──────────────┼▶ report.html, in separate plots
 *   experiments ─▶ tables, experiments.json ────┘
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { flagOf, UsageError } from '../../common/text/option-values.ts';
import { textTable } from '../../common/text/table.ts';
import { writeReport } from '../report/write-report.ts';
import { ResultsFolder } from '../sweep/results-folder.ts';
import type { RunFile } from '../sweep/run-file.ts';
import {
  beginRun,
  EXIT_INTERRUPTED,
  runSweep,
  type Sweep,
  type SweepContext,
} from '../sweep/sweep.ts';
import { type CommonFlags, DEFAULT_TRIALS, type Point, QUICK_TRIALS } from '../sweep/trial.ts';
import { pointOf } from '../workloads/workload.ts';
import { computeModel, firstAndLast, formatModel, modelRows, planModel } from './model-results.ts';
import type { PaperExperiment } from './paper-experiment.ts';
import { paperExperiment, paperValues } from './paper-experiments.ts';

/** `command` is the command line, without the program name. */
type PaperOptions = CommonFlags & {
  readonly command?: readonly string[];
  readonly warmUpMs?: number;
};

/** The time that a sweep takes by default, and the part of a trial that starts and warms up its clients. */
const SWEEP_SECONDS = 30;
const TRIAL_SETUP_SECONDS = 0.8;
const TRIAL_SECONDS_MIN = 0.25;

/**
 * Resolves to the exit code: 0 on success, 1 if a trial or an experiment failed (the others still run), and
 * 130 after an interrupt. Rejects with a UsageError before anything runs if the name or an option is
 * invalid.
 */
export async function runPaper(
  name: string,
  options: PaperOptions = {},
  context: SweepContext = {},
): Promise<number> {
  const { print = console.log } = context;
  const { out, quick = false, escapeFormulas } = options;
  const experiment = paperExperiment(name);
  const plan = await planOf(experiment, options);
  const folder = out === undefined ? undefined : await ResultsFolder.create(out, escapeFormulas);
  print(
    `${experiment.name}: ${experiment.title}\nThe paper: ${experiment.paper}\nHere: ${experiment.here}`,
  );
  if (experiment.constants) {
    const rows = experiment.constants().map(({ what, paper, here }) => [what, paper, here]);
    const table = textTable(['what', 'paper', 'here'], rows);
    print(`\n${table}`);
    await folder?.replace('constants.txt', `${table}\n`);
  }
  const model = await computeModel(planModel(experiment, quick));
  if (experiment.model) {
    print(formatModel(experiment.model, model));
    await folder?.replace('model.csv', folder.csv.format(modelRows(experiment.name, model)));
  }

  const published = paperValues.filter((series) => series.experiment === experiment.name);
  const paper = { experiment, published, model, experiments: [] };
  const sweep = { ...plan, folder, paper };
  let run: RunFile | undefined;
  let exitCode = 0;
  if (plan.points.length > 0) {
    print('\nMeasured on this machine:');
    ({ exitCode, run } = await runSweep(sweep, context));
    if (exitCode === EXIT_INTERRUPTED || experiment.experiments === undefined) return exitCode;
  }
  if (folder !== undefined) run ??= await beginRun(sweep, context);
  const { experiments: names = [] } = experiment;
  const json = out && names.length > 0 ? join(out, 'experiments.json') : undefined;
  if (names.length > 0) {
    const { benchCommand } = await import('../experiments/bench-command.ts');
    // The model, the sweep and the experiments together must end within a minute.
    const share = 1 / (names.length + (experiment.sweep ? 2 : 1));
    exitCode = Math.max(
      exitCode,
      await benchCommand([...names], { quick, share, ...(json && { json }) }, print),
    );
  }
  if (folder !== undefined && run !== undefined) {
    const experiments = json ? JSON.parse(await readFile(json, 'utf8')).results : [];
    await writeReport(folder, run, { ...paper, experiments });
    print(`\nwritten to ${join(folder.path, 'report.html')}`);
  }
  return exitCode;
}

/**
 * Plans the sweep, which may have no points. Throws a UsageError if a point cannot run here, or if
 * an option of a sweep is given for an experiment without a sweep.
 */
async function planOf(
  { name, sweep = [] }: PaperExperiment,
  options: PaperOptions,
): Promise<Sweep> {
  const { quick, seconds, repeat, seed, warmUpMs, command = ['bench', name] } = options;
  const [given] = Object.entries({ seconds, repeat, seed, warmUpMs }).filter(
    ([, value]) => value !== undefined,
  );
  if (sweep.length === 0 && given !== undefined) {
    const [flag, value] = [flagOf(given[0]), given[1]];
    throw new UsageError(
      `${flag} applies to a sweep, and ${name} has none: ${flag}=${value}; omit it`,
    );
  }
  const warmUp = warmUpMs === undefined ? {} : { warmUpMs };
  const points = await pointsOf(
    sweep.map((one) => ({ ...one, knobs: { ...one.knobs, ...warmUp } })),
  );
  const defaults = quick ? QUICK_TRIALS : trialsWithinBudget(points.length);
  return {
    command,
    points: quick ? firstAndLast(points) : points,
    seconds: seconds ?? defaults.seconds,
    repeats: repeat ?? defaults.repeats,
    seed,
    // The default warm-up of a few points would use up `SWEEP_SECONDS`.
    hasShortWarmUp: true,
  };
}

/** Reduces the default repeats, and then the default duration, until the sweep fits in `SWEEP_SECONDS`. */
function trialsWithinBudget(points: number): { seconds: number; repeats: number } {
  const { seconds, repeats } = DEFAULT_TRIALS;
  const fitting = Math.floor(SWEEP_SECONDS / points / (seconds + TRIAL_SETUP_SECONDS));
  if (fitting === 0) return { seconds: TRIAL_SECONDS_MIN, repeats: 1 };
  return { seconds, repeats: Math.min(repeats, fitting) };
}

/** Expands the sweep into points, with default values for all knobs that are not listed. */
export async function pointsOf(sweep: readonly Point[]): Promise<Point[]> {
  const { workloadNamed } = await import('../workloads/workloads.ts');
  return sweep.map(({ workload: name, knobs }) => {
    const workload = workloadNamed(name);
    const point = pointOf(workload, knobs);
    workload.check(point);
    return point;
  });
}
