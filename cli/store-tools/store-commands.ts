/** The commands `tangolog inspect`, `verify`, `export` and `import`: options, output and exit codes. */
import { statSync } from 'node:fs';
import { Command } from 'commander';
import { TangoError, type TangoErrorCode } from '../../common/tango-error.ts';
import { UNIT_BYTES_MAX, UNIT_BYTES_MIN } from '../../shared-memory/unit-memory.ts';
import { interruptible, SIGNALS } from '../interrupts.ts';
import { count } from '../text/counts.ts';
import { type ReportProgress, withProgress } from '../text/delayed-progress.ts';
import { bytesOption, UsageError } from '../text/option-values.ts';

const DIRECTORY_HELP = 'directory of a store, as given to open({ directory })';
const OPENING = 'opening the store';
const EXIT_HELP = 'Exit: 0 success, 1 failure, 2 usage error.';

/** The remedies that a command appends to its error messages. */
type Remedies = Partial<Record<TangoErrorCode, string>>;

const VERIFY_REMEDIES: Remedies = {
  ERR_LOCKED: 'close the store first, or verify a copy made with tango.backup()',
};
const EXPORT_REMEDIES: Remedies = {
  ERR_LOCKED: 'close the store first, or call tango.export() in the process that has it open',
};
const IMPORT_REMEDIES: Remedies = { ERR_LOG_FULL: 'import with a larger --log-bytes' };

export function storeCommands(onExit: (code: number) => void): Command[] {
  return [inspectCommand(), verifyCommand(), exportCommand(onExit), importCommand()];
}

function inspectCommand(): Command {
  return new Command('inspect')
    .summary('show the contents of a store')
    .description('shows the contents of a store on disk, without modifying it')
    .argument('<dir>', DIRECTORY_HELP, directoryOf)
    .option('--json', 'print the report as JSON')
    .addHelpText(
      'after',
      `\nIf a process has the store open, only its size and that process are shown.\n${EXIT_HELP}`,
    )
    .action((directory: string, { json }: { json?: boolean }) =>
      withErrorCode(async () => {
        const { describeStore, inspectStore } = await import('./inspect-store.ts');
        const report = await withProgress(OPENING, (progress) => inspectStore(directory, progress));
        print(json ? JSON.stringify(report, undefined, 2) : describeStore(report));
      }),
    );
}

function verifyCommand(): Command {
  return new Command('verify')
    .summary('check a store for damage')
    .description('reads a whole store on disk and replays its objects, without modifying it')
    .argument('<dir>', DIRECTORY_HELP, directoryOf)
    .addHelpText('after', '\nExit: 0 intact, 1 damaged or in use, 2 usage error.')
    .action((directory: string) =>
      withErrorCode(async () => {
        const { verifyStore } = await import('./verify-store.ts');
        print(await withProgress(OPENING, (report) => verifyStore(directory, report)));
      }, VERIFY_REMEDIES),
    );
}

function exportCommand(onExit: (code: number) => void): Command {
  return new Command('export')
    .summary('write the objects of a store as JSON')
    .description('writes all objects of a store on disk as JSON lines, without modifying the store')
    .argument('<dir>', DIRECTORY_HELP, directoryOf)
    .argument('[file]', 'output file, written atomically; standard output if omitted or -')
    .option('--gzip', 'compress the output (implied by a file name that ends in .gz)')
    .addHelpText('after', `\nThe format is described in docs/reference/format.md.\n${EXIT_HELP}`)
    .action((directory: string, file: string | undefined, { gzip }: { gzip?: boolean }) =>
      withErrorCode(async () => {
        const { exportStore } = await import('./export-store.ts');
        const { exportTarget } = await import('./export-target.ts');
        const toTarget = exportTarget(directory, isStandardStream(file) ? undefined : file, gzip);
        const run = (report?: ReportProgress) =>
          toTarget((write) => exportStore(directory, write, report));
        // On a terminal, the progress line would overwrite the exported lines.
        const isOnTerminal = isStandardStream(file) && process.stdout.isTTY;
        const exported = await (isOnTerminal ? run() : withProgress(OPENING, run));
        const { objects, missing, otherEntries, historyDamage } = exported;
        for (const message of missing) console.error(`not exported: ${message}`);
        if (otherEntries > 0) {
          const entries = count(otherEntries, 'entry', 'entries');
          console.error(
            `not exported: ${entries} in log.append streams, which belong to no object`,
          );
        }
        if (historyDamage !== undefined) {
          const text = 'entries of log.append were counted only up to damage in older history';
          console.error(`warning: ${text}: ${historyDamage.message}`);
        }
        if (!isStandardStream(file)) print(`exported ${count(objects, 'object')} to ${file}`);
        if (missing.length > 0) onExit(1);
      }, EXPORT_REMEDIES),
    );
}

