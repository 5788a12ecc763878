/** Reads the records of a CSV or TSV file: one object per row, with the field names of the header. */
import { show } from '../../../common/arguments.ts';
import { FORMULA, NO_ESCAPE_FLAG } from '../../../common/text/csv.ts';
import { count } from '../../../common/text/numbers.ts';
import { NO_HEADER_REMEDY } from './csv-first-row.ts';
import { defaultName, findHeader, HEAD_LINES_MAX, keyNamesIn, nameColumns } from './csv-header.ts';
import { csvRows, isBlank, type Row } from './csv-rows.ts';
import { isOutlier } from './csv-shape.ts';
import { hasEscapes } from './dump-escapes.ts';
import { FieldConverter } from './field-types.ts';
import { countLineBreaks, LINE_BREAKS, peekText, skipLines } from './input-text.ts';
import {
  atLine,
  type Fields,
  folded,
  type InputRecord,
  inputError,
  isTotals,
  listFields,
  type Note,
  type RecordBatches,
  type RecordOptions,
  withTotalsRemedy,
} from './record.ts';

export async function* csvRecords(
  chunks: AsyncIterable<string>,
  options: RecordOptions,
  note: Note,
): RecordBatches {
  const { headerLine = 1 } = options;
  const isEnough = (text: string): boolean => countLineBreaks(text) >= HEAD_LINES_MAX;
  const { head, all } = await peekText(skipLines(chunks, headerLine - 1), isEnough);
  const { dialect, skipped } = findHeader(head, options, note);
  if (skipped > 0) {
    const title = head.split(LINE_BREAKS, skipped).join('\n');
    note(`skipped ${count(skipped, 'line')} above the header: ${show(title)}`);
  }
  // With --header-line, the names in --fields replace a header.
  const names = options.headerLine === undefined ? options.fields : undefined;
  let columns = names && new Columns(names, { ...options, ...dialect }, note);
  let last: Row | undefined;
  const isEscaped = (cell: string): boolean => cell[0] === "'" && FORMULA.test(cell.slice(1));
  for await (const rows of csvRows(skipLines(all, skipped), dialect, headerLine + skipped)) {
    // In an exported map, only an empty line is not a record.
    const isRecord = ({ cells, text }: Row) => options.exported && (text || cells.join()) !== '';
    const filled = rows.filter((row) => !row.cells.every(isBlank) || isRecord(row));
    if (options.exported && filled.some(({ cells }) => cells.some(isEscaped)))
      note(`formulas keep their apostrophe; for an exact copy, export with ${NO_ESCAPE_FLAG[0]}`);
    if (filled.length === 0) continue;
    columns ??= columnsOf(filled.shift()!, { ...options, ...dialect }, note);
    if (last === undefined && isOutlier(filled, options.null ?? []))
      note(`line ${filled[0].line} becomes a record, but may be a title, a header or units`);
    last = filled.at(-1);
    if (last !== undefined) yield filled.map(columns.recordOf, columns);
  }
  if (columns === undefined)
    throw inputError(`the input has no header at or after line ${headerLine}`);
  columns.converter.end();
  if (last !== undefined && isTotals(last.cells))
    note(
      `the last row, on line ${last.line}, starts with "Total", and is imported like any other record`,
    );
}

function columnsOf({ line, cells }: Row, options: RecordOptions, note: Note): Columns {
  // No key confirms this header, and a title can have the same shape.
  if (options.headerLine === undefined && /^[\d,]*$/.test(options.key ?? '')) {
    const fields = listFields(undefined, cells.map((cell) => cell.trim()).filter(Boolean));
    const text = `line ${line} is the header (if it is a title, use --header-line)`;
    note(`${text}: ${fields}; ${NO_HEADER_REMEDY}`);
  }
  try {
    return new Columns(options.fields ?? cells, options, note);
  } catch (error) {
    throw atLine(line, error);
  }
}

/** Converts the rows below a header to objects. */
class Columns {
  readonly #header: readonly string[];
  readonly #names: readonly (string | undefined)[];
  /** An object with all named fields. In a copy, even `__proto__` can be assigned like any property. */
  readonly #template: Fields;
  /** The fewest cells of a row. A row may omit the unnamed columns at the end. */
  readonly #cellsMin: number;
  /** The field name of each column, in case it has no name in the header. */
  readonly #defaultNames: readonly string[];
  readonly #options: RecordOptions;
  readonly #note: Note;
  readonly converter: FieldConverter;
  #isFirstRow = true;
  #hasUsedDefault = false;

