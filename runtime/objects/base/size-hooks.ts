/** Connects the size and expiry methods of Player to the hooks of a built-in object. */
import type { ObjectId, Update } from '../records/record.ts';
import { updateOf } from '../records/record-writer.ts';
import { encodeKey } from '../values/object-key.ts';
import { decodeValue } from '../values/value-codec.ts';
import {
  canEstimateGrowth,
  DUE_OPERATIONS,
  type EarlierRemovals,
  FREES_UNKNOWN,
  GROWTH_OF,
  type SizeHooks,
} from './state-growth.ts';

/** @internal See Player.growthOf. Never throws. */
export function estimateGrowth(
  object: SizeHooks,
  update: Update,
  earlier?: EarlierRemovals,
): number | undefined {
  const { operation, bytes, start, end } = update;
  // An update without bytes is the drop of the whole object, for objects of any class.
  if (start === end) return FREES_UNKNOWN;
  try {
    if (!canEstimateGrowth(object)) return undefined;
    return object[GROWTH_OF]?.(operation ?? decodeValue(bytes, start, end), earlier);
  } catch {
    // The operation is unknown, or the log cannot be read. Applying the update reports that.
    return undefined;
  }
}

/** @internal See Player.dueUpdates. */
export function dueUpdates(object: SizeHooks, id: ObjectId, now: number, count: number): Update[] {
  const due = object[DUE_OPERATIONS]?.(now, count) ?? [];
  // `() => 1` says that each operation is one array around the application's values. See encodeValue().
  return due.map(([key, operation]) => updateOf(id, [encodeKey(key)], operation, () => 1));
}
