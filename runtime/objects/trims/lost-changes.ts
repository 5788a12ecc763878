/**
 * Keeps `log.trimPrefix()` from removing what objects need without a trace (protocol.md#trim). The
 * trace is an empty entry for an object that the directory never creates. It has no effect on any view.
 */
import { NO_SEQUENCER } from '../../../actors/projection.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { CHECKPOINTS_ID, DIRECTORY_ID, LOST_OBJECT_ID } from '../base/checkpoint-index.ts';
import { RecordAppender } from '../checkpoints/record-appender.ts';
import { newestCheckpoint } from '../playback/checkpoints-in-log.ts';
import { isDirectoryTrimmedInMemory, positionsOf } from '../playback/trimmed-prefix.ts';
import { damagedPosition, EntryLoader } from '../records/entry-loader.ts';
import { lowestRequiredPosition } from '../records/large-record.ts';
import { type LogClient, type Position, type Procedure, TimeSlice } from '../records/log.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';

/** Call it BEFORE a backup or a migration reads the tail. The copy would otherwise appear to be complete. */
export function* recordLossInMemory(client: LogClient): Procedure<void> {
  if (!isDirectoryTrimmedInMemory(client) || client.map.sequencer === NO_SEQUENCER) return;
  if ((yield* newestCheckpoint(client, new EntryLoader(client))) === undefined)
    yield* recordLoss(client);
}

/**
 * Call it BEFORE trimming a prefix that has no readable changes of objects, on disk or in etcd. Throws
 * ERR_UNSUPPORTED if the prefix ends within the newest checkpoint, because the log could not be opened again.
 * @param isDamaged Whether the prefix has unreadable entries.
 */
export function* prepareTrim(
  client: LogClient,
  end: Position,
  isDamaged: boolean,
): Procedure<void> {
  try {
    if (isDamaged && (yield* hasObjectsBelow(client, end))) return yield* recordLoss(client);
    if (!(yield* unlessTrimmed(cutsCheckpoint(client, end)))) return;
    const text = `cannot trim entries within the newest checkpoint: position=${end - 1}`;
    const remedy = 'use tango.checkpoint() and tango.forget()';
    throw new TangoError('ERR_UNSUPPORTED', `${text}; ${remedy}`, { position: end - 1 });
  } catch (error) {
    const damaged = damagedPosition(error);
    if (damaged === undefined) throw error;
    if (damaged < end) yield* recordLoss(client);
  }
}

/** Returns true if playback from the newest checkpoint reads a position below `end`. Throws ERR_TRIMMED. */
function* cutsCheckpoint(client: LogClient, end: Position): Procedure<boolean> {
  const loader = new EntryLoader(client);
  const newest = yield* newestCheckpoint(client, loader);
  if (newest === undefined || end <= newest.limit) return false;
  if (end > newest.covered) return true;
  const timeSlice = new TimeSlice(client.context, TimeSlice.SHORT_STEPS);
  for (
    let position = client.tail() - 1;
    position >= newest.covered;
    position = client.before(position)
  ) {
    if (timeSlice.isOver()) yield* timeSlice.next();
    const batch = yield* loader.load(position);
    if (typeof batch === 'string') continue;
    if (batch.records.some((record) => lowestRequiredPosition(record) < end)) return true;
  }
  return false;
}

function* hasObjectsBelow(client: LogClient, end: Position): Procedure<boolean> {
  for (const stream of [DIRECTORY_ID, CHECKPOINTS_ID]) {
    const from = client.memory.sequencer.trimMark();
    const positions = yield* unlessTrimmed(positionsOf(client, stream, from));
    if (positions?.some((position) => position < end)) return true;
  }
  return false;
}

function* recordLoss(client: LogClient): Procedure<void> {
  yield* new RecordAppender(client).append([], [LOST_OBJECT_ID]);
}
