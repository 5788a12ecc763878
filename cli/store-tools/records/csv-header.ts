/** Finds the delimiter and the header of a CSV or TSV file, and names its columns. */
import { show } from '../../../common/arguments.ts';
import { checkIsHeader, noHeaderRemedy } from './csv-first-row.ts';
import { type Dialect, firstRow, type Header, isBlank, sampleRows, widthOf } from './csv-rows.ts';
import { headerByShape } from './csv-shape.ts';
import { HIDDEN } from './dump-escapes.ts';
import { HEAD_LENGTH_MAX, LINE_BREAKS } from './input-text.ts';
import { folded, inputError, listFields, type Note, type RecordOptions } from './record.ts';
import { splitKey } from './record-keys.ts';

/** The header is searched for within this many lines. */
export const HEAD_LINES_MAX = 50;
const DELIMITERS = [',', '\t', ';', '|'];

/** A line, split at one of the possible delimiters. */
interface Candidate extends Header {
  readonly cells: readonly string[];
  /** The number of cells up to the last cell that is not empty. */
  readonly width: number;
  /** The index of the last line of the following rows that have the same number of cells. */
  tableEnd: number;
}

/** Finds the header by the names in `--key`, or else by the shape of the rows and the names in `--type`. */
export function findHeader(head: string, options: RecordOptions): Header {
  const { key, type, fields, delimiter = ',', quotes = true } = options;
  const lines = head.slice(0, HEAD_LENGTH_MAX).split(LINE_BREAKS, HEAD_LINES_MAX);
  // An export is guessed at only if a spreadsheet has changed its delimiter, or it has gained a title.
  const [own] = options.exported && !fields ? sampleRows(lines, { delimiter, quotes }) : [];
  if (own?.cells.includes('key')) return { dialect: { delimiter, quotes }, skipped: own.start };
  // A name such as `1` may be meant as a column's number, and then matches a cell of the first record.
  const checked = (header: Header, names: string): Header => {
    const isDoubtful = header.skipped === 0 && /^[\d,]+$/.test(names) && !options.headerLine;
    const [first, ...below] = isDoubtful ? sampleRows(lines, header.dialect) : [];
    if (first !== undefined) checkIsHeader(first, below);
    return header;
  };
  if (key === undefined || fields !== undefined) {
    const named = type && !fields ? headerWith([...type.keys()], lines, options) : undefined;
    if (type && named && named.width > 1) return checked(named, [...type.keys()].join());
    return headerByShape(completeLines(head), options);
  }
  const [whole, names] = [headerWith([key], lines, options), splitKey(key)];
  const split = names.length > 1 ? headerWith(names, lines, options) : undefined;
  // The header `a,b` is also a single name if it is split at another delimiter. The records then decide.
  const hasColumns = (header: Header): boolean =>
    sampleRows(lines.slice(header.skipped + 1), header.dialect).some(
      ({ cells }) => cells.length > 1,
    );
  const found = whole?.width === 1 && split && hasColumns(split) ? split : (whole ?? split);
  if (found !== undefined) return checked(found, key);
  // The error message lists the fields of the most likely header.
  const candidates = allCandidates(lines, options);
  return (
    candidates.find(isTable) ?? candidates[0] ?? { dialect: { delimiter, quotes }, skipped: 0 }
  );
}

/** Returns the first lines of `head`, without a line that is cut off, unless it is the only line. */
export function completeLines(head: string): string[] {
  const lines = head.slice(0, HEAD_LENGTH_MAX).split(LINE_BREAKS, HEAD_LINES_MAX + 1);
  const isCut =
    lines.length > HEAD_LINES_MAX || (head.length > HEAD_LENGTH_MAX && lines.length > 1);
  return isCut ? lines.slice(0, -1) : lines;
}

/**
 * Chooses the first row that contains all `names` and is wider than every row above it. A title is thus
 * skipped, but a record that happens to contain the names is not mistaken for the header.
 */
function headerWith(
  names: readonly string[],
  lines: readonly string[],
  options: RecordOptions,
): Candidate | undefined {
  const candidates = allCandidates(lines, options);
  const tables = candidates.filter(isTable);
  // A record such as `2,en|id|fr` looks like a header if it is split at another delimiter.
  const isRecord = ({ dialect, skipped }: Candidate): boolean =>
    tables.some(
      (table) => table.dialect !== dialect && table.skipped < skipped && skipped <= table.tableEnd,
    );
  const named = candidates.filter(
    (row) => names.every((name) => hasName(row.cells, name)) && !isRecord(row),
  );
  const [first] = named;
  // A name alone is a title if a wider header follows it directly.
  const isNext = ({ skipped }: Candidate): boolean =>
    lines.slice(first.skipped + 1, skipped).every(isBlank);
  return named.find((row) => row.width > 1 && isNext(row)) ?? first;
}

