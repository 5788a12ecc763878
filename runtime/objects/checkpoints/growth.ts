/** How much larger changes would make the states of objects, found out on trial before they are appended. */
import type { ObjectPlayer } from '../base/object-binding.ts';
import {
  isDrop,
  type ObjectId,
  type ObjectRecord,
  RecordKind,
  recordBytes,
  type Update,
} from '../records/record.ts';

/** A drop frees more than it takes, though not at once. */
const DROPPED_BYTES = 1024;

/** In bytes; below 0: smaller. Changes that cannot be tried count with their own length. */
export function growthOf(
  records: readonly ObjectRecord[],
  find: (object: ObjectId) => ObjectPlayer | undefined,
): number {
  const byObject = new Map<ObjectId, Update[]>();
  for (const record of records) {
    for (const update of record.kind === RecordKind.UPDATE ? [record] : record.updates) {
      const others = byObject.get(update.object);
      if (others === undefined) byObject.set(update.object, [update]);
      else others.push(update);
    }
  }
  let growth = 0;
  for (const [object, updates] of byObject) {
    const trialled = find(object);
    const bytes = updates.reduce((sum, update) => sum + recordBytes(update), 0);
    if (updates.some(isDrop)) growth -= DROPPED_BYTES + (trialled?.state().length ?? 0);
    else growth += (trialled && tryOut(trialled, updates)) ?? bytes;
  }
  return growth;
}

/** Makes the changes in the view, and takes them back. undefined: the object cannot take them. */
function tryOut(player: ObjectPlayer, updates: readonly Update[]): number | undefined {
  try {
    const before = player.state().length;
    const undo = player.begin();
    try {
      for (const update of updates) player.make(update);
      return player.state().length - before;
    } finally {
      undo();
    }
  } catch {
    return undefined;
  }
}
