/** Formats CSV as in RFC 4180, for exports and for the results of benchmarks. */

/** A string is text. `{ written }` is a cell that is already formatted, such as a bigint. */
export type Cell = string | number | { readonly written: string } | undefined;

/** The flag that turns escaping off, and its help. */
export const NO_ESCAPE_FLAG = [
  '--no-escape-formulas',
  'write CSV text exactly, even if a spreadsheet would run it',
] as const;

const NOTE =
  'an apostrophe was put before CSV text that a spreadsheet would run as a formula; ' +
  `for other programs, use ${NO_ESCAPE_FLAG[0]}`;
/**
 * Some spreadsheets first trim a cell and remove its NULs, and some accept full-width signs. A formula after
 * apostrophes also gets an apostrophe, so that a reader can always remove one.
 */
const FORMULA = /^'*(?:[\t\r\n\0]|[\s\0]*[=+\-@\uff1d\uff0b\uff0d\uff20])/;

/** Whether the cell starts like text that CsvWriter has escaped. */
export function isEscaped(cell: unknown): boolean {
  return typeof cell === 'string' && cell[0] === "'" && FORMULA.test(cell);
}

export class CsvWriter {
  readonly #escapesFormulas: boolean;
  /** The note for the user, once any text has been escaped. Read-only outside this class. */
  note: string | undefined;

  constructor(escapesFormulas = true) {
    this.#escapesFormulas = escapesFormulas;
  }

  /** Returns the rows with their line breaks. A number that is not finite becomes an empty cell. */
  format(rows: readonly (readonly Cell[])[]): string {
    // Readers skip an empty line, so a single empty cell is quoted.
    return rows.map((row) => `${row.map(this.#cellText, this).join() || '""'}\r\n`).join('');
  }

  #cellText(cell: Cell = ''): string {
    if (typeof cell === 'number') return Number.isFinite(cell) ? String(cell) : '';
    if (typeof cell !== 'string') return cell.written;
    const text = this.#escapesFormulas && FORMULA.test(cell) ? `'${cell}` : cell;
    if (text !== cell) this.note = NOTE;
    // Some spreadsheets split unquoted text at semicolons and tabs as well as commas.
    return /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
  }
}
