/**
 * Runs a sweep: measures every point several times, each time in a new process, and saves the results.
 *
 *   points × repeats ──▶ shuffle ──▶ trial, trial, trial … ──▶ table
 *                                      └──▶ results.csv, run.json, histograms/ ──▶ report.html
 */
import { interruptible } from '../../common/interrupts.ts';
import type { ProgressStream } from '../../common/text/progress.ts';
import type { writeReport } from '../report/write-report.ts';
import { beginRun, type GrowingRun, type RunPlan } from './begin-run.ts';
import { labelOf, varyingKnobs } from './points.ts';
import type { ResultsFolder } from './results-folder.ts';
import type { RunFile, RunTrial } from './run-file.ts';
import { SweepProgress } from './sweep-progress.ts';
import { formatSweepPlan, formatSweepResults } from './sweep-summary.ts';
import { orderTrials, type PlannedTrial } from './trial-order.ts';
import { runTrial, type TrialOutcome } from './trial-runner.ts';

const EXIT_FAILED = 1;
/** The exit code that shells use for SIGINT. */
const EXIT_INTERRUPTED = 130;
const INTERRUPTS = ['SIGINT', 'SIGTERM'] as const;
/** The exclusive upper bound of a random seed. */
const SEED_END = 2 ** 32;
/** The width of the table if standard output is not a terminal. */
const DEFAULT_COLUMNS = 120;

export interface Sweep extends RunPlan {
  /** The folder for all results. Without it, the results are only printed. */
  readonly folder?: ResultsFolder;
  /** Writes report.html at the end. Defaults to `writeReport`. */
  readonly report?: typeof writeReport;
  /** The seed for the order of the trials. */
  readonly seed?: number;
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
 * Resolves to the exit code: 0 on success, 1 if a trial failed (the others still run) or the report could
 * not be written, and 130 after an interrupt. After an interrupt, the folder contains the finished trials.
 */
export async function runSweep(sweep: Sweep, context: SweepContext = {}): Promise<number> {
  const { print = console.log, progress: stream = process.stderr } = context;
  const { folder } = sweep;
  return interruptible(INTERRUPTS, async (stop) => {
    const seed = sweep.seed ?? Math.floor(Math.random() * SEED_END);
    // Record a command line that reproduces the order of the trials.
    const { command: given } = sweep;
    const command = sweep.seed === undefined ? [...given, '--seed', String(seed)] : given;
    const run = await beginRun({ ...sweep, command }, context.measureCoreToCoreNs);
    print(formatSweepPlan(run, seed));
    await folder?.write(run);
    const order = orderTrials(sweep.points.length, sweep.repeats, seed);
    using progress = new SweepProgress(stream, order.length);
    const failures = await runTrials({ run, order, folder, progress, context, stop });
    progress[Symbol.dispose]();
    print(formatSweepResults(run, process.stdout.columns || DEFAULT_COLUMNS));
    const isReported = folder === undefined || (await report(sweep, folder, run, progress));
    if (folder !== undefined) print(`\nwritten to ${folder.path}`);
    if (stop.aborted) return EXIT_INTERRUPTED;
    return failures > 0 || !isReported ? EXIT_FAILED : 0;
  });
}

/** Writes the report and resolves to whether that succeeded. The other files are valid without it. */
async function report(
  sweep: Sweep,
  { path }: ResultsFolder,
  run: RunFile,
  progress: SweepProgress,
): Promise<boolean> {
  try {
    const defaultWriter = await import('../report/write-report.ts');
    await (sweep.report ?? defaultWriter.writeReport)(path, run);
    return true;
  } catch (error) {
    progress.print(`Could not write report.html: ${(error as Error).message}`);
    return false;
  }
}

interface Trials {
  readonly run: GrowingRun;
  readonly order: readonly PlannedTrial[];
  readonly folder: ResultsFolder | undefined;
  readonly progress: SweepProgress;
  readonly context: SweepContext;
  readonly stop: AbortSignal;
}

/** Resolves to the number of failed trials. */
async function runTrials({ run, order, folder, progress, context, stop }: Trials): Promise<number> {
  const varying = varyingKnobs(run.points);
  let failures = 0;
  for (const planned of order) {
    const { seconds, rate } = run;
    const { repeat } = planned;
    const point = run.points[planned.point];
    const label = `${labelOf(point, varying)}, repeat ${repeat}`;
    progress.begin(label);
    const startedAt = new Date().toISOString();
    const trial = { point, repeat, seconds, ...(rate === undefined ? {} : { rate }) };
    const { workloads, deadlineMs } = context;
    const outcome = await runTrial(trial, { stop, workloads, deadlineMs });
    if (outcome === 'interrupted') break;
    if ('failure' in outcome) {
      failures++;
      progress.print(`The trial ${label} ${outcome.failure}.`);
    }
    run.trials.push({ ...planned, startedAt, ...(await saveTrial(planned, outcome, folder)) });
    await folder?.write(run);
  }
  return failures;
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
