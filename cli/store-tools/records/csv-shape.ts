/** Finds the delimiter and the header from the shape of the first rows, if no flag names a field. */
import { show } from '../../../common/arguments.ts';
import { firstRecordError, isNumeric, wordAboveNumbers } from './csv-end-rows.ts';
import { checkIsHeader, noHeaderRemedy } from './csv-first-row.ts';
import {
  type Dialect,
  type Header,
  isBlank,
  type SampleRow,
  sampleRows,
  widthOf,
} from './csv-rows.ts';
import { atLine, inputError, type RecordOptions, showFlag } from './record.ts';

/** In order of preference. Cells that contain commas are more common than cells with tabs or semicolons. */
const DELIMITERS = ['\t', ';', ',', '|'];

/** The rows that are not blank, split at one delimiter. */
interface Table {
  readonly dialect: Dialect;
  readonly titles: readonly SampleRow[];
  readonly header: SampleRow;
  readonly records: readonly SampleRow[];
  /** The number of records that have too many or too few cells for the header. */
  readonly misfits: number;
}

/** Throws ERR_INVALID_ARGUMENT if two delimiters fit, if two lines may be the header, or if no line is. */
export function headerByShape(lines: string[], options: RecordOptions): Header {
  const { delimiter, headerLine, fields, quotes = true } = options;
  const isFirst = (headerLine ?? fields) !== undefined;
  const fitsFields = ({ header }: Table): number => Number(header.cells.length === fields?.length);
  const invalidRows = ({ header, records }: Table): number =>
    [header, ...records].filter((row) => row.hasInvalidQuotes).length;
  const compare = (a: Table, b: Table): number =>
    fitsFields(b) - fitsFields(a) ||
    a.misfits - b.misfits ||
    a.header.start - b.header.start ||
    b.header.cells.length - a.header.cells.length ||
    invalidRows(a) - invalidRows(b);
  const tables = (delimiter === undefined ? DELIMITERS : [delimiter])
    .flatMap((tried) => tableOf(lines, { delimiter: tried, quotes }, isFirst) ?? [])
    .sort(compare);
  if (tables.length > 1 && compare(tables[0], tables[1]) === 0) throw delimiterError(tables);
  const dialect = { delimiter: delimiter ?? ',', quotes };
  const [header, ...records] = sampleRows(lines, dialect);
  if (header === undefined) return { dialect, skipped: 0 };
  const [table = { dialect, titles: [], header, records, misfits: 0 }] = tables;
  if (isFirst) return { dialect: table.dialect, skipped: 0 };
  checkHeader(table, tables, { ...options, delimiter: table.dialect.delimiter });
  return { dialect: table.dialect, skipped: table.header.start };
}

function delimiterError([first, second]: readonly Table[]): unknown {
  const delimiters = [first, second].map(({ dialect }) => dialect.delimiter);
  const flags = delimiters.map((one) => showFlag('--delimiter', one.replace('\t', 'tab')));
  const text = `the rows can be split at ${delimiters.map(show).join(' or at ')}`;
  return atLine(first.header.start + 1, inputError(`${text}; use ${flags.join(' or ')}`));
}

function checkHeader(table: Table, all: readonly Table[], options: RecordOptions): void {
  const { header } = table;
  const nulls = options.null ?? [];
  const rival = rivalHeader(table, all, nulls);
  if (rival !== undefined) {
    const [first, second] = [rival.start + 1, header.start + 1].sort((a, b) => a - b);
    const remedy = `use --header-line ${first} if it is the header, or --header-line ${second} to skip it`;
    const text = `this line may be a title; ${remedy}; ${noHeaderRemedy(header.cells)}`;
    throw atLine(first, inputError(text));
  }
  const records = table.records.slice(options.skipFirst);
  const [first, ...others] = records;
  // No flag confirms this header, so the row below it may be the header.
  const isSettled = !first || options.keepFirst || first.cells.some(isNumeric);
  const sign = isSettled ? undefined : wordAboveNumbers(first, others, nulls);
  if (sign !== undefined) {
    const line = first.start + 1;
    throw atLine(line, firstRecordError({ line, cells: first.cells }, sign, options, true));
  }
  checkIsHeader(header, records);
}

/** The header is the first row that is as wide as a typical row. Returns undefined for a single column. */
function tableOf(lines: readonly string[], dialect: Dialect, isFirst: boolean): Table | undefined {
  const rows = sampleRows(lines, dialect);
  const split = rows.filter(({ cells }) => cells.length > 1);
  if (split.length === 0 || (isFirst && split[0] !== rows[0])) return undefined;
  const widths = split.map(({ cells }) => widthOf(cells)).filter((width) => width > 1);
  const typical = widths.sort((a, b) => a - b)[widths.length >> 1] ?? 1;
  const header = split.find(({ cells }) => isFirst || widthOf(cells) >= typical)!;
  const titles = rows.slice(0, rows.indexOf(header));
  const records = rows.slice(titles.length + 1);
  const [cellsMin, cellsMax] = [widthOf(header.cells), header.cells.length];
  const misfits = records.filter(
    ({ cells }) => cells.length < cellsMin || cells.length > cellsMax,
  ).length;
  // The delimiter only happens to occur in a few cells.
  const isChance = split.length === 1 || (misfits > 0 && split.length <= rows.length / 2);
  return isChance && split[0] !== rows[0]
    ? undefined
    : { dialect, titles, header, records, misfits };
}

/** Returns another row that may just as well be the header. */
function rivalHeader(
  table: Table,
  all: readonly Table[],
  nulls: readonly string[],
): SampleRow | undefined {
  const { titles, header, records } = table;
  const wide = titles.filter(({ cells }) => widthOf(cells) > 1);
  // Rows of several cells may be records, unless blank lines set each of them apart.
  if (wide.some(({ end }) => [...wide, header].some(({ start }) => start === end))) return wide[0];
  if (titles.length > 0 && !isEvidentHeader(table, nulls)) return titles[0];
  const earlier = all.find(
    (other) => other.header.start < header.start && 2 * other.misfits <= other.records.length,
  );
  return earlier?.header ?? (mayBeTitle(table) ? records[0] : undefined);
}

/** Whether the rows above the header are a title, rather than the start of a single column. */
function isEvidentHeader({ titles, header, records }: Table, nulls: readonly string[]): boolean {
  if (isNumeric(header.cells[0])) return false;
  if (titles[titles.length - 1].end < header.start || wordAboveNumbers(header, records, nulls))
    return true;
  const isValue = (cell: string, column: number): boolean =>
    isNumeric(cell) || (!isBlank(cell) && records.some(({ cells }) => cells[column] === cell));
  return titles.length === 1 && !header.cells.some(isValue);
}

/** Whether the layout shows that the first record may be a header below a title. */
function mayBeTitle({ header, records: [first, ...others] }: Table): boolean {
  if (others.length === 0) return false;
  const followsGap = first.start - header.end > others[0].start - first.end;
  if (first.cells.some(isNumeric)) return followsGap && header.cells.some(isNumeric);
  return followsGap || widthOf(first.cells) > widthOf(header.cells);
}
