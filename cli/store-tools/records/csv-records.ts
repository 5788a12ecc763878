/** Reads the records of a CSV or TSV file: one object per row, with the field names of the header. */
import { show } from '../../../common/arguments.ts';
import { count } from '../../../common/text/numbers.ts';
import { defaultName, findHeader, HEAD_LINES_MAX, isBlank, nameColumns } from './csv-header.ts';
import { csvRows } from './csv-rows.ts';
import { convertFields } from './field-types.ts';
import { countLineBreaks, peekText, skipLines } from './input-text.ts';
import {
  atLine,
  folded,
  type InputRecord,
  inputError,
  type Note,
  type RecordBatches,
  type RecordOptions,
} from './record.ts';

export async function* csvRecords(
  chunks: AsyncIterable<string>,
  options: RecordOptions,
  note: Note,
): RecordBatches {
  const { headerLine = 1 } = options;
  const isEnough = (text: string): boolean => countLineBreaks(text) >= HEAD_LINES_MAX;
  const { head, all } = await peekText(skipLines(chunks, headerLine - 1), isEnough);
  const { dialect, skipped } = findHeader(head, options);
  if (skipped > 0) note(`skipped ${count(skipped, 'line')} above the header`);
  let columns: Columns | undefined;
  for await (const rows of csvRows(skipLines(all, skipped), dialect, headerLine + skipped)) {
    const records: InputRecord[] = [];
    for (const { line, cells } of rows) {
      if (cells.every(isBlank)) continue;
      try {
        if (columns !== undefined) records.push({ line, fields: columns.fieldsOf(cells) });
        else columns = new Columns(cells, { ...options, ...dialect }, note);
      } catch (error) {
        throw atLine(line, error);
      }
    }
    if (records.length > 0) yield records;
  }
  if (columns === undefined)
    throw inputError(`the input has no header at or after line ${headerLine}`);
}

/** Converts the rows below a header to objects. */
class Columns {
  readonly #header: readonly string[];
  readonly #names: readonly string[];
  /** An object with all named fields. In a copy, even `__proto__` can be assigned like any property. */
  readonly #template: Record<string, unknown>;
  /** The fewest cells of a row. A row may omit the unnamed columns at the end. */
  readonly #cellsMin: number;
  /** The names given to the unnamed columns that have had a value. */
  readonly #givenNames: string[] = [];
  readonly #options: RecordOptions;
  readonly #note: Note;
  #isFirstRow = true;

  constructor(header: readonly string[], options: RecordOptions, note: Note) {
    this.#header = header.map(simplified);
    this.#names = nameColumns(header, options, note);
    this.#template = Object.fromEntries(this.#names.filter(Boolean).map((name) => [name, '']));
    this.#cellsMin = this.#names.findLastIndex(Boolean) + 1;
    this.#options = options;
    this.#note = note;
  }

  fieldsOf(row: readonly string[]): Record<string, unknown> {
    this.#check(row);
    const cells = this.#options.trim ? row.map((cell) => cell.trim()) : row;
    this.#noteDoubts(row);
    const fields = { ...this.#template };
    for (let column = 0; column < cells.length; column++) {
      const name = this.#names[column];
      if (name !== '') fields[name] = cells[column];
      else if (!isBlank(cells[column]))
        fields[(this.#givenNames[column] ??= this.#giveName(column))] = cells[column];
    }
    convertFields(fields, this.#options);
    return fields;
  }

  #check(cells: readonly string[]): void {
    const { length } = this.#header;
    if (cells.length > length && cells.some((cell) => /^ +"/.test(cell)))
      throw inputError('the row has too many cells; remove the space before each opening quote');
    if (cells.length < this.#cellsMin || cells.length > length) {
      const text = `the row has ${count(cells.length, 'cell')}, but the header has ${length}`;
      const delimiter = show(this.#options.delimiter);
      const remedy =
        cells.length > length
          ? `quote a cell that contains ${delimiter}, and remove a surplus ${delimiter} at the end`
          : `add the missing ${delimiter}, or remove the line if it is not a record`;
      const other = this.#isFirstRow ? '; if this row is the header, use --header-line' : '';
      throw inputError(`${text}; ${remedy}${other}`);
    }
    // In a list of words, the name of the only column may well be one of the words.
    if (length > 1 && cells.every((cell, column) => simplified(cell) === this.#header[column]))
      throw inputError('the row repeats the header; remove it');
  }

  /** Notes the signs that a valid file may not mean what its author intended. */
  #noteDoubts(cells: readonly string[]): void {
    const { key, delimiter } = this.#options;
    if (this.#isFirstRow && cells.map(folded).includes(folded(key)))
      this.#note(
        "the first record contains the key's name; if it is the header, use --header-line",
      );
    this.#isFirstRow = false;
    for (const cell of cells) {
      if (delimiter === '\t' && cell.includes('\t'))
        this.#note('quotes enclose a tab; if they are ordinary characters, use --no-quotes');
      if (cell.startsWith(' "')) this.#note('quotes that follow a space are stored as text');
      if (!this.#options.trim && (cell.startsWith(' ') || cell.endsWith(' ')))
        this.#note('some cells start or end with spaces, which only --trim removes from text');
    }
  }

  #giveName(column: number): string {
    const name = defaultName(column, this.#names);
    this.#note(`column ${column + 1} has no name, and becomes the field ${show(name)}`);
    return name;
  }
}

/** Removes what differs between the headers of concatenated files, such as a byte-order mark. */
function simplified(cell: string): string {
  return cell.trim().replaceAll('"', '').toLowerCase();
}
