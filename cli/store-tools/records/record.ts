/** The types, limits and errors that the readers of CSV and JSON share (docs/guides/importing.md). */
import { nearestWord, show } from '../../../common/arguments.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { showBytes } from '../../../common/text/option-values.ts';
import { CHANGE_BYTES_MAX } from '../../../runtime/objects/values/value-limits.ts';

/** The largest record, measured as UTF-8 text. It leaves room for a record that grows when it is encoded. */
export const RECORD_BYTES_MAX = CHANGE_BYTES_MAX / 2;
/** The most rows that are skipped at each end of a table. The import holds them in memory. */
export const SKIPPED_ROWS_MAX = 1000;
/** The most field names that an error message lists. */
const LISTED_FIELDS_MAX = 100;

export const FIELD_TYPES = [
  'string',
  'number',
  'bigint',
  'boolean',
  'date',
  'json',
  'instant',
  'plain-date',
  'plain-time',
  'plain-date-time',
  'zoned-date-time',
  'duration',
] as const;
export type FieldType = (typeof FIELD_TYPES)[number];

export type Fields = Record<string, unknown>;

export interface InputRecord {
  /** The line on which the record starts, counted from 1. */
  readonly line: number;
  readonly fields: Fields;
  /** With `--entries`, the property that holds the record. Only a value that is an object has fields. */
  readonly property?: { readonly name: string; readonly value: unknown };
}

/** Readers yield the records of a whole chunk, because a promise per record costs as much as parsing it. */
export type RecordBatches = AsyncGenerator<readonly InputRecord[], void>;

/** The flags that control how records are read. record-flags.ts describes them. */
export interface RecordOptions {
  readonly key?: string | undefined;
  readonly exported?: boolean | undefined;
  readonly value?: string | undefined;
  readonly omitEmpty?: boolean | undefined;
  /** The names of the path. */
  readonly records?: readonly string[] | undefined;
  readonly entries?: boolean | undefined;
  readonly jsonLines?: boolean | undefined;
  readonly null?: readonly string[] | undefined;
  readonly dateOrder?: 'dmy' | 'mdy' | undefined;
  readonly timeZone?: string | undefined;
  readonly type?: ReadonlyMap<string, FieldType> | undefined;
  readonly encoding?: string | undefined;
  readonly delimiter?: string | undefined;
  readonly headerLine?: number | undefined;
  readonly fields?: readonly string[] | undefined;
  readonly skipFirst?: number | undefined;
  readonly keepFirst?: boolean | undefined;
  readonly skipLast?: number | undefined;
  readonly keepLast?: boolean | undefined;
  readonly unescape?: boolean | undefined;
  readonly keepBackslashes?: boolean | undefined;
  readonly crlf?: boolean | undefined;
  readonly keepReturns?: boolean | undefined;
  readonly quotes?: boolean | undefined;
  readonly trim?: boolean | undefined;
  readonly keepSpaces?: boolean | undefined;
  readonly decimal?: '.' | ',' | undefined;
  readonly bigIntegers?: 'bigint' | 'string' | undefined;
}

/** Reports what the import has done. A doubt is an error instead. A repeated text is shown once. */
export type Note = (text: string) => void;

export function inputError(text: string): TangoError {
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}

export function tooLargeError(remedy: string): TangoError {
  const text = `the record is larger than the limit of ${showBytes(RECORD_BYTES_MAX)}`;
  return new TangoError('ERR_ENTRY_TOO_LARGE', `${text}; ${remedy}`);
}

/**
 * Prefixes the message of a TangoError with a place in the input. Other errors are returned unchanged.
 * @param record The number of the record, if its line has several records.
 */
export function atLine(line: number, error: unknown, record?: number): unknown {
  if (!isTangoError(error)) return error;
  const place = record === undefined ? `line ${line}` : `line ${line}, record ${record}`;
  return new TangoError(error.code, `${place}: ${error.message}`, { cause: error });
}

/** Compares the name, because the package's bundle has its own class. */
function isTangoError(error: unknown): error is TangoError {
  return error instanceof Error && error.name === 'TangoError';
}

/** Whether the first value that is not empty starts with a word such as `Total`, or is `Sum`. */
export function isTotals(values: readonly unknown[]): boolean {
  const first = values.find(
    (value) => value !== null && (typeof value !== 'string' || value.trim() !== ''),
  );
  return typeof first === 'string' && /^\s*(?:(?:grand |sub-?)?totals?\b|sum[:\s]*$)/i.test(first);
}

/** Extends the message of a TangoError if its row seems to hold totals. */
export function withTotalsRemedy(error: unknown, values: readonly unknown[]): unknown {
  if (!isTangoError(error) || !isTotals(values)) return error;
  return new TangoError(error.code, `${error.message}; if this is a row of totals, remove it`);
}

/** Returns a flag with its value, quoted for a POSIX shell if necessary. */
export function showFlag(flag: string, value: string): string {
  return /^[\w.,/:@+-]+$/.test(value)
    ? `${flag} ${value}`
    : `${flag} '${value.replaceAll("'", "'\\''")}'`;
}

/** Lists the fields that exist, and suggests the field that is most similar to `wanted`. */
export function listFields(wanted: string | undefined, names: readonly string[]): string {
  if (names.length === 0) return 'there are no fields';
  const listed = names.slice(0, LISTED_FIELDS_MAX);
  const more = names.length > listed.length ? ` and ${names.length - listed.length} more` : '';
  const near =
    wanted &&
    (names.find((name) => folded(name) === folded(wanted)) ?? nearestWord(wanted, listed));
  const hint = near === undefined ? '' : `; did you mean ${show(near)}?`;
  return `the fields are ${listed.map(show).join(', ')}${more}${hint}`;
}

/** Removes the differences of letter case, white space and Unicode normalization from a name. */
export function folded(name: string): string {
  return name.normalize().toLowerCase().replace(/\s/g, '');
}
