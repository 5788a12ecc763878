/**
 * Implements `log.trim()` and `log.trimPrefix()`. On disk or in etcd, they return only once the trim is
 * durable (protocol.md#durable), so that a position that was read as trimmed cannot reappear after a crash.
 */

import { TangoError } from '../../common/tango-error.ts';
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import { trimPosition } from './chain.ts';
import {
  checkCanBecomeDurable,
  persistTrim,
  untilDurable,
  untilTrimsDurable,
} from './durable-results.ts';
import type { LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';
import { PositionReader } from './position-reader.ts';
import { type Procedure, pause, unknownIfFailed } from './procedure.ts';
import { decidePosition } from './read.ts';
import { trimPrefix } from './trims.ts';

/** The number of positions to check before yielding to other work. */
const POSITIONS_PER_SLICE = 4096;

/** Trims one position. Throws ERR_UNSUPPORTED if its entry holds changes of objects. */
export function* trimEntry(client: LogAccess, position: Position): Procedure<void> {
  yield* decidePosition(client, position);
  rejectObjectEntry(client, position);
  if (client.upstream !== undefined)
    return yield* unknownIfFailed(client.upstream.trimOne(position));
  // Make the trim durable FIRST, before any thread can read the position as trimmed.
  yield* unknownIfFailed(persistTrim(client, position));
  yield* unknownIfFailed(trimPosition(client, position));
}

/**
 * Trims the positions below `position`. On disk or in etcd, it throws ERR_UNSUPPORTED if any of them holds
 * changes of objects.
 * @param prepare Runs after that check, and learns whether damaged entries have escaped it.
 */
export function* trimBelow(
  client: LogAccess,
  position: Position,
  prepare?: (isDamaged: boolean) => Procedure<void>,
): Procedure<void> {
  const { sequencer, capabilities } = client.memory;
  if (!capabilities.outlivesProcess) return yield* unknownIfFailed(trimPrefix(client, position));
  checkCanBecomeDurable(client);
  // For a log on disk, this also ensures that every position below the tail is decided.
  yield* untilDurable(client, client.tail());
  let isDamaged = false;
  // Reject a prefix with changes of objects. Running threads have already applied those changes, but the
  // next process to open the log could not rebuild the objects.
  for (
    let at = sequencer.trimMark();
    at < position;
    at = Math.max(client.after(at), sequencer.trimMark())
  ) {
    if (!checkIfReadable(client, at)) isDamaged = true;
    if (at % POSITIONS_PER_SLICE === 0) yield* pause(0);
  }
  if (prepare !== undefined && position > sequencer.trimMark()) yield* prepare(isDamaged);
  yield* unknownIfFailed(trimPrefix(client, position));
  yield* unknownIfFailed(untilTrimsDurable(client));
}

/** Throws if the entry holds changes of objects. Trimming it would make the views of threads diverge. */
function rejectObjectEntry(client: LogAccess, position: Position): void {
  if (new PositionReader(client).read(position, ({ kind }) => kind) !== EntryKind.OBJECTS) return;
  const text = `cannot trim an entry with changes of objects: position=${position}; use tango.forget()`;
  throw new TangoError('ERR_UNSUPPORTED', text, { position });
}

/** Like rejectObjectEntry(), but returns false for a damaged entry in the file: only a trim can remove it. */
function checkIfReadable(client: LogAccess, position: Position): boolean {
  try {
    rejectObjectEntry(client, position);
    return true;
  } catch (error) {
    const isCorrupt = error instanceof TangoError && error.code === 'ERR_CORRUPT';
    if (!isCorrupt || !client.isEvicted(position)) throw error;
    return false;
  }
}
