/** The errors recorded when apply() or restore() throws. Reads of the failed view then throw that error. */
import { TangoError } from '../../../common/tango-error.ts';
import { UnknownFormatError } from '../../../common/unknown-format.ts';
import type { Position } from '../records/log.ts';
import { OldVersionError } from './object-version.ts';

/** Returns true if a view with this failure also rejects changes: it is dropped, outdated or replaced. */
export function rejectsChanges({ code }: TangoError): boolean {
  return code === 'ERR_DROPPED' || code === 'ERR_OLD_VERSION' || code === 'ERR_CLOSED';
}

export function applyFailedError(object: string, position: Position, cause: unknown): TangoError {
  const details = { object, position, cause };
  if (cause instanceof UnknownFormatError) {
    const text = `${cause.message}, object=${object}, position=${position}`;
    return new UnknownFormatError(text, details);
  }
  const text = `apply() of ${object} failed: position=${position}; see the error's cause`;
  return new TangoError('ERR_CORRUPT', text, details);
}

export function restoreFailedError(object: string, cause: unknown): TangoError {
  if (cause instanceof OldVersionError) return cause;
  if (cause instanceof UnknownFormatError) {
    return new UnknownFormatError(`${cause.message}, object=${object}`, { object, cause });
  }
  return new TangoError('ERR_CORRUPT', `restore() of ${object} failed; see the error's cause`, {
    object,
    cause,
  });
}

export function rollbackFailedError(object: string, cause: unknown): TangoError {
  const text = `the changes of a transaction cannot be rolled back: object=${object}; see the error's cause`;
  return new TangoError('ERR_CORRUPT', text, { object, cause });
}
