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
import { UsageError } from '../../common/text/option-values.ts';
import { textTable } from '../../common/text/table.ts';
import type { ExperimentResults } from '../report/experiment-points.ts';
import { writeReport } from '../report/write-report.ts';
import { beginRun } from '../sweep/begin-run.ts';
import { DEFAULT_TRIALS, QUICK_TRIALS } from '../sweep/default-trials.ts';
import { ResultsFolder } from '../sweep/results-folder.ts';
import type { RunFile } from '../sweep/run-file.ts';
import type { SweepContext } from '../sweep/sweep.ts';
import { SweepProgress } from '../sweep/sweep-progress.ts';
import type { Point } from '../sweep/trial.ts';
import { pointOf } from '../workloads/workload.ts';
import {
  computeModel,
  describeFit,
  firstAndLast,
  type ModelResult,
  modelCsv,
  modelTable,
  parameterTable,
  planModel,
} from './model-results.ts';
import type { Constant, Model, PaperExperiment, SweepPoint } from './paper-experiment.ts';
import { paperExperiment } from './paper-experiments.ts';

export interface PaperOptions {
  /** The duration of each trial. Like `repeats` and `seed`, it is allowed only if there is a sweep. */
  readonly seconds?: number;
  /** Trials per point. */
  readonly repeats?: number;
  /** The seed for the order of the trials. */
  readonly seed?: number;
  /** The folder for all results. It must be new or empty. */
  readonly out?: string;
  /** Run a smoke test with short trials and few points. The measured results are not meaningful. */
  readonly quick?: boolean;
  /** The command line, without the program name. */
  readonly command?: readonly string[];
}

const EXIT_INTERRUPTED = 130;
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
  print: (text: string) => void = console.log,
  context: SweepContext = {},
): Promise<number> {
  const experiment = paperExperiment(name);
  const plan = await planOf(experiment, options);
  const folder = options.out === undefined ? undefined : await ResultsFolder.create(options.out);
  print(describeExperiment(experiment));
  const constants = experiment.constants?.() ?? [];
  if (constants.length > 0) {
    const table = constantsTable(constants);
    print(`\n${table}`);
    await folder?.add({ 'constants.txt': `${table}\n` });
  }
  const model = experiment.model
    ? await computeAndPrintModel(experiment, experiment.model, options, print)
    : [];
  if (model.length > 0) await folder?.add({ 'model.csv': modelCsv(experiment.name, model) });

  const parts = { constants, model };
  let run: RunFile | undefined;
  let exitCode = 0;
  if (plan.points.length > 0) {
    print('\nMeasured on this machine:');
    const { runSweep } = await import('../sweep/sweep.ts');
    const report = async (path: string, found: RunFile): Promise<void> => {
      run = found;
      await writeReport(path, found, parts);
    };
    exitCode = await runSweep({ ...plan, ...(folder && { folder }), report }, context);
    if (exitCode === EXIT_INTERRUPTED || experiment.experiments === undefined) return exitCode;
  }
  if (folder !== undefined) run ??= await beginRun(plan);
  const measured = await runExperiments(experiment, options, print);
  if (folder !== undefined && run !== undefined) {
    await writeReport(folder.path, run, { ...parts, experiments: measured.results });
    print(`\nwritten to ${join(folder.path, 'report.html')}`);
  }
  return Math.max(exitCode, measured.exitCode);
}

interface ExperimentsOutcome {
  readonly exitCode: number;
  readonly results: readonly ExperimentResults[];
}

/** Runs and prints the ordinary experiments. Their results are returned only with `out`, for the report. */
async function runExperiments(
  { experiments = [], sweep }: PaperExperiment,
  { out, quick = false }: PaperOptions,
  print: (text: string) => void,
): Promise<ExperimentsOutcome> {
  if (experiments.length === 0) return { exitCode: 0, results: [] };
  const { benchCommand } = await import('../experiments/bench-command.ts');
  // The model, the sweep and the experiments together must end within a minute.
  const share = 1 / (experiments.length + (sweep ? 2 : 1));
  const json = out && join(out, 'experiments.json');
  const exitCode = await benchCommand(
    [...experiments],
    { quick, share, ...(json && { json }) },
    print,
  );
  return { exitCode, results: json ? JSON.parse(await readFile(json, 'utf8')).results : [] };
}

/**
 * Plans the sweep, which may have no points. Throws a UsageError if a point cannot run here, or if
 * `--seconds`, `--repeat` or `--seed` is given for an experiment without a sweep.
 */
async function planOf({ name, sweep = [] }: PaperExperiment, options: PaperOptions) {
  const { quick, seconds, repeats, seed, command = ['bench', name] } = options;
  const trialOptions = { seconds, repeat: repeats, seed };
  const [given] = Object.entries(trialOptions).filter(([, value]) => value !== undefined);
  if (sweep.length === 0 && given !== undefined) {
    const [flag, value] = given;
    throw new UsageError(`--${flag} applies to a sweep, and ${name} has none: --${flag}=${value}`);
  }
  const points = await pointsOf(sweep);
  const defaults = quick ? QUICK_TRIALS : trialsWithinBudget(points.length);
  return {
    paper: name,
    command,
    points: quick ? firstAndLast(points) : points,
    seconds: seconds ?? defaults.seconds,
    repeats: repeats ?? defaults.repeats,
    ...(seed === undefined ? {} : { seed }),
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
export async function pointsOf(sweep: readonly SweepPoint[]): Promise<Point[]> {
  const { workloadNamed } = await import('../workloads/workloads.ts');
  return sweep.map(({ workload: name, knobs }) => {
    const workload = workloadNamed(name);
    const point = pointOf(workload, knobs);
    workload.check(point);
    return point;
  });
}

function describeExperiment({ name, title, paper, here }: PaperExperiment): string {
  return [`${name}: ${title}`, `The paper: ${paper}`, `Here: ${here}`].join('\n');
}

function constantsTable(constants: readonly Constant[]): string {
  return textTable(
    ['what', 'paper', 'here'],
    constants.map(({ what, paper, here }) => [what, paper, here]),
  );
}

async function computeAndPrintModel(
  experiment: PaperExperiment,
  model: Model,
  { quick = false }: PaperOptions,
  print: (text: string) => void,
): Promise<ModelResult[]> {
  const planned = planModel(experiment, model, quick);
  using progress = new SweepProgress(process.stderr, planned.length, undefined, 'modelled point');
  const results = await computeModel(planned, (label) => progress.begin(label));
  progress[Symbol.dispose]();
  print(
    [
      "\nModelled: the log's protocol runs on a simulation of the paper's machines. Not measured.",
      model.load,
      '',
      modelTable(results),
      '',
      describeFit(results),
      '',
      parameterTable(model.parameters),
    ].join('\n'),
  );
  return results;
}
