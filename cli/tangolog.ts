/** The `tangolog` program. The build writes dist/bench/tangolog.js, which calls runIfMain(). */
import { realpathSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Command } from 'commander';
import type { BenchOptions } from '../bench/experiments/bench-command.ts';
import { hint, show } from '../common/arguments.ts';
import { UsageError } from '../common/text/option-values.ts';
import { type CommandFactory, EXIT_FAILED, loadCommandIfNamed, runCommands } from './commands.ts';

const SWEEP_HELP = `
A sweep measures every combination of a workload's knobs several times and writes a report:

  tangolog bench append --clients 1,2 --window 1,16 --seconds 1 --repeat 5 --out DIR
  tangolog bench append --help      shows the knobs of append; --list names the workloads
  tangolog bench ./my-workload.mjs  sweeps over the knobs of your own workload
  tangolog bench T5 --out DIR       runs an experiment from the CORFU or Tango paper`;

/** Runs the command line if Node was started with the module at `url`. */
export async function runIfMain(url: string): Promise<void> {
  // Compare real paths, because a package manager runs the module through a symbolic link.
  if (process.argv[1] === undefined || realpathSync(process.argv[1]) !== fileURLToPath(url)) return;
  for (const stream of [process.stdout, process.stderr]) stream.on('error', onBrokenOutput);
  process.exitCode = await tangolog(process.argv.slice(2));
}

/**
 * Exits with an error if output fails (a full disk or a closed pipe), since partial output can look
 * complete.
 */
function onBrokenOutput(error: NodeJS.ErrnoException): void {
  // EPIPE means that the process reading the pipe, such as `head`, has closed it.
  const reason = error.code === 'EPIPE' ? 'the reader closed the pipe' : error.message;
  // If standard error itself is broken, only the exit code reports the failure.
  console.error(`the output cannot be written: ${reason}`);
  process.exit(EXIT_FAILED);
}

/** Runs the command line and resolves to the exit code. Never rejects. */
export function tangolog(args: readonly string[]): Promise<number> {
  const benchmarkCommands: CommandFactory = async (_args, onExit) => [
    await benchCommandFor(args, onExit),
    await loadCommandIfNamed(args, 'compare', 'compare two sweeps', async () => {
      const { compareCommand } = await import('../bench/compare/compare-command.ts');
      return compareCommand();
    }),
  ];
  return runCommands(args, benchmarkCommands);
}

/**
 * Builds the `bench` command. The options of a sweep depend on its workload, so building the command loads
 * the workloads. That is skipped if `args` name another command.
 */
async function benchCommandFor(
  args: readonly string[],
  onExit: (code: number) => void,
): Promise<Command> {
  if (args[0] !== 'bench') return experimentsCommand(onExit);
  const { sweepCommand } = await import('../bench/sweep/sweep-command.ts');
  return (await sweepCommand(args.slice(1), onExit)) ?? experimentsCommand(onExit);
}

function experimentsCommand(onExit: (code: number) => void): Command {
  return new Command('bench')
    .summary('run experiments, or sweep over the knobs of a workload')
    .description('runs the named experiments, or all of them, each in its own process')
    .argument('[experiment...]', 'names, as shown by --list')
    .option('--list', 'only list the experiments and the workloads')
    .option('--quick', 'a smoke test with small sizes; the results are not meaningful')
    .option('--full', 'all points and sizes; an experiment can take many minutes')
    .option('--json <file>', 'also write the results to a file')
    .addHelpText('after', SWEEP_HELP)
    .action(async (names: string[], options: BenchOptions) => {
      onExit(await runExperiments(names, options));
    });
}

async function runExperiments(given: readonly string[], options: BenchOptions): Promise<number> {
  // Imported lazily, so that other commands do not load the benchmarks and their dependencies.
  const { benchCommand } = await import('../bench/experiments/bench-command.ts');
  const { findExperiment, experiments } = await import('../bench/experiments/experiments.ts');
  const { listSweeps, normalizeSweepName, sweepNames } = await import(
    '../bench/sweep/sweep-command.ts'
  );
  const sweeps = await sweepNames();
  const names = given.map(normalizeSweepName);
  // `--list` always lists everything. It accepts the names of sweeps too, so drop them before the check.
  const chosen = options.list ? names.filter((name) => !sweeps.includes(name)) : names;
  const unknown = chosen.find((name) => findExperiment(name) === undefined);
  if (unknown !== undefined) {
    if (sweeps.includes(unknown)) {
      throw new UsageError(`a sweep must run alone: remove all names except ${show(unknown)}`);
    }
    const known = [...experiments.map(({ name }) => name), ...sweeps];
    throw new UsageError(`bench has no experiment ${show(unknown)}${hint(unknown, known)}`);
  }
  const exitCode = await benchCommand(chosen, options);
  if (options.list) console.log(`\n${await listSweeps()}`);
  return exitCode;
}
