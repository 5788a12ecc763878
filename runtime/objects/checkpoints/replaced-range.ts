/** What part of the log the newest checkpoint replaces. */
import { lowestIn, newestCheckpoint, sectionsOf } from '../playback/checkpoints-in-log.ts';
import type { EntryLoader } from '../records/entry-loader.ts';
import { dependsOn } from '../records/large-record.ts';
import { type LogClient, type Position, type Procedure, Turns } from '../records/log.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';

/** Nothing below it is needed, unless a commit above the checkpoint depends on it: then 0. */
export function* replacedTo(client: LogClient, loader: EntryLoader): Procedure<Position> {
  for (;;) {
    const replaced = yield* unlessTrimmed(replacedByNewest(client, loader));
    if (replaced !== undefined) return replaced;
    // There is a newer one by now, and the log was trimmed.
  }
}

function* replacedByNewest(client: LogClient, loader: EntryLoader): Procedure<Position> {
  const newest = yield* newestCheckpoint(client, loader);
  if (newest === undefined) return 0;
  const { covered, limit, position: end } = newest;
  const turns = new Turns(client.context, Turns.SHORT_STEPS);
  for (let position = covered; position < end; position++) {
    if (turns.isOver()) yield* turns.next();
    const batch = yield* loader.load(position);
    if (typeof batch === 'string') continue;
    // The writer had died, or had not announced its snapshot: the next checkpoint is above it.
    if (batch.records.some((record) => dependsOn(record) < limit)) return 0;
  }
  // What views refer to was moved above the limit before; what could not be moved stays.
  const lowest = lowestIn((yield* sectionsOf(client, loader, end)).values());
  return Math.min(limit, lowest);
}
