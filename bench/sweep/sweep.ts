/**
 * Measures points again and again, each time in a fresh process, and puts what it finds into a folder:
 *
 *   points × repeats ──▶ order ──▶ trial, trial, trial … ──▶ table
 *                                    └──▶ results.csv, run.json, histograms/ ──▶ report.html
 */
import { interruptible } from '../../cli/interrupts.ts';
import type { ProgressStream } from '../../cli/run/progress.ts';
import type { writeReport } from '../report/write-report.ts';
import { beginRun, type GrowingRun, type RunPlan } from './begin-run.ts';
import { labelOf, varyingKnobs } from './points.ts';
import type { ResultsFolder } from './results-folder.ts';
import type { RunFile, RunTrial } from './run-file.ts';
import { SweepProgress } from './sweep-progress.ts';
import { concludeSweep, introduceSweep } from './sweep-summary.ts';
import { orderTrials, type PlannedTrial } from './trial-order.ts';
import { runTrial, type TrialOutcome } from './trial-runner.ts';

const EXIT_FAILED = 1;
/** As a shell says it of a program that was interrupted. */
const EXIT_INTERRUPTED = 130;
const INTERRUPTS = ['SIGINT', 'SIGTERM'] as const;
const SEED_END = 2 ** 32;
/** Of a table that no terminal shows. */
const COLUMNS_USUAL = 120;

export interface Sweep extends RunPlan {
  /** For all that is found. */
  readonly folder?: ResultsFolder;
  /** Writes report.html at the end; undefined: that of the sweep alone. */
  readonly report?: typeof writeReport;
  /** Of the order in which the trials run. */
  readonly seed?: number;
}

/** Where a sweep runs; a test has places of its own. */
export interface SweepPlace {
  /** The module that exports `workloads`. */
  readonly workloads?: URL;
  /** After which a trial is killed. */
  readonly deadlineMs?: number;
  /** Resolves to `coreToCoreNs` of the run. */
  readonly measureWord?: () => Promise<number>;
  readonly print?: (text: string) => void;
  readonly progress?: ProgressStream;
}

/**
 * Resolves to the exit code: 0; 1 if a trial failed, and the others ran; 130 after an interrupt, with what
 * was done until then in the folder.
 */
export async function runSweep(sweep: Sweep, place: SweepPlace = {}): Promise<number> {
  const { print = console.log, progress: stream = process.stderr } = place;
  const { folder } = sweep;
  return interruptible(INTERRUPTS, async (stop) => {
    const seed = sweep.seed ?? Math.floor(Math.random() * SEED_END);
    // The line that repeats it.
    const { command: given } = sweep;
    const command = sweep.seed === undefined ? [...given, '--seed', String(seed)] : given;
    const run = await beginRun({ ...sweep, command }, place.measureWord);
    print(introduceSweep(run, seed));
    await folder?.write(run);
    const order = orderTrials(sweep.points.length, sweep.repeats, seed);
    using progress = new SweepProgress(stream, order.length);
    const failures = await runTrials({ run, order, folder, progress, place, stop });
    progress[Symbol.dispose]();
    print(concludeSweep(run, process.stdout.columns || COLUMNS_USUAL));
    const isReported = folder === undefined || (await report(sweep, folder, run, progress));
    if (folder !== undefined) print(`\nwritten to ${folder.path}`);
    if (stop.aborted) return EXIT_INTERRUPTED;
    return failures > 0 || !isReported ? EXIT_FAILED : 0;
  });
}

/** Whether there is one: without it, the files are still what was measured. */
async function report(
  sweep: Sweep,
  { path }: ResultsFolder,
  run: RunFile,
  progress: SweepProgress,
): Promise<boolean> {
  try {
    const usual = await import('../report/write-report.ts');
    await (sweep.report ?? usual.writeReport)(path, run);
    return true;
  } catch (error) {
    progress.tell(`There is no report.html: ${(error as Error).message}`);
    return false;
  }
}

interface Trials {
  readonly run: GrowingRun;
  readonly order: readonly PlannedTrial[];
  readonly folder: ResultsFolder | undefined;
  readonly progress: SweepProgress;
  readonly place: SweepPlace;
  readonly stop: AbortSignal;
}

/** Resolves to the number of those that failed. */
async function runTrials({ run, order, folder, progress, place, stop }: Trials): Promise<number> {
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
    const { workloads, deadlineMs } = place;
    const outcome = await runTrial(trial, { stop, workloads, deadlineMs });
    if (outcome === 'interrupted') break;
    if ('failure' in outcome) {
      failures++;
      progress.tell(`The trial ${label} ${outcome.failure}.`);
    }
    run.trials.push({ ...planned, startedAt, ...(await keep(planned, outcome, folder)) });
    await folder?.write(run);
  }
  return failures;
}

async function keep(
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