  constructor(header: readonly string[], options: RecordOptions, note: Note) {
    this.#header = header.map(simplified);
    this.#names = nameColumns(header, options, note);
    const used = new Set(this.#names.filter((name) => name !== undefined));
    this.#defaultNames = header.map((_, column) => defaultName(column, used));
    this.#template = Object.fromEntries([...used].map((name) => [name, '']));
    this.#cellsMin = this.#names.findLastIndex(Boolean) + 1;
    this.#options = options;
    this.#note = note;
    this.converter = new FieldConverter(options, note);
  }

  recordOf({ line, cells }: Row): InputRecord {
    try {
      return { line, fields: this.#fieldsOf(cells) };
    } catch (error) {
      throw atLine(line, withTotalsRemedy(error, cells));
    }
  }

  #fieldsOf(row: readonly string[]): Fields {
    this.#check(row);
    const cells = this.#options.trim ? row.map((cell) => cell.trim()) : row;
    if (!this.#options.exported) this.#noteDoubts(row);
    const fields = { ...this.#template };
    for (let column = 0; column < cells.length; column++) {
      const name = this.#names[column];
      if (name !== undefined) fields[name] = cells[column];
      else if (!isBlank(cells[column])) fields[this.#defaultName(column)] = cells[column];
    }
    this.converter.convert(fields);
    return fields;
  }

  #check(cells: readonly string[]): void {
    const { length } = this.#header;
    const source = this.#options.fields ? '--fields' : 'the header';
    if (cells.length > length && cells.some((cell) => /^ +"/.test(cell)))
      throw inputError('the row has too many cells; remove the space before each opening quote');
    if (cells.length < this.#cellsMin || cells.length > length) {
      const text = `the row has ${count(cells.length, 'cell')}, but ${source} has ${length}`;
      const delimiter = show(this.#options.delimiter);
      const remedy =
        cells.length > length
          ? `quote a cell that contains ${delimiter}, and remove a surplus ${delimiter} at the end`
          : `add the missing ${delimiter}, or remove the line if it is not a record`;
      const other = this.#isFirstRow ? '; for a header or title, use --header-line' : '';
      const single =
        length === 1 && this.#options.delimiter === ','
          ? '; for a single column, use --delimiter tab'
          : '';
      throw inputError(`${text}; ${remedy}${other}${single}`);
    }
    if (this.#options.exported) return;
    const remedy = this.#options.fields
      ? 'skip it with --header-line'
      : `remove it; ${NO_HEADER_REMEDY}`;
    // In a list of words, the name of the only column may well be one of the words.
    if (length > 1 && cells.every((cell, column) => simplified(cell) === this.#header[column]))
      throw inputError(`the row repeats ${source}; ${remedy}`);
  }

  /** Notes the signs that a valid file may not mean what its author intended. */
  #noteDoubts(cells: readonly string[]): void {
    const { delimiter, type, fields = [] } = this.#options;
    if (this.#isFirstRow) {
      const keyNames = keyNamesIn(Object.keys(this.#template), this.#options);
      const names = [...keyNames, ...(type?.keys() ?? []), ...fields];
      const values = new Set(cells.map(folded));
      if (names.some((name) => name && values.has(folded(name))))
        this.#note(
          "the first record contains a field's name; if it is the header, use --header-line",
        );
    }
    this.#isFirstRow = false;
    const mayBeDump =
      delimiter === '\t' || cells.length === 1 || this.#options.null?.includes('\\N');
    for (const cell of cells) {
      if (mayBeDump && hasEscapes(cell, this.#options))
        this.#note("backslashes are stored as written; for a database's escapes, use --unescape");
      if (delimiter === '\t' && cell.includes('\t'))
        this.#note('quotes enclose a tab; if they are ordinary characters, use --no-quotes');
      if (cell === '' || (cell[0] !== ' ' && cell[cell.length - 1] !== ' ')) continue;
      if (cell.startsWith(' "')) this.#note('quotes that follow a space are stored as text');
      if (!this.#options.trim)
        this.#note('some cells start or end with spaces, which only --trim removes from text');
    }
  }

  #defaultName(column: number): string {
    const name = this.#defaultNames[column];
    if (!this.#hasUsedDefault)
      this.#note(`columns without a name become fields like ${show(name)}`);
    this.#hasUsedDefault = true;
    return name;
  }
}

/** Removes what differs between the headers of concatenated files, such as a byte-order mark. */
function simplified(cell: string): string {
  const text = cell.trim().toLowerCase();
  return text.includes('"') ? text.replaceAll('"', '') : text;
}
