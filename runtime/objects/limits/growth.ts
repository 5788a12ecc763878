/** Estimates the bytes that changes would add to the data, before the changes are appended. */
import type { ObjectPlayer } from '../base/object-binding.ts';
import { ALWAYS_ALLOWED, type EarlierRemovals, FREES_UNKNOWN } from '../base/state-growth.ts';
import {
  isDrop,
  type ObjectId,
  type ObjectRecord,
  RecordKind,
  recordBytes,
  type Update,
} from '../records/record.ts';

/**
 * If encoding the state after each change would exceed this many bytes in total, it is encoded only after the
 * last change, and the growth is divided equally among the changes.
 * Benchmark: `tangolog bench checkpoints`, row "update near the data limit".
 */
const ENCODED_BYTES_MAX = 16 * 1024 * 1024;

export interface Growth {
  /** The added bytes. Negative if the change frees data, or must be accepted for another reason. */
  bytes: number;
  /** Whether the change also frees an unknown amount, which `bytes` does not include. */
  hasBulkRemoval: boolean;
}

/** The updates that each change makes to one object. */
type UpdatesByChange = Map<Growth, Update[]>;

/**
 * Returns the growth of each record. Built-in objects estimate their own operations. For other classes, the
 * changes are applied, measured and rolled back.
 */
export function growthsOf(
  records: readonly ObjectRecord[],
  find: (object: ObjectId) => ObjectPlayer | undefined,
): Growth[] {
  const updatesByPlayer = new Map<ObjectPlayer, UpdatesByChange>();
  const freed = new Map<string, EarlierRemovals>();
  const growths = records.map((record) => {
    const growth = { bytes: 0, hasBulkRemoval: false };
    for (const update of record.kind === RecordKind.UPDATE ? [record] : record.updates) {
      const player = find(update.object);
      const bytes = estimate(update, player, freed);
      if (bytes === FREES_UNKNOWN) growth.hasBulkRemoval = true;
      else if (bytes !== undefined) growth.bytes += bytes;
      else if (player !== undefined) {
        const updatesByChange: UpdatesByChange = updatesByPlayer.get(player) ?? new Map();
        updatesByPlayer.set(player, updatesByChange);
        if (!updatesByChange.get(growth)?.push(update)) updatesByChange.set(growth, [update]);
      }
    }
    return growth;
  });
  for (const [player, updatesByChange] of updatesByPlayer) measureUpdates(player, updatesByChange);
  for (const growth of growths)
    if (growth.hasBulkRemoval && growth.bytes <= 0) growth.bytes += ALWAYS_ALLOWED;
  return growths;
}

/**
 * Returns the growth of one update, or undefined if its object gives no estimate. All estimates refer to the
 * same view, so two removals of one key would count its bytes twice. To prevent that, `freed` records what
 * the earlier updates of each key have freed.
 */
function estimate(
  update: Update,
  player: ObjectPlayer | undefined,
  freed: Map<string, EarlierRemovals>,
): number | undefined {
  if (isDrop(update)) return FREES_UNKNOWN;
  if (player === undefined) return recordBytes(update);
  const key = update.keys.length === 1 ? `${update.object} ${update.keys[0]}` : undefined;
  const earlier = key === undefined ? undefined : freed.get(key);
  const total = player.growthOf?.(update, earlier);
  if (key === undefined || total === undefined || total === FREES_UNKNOWN) return total;
  const own = total + (earlier?.bytes ?? 0);
  if (total >= 0) {
    freed.delete(key);
    return own;
  }
  freed.set(key, { count: (earlier?.count ?? 0) + 1, bytes: -total });
  return Math.min(own, ALWAYS_ALLOWED);
}

/** Measures the updates and adds the results to their growths. If that throws, counts their encoded sizes. */
function measureUpdates(player: ObjectPlayer, updatesByChange: UpdatesByChange): void {
  let added: number[];
  try {
    added = measureEach(player, [...updatesByChange.values()]);
  } catch {
    added = Array.from(updatesByChange.values(), (updates) =>
      updates.reduce((sum, update) => sum + recordBytes(update), 0),
    );
  }
  for (const [i, growth] of [...updatesByChange.keys()].entries()) growth.bytes += added[i];
}

function measureEach(player: ObjectPlayer, changes: readonly (readonly Update[])[]): number[] {
  let size = player.state().length;
  const measuresEach = size * changes.length <= ENCODED_BYTES_MAX;
  const grownBy = (): number => -size + (size = player.state().length);
  const undo = player.begin();
  try {
    const added = changes.map((updates) => {
      for (const update of updates) player.make(update);
      return measuresEach ? grownBy() : 0;
    });
    return measuresEach ? added : added.fill(grownBy() / changes.length);
  } finally {
    undo();
  }
}
