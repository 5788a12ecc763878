/** The command line: `tangolog run`, `simulate`, `top`, and the store tools. */
import { createRequire } from 'node:module';
import { Command, CommanderError } from 'commander';
import { runCommand } from '../bench/run/run-command.ts';
import { simulateCommand } from '../bench/simulate/simulate-command.ts';
import { hint, show } from '../common/arguments.ts';
import { UsageError } from '../common/text/option-values.ts';
import { storeCommands } from './store-tools/store-commands.ts';

export const EXIT_FAILED = 1;
const EXIT_USAGE = 2;

/**
 * Creates additional commands for the given arguments. A command calls `onExit` to set a non-zero exit
 * code.
 */
export type CommandFactory = (
  args: readonly string[],
  onExit: (code: number) => void,
) => Promise<readonly Command[]>;

/** Parses the arguments and runs the command. Resolves to the exit code, and never rejects. */
export async function runCommands(
  args: readonly string[],
  extraCommands: CommandFactory = async () => [],
): Promise<number> {
  const program = buildProgram();
  let exitCode = 0;
  const onExit = (code: number): void => {
    exitCode = code;
  };
  try {
    for (const command of await extraCommands(args, onExit)) program.addCommand(command);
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
export async function loadCommandIfNamed(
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
