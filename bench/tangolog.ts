#!/usr/bin/env node
/** The whole command line: that of `cli/`, and what measures. Importing it does nothing. */
import { realpathSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Command } from 'commander';
import { EXIT_FAILED, hint, loadedFor, type MakeCommands, runCommands } from '../cli/commands.ts';
import { UsageError } from '../cli/text/option-values.ts';
import { show } from '../common/arguments.ts';
import type { BenchOptions } from './experiments/bench-command.ts';

const SWEEP_HELP = `
A sweep measures every combination of a workload's knobs, again and again, and makes a report of it:

  tangolog bench append --clients 1,2 --window 1,16 --seconds 1 --repeat 5 --out DIR
  tangolog bench append --help      shows the knobs of append; --list names the workloads
  tangolog bench T5 --out DIR       an experiment of a paper`;

const path = fileURLToPath(import.meta.url);
// A package manager runs a link to this file, and the module knows only its real path.
if (process.argv[1] !== undefined && realpathSync(process.argv[1]) === path) {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', onBrokenOutput);
  process.exitCode = await tangolog(process.argv.slice(2));
}

/** Half of an output is none, and may look like all of it: the disk is full, or a reader has ended early. */
function onBrokenOutput(error: NodeJS.ErrnoException): void {
  // If it is standard error that is broken, only the exit code is left.
  const reason = error.code === 'EPIPE' ? 'its reader has ended' : error.message;
  console.error(`the output cannot be written: ${reason}`);
  process.exit(EXIT_FAILED);
}

/** Does what the arguments say; resolves to the exit code. Never rejects. */
export function tangolog(args: readonly string[]): Promise<number> {
  const more: MakeCommands = async (_args, onExit) => [
    await benchCommandFor(args, onExit),
    await loadedFor(args, 'compare', 'compare two sweeps', async () => {
      const { compareCommand } = await import('./compare/compare-command.ts');
      return compareCommand();
    }),
  ];
  return runCommands(args, more);
}

/** A sweep has the options of its workload, and no other command needs to know any workloads. */
async function benchCommandFor(
  args: readonly string[],
  onExit: (code: number) => void,
): Promise<Command> {
  if (args[0] !== 'bench') return experimentsCommand(onExit);
  const { sweepCommand } = await import('./sweep/sweep-command.ts');
  return (await sweepCommand(args.slice(1), onExit)) ?? experimentsCommand(onExit);
}

function experimentsCommand(onExit: (code: number) => void): Command {
  return new Command('bench')
    .summary('run experiments, or sweep over the knobs of a workload')
    .description('runs experiments, all of them by default, each in a process of its own')
    .argument('[experiment...]', 'names, as shown by --list')
    .option('--list', 'only list the experiments and the workloads')
    .option('--quick', 'small sizes, which show that things work; the figures mean little')
    .option('--json <file>', 'also write the results to a file')
    .addHelpText('after', SWEEP_HELP)
    .action(async (names: string[], options: BenchOptions) => {
      onExit(await runExperiments(names, options));
    });
}

async function runExperiments(given: readonly string[], options: BenchOptions): Promise<number> {
  // Loaded only when needed: the main job does without the packages that they bring.
  const { benchCommand } = await import('./experiments/bench-command.ts');
  const { experimentNamed, experiments } = await import('./experiments/experiments.ts');
  const { listSweeps, sweepNamed, sweepNames } = await import('./sweep/sweep-command.ts');
  const sweeps = await sweepNames();
  const names = given.map(sweepNamed);
  // The list is the same whatever is named.
  const chosen = options.list ? names.filter((name) => !sweeps.includes(name)) : names;
  const unknown = chosen.find((name) => experimentNamed(name) === undefined);
  if (unknown !== undefined) {
    if (sweeps.includes(unknown)) {
      throw new UsageError(`a sweep runs alone: leave out all names but ${show(unknown)}`);
    }
    const known = [...experiments.map(({ name }) => name), ...sweeps];
    throw new UsageError(`bench has no experiment ${show(unknown)}${hint(unknown, known)}`);
  }
  const exitCode = await benchCommand(chosen, options);
  if (options.list) console.log(`\n${await listSweeps()}`);
  return exitCode;
}