function hasName(cells: readonly string[], name: string): boolean {
  return cells.map(folded).includes(folded(name));
}

function isTable({ width, skipped, tableEnd }: Candidate): boolean {
  return width > 1 && tableEnd > skipped;
}

function allCandidates(lines: readonly string[], options: RecordOptions): Candidate[] {
  const { delimiter, headerLine, quotes = true } = options;
  const starts = headerLine === undefined ? [...lines.keys()] : [0];
  return (delimiter === undefined ? DELIMITERS : [delimiter])
    .flatMap((tried) => candidatesOf(lines, starts, { delimiter: tried, quotes }))
    .sort((a, b) => a.skipped - b.skipped || b.width - a.width);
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
    const width = widthOf(cells);
    if (width > (candidates.at(-1)?.width ?? 0)) {
      table = { dialect, skipped, cells, width, tableEnd: skipped };
      candidates.push(table);
    } else if (table?.cells.length === cells.length) table.tableEnd = skipped;
    else if (width > 0) table = undefined;
  }
  return candidates;
}

/** Returns the field name for a column that has no name in the header. */
export function defaultName(column: number, header: ReadonlySet<string>): string {
  let name = `column${column + 1}`;
  while (header.has(name)) name += '_';
  return name;
}

/**
 * Returns the field name of each column, or undefined for a column without a name. A column that `--key` or
 * `--type` refers to gets the spelling of that flag.
 */
export function nameColumns(
  cells: readonly string[],
  options: RecordOptions,
  note: Note,
): (string | undefined)[] {
  const names = cells.map((cell) => (options.exported ? cell : cell.replace(HIDDEN, '').trim()));
  const used = new Set(names);
  const written = names.map((name, column) => name || defaultName(column, used));
  const chosen = new Set<number>();
  const keyNames = keyNamesIn(written, options);
  for (const name of new Set([...keyNames, ...(options.type?.keys() ?? [])])) {
    // A path such as `address.since` leads into a JSON cell.
    if (!used.has(name) && options.type?.get(name.split('.')[0]) === 'json' && name.includes('.'))
      continue;
    // An empty map has no columns but `key`. If there are records, FieldConverter reports the name.
    if (options.exported && name !== 'key' && !hasName(written, name)) continue;
    const column = findColumn(written, name, keyNames.includes(name) ? '--key' : '--type');
    if (chosen.has(column))
      throw inputError(`the flags spell one field as ${show(names[column])} and as ${show(name)}`);
    chosen.add(column);
    if (written[column] !== name)
      note(`the column ${show(written[column])} becomes the field ${show(name)}`);
    names[column] = name;
  }
  const seen = new Set<string>();
  const remedy = `replace it with --fields and --header-line; ${noHeaderRemedy(cells)}`;
  for (const name of names) {
    if (seen.has(name)) throw inputError(`the header has the field ${show(name)} twice; ${remedy}`);
    if (name !== '') seen.add(name);
  }
  // An exported record may have one field with an empty name.
  const isExact = options.exported && !options.fields && names.filter((one) => !one).length === 1;
  if (isExact && !names.at(-1)) note('the last field is named ""; --omit-empty omits empty cells');
  return names.map((name) => (name !== '' || isExact ? name : undefined));
}

/** Returns the names that `--key` refers to. A column with the flag's whole text takes precedence. */
export function keyNamesIn(header: readonly string[], { key }: RecordOptions): string[] {
  if (key === undefined) return [];
  return hasName(header, key) ? [key] : splitKey(key);
}

function findColumn(names: readonly string[], wanted: string, flag: '--key' | '--type'): number {
  if (names.includes(wanted)) return names.indexOf(wanted);
  const similar = names.filter((name) => folded(name) === folded(wanted));
  if (similar.length === 1) return names.indexOf(similar[0]);
  const remedy = ' (for a title, use --header-line; for a record, --fields; see also --delimiter)';
  const text = `the header has no field ${show(wanted)} for ${flag}${flag === '--key' ? remedy : ''}`;
  throw inputError(`${text}: ${listFields(wanted, names)}`);
}
