/** Finds the delimiter and the header from the shape of the first rows, if no flag names a field. */
import { show } from '../../../common/arguments.ts';
import { checkIsHeader, NO_HEADER_REMEDY } from './csv-first-row.ts';
import {
  type Dialect,
  type Header,
  isBlank,
  type SampleRow,
  sampleRows,
  widthOf,
} from './csv-rows.ts';
import { NULL_LIKE } from './field-types.ts';
import { atLine, inputError, type Note, type RecordOptions } from './record.ts';

/** In order of preference. Cells that contain commas are more common than cells with tabs or semicolons. */
const DELIMITERS = ['\t', ';', ',', '|'];

type Cells = Pick<SampleRow, 'cells'>;

/** The rows that are not blank, split at one delimiter. */
interface Table {
  readonly dialect: Dialect;
  readonly titles: readonly SampleRow[];
  readonly header: SampleRow;
  readonly records: readonly SampleRow[];
  /** The number of records that have too many or too few cells for the header. */
  readonly misfits: number;
}

/** Throws ERR_INVALID_ARGUMENT if either of two lines may be the header, or if no line is. */
export function headerByShape(lines: string[], options: RecordOptions, note: Note): Header {
  const { delimiter, headerLine, fields, quotes = true } = options;
  const isFirst = (headerLine ?? fields) !== undefined;
  const fitsFields = ({ header }: Table): number => Number(header.cells.length === fields?.length);
  const compare = (a: Table, b: Table): number =>
    fitsFields(b) - fitsFields(a) ||
    a.misfits - b.misfits ||
    a.header.start - b.header.start ||
    b.header.cells.length - a.header.cells.length;
  const tables = (delimiter === undefined ? DELIMITERS : [delimiter])
    .flatMap((tried) => tableOf(lines, { delimiter: tried, quotes }, isFirst) ?? [])
    .sort(compare);
  const [chosen, other] = tables.map(({ dialect }) => show(dialect.delimiter));
  if (other && compare(tables[0], tables[1]) === 0)
    note(`the rows are split at ${chosen}, but ${other} fits as well; to choose, use --delimiter`);
  const dialect = { delimiter: delimiter ?? ',', quotes };
  const [header, ...records] = sampleRows(lines, dialect);
  if (header === undefined) return { dialect, skipped: 0 };
  const [table = { dialect, titles: [], header, records, misfits: 0 }] = tables;
  if (isFirst) return { dialect: table.dialect, skipped: 0 };
  const rival = rivalHeader(table, tables, options.null ?? []);
  if ((rival?.start ?? Infinity) > table.header.start) checkIsHeader(table.header, table.records);
  if (rival === undefined) return { dialect: table.dialect, skipped: table.header.start };
  const [first, second] = [rival.start + 1, table.header.start + 1].sort((a, b) => a - b);
  const remedy = `use --header-line ${first} if it is the header, or --header-line ${second} to skip it`;
  throw atLine(first, inputError(`this line may be a title; ${remedy}; ${NO_HEADER_REMEDY}`));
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
  return earlier?.header ?? (mayBeTitle(table, nulls) ? records[0] : undefined);
}

/** Whether the rows above the header are a title, rather than the start of a single column. */
function isEvidentHeader({ titles, header, records }: Table, nulls: readonly string[]): boolean {
  if (isNumeric(header.cells[0])) return false;
  if (titles[titles.length - 1].end < header.start || headsNumbers(header, records, nulls))
    return true;
  const isValue = (cell: string, column: number): boolean =>
    isNumeric(cell) || (!isBlank(cell) && records.some(({ cells }) => cells[column] === cell));
  return titles.length === 1 && !header.cells.some(isValue);
}

/** Whether the first record looks like a header below a title. */
function mayBeTitle(
  { header, records: [first, ...others] }: Table,
  nulls: readonly string[],
): boolean {
  if (others.length === 0) return false;
  const followsGap = first.start - header.end > others[0].start - first.end;
  if (first.cells.some(isNumeric)) return followsGap && header.cells.some(isNumeric);
  return (
    followsGap || widthOf(first.cells) > widthOf(header.cells) || headsNumbers(first, others, nulls)
  );
}

/** Whether the first record differs from all others as a title or a header would. */
export function isOutlier([first, ...others]: readonly Cells[], nulls: readonly string[]): boolean {
  if (others.length < 2) return false;
  const isTitle = widthOf(first.cells) === 1 && others.every(({ cells }) => widthOf(cells) > 2);
  return isTitle || headsNumbers(first, others, nulls);
}

/** Whether `row` has a word above a column of numbers. */
function headsNumbers(row: Cells, below: readonly Cells[], nulls: readonly string[]): boolean {
  const hasValue = (cell = ''): boolean =>
    !isBlank(cell) && !NULL_LIKE.test(cell.trim()) && !nulls.includes(cell);
  return row.cells.some((name, column) => {
    const values = below.map(({ cells }) => cells[column]).filter((cell) => hasValue(cell));
    return (
      /^\s*\p{L}/u.test(name) && hasValue(name) && values.length > 0 && values.every(isNumeric)
    );
  });
}

/** Whether the cell is a number, a date or a time. */
function isNumeric(cell: string): boolean {
  return /^\s*[+-]?\.?\d[\d\s.,:/TZ+-]*$/.test(cell);
}
