/** The error for damage in a store's file. */
import { TangoError, type TangoErrorDetails } from '../../common/tango-error.ts';

export const RECOVER_REMEDY =
  'restore a backup, or run `tangolog recover DIR TO` to copy what can be read to a new store';

/** @param name The name of the file. */
export function damagedError(
  name: string,
  offset: number,
  details?: TangoErrorDetails,
): TangoError {
  const text = `the store is damaged: file=${name}, offset=${offset}`;
  return new TangoError('ERR_CORRUPT', `${text}; ${RECOVER_REMEDY}`, details);
}
