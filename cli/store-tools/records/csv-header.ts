/** Finds the delimiter and the header of a CSV or TSV file, and names its columns. */
import { show } from '../../../common/arguments.ts';
import { type Dialect, firstRow } from './csv-rows.ts';
import { HEAD_LENGTH_MAX, LINE_BREAKS } from './input-text.ts';
import { folded, inputError, listFields, type Note, type RecordOptions } from './record.ts';

/** The header is searched for within this many lines. */
export const HEAD_LINES_MAX = 50;
const DELIMITERS = [',', '\t', ';', '|'];

export interface Header {
  readonly dialect: Dialect;
  /** The number of lines above the header. */
  readonly skipped: number;
}

/** A line, split at one of the possible delimiters. */
interface Candidate extends Header {
  readonly cells: readonly string[];
  /** The number of cells up to the last cell that is not empty. */
  readonly width: number;
  /** The index of the last line of the following rows that have the same number of cells. */
  tableEnd: number;
}

/**
 * Chooses the first row that contains the key's name and is wider than every row above it. A title is thus
 * skipped, but a record that happens to contain the name is not mistaken for the header.
 *
 * If no such row exists, returns the most likely header, whose fields the error message then lists.
 */
export function findHeader(head: string, options: RecordOptions): Header {
  const { key, delimiter, headerLine, quotes = true } = options;
  const lines = head.slice(0, HEAD_LENGTH_MAX).split(LINE_BREAKS, HEAD_LINES_MAX);
  const starts = headerLine === undefined ? [...lines.keys()] : [0];
  const candidates = (delimiter === undefined ? DELIMITERS : [delimiter])
    .flatMap((tried) => candidatesOf(lines, starts, { delimiter: tried, quotes }))
    .sort((a, b) => a.skipped - b.skipped || b.width - a.width);
  const tables = candidates.filter(
    ({ width, skipped, tableEnd }) => width > 1 && tableEnd > skipped,
  );
  // A record such as `2,en|id|fr` looks like a header if it is split at another delimiter.
  const isRecord = ({ dialect, skipped }: Candidate): boolean =>
    tables.some(
      (table) => table.dialect !== dialect && table.skipped < skipped && skipped <= table.tableEnd,
    );
  const withKey = candidates.filter(
    (row) => row.cells.map(folded).includes(folded(key)) && !isRecord(row),
  );
  const [first] = withKey;
  if (first === undefined)
    return (
      tables[0] ?? candidates[0] ?? { dialect: { delimiter: delimiter ?? ',', quotes }, skipped: 0 }
    );
  // The key's name alone is a title if a wider header follows it directly.
  const isNext = ({ skipped }: Candidate): boolean =>
    lines.slice(first.skipped + 1, skipped).every(isBlank);
  return withKey.find((row) => row.width > 1 && isNext(row)) ?? first;
}

/** Returns the rows that start at one of `starts`, and are wider than every row above them. */
function candidatesOf(
  lines: readonly string[],
  starts: readonly number[],
  dialect: Dialect,
): Candidate[] {
  const candidates: Candidate[] = [];
  let table: Candidate | undefined;
  for (const skipped of starts) {
    // A quoted name may span several lines. Invalid quotes are reported later, unless they are in a title.
    const cells =
      firstRow(lines.slice(skipped).join('\n'), dialect) ??
      lines[skipped].replaceAll('"', '').split(dialect.delimiter);
    const width = cells.findLastIndex((cell) => !isBlank(cell)) + 1;
    if (width > (candidates.at(-1)?.width ?? 0)) {
      table = { dialect, skipped, cells, width, tableEnd: skipped };
      candidates.push(table);
    } else if (table?.cells.length === cells.length) table.tableEnd = skipped;
    else if (width > 0) table = undefined;
  }
  return candidates;
}

/** Returns the field name for a column that has no name in the header. */
export function defaultName(column: number, header: readonly string[]): string {
  let name = `column${column + 1}`;
  while (header.includes(name)) name += '_';
  return name;
}

export function isBlank(cell: string): boolean {
  return cell.trim() === '';
}

/**
 * Returns the field name of each column, or '' for a column without a name. A column that `--key` or
 * `--type` refers to gets the spelling of that flag.
 */
export function nameColumns(
  cells: readonly string[],
  options: RecordOptions,
  note: Note,
): string[] {
  const names = cells.map((cell) => cell.trim());
  const written = names.map((name, column) => name || defaultName(column, names));
  const chosen = new Set<number>();
  for (const name of new Set([options.key, ...(options.type?.keys() ?? [])])) {
    const column = findColumn(written, name, name === options.key ? '--key' : '--type');
    if (chosen.has(column))
      throw inputError(`the flags spell one field as ${show(names[column])} and as ${show(name)}`);
    chosen.add(column);
    if (written[column] !== name)
      note(`the column ${show(written[column])} becomes the field ${show(name)}`);
    names[column] = name;
  }
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) throw inputError(`the header has the field ${show(name)} twice`);
    if (name !== '') seen.add(name);
  }
  return names;
}

function findColumn(names: readonly string[], wanted: string, flag: '--key' | '--type'): number {
  if (names.includes(wanted)) return names.indexOf(wanted);
  const similar = names.filter((name) => folded(name) === folded(wanted));
  if (similar.length === 1) return names.indexOf(similar[0]);
  const remedy = ' (if this line is a title, use --header-line; see also --delimiter)';
  const text = `the header has no field ${show(wanted)} for ${flag}${flag === '--key' ? remedy : ''}`;
  throw inputError(`${text}: ${listFields(wanted, names)}`);
}
