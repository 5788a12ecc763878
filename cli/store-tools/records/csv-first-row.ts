/** Recognizes a table without a header, whose first record would otherwise be lost. */
import type { SampleRow } from './csv-rows.ts';
import { NULL_LIKE } from './field-types.ts';
import { atLine, inputError } from './record.ts';

export const NO_HEADER_REMEDY = 'if the file has no header, name the columns with --fields a,b,c';
/** The kinds of cells. A header often has words and integers, but rarely a cell of another kind. */
const KINDS = Object.entries({
  integer: /^[+-]?\d+$/,
  fraction: /^[+-]?(?:\d[\d,]*)?[.,]\d+(?:e[+-]?\d+)?$/i,
  month: /^\d{4}[-/]\d\d$/,
  date: /^\d+[-/. ](?:\d\d?|[a-z]{3})[-/. ]\d+(?:$|[T ]\d)/i,
  identifier: /^(?:[\w.+-]+@[\w-]+\.[\w.-]+|https?:\/\/\S+|[\da-f-]{32,})$/i,
});

/** Throws ERR_INVALID_ARGUMENT if the cells show that `first` is a record like the rows below it. */
export function checkIsHeader(first: SampleRow, below: readonly SampleRow[]): void {
  const cells = first.cells.map((cell) => cell.trim());
  const columns = cells.map((_, column) => below.map((row) => row.cells[column]?.trim() ?? ''));
  const kinds = cells.map((cell, column) => sharedKind(cell, columns[column]));
  const recurs = columns[0].includes(cells[0]);
  const signs = [
    ...['date', 'month', 'identifier'].map((kind) => kinds.includes(kind)),
    kinds.includes('fraction') && (!areLevels(cells) || recurs),
    startsCount(cells, columns[0]),
  ];
  // Programs leave the name of a column of row labels empty.
  const isDoubtful = kinds.includes(undefined) || !below[0] || (cells[0] === '' && !recurs);
  if (signs.filter(Boolean).length < (isDoubtful ? 2 : 1)) return;
  const line = first.start + 1;
  const remedy = `${NO_HEADER_REMEDY}; if this line is the header, use --header-line ${line}`;
  throw atLine(line, inputError(`this line looks like a record, not like a header; ${remedy}`));
}

/** Returns the kind of `cell`, or undefined if it differs from the cells below it, as a name does. */
function sharedKind(cell: string, column: readonly string[]): string | undefined {
  // In a survey, a ticked cell repeats its heading. For the same reason, a recurring word is no sign.
  if (column.includes('') && column.every((other) => !other || other === cell)) return 'missing';
  const kind = kindOf(cell);
  const others = new Set(column.map(kindOf).filter((other) => other !== 'missing'));
  if (kind === 'missing' || column.length === 0 || others.has(kind)) return kind;
  const isNumber = (one: string): boolean => one === 'integer' || one === 'fraction';
  if (isNumber(kind) && [...others].some(isNumber)) return 'integer';
  return others.size === 0 ? 'missing' : undefined;
}

function kindOf(cell: string): string {
  if (cell === '' || NULL_LIKE.test(cell)) return 'missing';
  return KINDS.find(([, pattern]) => pattern.test(cell))?.[0] ?? 'word';
}

/** Whether words are followed by sorted numbers, as in `stock,0.25,0.5,0.75` or `dose,0.5,1.5`. */
function areLevels(cells: readonly string[]): boolean {
  const numbers = cells.map((cell) => Number.parseFloat(cell.replace(',', '.')));
  const start = numbers.findIndex((number) => !Number.isNaN(number));
  const levels = numbers.slice(start, numbers.findLastIndex(Number.isFinite) + 1);
  if (start === 0 || (levels.length === 1 && levels[0] >= 1)) return false;
  // A few numbers are often sorted by chance, but then they are seldom round.
  const digits = Math.min(3 * (levels.length - 1) || 1, 17);
  if (levels.some((level) => Number(level.toPrecision(digits)) !== level)) return false;
  // As a version, 3.10 follows 3.9.
  const minors = cells.slice(start).map((cell) => Number(cell.replace(`${levels[0] | 0}.`, '')));
  const orders = levels.length > 2 ? [levels, levels.toReversed(), minors] : [levels];
  return orders.some(isAscending);
}

/** Whether the first column numbers the rows, and `cells` are not the numbers of the columns. */
function startsCount(cells: readonly string[], column: readonly string[]): boolean {
  const ids = [cells[0], ...column].map((cell) => (/^\d+$/.test(cell) ? Number(cell) : Number.NaN));
  const isRun = cells.every((cell, index) => Number(cell) === ids[0] + index);
  if (isRun && (cells.length > 1 || ids[0] === 0)) return false;
  return isAscending(ids) && (ids[0] === 1 || ids[1] === ids[0] + 1);
}

function isAscending(numbers: readonly number[]): boolean {
  return numbers.every((number, index) => index === 0 || number > numbers[index - 1]);
}
