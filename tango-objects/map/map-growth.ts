/** How the operations of a map change the size of its state, and which entries are due to expire. */
import {
  ALWAYS_ALLOWED,
  elementSize,
  FREES_UNKNOWN,
  logValueSize,
  overwriteGrowth,
  TYPICAL_POSITION,
} from '../../runtime/objects/base/state-growth.ts';
import { contentOf } from '../base/stored-value.ts';
import { NEVER, type VersionedEntries } from '../collections/versioned-entries.ts';
import {
  CLEAR,
  CLEAR_RANGE,
  DELETE,
  EXPIRE,
  MAP_OPERATIONS,
  type Operation,
  RELOCATE,
  SET,
  SET_IF_ABSENT_UNTIL,
  SET_IF_VERSION_UNTIL,
  SET_UNTIL,
  type StoredValue,
  TOUCH,
} from './map-operation.ts';

/**
 * Size estimates that depend on where a map stores its values. `stored` is what the view stores for the key.
 */
export interface EntrySizes {
  added(key: unknown, value: unknown, deadline: number): number;
  removed(key: unknown, stored: StoredValue, deadline: number): number;
  overwritten(key: unknown, stored: StoredValue, value: unknown): number;
}

export const IN_MEMORY_SIZES: EntrySizes = {
  added: (key, value, deadline) => entrySize([key, value, TYPICAL_POSITION], deadline),
  removed: (key, stored, deadline) => IN_MEMORY_SIZES.added(key, contentOf(stored), deadline),
  overwritten: (_key, stored, value) => overwriteGrowth(contentOf(stored), value),
};

/** What an entry needs in a table beyond its size in a slice: mainly its offset and its hash slots. */
const TABLE_EXTRA_BYTES = 8;

export const IN_TABLE_SIZES: EntrySizes = {
  ...IN_MEMORY_SIZES,
  added: (key, value, deadline) => IN_MEMORY_SIZES.added(key, value, deadline) + TABLE_EXTRA_BYTES,
  removed: (key, stored, deadline) => IN_TABLE_SIZES.added(key, contentOf(stored), deadline),
};

/**
 * Returns the size estimates for a map whose values are in the log.
 *
 * @param read Returns the operation that stored a value, or undefined if it was trimmed. In that case a
 *   removal counts only the key and its location, and an overwrite is assumed to leave the size unchanged.
 */
export function inLogSizes(
  read: (stored: StoredValue) => Operation<unknown> | undefined,
): EntrySizes {
  const valueSize = (key: unknown, value: unknown) => logValueSize(key, [SET, key, value]);
  const added = (key: unknown, value: unknown, deadline: number) => {
    // The same fields as in TangoLogMap.stateOf().
    const entry = [key, TYPICAL_POSITION, TYPICAL_POSITION, 0, 0, TYPICAL_POSITION];
    return entrySize(entry, deadline) + valueSize(key, value);
  };
  return {
    added,
    removed: (key, stored, deadline) => added(key, read(stored)?.[2], deadline),
    overwritten: (key, stored, value) => {
      const before = read(stored);
      return before === undefined ? 0 : valueSize(key, value) - valueSize(key, before[2]);
    },
  };
}

/**
 * Estimates by how many bytes an operation grows the map's state. An overwrite compares only the values, so
 * renewing or adding a deadline never counts as growth.
 */
export function mapGrowth<K>(
  operation: Operation<K>,
  entries: VersionedEntries<K, StoredValue>,
  hasEffect: () => boolean,
  sizes: EntrySizes,
): number {
  MAP_OPERATIONS.check(operation);
  switch (operation[0]) {
    case CLEAR:
    case CLEAR_RANGE:
      return FREES_UNKNOWN;
    case TOUCH:
    case RELOCATE:
      return 0;
    case DELETE:
    case EXPIRE: {
      const key = operation[1];
      if (!entries.has(key) || !hasEffect()) return ALWAYS_ALLOWED;
      return -sizes.removed(key, entries.get(key), entries.deadline(key));
    }
    default: {
      if (!hasEffect()) return 0;
      const [, key, value] = operation;
      if (entries.has(key)) return sizes.overwritten(key, entries.get(key), value);
      return sizes.added(key, value, deadlineOf(operation));
    }
  }
}

/**
 * Returns the earliest deadline in the map. `entries.earliest` may belong to a removed entry, and due()
 * corrects it when it finds nothing, so this loops until the value is exact.
 */
export function nextDeadline<K>(entries: VersionedEntries<K, StoredValue>): number {
  for (let deadline = entries.earliest; ;) {
    if (deadline === NEVER || entries.due(deadline, 1).length > 0) return deadline;
    const corrected = entries.earliest;
    if (corrected === deadline) return deadline;
    deadline = corrected;
  }
}

/** Returns up to `count` keys that are due at `now`, each with the operation that expires it. */
export function dueOperations<K>(
  entries: VersionedEntries<K, StoredValue>,
  now: number,
  count: number,
): [key: K, operation: Operation<K>][] {
  if (count <= 0) return [];
  // An entry without a deadline is stored with Infinity, and must never be due.
  const keys = entries.due(Math.min(now, Number.MAX_VALUE), count);
  return keys.map((key) => [key, [EXPIRE, key, entries.deadline(key)]]);
}

function entrySize(entry: readonly unknown[], deadline: number): number {
  return elementSize(deadline === NEVER ? entry : [...entry, deadline]);
}

function deadlineOf(operation: Operation<unknown>): number {
  if (operation[0] === SET_UNTIL || operation[0] === SET_IF_ABSENT_UNTIL) return operation[3];
  return operation[0] === SET_IF_VERSION_UNTIL ? operation[4] : NEVER;
}
