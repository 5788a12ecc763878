/** What the log tells of objects without a view of them: their bytes, and how often they are changed. */
import type { Position, StreamId } from '../log/log-entry.ts';
import type { Procedure } from '../log/procedure.ts';
import { Turns } from '../log/turns.ts';
import type { PastWorld } from '../objects/history/history.ts';
import {
  newestCheckpoint,
  type Sections,
  sectionsOf,
} from '../objects/playback/checkpoints-in-log.ts';
import { type EntryLoader, isTrimmedError } from '../objects/records/entry-loader.ts';
import { isRelocation, RecordKind, streamOf } from '../objects/records/record.ts';

const SAMPLES_MAX = 256;

/** The states in the newest checkpoint. */
export function* lastSections({ client, playback }: PastWorld): Procedure<Sections> {
  for (let before: Position = -1; ; ) {
    const newest = yield* newestCheckpoint(client, playback.loader);
    if (newest === undefined) return new Map();
    try {
      return yield* sectionsOf(client, playback.loader, newest.position);
    } catch (error) {
      // A newer one has replaced it.
      if (!isTrimmedError(error) || newest.position === before) throw error;
      before = newest.position;
    }
  }
}

/**
 * How many changes each stream has in [from, to), those of transactions that have lost included. Estimated
 * from samples if there are many positions.
 */
export function* countChanges(
  { client, playback }: PastWorld,
  from: Position,
  to: Position,
): Procedure<ReadonlyMap<StreamId, number>> {
  const first = Math.max(from, client.memory.sequencer.trimMark());
  const samples = Math.min(SAMPLES_MAX, to - first);
  const counts = new Map<StreamId, number>();
  const turns = new Turns(client.context);
  for (let i = 0; i < samples; i++) {
    // At random within its part: a program may change its objects in step with any stride.
    const position = first + Math.floor(((i + client.context.random()) * (to - first)) / samples);
    for (const stream of changedAt(playback.loader, position)) {
      counts.set(stream, (counts.get(stream) ?? 0) + (to - from) / samples);
    }
    if (turns.isOver()) yield* turns.next();
  }
  return counts;
}

/** A stream for each change. Waits for no writer. */
function changedAt(loader: EntryLoader, position: Position): StreamId[] {
  const streams: StreamId[] = [];
  const has = (stream: StreamId): boolean => {
    streams.push(stream);
    return false;
  };
  try {
    const batch = loader.tryLoad(position);
    for (const record of typeof batch === 'object' ? batch.records : []) {
      // Its parts are not read: the streams of its entry say enough.
      if (record.kind === RecordKind.LARGE) loader.tryLoad(position, { has });
      for (const one of record.kind === RecordKind.COMMIT ? record.updates : [record]) {
        if (one.kind === RecordKind.UPDATE && !isRelocation(one))
          streams.push(streamOf(one.object));
      }
    }
  } catch (error) {
    if (!isTrimmedError(error)) throw error;
  }
  return streams;
}
