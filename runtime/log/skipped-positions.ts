/**
 * A store that comes from a backup or an export skips every position that its source may have issued since
 * (protocol.md#skipped-positions). They are one record in the store's file, and read as junk. A loop over
 * positions must advance with LogAccess.after() or before(), because there are billions of them.
 */
import { MARGIN } from '../../common/position-line.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';
import { PositionReader } from './position-reader.ts';

/** Positions that are this far apart may have skipped positions between them. */
export const SKIPPED_MIN = MARGIN / 2;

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
