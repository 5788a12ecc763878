/**
 * Trims that an application has asked for. They end once the disk has them (protocol.md#durable): what was
 * read as trimmed is not there again after a crash.
 */

import { TangoError } from '../../common/tango-error.ts';
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import { trimPosition, trimPrefix } from './chain.ts';
import { keepTrim, untilKept, untilTrimsKept } from './durable-results.ts';
import type { LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';
import { Look } from './look.ts';
import { type Procedure, pause } from './procedure.ts';
import { decidePosition } from './read.ts';

const LOOKED_AT_ONCE = 4096;

export function* trimEntry(client: LogAccess, position: Position): Procedure<void> {
  yield* decidePosition(client, position);
  refuseObjects(client, position);
  if (client.gateway !== undefined) return yield* client.gateway.trimOne(position);
  // FIRST: no thread has seen it trimmed yet.
  yield* keepTrim(client, position);
  yield* trimPosition(client, position);
}

export function* trimBelow(client: LogAccess, position: Position): Procedure<void> {
  const { sequencer, capabilities } = client.memory;
  if (!capabilities.outlivesProcess) return yield* trimPrefix(client, position);
  // Everything below the tail is decided then.
  yield* untilKept(client, client.tail());
  // Threads that have played the objects would go on without their entries; the next process could not.
  for (let at = sequencer.trimMark(); at < position; at++) {
    refuseReadableObjects(client, at);
    if (at % LOOKED_AT_ONCE === 0) yield* pause(0);
  }
  yield* trimPrefix(client, position);
  yield* untilTrimsKept(client);
}

/** Objects would differ between threads if one of their entries were missing. */
function refuseObjects(client: LogAccess, position: Position): void {
  if (new Look(client).read(position, ({ kind }) => kind) !== EntryKind.OBJECTS) return;
  const text = `an entry of objects is trimmed by tango.forget(): position=${position}`;
  throw new TangoError('ERR_UNSUPPORTED', text, { position });
}

/** Ignores damaged history in the store's file, since trimming is the only way to remove the damage. */
function refuseReadableObjects(client: LogAccess, position: Position): void {
  try {
    refuseObjects(client, position);
  } catch (error) {
    const isCorrupt = error instanceof TangoError && error.code === 'ERR_CORRUPT';
    if (!isCorrupt || !client.isEvicted(position)) throw error;
  }
}
