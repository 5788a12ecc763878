/** How changes fail, and what that says about whether they are in the log. */

import { TangoError } from '../../../common/tango-error.ts';
import { UnknownFormatError } from '../../../common/unknown-format.ts';
import type { Position } from './log.ts';

/** Whether the log had no room, be it for an entry, a change or a checkpoint. */
export function isLogFull(error: unknown): error is TangoError {
  return error instanceof TangoError && error.code === 'ERR_LOG_FULL';
}

/** As isLogFull, and the change is certainly not in the log. */
export function isFull(error: unknown): boolean {
  return isLogFull(error) && error.position === undefined;
}

/** The log is closed; the gate reports that. */
export function isExit(error: unknown): boolean {
  return error instanceof TangoError && error.code === 'ERR_ACTOR_EXITED';
}

/** The view can no longer be trusted. */
export function isCorrupt(error: unknown): boolean {
  if (error instanceof UnknownFormatError) return true;
  return error instanceof TangoError && error.code === 'ERR_CORRUPT';
}

/** The position has been decided and holds something else: the change is certainly not in the log. */
export function lost(cause: unknown): TangoError {
  const text = 'the log took too long, and the change is not in it';
  return new TangoError('ERR_TIMEOUT', text, { cause });
}

export function outcomeUnknown(position: Position, cause: unknown): TangoError {
  const text = `the change is in the log, but its outcome is not known: position=${position}`;
  return new TangoError('ERR_TIMEOUT', text, { position, cause });
}

export function passed(position: Position): TangoError {
  const text = `the change is in the log, but its outcome has been trimmed: position=${position}`;
  return new TangoError('ERR_TRIMMED', text, { position });
}
