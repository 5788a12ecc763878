/** Recognizes a table that may have no header, whose first record would otherwise be lost. */
import type { SampleRow } from './csv-rows.ts';
import { NULL_LIKE } from './field-types.ts';
import { atLine, inputError } from './record.ts';

/** The most columns for which a message has a complete `--fields`. */
const EXAMPLE_NAMES_MAX = 20;
/** The kinds of cells that are not words. */
const KINDS = Object.entries({
  integer: /^[+-]?\d+$/,
  fraction: /^[+-]?(?:\d[\d,]*)?[.,]\d+(?:e[+-]?\d+)?$/i,
  date: /^\d+[-/. ](?:\d\d?|[a-z]{3})[-/. ]\d+(?:$|[T ]\d)/i,
  identifier: /^(?:[\w.+-]+@[\w-]+\.[\w.-]+|https?:\/\/\S+|[\da-f-]{32,})$/i,
  boolean: /^(?:true|false)$/i,
  other: /^[^\p{L}\d]*\d\P{L}*$/u,
});
const NUMBERS = ['integer', 'fraction', 'other'];

export function noHeaderRemedy(cells: readonly string[]): string {
  const names = cells.slice(0, EXAMPLE_NAMES_MAX).map((_, column) => `column${column + 1}`);
  const more = cells.length > names.length ? ',…' : '';
  return `if the file has no header, name the columns with --fields ${names.join()}${more}`;
}

/** Throws ERR_INVALID_ARGUMENT if `first` may be a record like the rows below it. */
export function checkIsHeader(first: SampleRow, below: readonly SampleRow[]): void {
  const cells = first.cells.map((cell) => cell.trim());
  // A repeated header has its own error.
  const isCopy = (row: SampleRow) => cells.length > 1 && row.cells.join() === first.cells.join();
  const rows = below.filter((row) => !isCopy(row));
  const roles = cells.map((cell, column) =>
    roleOf(cell, rows.map((row) => row.cells[column]?.trim() ?? '').filter(hasValue)),
  );
  const isValue = (role: string): boolean => role !== 'name' && role !== 'unknown';
  const kinds = new Set(roles.filter((role) => isValue(role) && role !== 'word'));
  // A header such as `id,2025,2026` starts with a name, and its other cells are of one kind.
  const mayBeRecord = roles.includes('name')
    ? kinds.size > 1 || kinds.has(roles[0])
    : roles.some(isValue);
  if (!mayBeRecord) return;
  const line = first.start + 1;
  const remedy = `${noHeaderRemedy(cells)}; if this line is the header, use --header-line ${line}`;
  throw atLine(line, inputError(`this line looks like a record, not like a header; ${remedy}`));
}

/** Returns the kind of `cell` if it resembles a value of its column, or else `name` or `unknown`. */
function roleOf(cell: string, column: readonly string[]): string {
  // A word such as `NULL` can occur in any column.
  if (!hasValue(cell)) return cell === '' ? 'unknown' : 'word';
  const [kind, others] = [kindOf(cell), column.map(kindOf)];
  if (kind !== 'word') {
    const isAlike = (other: string): boolean =>
      other === kind || (NUMBERS.includes(kind) && NUMBERS.includes(other));
    return others.length === 0 || others.some(isAlike) ? kind : 'unknown';
  }
  if (others.length > 0 && !others.includes('word')) return 'name';
  // The word occurs again, perhaps with other digits, as in `A001` and `A002`.
  const patternOf = (text: string): string => text.replace(/\d+/g, '0');
  return column.map(patternOf).includes(patternOf(cell)) ? kind : 'unknown';
}

function hasValue(cell: string): boolean {
  return cell !== '' && !NULL_LIKE.test(cell);
}

function kindOf(cell: string): string {
  return KINDS.find(([, pattern]) => pattern.test(cell))?.[0] ?? 'word';
}
