/** Reads statistics about objects from the log, without opening them: their rates of change. */
import type { Position, StreamId } from '../log/log-entry.ts';
import type { Procedure } from '../log/procedure.ts';
import { TimeSlice } from '../log/time-slices.ts';
import type { HistoryContext } from '../objects/history/history.ts';
import { type EntryLoader, isTrimmedError } from '../objects/records/entry-loader.ts';
import { isRelocation, RecordKind, streamOf } from '../objects/records/record.ts';

/** The most positions that countChanges() reads. */
const SAMPLES_MAX = 256;

/**
 * Counts the changes of each stream in [from, to), including changes in aborted transactions. If there
 * are many positions, or some have been trimmed, the counts are estimated from samples.
 */
export function* countChanges(
  { client, playback }: HistoryContext,
  from: Position,
  to: Position,
): Procedure<ReadonlyMap<StreamId, number>> {
  const first = Math.max(from, client.memory.sequencer.trimMark());
  const samples = Math.min(SAMPLES_MAX, to - first);
  const counts = new Map<StreamId, number>();
  const slice = new TimeSlice(client.context);
  for (let i = 0; i < samples; i++) {
    // Sample at random within each interval: a fixed stride could coincide with a pattern in the workload.
    const position = first + Math.floor(((i + client.context.random()) * (to - first)) / samples);
    for (const stream of changedAt(playback.loader, position)) {
      counts.set(stream, (counts.get(stream) ?? 0) + (to - from) / samples);
    }
    if (slice.isOver()) yield* slice.next();
  }
  return counts;
}

/** Returns the stream of each change in the entry at `position`. Does not wait for an unfinished entry. */
function changedAt(loader: EntryLoader, position: Position): StreamId[] {
  const streams: StreamId[] = [];
  // A set of streams that matches nothing, and records each stream that the loader asks it about.
  const has = (stream: StreamId): boolean => {
    streams.push(stream);
    return false;
  };
  try {
    const batch = loader.tryLoad(position);
    for (const record of typeof batch === 'object' ? batch.records : []) {
      // For a large change, use the streams of its entry instead of reading its parts.
      if (record.kind === RecordKind.LARGE) loader.tryLoad(position, { has });
      for (const update of record.kind === RecordKind.COMMIT ? record.updates : [record]) {
        if (update.kind === RecordKind.UPDATE && !isRelocation(update))
          streams.push(streamOf(update.object));
      }
    }
  } catch (error) {
    if (!isTrimmedError(error)) throw error;
  }
  return streams;
}
