/** Finds the delimiter and the header from the shape of the first rows, if no flag names a field. */
import {
  type Dialect,
  type Header,
  isBlank,
  type SampleRow,
  sampleRows,
  widthOf,
} from './csv-rows.ts';
import { NULL_LIKE } from './field-types.ts';
import { atLine, inputError, type RecordOptions } from './record.ts';

/** In order of preference. Cells that contain commas are more common than cells with tabs or semicolons. */
const DELIMITERS = ['\t', ';', ',', '|'];
/** A number, a date or a time. */
const NUMERIC = /^\s*[+-]?\.?\d[\d\s.,:/TZ+-]*$/;

/** The rows that are not blank, split at one delimiter. */
interface Table {
  readonly dialect: Dialect;
  readonly titles: readonly SampleRow[];
  readonly header: SampleRow;
  readonly records: readonly SampleRow[];
  /** The number of records that have too many or too few cells for the header. */
  readonly misfits: number;
}

/** Throws ERR_INVALID_ARGUMENT if either of two lines may be the header. */
export function headerByShape(lines: readonly string[], options: RecordOptions): Header {
  const { delimiter, headerLine, quotes = true } = options;
  const tables = (delimiter === undefined ? DELIMITERS : [delimiter])
    .flatMap(
      (tried) => tableOf(lines, { delimiter: tried, quotes }, headerLine !== undefined) ?? [],
    )
    .sort((a, b) => a.misfits - b.misfits || a.header.start - b.header.start);
  const [table] = tables;
  if (table === undefined) return { dialect: { delimiter: delimiter ?? ',', quotes }, skipped: 0 };
  const rival = headerLine === undefined ? rivalHeader(table, tables, options) : undefined;
  if (rival === undefined) return { dialect: table.dialect, skipped: table.header.start };
  const [first, second] = [rival.start + 1, table.header.start + 1].sort((a, b) => a - b);
  const remedy = `use --header-line ${first} if it is the header, or --header-line ${second} to skip it`;
  throw atLine(first, inputError(`this line may be a title; ${remedy}`));
}

/** The header is the first row that is as wide as a typical row. Returns undefined for a single column. */
function tableOf(lines: readonly string[], dialect: Dialect, isFirst: boolean): Table | undefined {
  const rows = sampleRows(lines, dialect).filter(({ cells }) => widthOf(cells) > 0);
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
  options: RecordOptions,
): SampleRow | undefined {
  const { titles, header, records } = table;
  const title = titles.at(-1);
  // Never skip what may be records: rows of several cells, or rows above a row that starts with a number.
  const wide = titles.filter(({ cells }) => widthOf(cells) > 1);
  if (wide.length > 0 && title?.end === header.start) return wide[0];
  if (title !== undefined && NUMERIC.test(header.cells[0])) return titles[0];
  const earlier = all.find(
    (other) => other.header.start < header.start && 2 * other.misfits <= other.records.length,
  );
  if (earlier !== undefined) return earlier.header;
  return resemblesHeader(header, records, options.null ?? []) ? records[0] : undefined;
}

/** Whether the first record has only words, and follows a blank line or heads a column of numbers. */
function resemblesHeader(
  header: SampleRow,
  [first, ...others]: readonly SampleRow[],
  nulls: readonly string[],
): boolean {
  const isName = (cell: string): boolean =>
    !isBlank(cell) && !NUMERIC.test(cell) && !NULL_LIKE.test(cell.trim()) && !nulls.includes(cell);
  if (others.length === 0 || !first.cells.every(isName)) return false;
  if (first.start - header.end > others[0].start - first.end) return true;
  return first.cells.some((_, column) =>
    others.every(({ cells }) => NUMERIC.test(cells[column] ?? '')),
  );
}
