/** Counts trimmed positions. A backup or a migration compares counts to detect a concurrent trim. */
import { TangoError } from '../../common/tango-error.ts';
import type { LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';
import { PositionReader } from './position-reader.ts';
import { type Procedure, pause } from './procedure.ts';

/** The number of positions to check before yielding to other work. */
const POSITIONS_PER_SLICE = 4096;

/**
 * Counts the trimmed positions in [from, to). Applications mostly trim their oldest entries, so the scan
 * runs backwards and reads those positions last, when their state is most up to date.
 */
export function* countTrimmed(client: LogAccess, from: Position, to: Position): Procedure<number> {
  const reader = new PositionReader(client);
  let count = 0;
  for (let position = to - 1; position >= from; position--) {
    if (isTrimmed(reader, position)) count++;
    if ((to - position) % POSITIONS_PER_SLICE === 0) yield* pause(0);
  }
  return count;
}

function isTrimmed(reader: PositionReader, position: Position): boolean {
  try {
    return reader.at(position) === 'trimmed';
  } catch (error) {
    // A lost position does not count as trimmed.
    if (error instanceof TangoError && error.code === 'ERR_CORRUPT') return false;
    throw error;
  }
}