interface ImportFlags {
  readonly logBytes?: number;
  readonly partial?: boolean;
}

function importCommand(): Command {
  return new Command('import')
    .summary('create a store from an export')
    .description('creates a store on disk from an export, atomically')
    .argument(
      '<dir>',
      'directory for the new store, created if necessary; must not contain a store',
      directoryOf,
    )
    .argument('[file]', 'input file, optionally gzipped; standard input if omitted or -')
    .option(
      '--log-bytes <size>',
      "size limit, such as 512MiB (default: the export's limit, usually none)",
      bytesOption('--log-bytes', { min: UNIT_BYTES_MIN, max: UNIT_BYTES_MAX }),
    )
    .option('--partial', 'accept a truncated export')
    .addHelpText('after', `\nThe format is described in docs/reference/format.md.\n${EXIT_HELP}`)
    .action((directory: string, file: string | undefined, { logBytes, partial }: ImportFlags) =>
      withErrorCode(async () => {
        checkImportOrder(directory, file);
        const { importStore } = await import('./import-store.ts');
        const { openInput } = await import('./export-source.ts');
        const source = await openInput(isStandardStream(file) ? undefined : file);
        // If the import is still reading, it rejects with this error.
        source.on('error', () => {});
        await interruptible(SIGNALS, async (stop) => {
          stop.onabort = () => {
            source.destroy(new TangoError('ERR_ABORTED', 'the import was interrupted'));
          };
          const options = { logBytes, isPartial: partial, signal: stop };
          const { objects, notes } = await withProgress('reading the input', (report) =>
            importStore(directory, source, { ...options, report }),
          );
          for (const note of notes) console.error(`note: ${note}`);
          print(`imported ${count(objects, 'object')} into ${directory}`);
        }).finally(() => source.destroy());
      }, IMPORT_REMEDIES),
    );
}

/**
 * Rejects an empty path instead of using the current directory: `"$DATA"` is empty if a script forgot to
 * set it.
 */
function directoryOf(text: string): string {
  if (text !== '') return text;
  throw new UsageError('the directory path must not be empty');
}

/** Throws if the directory argument is a file, which usually means that the arguments are swapped. */
function checkImportOrder(directory: string, file: string | undefined): void {
  try {
    if (!statSync(directory).isFile()) return;
  } catch {
    // The import creates a missing directory, and reports any other problem with the path.
    return;
  }
  const values = `dir=${directory}${file === undefined ? '' : ` file=${file}`}`;
  const text =
    `the first argument must be the directory for the new store, but it is a file: ${values}; ` +
    'the order is tangolog import <dir> [file]';
  throw isStandardStream(file)
    ? new TangoError('ERR_INVALID_ARGUMENT', text)
    : new UsageError(text);
}

function isStandardStream(file: string | undefined): file is undefined | '-' {
  return file === undefined || file === '-';
}

/** Runs a command, and prefixes the message of a TangoError with its code, so that scripts can match it. */
async function withErrorCode(run: () => Promise<void>, remedies: Remedies = {}): Promise<void> {
  try {
    await run();
  } catch (error) {
    if (error instanceof TangoError) {
      const remedy = remedies[error.code];
      throw new Error(`${error.code}: ${error.message}${remedy ? `; ${remedy}` : ''}`);
    }
    throw error;
  }
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
