/** `tangolog inspect`, `verify`, `export` and `import`: what they print, and how they end. */
import { Command } from 'commander';
import { TangoError } from '../../common/tango-error.ts';
import { UNIT_BYTES_MAX, UNIT_BYTES_MIN } from '../../shared-memory/unit-memory.ts';
import { interruptible, SIGNALS } from '../interrupts.ts';
import { count } from '../text/counted-words.ts';
import { type ReportProgress, withProgress } from '../text/delayed-progress.ts';
import { bytesOption, UsageError } from '../text/option-values.ts';

const DIRECTORY = 'directory of a store, as given to open({ directory })';
const OPENING = 'opening the store';
const EXIT = 'Exit: 0 done, 1 failed, 2 wrong usage.';

export function storeCommands(onExit: (code: number) => void): Command[] {
  return [inspectCommand(), verifyCommand(), exportCommand(onExit), importCommand()];
}

function inspectCommand(): Command {
  return new Command('inspect')
    .summary('show what is in a store')
    .description('shows what is in a store on disk, and changes nothing')
    .argument('<dir>', DIRECTORY, directoryOf)
    .option('--json', 'as one object of JSON, for programs')
    .addHelpText(
      'after',
      `\nOf a store that is open in a process, it shows the size alone.\n${EXIT}`,
    )
    .action((directory: string, { json }: { json?: boolean }) =>
      told(async () => {
        const { describeStore, inspectStore } = await import('./inspect-store.ts');
        const report = await withProgress(OPENING, (progress) => inspectStore(directory, progress));
        print(json ? JSON.stringify(report, undefined, 2) : describeStore(report));
      }),
    );
}

function verifyCommand(): Command {
  return new Command('verify')
    .summary('check a store for damage')
    .description('reads all of a store on disk and plays its objects, and changes nothing')
    .argument('<dir>', DIRECTORY, directoryOf)
    .addHelpText('after', '\nExit: 0 intact, 1 damaged, or open in a process, 2 wrong usage.')
    .action((directory: string) =>
      told(async () => {
        const { verifyStore } = await import('./verify-store.ts');
        print(await withProgress(OPENING, (report) => verifyStore(directory, report)));
      }),
    );
}

function exportCommand(onExit: (code: number) => void): Command {
  return new Command('export')
    .summary('write the objects of a store as JSON')
    .description(
      'writes all objects of a store on disk as lines of JSON, and changes nothing there',
    )
    .argument('<dir>', DIRECTORY, directoryOf)
    .argument('[file]', 'to write, once all is exported; without it, or with -, standard output')
    .option('--gzip', 'compress, as if the name of the file ended in .gz')
    .addHelpText('after', `\nThe lines are described in docs/operations/store-tools.md.\n${EXIT}`)
    .action((directory: string, file: string | undefined, { gzip }: { gzip?: boolean }) =>
      told(async () => {
        const { exportStore } = await import('./export-store.ts');
        const { writingTo } = await import('./export-target.ts');
        const toTarget = writingTo(directory, isStandard(file) ? undefined : file, gzip);
        const run = (report?: ReportProgress) =>
          toTarget((write) => exportStore(directory, write, report));
        // On a terminal, the progress line would overwrite the exported lines.
        const isOnTerminal = isStandard(file) && process.stdout.isTTY;
        const exported = await (isOnTerminal ? run() : withProgress(OPENING, run));
        const { objects, missing, otherEntries, historyDamage } = exported;
        for (const one of missing) console.error(`not exported: ${one}`);
        if (otherEntries > 0) {
          const entries = count(otherEntries, 'entry', 'entries');
          console.error(`not exported: ${entries} in streams of log.append, which are no objects`);
        }
        if (historyDamage !== undefined) {
          const text = 'entries of log.append were counted only up to damage in older history';
          console.error(`warning: ${text}: ${historyDamage.message}`);
        }
        if (!isStandard(file)) print(`exported ${count(objects, 'object')} to ${file}`);
        if (missing.length > 0) onExit(1);
      }),
    );
}

interface ImportFlags {
  readonly logBytes?: number;
  readonly partial?: boolean;
}

function importCommand(): Command {
  return new Command('import')
    .summary('make a store from an export')
    .description('makes a store on disk from the lines of an export: all of it, or nothing')
    .argument(
      '<dir>',
      'directory for the store, made if there is none; it must not have a store',
      directoryOf,
    )
    .argument('[file]', 'to read, also compressed; without it, or with -, standard input')
    .option(
      '--log-bytes <size>',
      'limit of the store, such as 512MiB; default: as exported, usually none',
      bytesOption('--log-bytes', { min: UNIT_BYTES_MIN, max: UNIT_BYTES_MAX }),
    )
    .option('--partial', 'import what is there of an export whose end is missing')
    .addHelpText('after', `\nThe lines are described in docs/operations/store-tools.md.\n${EXIT}`)
    .action((directory: string, file: string | undefined, { logBytes, partial }: ImportFlags) =>
      told(async () => {
        const { importStore } = await import('./import-store.ts');
        const { readingFrom } = await import('./export-source.ts');
        const source = await readingFrom(isStandard(file) ? undefined : file);
        // The import rejects with it, if it still reads.
        source.on('error', () => {});
        await interruptible(SIGNALS, async (stop) => {
          stop.onabort = () => {
            source.destroy(new TangoError('ERR_ABORTED', 'the import was interrupted'));
          };
          const options = { logBytes, isPartial: partial, signal: stop };
          const { objects, notes } = await withProgress('reading the input', (report) =>
            importStore(directory, source, { ...options, report }),
          );
          for (const one of notes) console.error(`note: ${one}`);
          print(`imported ${count(objects, 'object')} into ${directory}`);
        }).finally(() => source.destroy());
      }),
    );
}

/** Not the current directory: `"$DATA"` is empty if a script has not set it. */
function directoryOf(text: string): string {
  if (text !== '') return text;
  throw new UsageError('the path of a directory was expected: ""');
}

function isStandard(file: string | undefined): file is undefined | '-' {
  return file === undefined || file === '-';
}

/** Scripts look for the code, people read the sentence. */
async function told(run: () => Promise<void>): Promise<void> {
  try {
    await run();
  } catch (error) {
    if (error instanceof TangoError) {
      const hint = error.code === 'ERR_LOG_FULL' ? '; import with a larger --log-bytes' : '';
      throw new Error(`${error.code}: ${error.message}${hint}`);
    }
    throw error;
  }
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
