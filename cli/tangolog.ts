/** The `tangolog` program. The build writes dist/bench/tangolog.js, which calls main(). */

import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { Socket } from 'node:net';
import { Command, CommanderError } from 'commander';
import type { BenchOptions } from '../bench/experiments/bench-command.ts';
import { runCommand } from '../bench/run/run-command.ts';
import { simulateCommand } from '../bench/simulate/simulate-command.ts';
import { hint, show } from '../common/arguments.ts';
import { pathArgument } from '../common/paths.ts';
import { UsageError } from '../common/text/option-values.ts';
import { storeCommands } from './store-tools/store-commands.ts';

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;

const SWEEP_HELP = `
A sweep measures every combination of a workload's knobs several times and writes a report:

  tangolog bench append --clients 1,2 --window 1,16 --seconds 1 --repeat 5 --out DIR
  tangolog bench append --help      shows the knobs of append; --list names the workloads
  tangolog bench ./my-workload.mjs  sweeps over the knobs of your own workload
  tangolog bench T5 --out DIR       runs an experiment from the CORFU or Tango paper`;

/** Runs the command line with the arguments of the process. */
export async function main(): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', onBrokenOutput);
    if ((stream as object) instanceof Socket) continue;
    // Node ignores a short write to a redirected file, and discards the output for a block device.
    stream._write = (bytes: Buffer, _encoding, done) => {
      try {
        writeFileSync(stream.fd, bytes);
        done();
      } catch (error) {
        done(error as Error);
      }
    };
  }
  process.exitCode = await tangolog(process.argv.slice(2));
}

/** Parses the arguments and runs the command. Resolves to the exit code, and never rejects. */
export async function tangolog(args: readonly string[]): Promise<number> {
  const program = buildProgram();
  let exitCode = 0;
  const onExit = (code: number): void => {
    exitCode = code;
  };
  try {
    program.addCommand(await benchCommandFor(args, onExit));
    program.addCommand(
      await loadCommandIfNamed(args, 'compare', 'compare two sweeps', async () => {
        const { compareCommand } = await import('../bench/compare/compare-command.ts');
        return compareCommand();
      }),
    );
    program.addCommand(
      await loadCommandIfNamed(args, 'top', 'watch a running log in the terminal', async () => {
        const { topCommand } = await import('./top/top-command.ts');
        return topCommand();
      }),
    );
    program.addCommand(simulateCommand());
    for (const command of storeCommands(onExit)) program.addCommand(command);
    for (const command of [program, ...program.commands]) {
      command.exitOverride().configureOutput({ outputError: () => {} });
    }
    await program.parseAsync(args, { from: 'user' });
    return exitCode;
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return 0;
    const usage = error instanceof UsageError || error instanceof CommanderError;
    if (!(error instanceof CommanderError)) console.error(messageOf(error));
    // The code 'commander.help' means that no command was given, and commander has already printed the help.
    else if (error.code !== 'commander.help')
      console.error(describeUsageError(error, program, args));
    return usage ? EXIT_USAGE : EXIT_FAILED;
  }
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
  const sweep = await sweepCommand(args.slice(1), onExit);
  if (sweep !== undefined) return sweep;
  // Check the name BEFORE the options, because the options of a misspelled workload are all unknown.
  const [, name = '-'] = args;
  const wantsHelp = args.includes('--help') || args.includes('-h');
  if (!name.startsWith('-') && !wantsHelp) await checkBenchName(name);
  return experimentsCommand(onExit);
}

/** Throws if `given` names neither an experiment nor a sweep. */
async function checkBenchName(given: string): Promise<void> {
  const { findExperiment, experiments } = await import('../bench/experiments/experiments.ts');
  const { normalizeSweepName, sweepNames } = await import('../bench/sweep/sweep-command.ts');
  const [name, sweeps] = [normalizeSweepName(given), await sweepNames()];
  if (findExperiment(name) !== undefined || sweeps.includes(name)) return;
  const known = [...experiments.map((experiment) => experiment.name), ...sweeps];
  throw new UsageError(`bench has no experiment or workload ${show(name)}${hint(name, known)}`);
}

