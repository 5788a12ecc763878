/** Rejects a valid row whose text may not mean what its author intended, unless a flag says what it means. */
import { show } from '../../../common/arguments.ts';
import { isBlank, type Row } from './csv-rows.ts';
import { hasEscapes } from './dump-escapes.ts';
import { LINE_BREAKS } from './input-text.ts';
import { inputError, type Note, type RecordOptions, showFlag } from './record.ts';

export class CellChecker {
  readonly #options: RecordOptions;
  readonly #delimiter: string;
  readonly #note: Note;
  /** Whether the first row, which may be the header, has a space after most of its delimiters. */
  readonly #isSpaced: boolean;

  constructor(firstRow: readonly string[], options: RecordOptions, note: Note) {
    const later = firstRow.slice(1).filter((cell) => cell !== '');
    this.#isSpaced = 2 * later.filter((cell) => cell[0] === ' ').length > later.length;
    this.#options = options;
    this.#delimiter = options.delimiter ?? ',';
    this.#note = note;
  }

  /** Throws ERR_INVALID_ARGUMENT, which names a flag for each meaning. */
  check(row: Row): void {
    const { cells } = row;
    const options = this.#options;
    const hasTabs = this.#delimiter === '\t';
    if (hasTabs && options.quotes === undefined && mayBeSeveralRows(row)) {
      const text = 'quotes join several lines, each of which may be a row';
      const remedy = 'use --quotes if they enclose a cell, or --no-quotes if they are text';
      throw inputError(`${text}; ${remedy}`);
    }
    const mayBeDump = hasTabs || cells.length === 1 || options.null?.includes('\\N');
    for (const cell of cells) {
      if (mayBeDump && hasEscapes(cell, options)) throw this.#escapesError(cell, cells.length);
      if (cell[0] === ' ' || cell.endsWith(' ')) this.#checkSpaces(cell);
    }
  }

  #checkSpaces(cell: string): void {
    if (cell.startsWith(' "')) this.#note('quotes that follow a space are stored as text');
    if (this.#options.trim || this.#options.keepSpaces) return;
    if (this.#isSpaced && cell[0] === ' ') {
      const text = `a space follows the delimiters: cell=${show(cell)}`;
      throw inputError(`${text}; use --trim to remove the spaces, or --keep-spaces to store them`);
    }
    this.#note('some cells start or end with spaces, which only --trim removes from text');
  }

  #escapesError(cell: string, columns: number): Error {
    const isDefault = this.#delimiter === '\t' || columns === 1;
    const flag = `--unescape${isDefault ? '' : ` ${showFlag('--delimiter', this.#delimiter)}`}`;
    const text = `a backslash may be an escape of a database dump: cell=${show(cell)}`;
    return inputError(`${text}; use ${flag} to decode it, or --keep-backslashes to store it`);
  }
}

/** Whether the row has several lines, and each would be a valid row of TSV if quotes were text. */
function mayBeSeveralRows({ cells, text = '' }: Row): boolean {
  if (cells.length === 1 || !/[\r\n]/.test(text)) return false;
  const lines = text.split(LINE_BREAKS).filter((line) => !isBlank(line));
  return lines.every((line) => line.split('\t').length === cells.length);
}
