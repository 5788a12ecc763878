/**
 * The part of the `bench` command that runs experiments; sweep/sweep-command.ts runs sweeps. Runs the
 * experiments in sequence and prints a table for each. Every experiment gets a new process, so that it
 * cannot warm up or disturb the next.
 */

import { existsSync } from 'node:fs';
import { open, rm, writeFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { Tinypool } from 'tinypool';
import { descriptorAt, writeTo } from '../../common/descriptors.ts';
import { interruptible } from '../../common/interrupts.ts';
import { describeMachine, readMachine } from '../../common/text/machine.ts';
import { Progress } from '../../common/text/progress.ts';
import { textTable } from '../../common/text/table.ts';
import { isStoreFile } from '../../runtime/store/read-only-store.ts';
import type { ExperimentRun } from '../harness/experiment.ts';
import { listParameters, resultTable } from '../harness/result-table.ts';
import { commitOfSource } from '../harness/source-commit.ts';
import { ScratchFolders } from '../sweep/scratch-folders.ts';
import type { ExperimentTask } from './experiment-worker.ts';
import { experiments } from './experiments.ts';

const WORKER = new URL(`./experiment-worker${extname(import.meta.url)}`, import.meta.url);
/** The exit code that shells use for SIGINT. */
const EXIT_INTERRUPTED = 130;
const INTERRUPTS = ['SIGINT', 'SIGTERM'] as const;

export interface BenchOptions {
  /** List the experiments instead of running them. */
  readonly list?: boolean;
  /** Use small sizes for a smoke test. The results are not meaningful. */
  readonly quick?: boolean;
  /** Use the full sizes, with which an experiment can take many minutes. */
  readonly full?: boolean;
  /** A file to write the results to. A regular file is updated after each experiment. */
  readonly json?: string;
  /** Replaces parameters. With `only`, a list of selectors, an experiment may skip its other results. */
  readonly parameters?: ExperimentRun['parameters'];
  /** The fraction of its usual time that each experiment should take. Defaults to 1. */
  readonly share?: number;
}

/**
 * Runs the named experiments, or all of them. Resolves to the exit code: 0 on success, 1 if an experiment
 * failed (the others still run), 130 after an interrupt, and 2 if the options conflict or the `json` file is
 * not writable (nothing runs). The caller checks the names.
 */
export async function benchCommand(
  names: string[],
  options: BenchOptions,
  print: (text: string) => void = console.log,
  printError: (text: string) => void = console.error,
): Promise<number> {
  if (options.quick && options.full) {
    printError('--quick and --full cannot be combined');
    return 2;
  }
  if (options.list) {
    const rows = experiments.map(({ name, description }) => [name, description]);
    print(textTable(['name', 'description'], rows));
    return 0;
  }
  const { json, parameters, share = 1 } = options;
  let isFile = false;
  try {
    // Check BEFORE the measurements, which take minutes.
    if (json !== undefined && isStoreFile(json)) throw new Error('the file holds a store');
    if (json !== undefined && descriptorAt(json) === undefined) isFile = await checkWritable(json);
  } catch (error) {
    const { message } = error as Error;
    printError(`cannot write the results: json=${JSON.stringify(json)}: ${message}`);
    return 2;
  }
  const chosen = names.length > 0 ? names : experiments.map(({ name }) => name);
  const machine = readMachine();
  print(describeMachine(machine));
  const commit = await commitOfSource();
  const runs: ExperimentRun[] = [];
  const write = async (path: string): Promise<void> => {
    // The document records the machine only once.
    const results = runs.map(({ machine: _machine, ...run }) => run);
    const document = { machine, date: machine.date, ...commit, results };
    const [text, descriptor] = [`${JSON.stringify(document, null, 2)}\n`, descriptorAt(path)];
    await (descriptor === undefined ? writeFile(path, text) : writeTo(descriptor, text));
  };
  const size = options.quick ? 'quick' : options.full ? 'full' : 'default';
  const tasks = chosen.map((name): ExperimentTask => ({ name, size, parameters, share }));
  const exitCode = await runAll(tasks, print, printError, async (run) => {
    runs.push(run);
    // A pipe or a descriptor cannot be rewritten, so it gets a single document at the end.
    if (json !== undefined && isFile) await write(json);
  });
  // If the run was interrupted before its first result, do not overwrite older results.
  const isInterruptedEarly = exitCode === EXIT_INTERRUPTED && runs.length === 0;
  if (json !== undefined && !(isInterruptedEarly && existsSync(json))) {
    await write(json);
    print(`\nwritten to ${json}`);
  }
  return exitCode;
}

/**
 * Rejects if the path is not writable. Resolves to true for a regular file. Does not leave a new file
 * behind.
 */
async function checkWritable(path: string): Promise<boolean> {
  const isNew = !existsSync(path);
  const opened = await open(path, 'a');
  const isFile = (await opened.stat()).isFile();
  await opened.close();
  if (isNew) await rm(path);
  return isFile;
}

/** Resolves to the exit code. An interrupt kills the running experiment and removes its files. */
async function runAll(
  tasks: readonly ExperimentTask[],
  print: (text: string) => void,
  printError: (text: string) => void,
  onResult: (run: ExperimentRun) => Promise<void>,
): Promise<number> {
  // This process removes the experiments' temporary folders, because a killed experiment cannot.
  using scratch = new ScratchFolders();
  const pool = new Tinypool({
    filename: WORKER.href,
    runtime: 'child_process',
    isolateWorkers: true,
    serialization: 'advanced',
    minThreads: 0,
    maxThreads: 1,
    env: scratch.environment as Record<string, string>,
  });
  const runTasks = async (stop: AbortSignal): Promise<number> => {
    // Destroying the pool kills the experiment's process, and `pool.run()` then rejects.
    stop.addEventListener('abort', () => void pool.destroy());
    let exitCode = 0;
    for (const task of tasks) {
      // Run one experiment at a time, so that they do not disturb each other.
      const run = await runWithProgress(pool, task).catch((error: unknown) => {
        if (!stop.aborted) printError(`\n${task.name} failed: ${describeError(error)}`);
      });
      if (run === undefined) exitCode = 1;
      else {
        print(`\n${describeRun(run)}`);
        await onResult(run);
      }
      if (stop.aborted) return EXIT_INTERRUPTED;
    }
    return exitCode;
  };
  return await interruptible(INTERRUPTS, runTasks).finally(() => pool.destroy());
}

/** Shows progress on standard error. This process has the timer, because an experiment may block. */
async function runWithProgress(pool: Tinypool, task: ExperimentTask): Promise<ExperimentRun> {
  let status = 'starting';
  const line = (seconds: number) => `${task.name}, ${Math.round(seconds)} s: ${status}`;
  const progress = new Progress(process.stderr, line, { delayMs: 0 });
  const channel = { onMessage() {}, postMessage: (text: string) => void (status = text) };
  return await pool.run(task, { channel }).finally(() => progress.stop());
}

/** An error from another process has the fields of an Error, but is not an instance of Error. */
function describeError(error: unknown): string {
  const { stack, message } = error as Partial<Error>;
  return stack ?? message ?? String(error);
}

function describeRun(run: ExperimentRun): string {
  const size = run.size === 'default' ? '' : `, ${run.size}`;
  const lines = [
    `${run.name}: ${run.title} (${run.seconds.toFixed(1)} s${size})`,
    listParameters(run.parameters),
    '',
    resultTable(run.results),
  ];
  if (run.notes.length > 0) lines.push('', ...run.notes);
  return lines.join('\n');
}
