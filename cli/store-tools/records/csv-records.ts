/** Reads the records of a CSV or TSV file: one object per row, with the field names of the header. */
import { show } from '../../../common/arguments.ts';
import { count } from '../../../common/text/numbers.ts';
import { CellChecker } from './csv-cells.ts';
import { checkFirstRecord, EndRows } from './csv-end-rows.ts';
import { noHeaderRemedy } from './csv-first-row.ts';
import {
  completeLines,
  defaultName,
  findHeader,
  HEAD_LINES_MAX,
  keyNamesIn,
  nameColumns,
} from './csv-header.ts';
import { csvRows, isBlank, type Row, type SampleRow, sampleRows } from './csv-rows.ts';
import { isExactExport, withoutApostrophes } from './exported-text.ts';
import { FieldConverter } from './field-types.ts';
import { countLineBreaks, LINE_BREAKS, peekText, skipLines } from './input-text.ts';
import {
  atLine,
  type Fields,
  type InputRecord,
  inputError,
  listFields,
  type Note,
  type RecordBatches,
  type RecordOptions,
  withTotalsRemedy,
} from './record.ts';

export async function* csvRecords(
  chunks: AsyncIterable<string>,
  flags: RecordOptions,
  note: Note,
): RecordBatches {
  const { headerLine = 1, exported } = flags;
  const isEnough = (text: string): boolean => countLineBreaks(text) >= HEAD_LINES_MAX;
  const file = await peekText(skipLines(chunks, headerLine - 1), isEnough);
  const { dialect, skipped } = findHeader(file.head, flags);
  if (skipped > 0) {
    const title = file.head.split(LINE_BREAKS, skipped).join('\n');
    note(`skipped ${count(skipped, 'line')} above the header: ${show(title)}`);
  }
  const table = await peekText(skipLines(file.all, skipped), isEnough);
  const sample = sampleRows(completeLines(table.head), dialect);
  // In a short table, the sample includes the last rows.
  if (flags.skipLast && !isEnough(table.head)) sample.splice(-flags.skipLast);
  const options = { ...flags, delimiter: dialect.delimiter };
  // With --header-line, the names in --fields replace a header.
  const names = flags.headerLine === undefined ? flags.fields : undefined;
  let columns = names && new Columns(names, sample, options, note);
  const ends = new EndRows(
    options,
    sample.some(({ cells }) => cells.length > 1),
  );
  let hasApostrophes: boolean | undefined;
  for await (const rows of csvRows(table.all, dialect, headerLine + skipped)) {
    // In an exported map, only an empty line is not a record.
    const isRecord = ({ cells, text }: Row) => exported && (text || cells.join()) !== '';
    let filled = rows.filter((row) => !row.cells.every(isBlank) || isRecord(row));
    if (filled.length === 0) continue;
    hasApostrophes ??= exported === true && !isExactExport(table.head, filled[0].cells);
    if (hasApostrophes) filled = filled.map((row) => withoutApostrophes(row, note));
    columns ??= columnsOf(filled.shift()!, sample, options, note);
    const records = ends.add(filled);
    if (records.length > 0) yield records.map(columns.recordOf, columns);
  }
  if (columns === undefined)
    throw inputError(`the input has no header at or after line ${headerLine}`);
  ends.end(note);
  columns.converter.end();
}

function columnsOf(
  { line, cells }: Row,
  sample: readonly SampleRow[],
  options: RecordOptions,
  note: Note,
): Columns {
  // No key confirms this header.
  if (options.headerLine === undefined && /^[\d,]*$/.test(options.key ?? '')) {
    const names = cells.map((cell) => cell.trim()).filter(Boolean);
    note(`line ${line} is the header: ${listFields(undefined, names)}`);
  }
  try {
    return new Columns(options.fields ?? cells, sample, options, note);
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
  readonly #checker: CellChecker;
  /** Some of the records after the first. */
  readonly #others: readonly SampleRow[];
  readonly converter: FieldConverter;
  #isFirstRow = true;
  #hasUsedDefault = false;

  /** @param sample The first rows of the table, including its header. */
  constructor(
    header: readonly string[],
    sample: readonly SampleRow[],
    options: RecordOptions,
    note: Note,
  ) {
    this.#header = header.map(simplified);
    this.#names = nameColumns(header, options, note);
    const used = new Set(this.#names.filter((name) => name !== undefined));
    this.#defaultNames = header.map((_, column) => defaultName(column, used));
    this.#template = Object.fromEntries([...used].map((name) => [name, '']));
    this.#cellsMin = this.#names.findLastIndex(Boolean) + 1;
    this.#options = options;
    this.#note = note;
    this.#checker = new CellChecker(sample[0]?.cells ?? [], options, note);
    const headers = options.fields && options.headerLine === undefined ? 0 : 1;
    this.#others = sample.slice(headers + (options.skipFirst ?? 0) + 1);
    this.converter = new FieldConverter(options, note);
  }

  recordOf(row: Row): InputRecord {
    const { line, cells } = row;
    try {
      this.#check(cells);
      if (!this.#options.exported) this.#checkMeaning(row);
      this.#isFirstRow = false;
      return { line, fields: this.#fieldsOf(cells) };
    } catch (error) {
      throw atLine(line, withTotalsRemedy(error, cells));
    }
  }

  #fieldsOf(row: readonly string[]): Fields {
    const cells = this.#options.trim ? row.map((cell) => cell.trim()) : row;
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
      const row = `row=${show(cells.join(this.#options.delimiter))}`;
      const delimiter = show(this.#options.delimiter);
      const remedy =
        cells.length > length
          ? `quote a cell that contains ${delimiter}, and remove a surplus ${delimiter} at the end`
          : `add the missing ${delimiter}, or remove the line if it is not a record`;
      const other = this.#isFirstRow
        ? '; for a header or title, use --header-line, and for a row of units, --skip-first'
        : cells.length > length
          ? ''
          : '; --skip-last skips rows at the end';
      const single =
        length === 1 && this.#options.delimiter === ','
          ? '; for a single column, use --delimiter tab'
          : '';
      throw inputError(`${text}: ${row}; ${remedy}${other}${single}`);
    }
    if (this.#options.exported) return;
    // In a list of words, the name of the only column may well be one of the words.
    if (length === 1 || cells.some((cell, column) => simplified(cell) !== this.#header[column]))
      return;
    const remedy = this.#options.fields
      ? 'skip it with --header-line'
      : `remove it; ${noHeaderRemedy(cells)}`;
    throw inputError(`the row repeats ${source}; ${remedy}`);
  }

  /** Throws if a valid row may not mean what its author intended. */
  #checkMeaning(row: Row): void {
    if (this.#isFirstRow) {
      const { key, type } = this.#options;
      const names = key
        ? keyNamesIn(Object.keys(this.#template), this.#options)
        : [...(type?.keys() ?? [])];
      checkFirstRecord(row, this.#others, names, this.#options);
    }
    this.#checker.check(row);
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
