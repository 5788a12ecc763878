/**
 * Counts trimmed positions. A copy of the log compares counts to find out whether a trim has overtaken it.
 */
import { TangoError } from '../../common/tango-error.ts';
import type { LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';
import { Look } from './look.ts';
import { type Procedure, pause } from './procedure.ts';

const POSITIONS_PER_TURN = 4096;

/**
 * How many positions in [from, to) are trimmed. Applications mostly trim their oldest entries, so the scan
 * runs backwards: that part of the count is then the most recent.
 */
export function* countTrimmed(client: LogAccess, from: Position, to: Position): Procedure<number> {
  const look = new Look(client);
  let count = 0;
  for (let position = to - 1; position >= from; position--) {
    if (isTrimmed(look, position)) count++;
    if ((to - position) % POSITIONS_PER_TURN === 0) yield* pause(0);
  }
  return count;
}

function isTrimmed(look: Look, position: Position): boolean {
  try {
    return look.at(position) === 'trimmed';
  } catch (error) {
    // Every replica is lost.
    if (error instanceof TangoError && error.code === 'ERR_CORRUPT') return false;
    throw error;
  }
}
