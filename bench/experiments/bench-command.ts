/**
 * The `bench` command: runs experiments one after another, each in a fresh process, so that none
 * warms or pollutes the next, and prints a table for each.
 */

import { existsSync } from 'node:fs';
import { open, rm, writeFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { Tinypool } from 'tinypool';
import { describeMachine, readMachine } from '../../cli/text/machine.ts';
import { textTable } from '../../cli/text/table.ts';
import { nearestWord } from '../../common/arguments.ts';
import type { ExperimentRun } from '../harness/experiment.ts';
import { listParameters, resultTable } from '../harness/result-table.ts';
import { commitOfSource } from '../harness/source-commit.ts';
import { ScratchFolders } from '../sweep/scratch-folders.ts';
import type { ExperimentTask } from './experiment-worker.ts';
import { experimentNamed, experiments } from './experiments.ts';

const WORKER = new URL(`./experiment-worker${extname(import.meta.url)}`, import.meta.url);
/** As a shell says it of a program that was interrupted. */
const EXIT_INTERRUPTED = 130;
const INTERRUPTS = ['SIGINT', 'SIGTERM'] as const;

export interface BenchOptions {
  /** Only lists the experiments. */
  readonly list?: boolean;
  /** Small sizes, which show that things work; the figures mean little. */
  readonly quick?: boolean;
  /** The file for the results: it has those of each experiment that has ended. */
  readonly json?: string;
}

/**
 * Runs the named experiments, or all of them. Resolves to the exit code: 0; 1 if an experiment failed (the
 * others still run); 130 after an interrupt; 2 if there is no experiment of that name or the file cannot be
 * written (nothing runs).
 */
export async function benchCommand(
  names: string[],
  options: BenchOptions,
  print: (text: string) => void = console.log,
  complain: (text: string) => void = console.error,
): Promise<number> {
  const unknown = names.find((name) => experimentNamed(name) === undefined);
  if (unknown !== undefined) {
    complain(unknownName(unknown));
    return 2;
  }
  if (options.list) {
    print(
      textTable(
        ['name', 'what'],
        experiments.map(({ name, description }) => [name, description]),
      ),
    );
    return 0;
  }
  const { json } = options;
  let isFile = false;
  try {
    // Checked before the measurements, which take minutes.
    if (json !== undefined) isFile = await checkWritable(json);
  } catch (error) {
    const { message } = error as Error;
    complain(`a file to write to was expected: json=${JSON.stringify(json)}: ${message}`);
    return 2;
  }
  const chosen = names.length > 0 ? names : experiments.map(({ name }) => name);
  const machine = readMachine();
  print(describeMachine(machine));
  const commit = await commitOfSource();
  const runs: ExperimentRun[] = [];
  const write = async (path: string): Promise<void> => {
    const document = { machine, date: machine.date, ...commit, results: runs.map(withoutMachine) };
    await writeFile(path, `${JSON.stringify(document, null, 2)}\n`);
  };
  const tasks = chosen.map((name): ExperimentTask => ({ name, quick: options.quick ?? false }));
  const exitCode = await runAll(tasks, print, async (run) => {
    runs.push(run);
    // A pipe takes one document, when all of it is there.
    if (json !== undefined && isFile) await write(json);
  });
  // Older results are better than none.
  const hasNone = exitCode === EXIT_INTERRUPTED && runs.length === 0;
  if (json !== undefined && !(hasNone && existsSync(json))) {
    await write(json);
    print(`\nwritten to ${json}`);
  }
  return exitCode;
}

/** Rejects if it is not. Resolves to whether it is a file, which can be written again; leaves no new one. */
async function checkWritable(path: string): Promise<boolean> {
  const isNew = !existsSync(path);
  const opened = await open(path, 'a');
  const isFile = (await opened.stat()).isFile();
  await opened.close();
  if (isNew) await rm(path);
  return isFile;
}

/** Resolves to the exit code. An interrupt ends the experiment that runs, and leaves nothing of it behind. */
async function runAll(
  tasks: readonly ExperimentTask[],
  print: (text: string) => void,
  keep: (run: ExperimentRun) => Promise<void>,
): Promise<number> {
  // A process that is killed does not clean up.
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
  let isInterrupted = false;
  // run() rejects once the process of the experiment has ended. A second interrupt kills.
  const onInterrupt = (): void => {
    isInterrupted = true;
    void pool.destroy();
  };
  for (const signal of INTERRUPTS) process.once(signal, onInterrupt);
  let exitCode = 0;
  try {
    for (const task of tasks) {
      // Never two at once: they would disturb each other's measurements.
      const ended = pool.run(task) as Promise<ExperimentRun>;
      const run = await ended.catch((error: unknown) => {
        if (!isInterrupted) print(`\n${task.name} failed: ${describeError(error)}`);
      });
      if (run === undefined) exitCode = 1;
      else {
        print(`\n${describeRun(run)}`);
        await keep(run);
      }
      if (isInterrupted) return EXIT_INTERRUPTED;
    }
    return exitCode;
  } finally {
    for (const signal of INTERRUPTS) process.off(signal, onInterrupt);
    await pool.destroy();
  }
}

/** An error from another process is an object like an Error, but not an instance of it. */
function describeError(error: unknown): string {
  const { stack, message } = error as Partial<Error>;
  return stack ?? message ?? String(error);
}

function describeRun(run: ExperimentRun): string {
  const size = run.quick ? ', quick' : '';
  const lines = [
    `${run.name}: ${run.title} (${run.seconds.toFixed(1)} s${size})`,
    listParameters(run.parameters),
    '',
    resultTable(run.results),
  ];
  if (run.notes.length > 0) lines.push('', ...run.notes);
  return lines.join('\n');
}

/** The machine is described once, at the top. */
function withoutMachine({ machine: _machine, ...run }: ExperimentRun): object {
  return run;
}

function unknownName(name: string): string {
  const known = experiments.map((experiment) => experiment.name);
  const nearest = nearestWord(name, known);
  const hint = nearest === undefined ? '' : ` (did you mean ${nearest}?)`;
  const list = known.join(', ');
  return `an experiment was expected: name=${JSON.stringify(name)}${hint}\nknown: ${list}`;
}
