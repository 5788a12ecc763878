/** The command `tangolog import`, which reads either an export or, with `--map`, CSV or JSON records. */

import { statSync } from 'node:fs';
import { Command } from 'commander';
import { show } from '../../common/arguments.ts';
import { interruptible, SIGNALS } from '../../common/interrupts.ts';
import { pathArgument } from '../../common/paths.ts';
import { TangoError } from '../../common/tango-error.ts';
import { count } from '../../common/text/numbers.ts';
import { bytesOption, UsageError } from '../../common/text/option-values.ts';
import { type ReportProgress, withProgress } from '../../common/text/progress.ts';
import { UNIT_BYTES_MAX, UNIT_BYTES_MIN } from '../../shared-memory/unit-memory.ts';
import {
  directoryOf,
  EXIT_HELP,
  isStandardStream,
  print,
  type Remedies,
  withErrorCode,
} from './command-parts.ts';
import { recordFlagsOf, recordOptions } from './records/record-flags.ts';

const IMPORT_HELP = `
Without --map, the input is an export (docs/reference/format.md), and the
directory must not contain a store. With --map, the input is CSV, TSV, JSON
or JSON Lines (docs/guides/importing.md), and the store may exist:

  tangolog import data users.csv --map users --key id --type age=number
`;
const LIMIT_REMEDIES: Remedies = { ERR_LOG_FULL: 'import with a larger --log-bytes' };

interface ImportFlags {
  readonly logBytes?: number;
  readonly partial?: boolean;
}

/** Imports `source`, and resolves to the last line of output and to the notes before it. */
type Load = (
  source: AsyncIterable<Uint8Array>,
  control: { readonly signal: AbortSignal; readonly report: ReportProgress },
) => Promise<{ readonly summary: string; readonly notes: readonly string[] }>;

export function importCommand(): Command {
  const command = new Command('import')
    .summary('load an export, CSV or JSON into a store')
    .description('creates a store from an export, or a map from CSV or JSON, atomically')
    .argument('<dir>', 'directory for the store, created if necessary', directoryOf)
    .argument(
      '[file]',
      'input file, optionally gzipped; standard input if omitted or -',
      pathArgument,
    )
    .option(
      '--log-bytes <size>',
      "size limit of a new store, such as 512MiB (default: the export's limit, usually none)",
      bytesOption('--log-bytes', { min: UNIT_BYTES_MIN, max: UNIT_BYTES_MAX }),
    )
    .option('--partial', 'accept an export that is truncated or lacks lines')
    .addHelpText('after', `${IMPORT_HELP}\n${EXIT_HELP}`);
  for (const option of recordOptions()) command.addOption(option);
  return command.action((directory: string, file: string | undefined, flags: ImportFlags) => {
    const { logBytes, partial: isPartial } = flags;
    const recordFlags = recordFlagsOf(command);
    const load: Load = async (source, control) => {
      if (recordFlags === undefined) {
        const { importStore } = await import('./import-store.ts');
        const options = { ...control, logBytes, isPartial, file };
        const { objects, notes } = await importStore(directory, source, options);
        return { summary: `imported ${count(objects, 'object')} into ${directory}`, notes };
      }
      const { importRecords } = await import('./records/import-records.ts');
      const options = { ...recordFlags, ...control, logBytes };
      const { records, notes } = await importRecords(directory, { source, file }, options);
      const target = `the map ${show(recordFlags.map)} of ${directory}`;
      return { summary: `imported ${count(records, 'record')} into ${target}`, notes };
    };
    // The flag cannot raise the limit of an existing store.
    const remedies = recordFlags === undefined || logBytes !== undefined ? LIMIT_REMEDIES : {};
    return withErrorCode(() => runImport(directory, file, load), remedies);
  });
}

async function runImport(directory: string, file: string | undefined, load: Load): Promise<void> {
  checkImportOrder(directory, file);
  const { openInput } = await import('./export-source.ts');
  const source = await openInput(isStandardStream(file) ? undefined : file);
  // If the import is still reading, it rejects with this error.
  source.on('error', () => {});
  await interruptible(SIGNALS, async (signal) => {
    signal.onabort = () => {
      source.destroy(new TangoError('ERR_ABORTED', 'the import was interrupted'));
    };
    const { summary, notes } = await withProgress('reading the input', (report) =>
      load(source, { signal, report }),
    );
    for (const note of notes) console.error(`note: ${note}`);
    print(summary);
  }).finally(() => source.destroy());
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
