/** Skips or rejects the rows at both ends of a table that may not be records, such as units and totals. */
import { show } from '../../../common/arguments.ts';
import { count } from '../../../common/text/numbers.ts';
import { isBlank, type Row, type SampleRow, widthOf } from './csv-rows.ts';
import { NULL_LIKE } from './field-types.ts';
import { atLine, folded, inputError, isTotals, type Note, type RecordOptions } from './record.ts';

type Cells = Pick<SampleRow, 'cells'>;

/** Applies `--skip-first` and `--skip-last` to the rows below the header, and checks the last record. */
export class EndRows {
  readonly #options: RecordOptions;
  readonly #first: Row[] = [];
  /** The rows that `--skip-last` skips if no row follows. */
  #last: Row[] = [];
  /** The first of the latest rows of totals, unless a record follows it, and the number of rows from it. */
  #totals: { readonly row: Row; rows: number } | undefined;

  constructor(options: RecordOptions) {
    this.#options = options;
  }

  /** Returns the rows that are now known not to be skipped. */
  add(batch: readonly Row[]): Row[] {
    const { skipFirst = 0, skipLast = 0 } = this.#options;
    const rows = this.#last.concat(batch);
    this.#first.push(...rows.splice(0, skipFirst - this.#first.length));
    this.#last = rows.splice(Math.max(rows.length - skipLast, 0));
    // Notes may follow the totals.
    const isFooter = ({ cells }: Row): boolean =>
      isTotals(cells) || (cells.length > 1 && widthOf(cells) === 1);
    const start = rows.findLastIndex((row) => !isFooter(row)) + 1;
    if (start > 0) this.#totals = undefined;
    for (const row of rows.slice(start)) {
      if (isTotals(row.cells)) this.#totals ??= { row, rows: 0 };
      if (this.#totals) this.#totals.rows++;
    }
    return rows;
  }

  /** Call after the last row. Throws ERR_INVALID_ARGUMENT if the table may end with totals. */
  end(note: Note): void {
    const { skipLast = 0, keepLast, exported, delimiter } = this.#options;
    if (this.#totals && !keepLast && !exported) {
      const { row, rows } = this.#totals;
      const text = `this row may have totals instead of a record: row=${show(row.cells.join(delimiter))}`;
      const skipped = rows > 1 ? `it and the ${count(rows - 1, 'row')} below it` : 'it';
      const remedy = `use --skip-last ${skipLast + rows} to skip ${skipped}, or --keep-last to store it`;
      throw atLine(row.line, inputError(`${text}; ${remedy}`));
    }
    for (const rows of [this.#first, this.#last].filter(({ length }) => length > 0)) {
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
  others: readonly Cells[],
  names: readonly string[],
  options: RecordOptions,
): void {
  if (options.keepFirst) return;
  const values = new Set(row.cells.map(folded));
  const isInRow = (name: string): boolean => name !== '' && values.has(folded(name));
  const hasName = options.fields?.some(isInRow) ?? (names.length > 0 && names.every(isInRow));
  if (hasName || isOutlier(row, others, options.null ?? []))
    throw firstRecordError(row, options, !options.fields && (hasName || !options.key));
}

export function firstRecordError(row: Row, options: RecordOptions, mayBeHeader: boolean): Error {
  const { skipFirst = 0, delimiter } = options;
  const shown = `row=${show(row.cells.join(delimiter))}`;
  const text = `this row may have units, a title or a header instead of a record: ${shown}`;
  const remedy = `use --skip-first ${skipFirst + 1} to skip it, or --keep-first to store it`;
  const other = mayBeHeader ? `; if it is the header, use --header-line ${row.line}` : '';
  return inputError(`${text}; ${remedy}${other}`);
}

function isOutlier(first: Cells, others: readonly Cells[], nulls: readonly string[]): boolean {
  const hasText = ({ cells }: Cells): boolean => cells.some((cell) => /[\p{L}\p{N}]/u.test(cell));
  // A dash stands for a quantity without a unit.
  if (first.cells.length > 1 && !hasText(first) && others.some(hasText)) return true;
  if (others.length < 2) return false;
  const isTitle = widthOf(first.cells) === 1 && others.every(({ cells }) => widthOf(cells) > 2);
  return isTitle || headsNumbers(first, others, nulls);
}

/** Whether `row` has a word or a symbol, such as `(m2)` or `$`, above a column of numbers. */
export function headsNumbers(
  row: Cells,
  below: readonly Cells[],
  nulls: readonly string[],
): boolean {
  const hasValue = (cell = ''): boolean =>
    !isBlank(cell) && !NULL_LIKE.test(cell.trim()) && !nulls.includes(cell);
  return row.cells.some((name, column) => {
    if (!hasValue(name) || !/^[^\p{L}\d]*(?:\p{L}|$)/u.test(name)) return false;
    const values = below.map(({ cells }) => cells[column]).filter((cell) => hasValue(cell));
    return values.length > 0 && values.every(isNumeric);
  });
}

/** Whether the cell is a number, a date or a time. */
export function isNumeric(cell: string): boolean {
  return /^\s*[+-]?\.?\d[\d\s.,:/TZ+-]*(?:[eE][+-]\d+\s*)?$/.test(cell);
}
