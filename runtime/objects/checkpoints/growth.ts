/** How much a change would add to the data, estimated before it is appended. */
import type { ObjectPlayer } from '../base/object-binding.ts';
import { ALWAYS_ALLOWED, FREES_UNKNOWN } from '../base/state-growth.ts';
import {
  isDrop,
  type ObjectId,
  type ObjectRecord,
  RecordKind,
  recordBytes,
  type Update,
} from '../records/record.ts';

export interface Growth {
  /** Negative if the change frees data, or must go through for another reason. */
  readonly bytes: number;
  /** Whether it also frees an unknown amount, which `bytes` leaves out. */
  readonly hasBulkRemoval: boolean;
}

/** Built-in objects estimate their own operations. For other classes, the change is applied and undone. */
export function growthOf(
  record: ObjectRecord,
  find: (object: ObjectId) => ObjectPlayer | undefined,
): Growth {
  const unknown = new Map<ObjectPlayer, Update[]>();
  let [bytes, hasBulkRemoval] = [0, false];
  for (const update of record.kind === RecordKind.UPDATE ? [record] : record.updates) {
    const player = find(update.object);
    const growth = isDrop(update)
      ? FREES_UNKNOWN
      : player
        ? player.growthOf?.(update)
        : recordBytes(update);
    if (growth === FREES_UNKNOWN) hasBulkRemoval = true;
    else if (growth !== undefined) bytes += growth;
    else if (player && !unknown.get(player)?.push(update)) unknown.set(player, [update]);
  }
  for (const [player, updates] of unknown) bytes += tryOut(player, updates);
  return { bytes: hasBulkRemoval && bytes <= 0 ? bytes + ALWAYS_ALLOWED : bytes, hasBulkRemoval };
}

/** Changes that the object cannot apply count with their own length. */
function tryOut(player: ObjectPlayer, updates: readonly Update[]): number {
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
    return updates.reduce((sum, update) => sum + recordBytes(update), 0);
  }
}
