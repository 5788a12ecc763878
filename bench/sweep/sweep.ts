/**
 * Runs a sweep: measures every point several times, each time in a new process, and saves the results.
 *
 *   points × repeats ──▶ shuffle ──▶ trial, trial, trial … ──▶ table
 *                                      └──▶ results.csv, run.json, histograms/ ──▶ report.html
 */
import { createRequire } from 'node:module';
import { interruptible } from '../../common/interrupts.ts';
import { readMachine } from '../../common/text/machine.ts';
import type { ProgressStream } from '../../common/text/progress.ts';
import { commitOfSource } from '../harness/source-commit.ts';
import type { PaperResults } from '../report/paper-section.ts';
import { writeReport } from '../report/write-report.ts';
import { measureCoreToCore } from './core-to-core.ts';
import type { ResultsFolder } from './results-folder.ts';
import { RUN_FORMAT, type RunFile, type RunTrial } from './run-file.ts';
import { formatSweepPlan, formatSweepResults, withItemProgress } from './sweep-output.ts';
import { labelOf, type Point, targetRates, varyingKnobs } from './trial.ts';
import {
  orderTrials,
  type PlannedTrial,
  runTrialWithinSpace,
  type TrialOutcome,
} from './trial-runner.ts';

const EXIT_FAILED = 1;
/** The exit code that shells use for SIGINT. */
export const EXIT_INTERRUPTED = 130;
const INTERRUPTS = ['SIGINT', 'SIGTERM'] as const;
/** The exclusive upper bound of a random seed. */
const SEED_END = 2 ** 32;
/** The width of the table if standard output is not a terminal. */
const DEFAULT_COLUMNS = 120;

export interface Sweep extends Pick<RunFile, 'command' | 'seconds' | 'repeats' | 'points'> {
  /** See `Trial.hasShortWarmUp`. */
  readonly hasShortWarmUp?: boolean | undefined;
  /** See `Workload.loadingMs`. */
  readonly loadingMs?: ((point: Point) => number) | undefined;
  /** The folder for all results. Without it, the results are only printed. */
  readonly folder?: ResultsFolder | undefined;
  /** The seed for the order of the trials. */
  readonly seed?: number | undefined;
  /** The paper's experiment that the sweep is a part of. */
  readonly paper?: PaperResults;
}

/** The dependencies of a sweep, which tests replace. */
export interface SweepContext {
  /** The module that exports `workloads`. */
  readonly workloads?: URL;
  /** The duration after which a trial is killed. */
  readonly deadlineMs?: number;
  /** Measures the core-to-core latency in nanoseconds. */
  readonly measureCoreToCoreNs?: () => Promise<number>;
  readonly print?: (text: string) => void;
  readonly progress?: ProgressStream;
}

/**
 * The exit code is 0 on success, 1 if a trial failed (the others still run) or the report could not be
 * written, and 130 after an interrupt. After an interrupt, the folder contains the finished trials.
 */
export async function runSweep(
  sweep: Sweep,
  context: SweepContext = {},
): Promise<{ exitCode: number; run: RunFile }> {
  const { print = console.log, progress = process.stderr, workloads, deadlineMs } = context;
  const { points, seconds, folder, seed = Math.floor(Math.random() * SEED_END) } = sweep;
  // Record a command line that reproduces the order of the trials.
  const command = [...sweep.command, ...(sweep.seed === undefined ? ['--seed', `${seed}`] : [])];
  const varying = varyingKnobs(points);
  const label = ({ point, repeat }: PlannedTrial) =>
    `${labelOf(points[point], varying)}, repeat ${repeat}`;
  return interruptible(INTERRUPTS, async (stop) => {
    const run = await beginRun({ ...sweep, command }, context);
    print(formatSweepPlan(run, seed));
    await folder?.write(run);
    let exitCode = 0;
    const order = orderTrials(points.length, sweep.repeats, seed);
    for (const { item, erase } of withItemProgress(order, 'trial', label, progress)) {
      const startedAt = new Date().toISOString();
      const { rate } = points[item.point];
      const trial = {
        point: points[item.point],
        repeat: item.repeat,
        seconds,
        hasShortWarmUp: sweep.hasShortWarmUp,
        ...(rate && { rate }),
      };
      const loadingMs = sweep.loadingMs?.(trial.point);
      const outcome = await runTrialWithinSpace(trial, { stop, workloads, deadlineMs, loadingMs });
      if (outcome === 'interrupted') break;
      if ('failure' in outcome) {
        exitCode = EXIT_FAILED;
        erase();
        progress.write(`The trial ${label(item)} ${outcome.failure}.\n`);
      }
      run.trials.push({ ...item, startedAt, ...(await saveTrial(item, outcome, folder)) });
      await folder?.write(run);
    }
    print(formatSweepResults(run, process.stdout.columns || DEFAULT_COLUMNS));
    if (folder !== undefined) {
      // The other files are valid without the report.
      await writeReport(folder, run, sweep.paper).catch((error: Error) => {
        exitCode = EXIT_FAILED;
        progress.write(`Could not write report.html: ${error.message}\n`);
      });
      if (folder.csv.note) progress.write(`note: ${folder.csv.note}\n`);
      print(`\nwritten to ${folder.path}`);
    }
    return { exitCode: stop.aborted ? EXIT_INTERRUPTED : exitCode, run };
  });
}

/** Describes the machine, the versions and the plan. The caller appends the trials as they finish. */
export async function beginRun(
  { command, paper, seconds, repeats, points }: Sweep,
  { measureCoreToCoreNs = measureCoreToCore }: SweepContext,
): Promise<RunFile & { readonly trials: RunTrial[] }> {
  const { version } = createRequire(import.meta.url)('tangolog/package.json');
  const rates = targetRates(points);
  return {
    format: RUN_FORMAT,
    command,
    versions: { tangolog: version, node: process.versions.node, v8: process.versions.v8 },
    ...(await commitOfSource()),
    machine: readMachine(),
    coreToCoreNs: Math.round((await measureCoreToCoreNs()) * 10) / 10,
    ...(paper && { paper: paper.experiment.name }),
    seconds,
    repeats,
    ...(rates.length === 1 && { rate: rates[0] }),
    points,
    trials: [],
  };
}

async function saveTrial(
  planned: PlannedTrial,
  outcome: Exclude<TrialOutcome, 'interrupted'>,
  folder: ResultsFolder | undefined,
): Promise<Omit<RunTrial, 'point' | 'repeat' | 'startedAt'>> {
  const otherLoad = Math.round(outcome.otherLoad * 1000) / 1000;
  if ('failure' in outcome) {
    const notes = [`This trial ${outcome.failure}.`];
    return { figures: {}, tenths: [], notes, otherLoad, histogramFiles: {} };
  }
  const { histograms, ...result } = outcome.result;
  const histogramFiles = (await folder?.addHistograms(planned, histograms)) ?? {};
  return { ...result, otherLoad, histogramFiles };
}
