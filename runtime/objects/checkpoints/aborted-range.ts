/**
 * Collects the verdicts that a checkpoint stores. Entries just below its mark stay in the log, because
 * transactions in progress may conflict with them. Judging those transactions requires knowing which of the
 * retained records aborted.
 */
import type { CheckpointSummary } from '../base/checkpoint-table.ts';
import type { Playback } from '../playback/playback.ts';
import { lowestOf } from '../records/large-record.ts';
import { type LogClient, type Position, type Procedure, TimeSlice } from '../records/log.ts';
import { RecordKind } from '../records/record.ts';

/**
 * Lists the aborted records in [limit, covered), which a view that starts at `covered` cannot judge itself
 * (see CheckpointSummary for both positions). A large record is stored in several entries, its parts. If one
 * in that range has not aborted and depends on entries below `limit`, the returned `limit` is lowered.
 */
export function* abortedFrom(
  client: LogClient,
  playback: Playback,
  { limit: from, covered, limitBefore }: Omit<CheckpointSummary, 'aborted'>,
): Procedure<CheckpointSummary> {
  const { loader, judge } = playback;
  const aborted: [Position, number][] = [];
  const timeSlice = new TimeSlice(client.context, TimeSlice.SHORT_STEPS);
  let limit = from;
  // Entries below the previous limit need no verdict, and were judged under other limits.
  for (let position = Math.max(from, limitBefore); position < covered; position++) {
    if (timeSlice.isOver()) yield* timeSlice.next();
    const batch = yield* loader.load(position);
    if (typeof batch === 'string') continue;
    const records = yield* judge.reassemble(position, batch.records);
    const abortedIndexes = yield* judge.decide(position, records);
    for (const index of abortedIndexes) aborted.push([position, index]);
    // Threads that judge commits with this checkpoint need the parts of a large record.
    for (const [index, record] of batch.records.entries()) {
      if (record.kind !== RecordKind.LARGE || abortedIndexes.has(index)) continue;
      limit = Math.min(limit, lowestOf(record));
    }
  }
  if (limit === from) return { covered, limit, limitBefore, aborted };
  return yield* abortedFrom(client, playback, { limit, covered, limitBefore });
}
