/** Splits CSV or TSV text into rows with Papa Parse, and adds line numbers and a limit on a row's size. */
import Papa from 'papaparse';
import { countLineBreaks, LINE_BREAKS } from './input-text.ts';
import { atLine, inputError, RECORD_BYTES_MAX, tooLargeError } from './record.ts';

export interface Dialect {
  readonly delimiter: string;
  /** False if a quote is an ordinary character. */
  readonly quotes: boolean;
}

export interface Row {
  /** The line on which the row starts. */
  readonly line: number;
  readonly cells: readonly string[];
  /** The row as written. It is set at least for `""`, whose cells are those of an empty line. */
  readonly text?: string;
}

export interface Header {
  readonly dialect: Dialect;
  /** The number of lines above the header. */
  readonly skipped: number;
}

export interface SampleRow {
  /** The indexes of the row's first line, and of the line after its last. */
  readonly start: number;
  readonly end: number;
  readonly cells: readonly string[];
  readonly hasInvalidQuotes?: boolean;
}

interface ParsedRow {
  readonly cells: string[];
  /** The row's text in the input, without the line break at its end. */
  readonly text: string;
  readonly error: Papa.ParseError | undefined;
}

/** Text of this length cannot exceed the limit of a record, because a character has at most three bytes. */
const SHORT_LENGTH_MAX = RECORD_BYTES_MAX / 3;
const QUOTE_REMEDY =
  'write a quote inside a quoted cell as "", or use --no-quotes if no cell is quoted';

/** Yields the rows of each chunk. Throws for a row that has invalid quotes or is too large. */
export async function* csvRows(
  chunks: AsyncIterable<string>,
  dialect: Dialect,
  firstLine: number,
): AsyncGenerator<Row[], void> {
  let line = firstLine;
  const checkSize = (text: string): void => {
    if (Buffer.byteLength(text) > RECORD_BYTES_MAX)
      throw atLine(line, tooLargeError('check for a quote that is not closed'));
  };
  const numbered = ({ cells, text, error }: ParsedRow): Row => {
    if (error !== undefined) throw atLine(line, quoteError(error));
    checkSize(text);
    const row = { line, cells, text };
    line += 1 + countLineBreaks(text);
    return row;
  };
  let pending = '';
  let parseAtLength = 0;
  for await (const chunk of chunks) {
    pending += chunk;
    if (pending.length <= parseAtLength) continue;
    const end = pending.lastIndexOf('\n') + 1;
    const lines =
      pending.length <= SHORT_LENGTH_MAX && tryParseLines(pending.slice(0, end), dialect);
    if (lines) {
      [pending, parseAtLength] = [pending.slice(end), 0];
      yield lines.map((cells) => ({ line: line++, cells }));
      continue;
    }
    const rows = parseRows(pending, dialect);
    // The last row may continue in the next chunk. Doubling keeps the time linear in the length of that row.
    pending = rows.pop()?.text ?? '';
    parseAtLength = Math.min(2 * pending.length, RECORD_BYTES_MAX);
    yield rows.map(numbered);
    checkSize(pending);
  }
  yield parseRows(`${pending}\n`, dialect).map(numbered);
}

/** Returns the cells of the first row, or undefined if its quotes are invalid. */
export function firstRow(text: string, dialect: Dialect): string[] | undefined {
  const [{ cells, error }] = parseRows(text, dialect, 1);
  return error === undefined ? cells : undefined;
}

/** Returns the rows that are not blank. The lines may have a title with stray quotes, and end in a cell. */
export function sampleRows(lines: readonly string[], dialect: Dialect): SampleRow[] {
  const rows: SampleRow[] = [];
  for (let start = 0; start < lines.length; start = rows[rows.length - 1].end) {
    const [{ cells, text, error }] = parseRows(`${lines.slice(start).join('\n')}\n`, dialect, 1);
    if (error === undefined) rows.push({ start, end: start + 1 + countLineBreaks(text), cells });
    else if (error.code === 'MissingQuotes' && start > 0) break;
    else
      rows.push({
        start,
        end: start + 1,
        cells: lines[start].split(dialect.delimiter),
        hasInvalidQuotes: true,
      });
  }
  return rows.filter(({ cells }) => widthOf(cells) > 0);
}

export function isBlank(cell: string): boolean {
  return cell.trim() === '';
}

/** Returns the number of cells up to the last cell that is not empty. */
export function widthOf(cells: readonly string[]): number {
  return cells.findLastIndex((cell) => !isBlank(cell)) + 1;
}

/**
 * Returns the cells of complete lines if each line is a valid row. It is faster than parseRows(), which needs
 * a callback to learn where each row ends.
 */
function tryParseLines(input: string, { delimiter, quotes }: Dialect): string[][] | undefined {
  const normal = input.replace(/\r\n?/g, '\n');
  const config = { delimiter, newline: '\n', fastMode: !quotes } as const;
  const { data, errors } = Papa.parse<string[]>(`\ufeff${normal}`, config);
  const areLines = errors.length === 0 && data.length === countLineBreaks(normal) + 1;
  return areLines && !/^""$/m.test(normal) ? data.slice(0, -1) : undefined;
}

/**
 * Papa Parse accepts only one kind of line break per input. It therefore gets line feeds, and the original
 * line breaks are restored inside the cells. Text that ends with a line break has an empty last row.
 */
function parseRows(input: string, { delimiter, quotes }: Dialect, rowsMax = Infinity): ParsedRow[] {
  const lineBreaks = input.match(LINE_BREAKS) ?? [];
  const normal = input.replace(/\r\n?/g, '\n');
  const rows: ParsedRow[] = [];
  let [start, nextBreak] = [0, 0];
  const restore = (text: string): string => text.replace(/\n/g, () => lineBreaks[nextBreak++]);
  const step = ({ data, errors, meta }: Papa.ParseStepResult<string[]>, parser: Papa.Parser) => {
    const whole = normal.slice(start, meta.cursor);
    const isEnded = whole.endsWith('\n') && errors.at(-1)?.code !== 'MissingQuotes';
    let [text, cells] = [isEnded ? whole.slice(0, -1) : whole, data];
    if (text.includes('\n')) {
      const firstBreak = nextBreak;
      cells = data.map(restore);
      nextBreak = firstBreak;
      text = restore(text);
    }
    nextBreak++;
    start = meta.cursor;
    if (rows.push({ cells, text, error: errors[0] }) === rowsMax) parser.abort();
  };
  // Papa Parse removes one U+FEFF from the start, which must not be a character of the first cell.
  Papa.parse(`\ufeff${normal}`, { delimiter, newline: '\n', fastMode: !quotes, step });
  return rows.length > 0 ? rows : [{ cells: [''], text: '', error: undefined }];
}

function quoteError({ code }: Papa.ParseError): Error {
  const other = code === 'MissingQuotes' ? '' : ', or text follows its closing quote';
  return inputError(`a quoted cell is not closed${other}; ${QUOTE_REMEDY}`);
}
