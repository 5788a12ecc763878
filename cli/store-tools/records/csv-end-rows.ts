/** Skips or rejects the rows at both ends of a table that may not be records, such as units and totals. */
import { show } from '../../../common/arguments.ts';
import { count } from '../../../common/text/numbers.ts';
import { isBlank, type Row, type SampleRow, widthOf } from './csv-rows.ts';
import { NULL_LIKE } from './field-types.ts';
import {
  atLine,
  folded,
  inputError,
  isTotals,
  type Note,
  type RecordOptions,
  SKIPPED_ROWS_MAX,
} from './record.ts';

type Cells = Pick<SampleRow, 'cells'>;

/** Applies `--skip-first` and `--skip-last` to the rows below the header, and checks the last record. */
export class EndRows {
  readonly #options: RecordOptions;
  readonly #hasColumns: boolean;
  readonly #first: Row[] = [];
  /** If no row follows, these are the totals, if any, and then the rows that `--skip-last` skips. */
  #last: Row[] = [];

  constructor(options: RecordOptions, hasColumns: boolean) {
    this.#options = options;
    this.#hasColumns = hasColumns;
  }

  /** Returns the rows that are now known to be records. */
  add(batch: readonly Row[]): Row[] {
    const { skipFirst = 0, skipLast = 0, keepLast, exported } = this.#options;
    const rows = this.#last.concat(batch);
    this.#first.push(...rows.splice(0, skipFirst - this.#first.length));
    let end = Math.max(rows.length - skipLast, 0);
    const lowest = keepLast || exported ? end : Math.max(end - SKIPPED_ROWS_MAX, 0);
    for (let index = end - 1; index >= lowest; index--) {
      const { cells } = rows[index];
      if (isTotals(cells)) end = index;
      // Notes may follow the totals.
      else if (!this.#hasColumns || widthOf(cells) > 1) break;
    }
    this.#last = rows.splice(end);
    return rows;
  }

  /** Call after the last row. Throws ERR_INVALID_ARGUMENT if the table may end with totals. */
  end(note: Note): void {
    const { skipLast = 0, delimiter } = this.#options;
    const { length, 0: row } = this.#last;
    if (length > skipLast) {
      const text = `this row may have totals instead of a record: row=${show(row.cells.join(delimiter))}`;
      const skipped = length > 1 ? `it and the ${count(length - 1, 'row')} below it` : 'it';
      const remedy = `use --skip-last ${length} to skip ${skipped}, or --keep-last to store it`;
      throw atLine(row.line, inputError(`${text}; ${remedy}`));
    }
    for (const rows of [this.#first, this.#last].filter((all) => all.length > 0)) {
      const text = show(rows.map(({ cells }) => cells.join(delimiter)).join('\n'));
      note(`skipped ${count(rows.length, 'row')} from line ${rows[0].line}: ${text}`);
    }
  }
}

/**
 * Throws ERR_INVALID_ARGUMENT if the first record differs from the others as units, a title or a header do.
 * @param names The names that have identified the header.
 */
export function checkFirstRecord(
  row: Row,
  below: readonly Cells[],
  names: readonly string[],
  options: RecordOptions,
): void {
  if (options.keepFirst) return;
  const values = new Set(row.cells.map(folded));
  const isInRow = (name: string): boolean => name !== '' && values.has(folded(name));
  const hasName = options.fields?.some(isInRow) ?? (names.length > 0 && names.every(isInRow));
  const others = below.filter(({ cells }) => !isTotals(cells));
  const sign = hasName ? "has a field's name" : signOf(row, others, options.null ?? []);
  if (sign)
    throw firstRecordError(row, sign, options, !options.fields && (hasName || !options.key));
}

/** @param sign What is unusual about the row, such as `has only symbols`. */
export function firstRecordError(
  { line, cells }: Row,
  sign: string,
  { skipFirst = 0, delimiter }: RecordOptions,
  mayBeHeader: boolean,
): Error {
  const text = `this row ${sign}, like units, a title or a header: row=${show(cells.join(delimiter))}`;
  const header = mayBeHeader ? `--header-line ${line} if it is the header, ` : '';
  const others = `--skip-first ${skipFirst + 1} to skip it, or --keep-first to store it`;
  return inputError(`${text}; use ${header}${others}`);
}

function signOf(
  first: Cells,
  others: readonly Cells[],
  nulls: readonly string[],
): string | undefined {
  const hasText = ({ cells }: Cells): boolean => cells.some((cell) => /[\p{L}\p{N}]/u.test(cell));
  // A dash stands for a quantity without a unit.
  if (first.cells.length > 1 && !hasText(first) && others.some(hasText)) return 'has only symbols';
  if (others.length < 2) return undefined;
  const isTitle = widthOf(first.cells) === 1 && others.every(({ cells }) => widthOf(cells) > 2);
  return isTitle ? 'has only one cell' : wordAboveNumbers(first, others, nulls);
}

/** Describes a word or a symbol, such as `(m2)` or `$`, that `row` has above a column of numbers. */
export function wordAboveNumbers(
  row: Cells,
  below: readonly Cells[],
  nulls: readonly string[],
): string | undefined {
  const hasValue = (cell = ''): boolean =>
    !isBlank(cell) && !NULL_LIKE.test(cell.trim()) && !nulls.includes(cell);
  const word = row.cells.find((name, column) => {
    if (!hasValue(name) || !/^[^\p{L}\p{N}]*(?:\p{L}|$)/u.test(name)) return false;
    const values = below.map(({ cells }) => cells[column]).filter((cell) => hasValue(cell));
    return values.length > 0 && values.every(isNumeric);
  });
  return word && `has ${show(word)} above numbers`;
}

/** Whether the cell is a number, a date or a time. */
export function isNumeric(cell: string): boolean {
  return /^\s*[+-]?\.?\d[\d\s.,:/TZ+-]*(?:[eE][+-]\d+\s*)?$/.test(cell);
}
