/**
 * Checks for stored data that this version cannot interpret. Such data always causes an error; it is never
 * skipped or guessed at (docs/reference/format.md).
 */
import { TangoError, type TangoErrorDetails } from './tango-error.ts';

/** An ERR_UNSUPPORTED error that retains its code when an object's apply() or restore() throws it. */
export class UnknownFormatError extends TangoError {
  constructor(message: string, details?: TangoErrorDetails) {
    super('ERR_UNSUPPORTED', message, details);
  }
}

/**
 * Creates the error for unknown stored data.
 *
 * @param what The kind of data, such as "operation".
 * @param which Identifies the data as a list of `name=value` pairs.
 */
export function unknownFormat(
  what: string,
  which: string,
  details?: TangoErrorDetails,
): UnknownFormatError {
  const text = `unknown ${what}, probably written by a later version of tangolog`;
  return new UnknownFormatError(`${text}: ${which}`, details);
}

/**
 * Throws ERR_UNSUPPORTED unless `value` is an object whose fields are all among `known`. Here and in the
 * checks below, `what` is the kind of data and `type` names its type; both appear only in the message.
 */
export function checkStoredFields(
  what: string,
  type: string,
  value: unknown,
  known: readonly string[],
): void {
  if (typeof value !== 'object' || value === null) {
    throw unknownFormat(what, `type=${type}, found=${typeof value}`);
  }
  for (const field in value) {
    if (!known.includes(field)) throw unknownFormat(what, `type=${type}, field=${field}`);
  }
}

/** Throws ERR_UNSUPPORTED unless `value` is an array of at most `lengthMax` elements. */
export function checkStoredArray(
  what: string,
  type: string,
  value: unknown,
  lengthMax = Number.POSITIVE_INFINITY,
): asserts value is readonly unknown[] {
  if (!Array.isArray(value)) throw unknownFormat(what, `type=${type}, found=${typeof value}`);
  if (value.length > lengthMax) throw unknownFormat(what, `type=${type}, length=${value.length}`);
}

/** Throws ERR_UNSUPPORTED unless `value` is a number. */
export function checkStoredNumber(
  what: string,
  type: string,
  value: unknown,
): asserts value is number {
  if (typeof value !== 'number') throw unknownFormat(what, `type=${type}, found=${typeof value}`);
}
