/** Reads the records of a CSV or TSV file: one object per row, with the field names of the header. */
import { show } from '../../../common/arguments.ts';
import { count } from '../../../common/text/numbers.ts';
import { findHeader, HEAD_LINES_MAX, isBlank, nameColumns } from './csv-header.ts';
import { csvRows } from './csv-rows.ts';
import { convertFields } from './field-types.ts';
import { countLineBreaks, peekText, skipLines } from './input-text.ts';
import {
  atLine,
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
  #hasSpaces = false;

  constructor(header: readonly string[], options: RecordOptions, note: Note) {
    this.#header = header.map((cell) => cell.trim());
    this.#names = nameColumns(header, options, note);
    this.#template = Object.fromEntries(this.#names.filter(Boolean).map((name) => [name, '']));
    this.#cellsMin = this.#names.findLastIndex(Boolean) + 1;
    this.#options = options;
    this.#note = note;
  }

  fieldsOf(row: readonly string[]): Record<string, unknown> {
    this.#check(row);
    const cells = this.#options.trim ? row.map((cell) => cell.trim()) : row;
    if (!this.#hasSpaces && cells.some((cell) => cell.startsWith(' ') || cell.endsWith(' '))) {
      this.#hasSpaces = true;
      this.#note('some cells start or end with spaces, which only --trim removes from text');
    }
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
    if (cells.length < this.#cellsMin || cells.length > length) {
      const text = `the row has ${count(cells.length, 'cell')}, but the header has ${length}`;
      const delimiter = show(this.#options.delimiter);
      const remedy =
        cells.length > length
          ? `quote a cell that contains ${delimiter}, and remove a surplus ${delimiter} at the end`
          : `add the missing ${delimiter}, or remove the line if it is not a record`;
      throw inputError(`${text}; ${remedy}`);
    }
    // In a list of words, the name of the only column may well be one of the words.
    if (length > 1 && cells.every((cell, column) => cell.trim() === this.#header[column]))
      throw inputError('the row repeats the header; remove it');
  }

  #giveName(column: number): string {
    let name = `column${column + 1}`;
    while (Object.hasOwn(this.#template, name)) name += '_';
    this.#note(`column ${column + 1} has no name, and becomes the field ${show(name)}`);
    return name;
  }
}
