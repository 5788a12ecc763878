/**
 * A store that comes from a backup or an export skips every position that its source may have issued since
 * (protocol.md#skipped-positions). It assumes that the source has stayed below a line:
 *
 *   position = POSITIONS_PER_MS × (time − origin)
 *
 * The skipped positions are one record in the store's file, and read as junk. A loop over positions must
 * advance with LogAccess.after() or before(), because there are billions of them.
 */
import { clockMs } from '../../common/dates.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';
import { PositionReader } from './position-reader.ts';

/** docs/operations/backups.md states this rate, and the margin for bursts and for wrong clocks. */
const POSITIONS_PER_MS = 4000;
export const MARGIN = 1e10;
/** Positions that are this far apart may have skipped positions between them. */
export const SKIPPED_MIN = MARGIN / 2;
/** No store is older. It is also the origin of an export that states none. */
export const EPOCH_MS = Date.UTC(2026, 0);
/** Leaves 2^51 positions to a store whose clock is far in the future. */
const LINE_MAX = 2 ** 52 + 2 ** 51;

/** Returns the origin of the line that passes through `position` at the time `atMs`. It is at least 1. */
export function originOf(position: Position, atMs = clockMs()): number {
  return Math.max(1, Math.floor(Math.max(atMs, EPOCH_MS) - position / POSITIONS_PER_MS));
}

/** Returns the position that the line has reached by now. */
export function lineAt(originMs: number): Position {
  return Math.max(0, Math.min(LINE_MAX, POSITIONS_PER_MS * Math.ceil(clockMs() - originMs)));
}

/**
 * Throws ERR_TRIMMED if this log's source may have issued `position`. The first skipped position was the tail
 * of the backup, so it is valid unless the caller `hasReadIt`.
 */
export function checkNotSkipped(client: LogAccess, position: Position, hasReadIt = false): void {
  if (!client.memory.capabilities.outlivesProcess && client.memory.file === undefined) return;
  const trimMark = client.memory.sequencer.trimMark();
  const skipped = skippedAround(client, Math.max(position, trimMark));
  // A trim removes the record of skipped positions, so the distance is all that remains of them.
  const isSkipped =
    position < trimMark
      ? skipped !== undefined || trimMark - position >= SKIPPED_MIN
      : skipped !== undefined && (position > skipped.first || hasReadIt);
  if (!isSkipped || (position === 0 && !hasReadIt)) return;
  const text = `the position is trimmed, or is from before this store was restored: position=${position}`;
  throw new TangoError('ERR_TRIMMED', `${text}; read the current state instead`, { position });
}

function skippedAround(client: LogAccess, position: Position) {
  if (!client.isEvicted(position)) return undefined;
  try {
    new PositionReader(client).at(position);
  } catch (error) {
    // A reader that needs the position reports the damage.
    if ((error as TangoError).code !== 'ERR_CORRUPT') throw error;
  }
  return client.memory.file?.skippedAround(position);
}
