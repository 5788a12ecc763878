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
/** The extensions of files that people pass to other tools, and that must not hold the whole store. */
const OTHER_FORMAT = /^(?:[cpt]sv|tab|xls[bxm]?|ods|xml|ya?ml|html?|sql|sqlite3?|db|parquet|zip)$/;

type ExportFlags = Partial<MapExportOptions & Record<'gzip' | 'partial', boolean>>;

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
    .option('--partial', 'accept an export that lacks what cannot be exported')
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

/** Resolves to true if the export is complete, or `--partial` accepts it. */
async function runExport(directory: string, file: string | undefined, flags: ExportFlags) {
  const extension = /\.(\w+?)(?:\.gz)?$/.exec(file?.toLowerCase() ?? '.jsonl')?.[1] ?? '';
  const [map, isPartial] = [mapOptionsOf(flags, extension), flags.partial];
  const { exportStore } = await import('./export-store.ts');
  const toTarget = (await import('./export-target.ts')).exportTarget(directory, file, flags.gzip);
  const descriptor = file === undefined ? 1 : descriptorAt(file);
  const run = (report?: ReportProgress) =>
    toTarget(async (write) => {
      const exported = await exportStore(directory, write, { report, map, isPartial });
      if (!isPartial && file !== undefined && descriptor === undefined)
        checkMayReplace(file, exported);
      return exported;
    });
  // The progress would become part of the export or, on a terminal, overwrite it.
  const isMixed = descriptor === 2 || (descriptor === 1 && process.stdout.isTTY);
  const exported = await (isMixed ? run() : withProgress(parts.OPENING, run));
  const tell = descriptor === 2 ? parts.print : console.error;
  for (const line of exportWarnings(exported)) tell(line);
  const what = count(exported.objects, map ? 'record' : 'object');
  if (descriptor !== 1) parts.print(`exported ${what} to ${file}`);
  if (isPartial || omissionsOf(exported).length === 0) return true;
  tell(failureOf(exported, `the export is incomplete${map ? '' : ', and has no end marker'}`));
  return false;
}

/** Returns undefined without `--map`. Throws UsageError if the flags are incomplete. */
function mapOptionsOf(flags: ExportFlags, extension: string): MapExportOptions | undefined {
  const { map, fields, bom, escapeFormulas, format = extension.replace('ndjson', 'jsonl') } = flags;
  if (map === undefined) {
    if (flags.format || fields || bom || !escapeFormulas)
      throw new UsageError(`--format, --fields, --bom and ${NO_ESCAPE_FLAG[0]} need --map NAME`);
    if (!OTHER_FORMAT.test(extension)) return undefined;
    const text = `a .${extension} file would get all objects as JSON lines`;
    throw new UsageError(`${text}; name it .jsonl, or write one map as CSV with --map NAME`);
  }
  if (bom && format === 'jsonl') throw new UsageError('--bom applies only to --format csv');
  if (format === 'csv' || format === 'jsonl')
    return { map, format, bom, escapeFormulas, fields: fields?.filter(Boolean) };
  throw new UsageError('the file name must end in .csv or .jsonl, or --format must be given');
}

/** Returns one line for each thing that the export lacks, or that may have lost changes. */
function omissionsOf({ missing, damage }: Exported): string[] {
  return [...missing.map((message) => `not exported: ${message}`), ...(damage?.doubts ?? [])];
}

function exportWarnings(exported: Exported): string[] {
  const { historyDamage, damage, notes = [] } = exported;
  const lines = [...omissionsOf(exported), ...notes.map((text) => `note: ${text}`)];
  if (historyDamage !== undefined) {
    const text = 'entries of log.append were counted only up to damage in older history';
    lines.push(`warning: ${text}: ${historyDamage.message}`);
  }
  if (damage === undefined) return lines;
  const { error, details, doubts } = damage;
  const outcome = doubts.length === 0 ? 'the objects are complete, but ' : '';
  const warnings = [...details, `${outcome}the store cannot be opened: ${error.message}`];
  return [...lines, ...warnings.map((line) => `warning: ${line}`)];
}

function failureOf({ damage }: Exported, text: string): string {
  return `${damage?.doubts.length ? 'ERR_CORRUPT' : 'ERR_UNSUPPORTED'}: ${text}; --partial accepts it`;
}

/** Throws if an incomplete export would replace a file, which may be a complete export. */
function checkMayReplace(file: string, exported: Exported): void {
  if (omissionsOf(exported).length === 0 || !existsSync(file) || !statSync(file).isFile()) return;
  const text = `an incomplete export does not replace a file: file=${file}`;
  throw new Error([...exportWarnings(exported), failureOf(exported, text)].join('\n'));
}
