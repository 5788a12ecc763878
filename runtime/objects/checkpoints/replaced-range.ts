/** What part of the log a checkpoint replaces. */
import type { PlacedVerdicts } from '../base/checkpoint-table.ts';
import { lowestIn, newestCheckpoint, sectionsOf } from '../playback/checkpoints-in-log.ts';
import type { EntryLoader } from '../records/entry-loader.ts';
import { dependsOn } from '../records/large-record.ts';
import { type LogClient, type Position, type Procedure, Turns } from '../records/log.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';

/** Skips the parts of states, which belong to no stream and depend on nothing. */
const ANY_STREAM = { has: () => true };

/** As replacedBy, for the newest checkpoint; 0 if there is none. */
export function* replacedTo(client: LogClient, loader: EntryLoader): Procedure<Position> {
  for (;;) {
    const replaced = yield* unlessTrimmed(replacedByNewest(client, loader));
    if (replaced !== undefined) return replaced;
    // There is a newer one by now, and the log was trimmed.
  }
}

function* replacedByNewest(client: LogClient, loader: EntryLoader): Procedure<Position> {
  const newest = yield* newestCheckpoint(client, loader);
  return newest === undefined ? 0 : yield* replacedBy(client, loader, newest);
}

/** Nothing below it is needed, unless a commit above the checkpoint depends on it: then 0. ERR_TRIMMED. */
export function* replacedBy(
  client: LogClient,
  loader: EntryLoader,
  { covered, limit, position: end }: PlacedVerdicts,
): Procedure<Position> {
  const turns = new Turns(client.context, Turns.SHORT_STEPS);
  for (let position = covered; position < end; position++) {
    if (turns.isOver()) yield* turns.next();
    const batch = yield* loader.load(position, ANY_STREAM);
    if (typeof batch === 'string') continue;
    // The writer had died, or had not announced its snapshot: the next checkpoint is above it.
    if (batch.records.some((record) => dependsOn(record) < limit)) return 0;
  }
  // What views refer to was moved above the limit before; what could not be moved stays.
  const lowest = lowestIn((yield* sectionsOf(client, loader, end)).values());
  return Math.min(limit, lowest);
}
