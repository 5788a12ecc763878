/** The command `tangolog export`, which writes either all objects or, with `--map`, CSV or JSON records. */

import { existsSync, statSync } from 'node:fs';
import { Command } from 'commander';
import { descriptorAt } from '../../common/descriptors.ts';
import { pathArgument } from '../../common/paths.ts';
import { NO_ESCAPE_FLAG } from '../../common/text/csv.ts';
import { count } from '../../common/text/numbers.ts';
import { UsageError, wordOption } from '../../common/text/option-values.ts';
import { type ReportProgress, withProgress } from '../../common/text/progress.ts';
import * as parts from './command-parts.ts';
import type { Exported } from './export-store.ts';
import type { MapExportOptions } from './records/export-records.ts';
import { fieldsOf, nameOption } from './records/record-flags.ts';

const EXPORT_HELP = `
Without --map, the output is for tangolog import (docs/reference/format.md).
With --map, it is CSV or JSON Lines for other tools (docs/guides/exporting.md):

  tangolog export data users.csv --map users --fields key,name,city
`;
const formatOf = wordOption('--format', ['csv', 'jsonl']);
const OTHER_FORMAT = /^(?:[ct]sv|xls[xm]?|ods|json|xml|ya?ml|html?|sql|sqlite3?|db|parquet|zip)$/;

type ExportFlags = Partial<MapExportOptions> & { readonly gzip?: boolean };

export function exportCommand(onExit: (code: number) => void): Command {
  return new Command('export')
    .summary('write a store as JSON lines, or a map as CSV')
    .description('writes all objects or one map of a store on disk, without modifying the store')
    .argument('<dir>', parts.DIRECTORY_HELP, parts.directoryOf)
    .argument(
      '[file]',
      'output file, written atomically; standard output if omitted or -',
      pathArgument,
    )
    .option('--gzip', 'compress the output (implied by a file name that ends in .gz)')
    .option('--map <name>', 'write only this map, for other tools', nameOption('--map'))
    .option('--format <name>', 'csv or jsonl (default: by the file name, or jsonl)', formatOf)
    .option('--fields <names>', 'the fields to write, in this order: key,name', fieldsOf)
    .option('--bom', 'start CSV with a byte-order mark, which Excel needs for UTF-8')
    .option(...NO_ESCAPE_FLAG)
    .addHelpText('after', `${EXPORT_HELP}\n${parts.OPEN_HELP}\n${parts.EXIT_HELP}`)
    .action((directory: string, file: string | undefined, flags: ExportFlags) =>
      parts.withErrorCode(async () => {
        if (!(await runExport(directory, file === '-' ? undefined : file, flags))) onExit(1);
      }),
    );
}

/** Resolves to true if the export is complete. */
async function runExport(directory: string, file: string | undefined, flags: ExportFlags) {
  const extension = /\.(\w+?)(?:\.gz)?$/.exec(file?.toLowerCase() ?? '.jsonl')?.[1] ?? '';
  const options = mapOptionsOf(flags, extension);
  const { exportStore } = await import('./export-store.ts');
  const toTarget = (await import('./export-target.ts')).exportTarget(directory, file, flags.gzip);
  const descriptor = file === undefined ? 1 : descriptorAt(file);
  const run = (report?: ReportProgress) =>
    toTarget(async (write) => {
      const exported = await exportStore(directory, write, report, options);
      if (file !== undefined && descriptor === undefined) checkMayReplace(file, exported);
      return exported;
    });
  // The progress would become part of the export or, on a terminal, overwrite it.
  const isMixed = descriptor === 2 || (descriptor === 1 && process.stdout.isTTY);
  const exported = await (isMixed ? run() : withProgress(parts.OPENING, run));
  const tell = descriptor === 2 ? parts.print : console.error;
  const note = 'note: despite its name, the file has all objects as JSON lines; for one map';
  if (!options && OTHER_FORMAT.test(extension)) tell(`${note} as CSV, use --map NAME`);
  for (const line of exportWarnings(exported)) tell(line);
  const what = count(exported.objects, options ? 'record' : 'object');
  if (descriptor !== 1) parts.print(`exported ${what} to ${file}`);
  return omissionsOf(exported).length === 0;
}

/** Returns undefined without `--map`. Throws UsageError if the flags are incomplete. */
function mapOptionsOf(flags: ExportFlags, extension: string): MapExportOptions | undefined {
  const { map, fields, bom, escapeFormulas, format = extension.replace('ndjson', 'jsonl') } = flags;
  if (map === undefined) {
    if (!flags.format && !fields && !bom && escapeFormulas) return undefined;
    throw new UsageError(`--format, --fields, --bom and ${NO_ESCAPE_FLAG[0]} need --map NAME`);
  }
  if (bom && format === 'jsonl') throw new UsageError('--bom applies only to --format csv');
  if (format === 'csv' || format === 'jsonl')
    return { map, format, bom, escapeFormulas, fields: fields?.filter(Boolean) };
  throw new UsageError('the file name must end in .csv or .jsonl, or --format must be given');
}

/** Returns one line for each object that the export lacks, or that may have lost changes. */
function omissionsOf({ missing, damage }: Exported): string[] {
  return [...missing.map((message) => `not exported: ${message}`), ...(damage?.doubts ?? [])];
}

function exportWarnings(exported: Exported): string[] {
  const { otherEntries, historyDamage, damage, notes = [] } = exported;
  const lines = [...omissionsOf(exported), ...notes.map((text) => `note: ${text}`)];
  if (otherEntries > 0) {
    const entries = count(otherEntries, 'entry', 'entries');
    lines.push(`not exported: ${entries} from log.append, outside any object`);
  }
  if (historyDamage !== undefined) {
    const text = 'entries of log.append were counted only up to damage in older history';
    lines.push(`warning: ${text}: ${historyDamage.message}`);
  }
  if (damage === undefined) return lines;
  const { error, details, doubts } = damage;
  const outcome =
    doubts.length === 0
      ? 'warning: the objects are complete, but the store cannot be opened'
      : 'ERR_CORRUPT: the export may lack changes, and has no end marker';
  return [...lines, ...details.map((line) => `warning: ${line}`), `${outcome}: ${error.message}`];
}

/** Throws if an incomplete export would replace a file, which may be a complete export. */
function checkMayReplace(file: string, exported: Exported): void {
  const lines = omissionsOf(exported);
  if (lines.length === 0 || !existsSync(file) || !statSync(file).isFile()) return;
  const text = `an incomplete export does not replace a file: file=${file}; export to a new file`;
  const { damage } = exported;
  const last = damage?.doubts.length
    ? `ERR_CORRUPT: ${text}: ${damage.error.message}`
    : `ERR_UNSUPPORTED: ${text}`;
  throw new Error([...lines, last].join('\n'));
}