function experimentsCommand(onExit: (code: number) => void): Command {
  return new Command('bench')
    .summary('run experiments, or sweep over the knobs of a workload')
    .description('runs the named experiments, or all of them, each in its own process')
    .argument('[experiment...]', 'names, as shown by --list')
    .option('--list', 'only list the experiments and the workloads')
    .option('--quick', 'a smoke test with small sizes; the results are not meaningful')
    .option('--full', 'all points and sizes; an experiment can take many minutes')
    .option('--json <file>', 'also write the results to a file', pathArgument)
    .addHelpText('after', SWEEP_HELP)
    .action(async (names: string[], options: BenchOptions) => {
      onExit(await runExperiments(names, options));
    });
}

async function runExperiments(given: readonly string[], options: BenchOptions): Promise<number> {
  // Imported lazily, so that other commands do not load the benchmarks and their dependencies.
  const { benchCommand } = await import('../bench/experiments/bench-command.ts');
  const { findExperiment } = await import('../bench/experiments/experiments.ts');
  const { listSweeps, normalizeSweepName, sweepNames } = await import(
    '../bench/sweep/sweep-command.ts'
  );
  const sweeps = await sweepNames();
  const names = given.map(normalizeSweepName);
  // `--list` always lists everything. It accepts the names of sweeps too, so drop them before the check.
  const chosen = options.list ? names.filter((name) => !sweeps.includes(name)) : names;
  const unknown = chosen.find((name) => findExperiment(name) === undefined);
  if (unknown !== undefined) {
    await checkBenchName(unknown);
    throw new UsageError(`a sweep must run alone: remove all names except ${show(unknown)}`);
  }
  const exitCode = await benchCommand(chosen, options);
  if (options.list) console.log(`\n${await listSweeps()}`);
  return exitCode;
}

function buildProgram(): Command {
  return (
    new Command('tangolog')
      .description(
        'inspects, maintains, stress-tests and benchmarks tangolog, an embedded database for Node.js',
      )
      // Resolving by package name works in the sources, in dist and in an installed package.
      .version(createRequire(import.meta.url)('tangolog/package.json').version)
      .helpCommand(false)
      .addCommand(runCommand())
  );
}

/**
 * Loads the command if the first argument is its name. Otherwise returns a stub with only its help summary,
 * so that the command's modules are not loaded.
 */
async function loadCommandIfNamed(
  [requested]: readonly string[],
  name: string,
  summary: string,
  make: () => Promise<Command>,
): Promise<Command> {
  return requested === name ? await make() : new Command(name).summary(summary);
}

/** Describes a usage error in one sentence. */
function describeUsageError(
  error: CommanderError,
  program: Command,
  args: readonly string[],
): string {
  const [, quoted = ''] = /'([^']*)'/.exec(error.message) ?? [];
  const name = args.find((arg) => !arg.startsWith('-'));
  const command = program.commands.find((subcommand) => subcommand.name() === name) ?? program;
  switch (error.code) {
    case 'commander.unknownCommand': {
      const names = program.commands.map((subcommand) => subcommand.name());
      return `tangolog has no command ${show(quoted)}${hint(quoted, names)}`;
    }
    case 'commander.unknownOption': {
      const [flag] = quoted.split('=', 1);
      const known = command.options.map((option) => option.long ?? option.flags);
      return `${command.name()} has no option ${flag}${hint(flag, [...known, '--help'])}`;
    }
    case 'commander.optionMissingArgument': {
      const option = command.options.find(({ flags }) => flags === quoted);
      return `${option?.long} needs a value: ${option?.description}`;
    }
    case 'commander.excessArguments':
      return describeExcessArguments(command);
    case 'commander.missingArgument': {
      const missing = command.registeredArguments.find((argument) => argument.name() === quoted);
      return `${command.name()} needs an argument: ${missing?.description}`;
    }
    default:
      return error.message.replace(/^error: /, '');
  }
}

function describeExcessArguments(command: Command): string {
  const { length } = command.registeredArguments;
  const given = command.args.map(show).join(' ');
  const allowed =
    length === 0 ? 'no arguments' : length === 1 ? 'one argument' : `${length} arguments`;
  return `${command.name()} takes ${allowed}, but got ${given}`;
}

/** Returns the text to print for an error: its message, or its stack if the error looks like a bug. */
function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // An error from another thread has the original error as its cause.
  const origin = error.cause instanceof Error ? error.cause : error;
  const isBug = origin instanceof TypeError || origin instanceof RangeError;
  return isBug ? (origin.stack ?? origin.message) : error.message;
}
