/** What a checkpoint says of the entries that it does not replace, which must not be trimmed. */
import type { KnownVerdicts } from '../base/checkpoint-table.ts';
import type { Playback } from '../playback/playback.ts';
import { lowestOf } from '../records/large-record.ts';
import { type LogClient, type Position, type Procedure, Turns } from '../records/log.ts';
import { RecordKind } from '../records/record.ts';

/** What a view that begins at `covered` cannot find out itself about the entries from `from` on. */
export function* abortedFrom(
  client: LogClient,
  playback: Playback,
  { limit: from, covered, limitBefore }: Omit<KnownVerdicts, 'aborted'>,
): Procedure<KnownVerdicts> {
  const { loader, judge } = playback;
  const aborted: [Position, number][] = [];
  const turns = new Turns(client.context, Turns.SHORT_STEPS);
  let limit = from;
  // Below the limit in force no verdict is needed, and other limits applied.
  for (let position = Math.max(from, limitBefore); position < covered; position++) {
    if (turns.isOver()) yield* turns.next();
    const batch = yield* loader.load(position);
    if (typeof batch === 'string') continue;
    const records = yield* judge.whole(position, batch.records);
    const without = yield* judge.decide(position, records);
    for (const index of without) aborted.push([position, index]);
    // Threads that judge by this checkpoint need the parts of the record.
    for (const [index, record] of batch.records.entries()) {
      if (record.kind !== RecordKind.LARGE || without.has(index)) continue;
      limit = Math.min(limit, lowestOf(record));
    }
  }
  if (limit === from) return { covered, limit, limitBefore, aborted };
  return yield* abortedFrom(client, playback, { limit, covered, limitBefore });
}
