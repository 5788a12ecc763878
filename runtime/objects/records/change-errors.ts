/** The errors of failed changes, and what each error implies about whether the change is in the log. */

import { TangoError } from '../../../common/tango-error.ts';
import { UnknownFormatError } from '../../../common/unknown-format.ts';
import type { Position } from './log.ts';

const READ_FIRST = 'read the object before you repeat the change';

/** Returns true if the log had no space for an entry, a change or a checkpoint. */
export function isLogFull(error: unknown): error is TangoError {
  return error instanceof TangoError && error.code === 'ERR_LOG_FULL';
}

/** Returns true if the log had no space and the change was definitely not appended. */
export function isFull(error: unknown): boolean {
  return isLogFull(error) && error.position === undefined;
}

const dataLimitErrors = new WeakSet<TangoError>();

/** The error for a change that would make the objects' data exceed its share of the log's limit. */
export function dataLimitError(text: string): TangoError {
  const error = new TangoError('ERR_LOG_FULL', text);
  dataLimitErrors.add(error);
  return error;
}

/**
 * Returns true for a dataLimitError(). That condition lasts until data is deleted, whereas a full disk or a
 * log that cannot be trimmed may accept the same change later.
 */
export function isDataLimit(error: unknown): boolean {
  return error instanceof TangoError && dataLimitErrors.has(error);
}

/** Returns true if an actor has exited. The log is then closed, which OpenState reports. */
export function isExit(error: unknown): boolean {
  return error instanceof TangoError && error.code === 'ERR_ACTOR_EXITED';
}

/** Returns true if the error makes a view unusable. */
export function isCorrupt(error: unknown): boolean {
  if (error instanceof UnknownFormatError) return true;
  return error instanceof TangoError && error.code === 'ERR_CORRUPT';
}

/** The error for a failed append that is known to have left no change in the log. */
export function notAppendedError(cause: unknown): TangoError {
  if (isStoreError(cause) && cause.position === undefined) return cause;
  const text = 'the log did not respond in time, and the change was not appended; try it again';
  return new TangoError('ERR_TIMEOUT', text, { cause });
}

/** The error for a change that was appended, but whose result could not be determined in time. */
export function outcomeUnknownError(position: Position, cause: unknown): TangoError {
  const text = `the change is in the log, but its outcome is not known: position=${position}`;
  const details = { position, cause, outcome: 'unknown' } as const;
  if (!isStoreError(cause)) return new TangoError('ERR_TIMEOUT', `${text}; ${READ_FIRST}`, details);
  return new TangoError(cause.code, `${text}; ${cause.message}`, details);
}

/** The error for a change that was appended, but trimmed before this thread played it. */
export function outcomeTrimmedError(position: Position): TangoError {
  const text = `the change is in the log, but its outcome has been trimmed: position=${position}`;
  return new TangoError('ERR_TRIMMED', `${text}; ${READ_FIRST}`, { position, outcome: 'unknown' });
}

/** Returns true for a failed disk or a damaged store. Unlike a timeout, it does not go away on a retry. */
function isStoreError(error: unknown): error is TangoError {
  return error instanceof TangoError && ['ERR_DISK_FAILED', 'ERR_CORRUPT'].includes(error.code);
}
