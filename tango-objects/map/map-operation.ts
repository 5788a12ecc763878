/** The format of map operations in the log. */

import { invalid } from '../../common/arguments.ts';
import { OperationTable } from '../../runtime/objects/base/operation-table.ts';
import { SPECULATIVE_POSITION } from '../../runtime/objects/records/log-reference.ts';
import type { MapChange } from '../base/change-types.ts';
import type { KeyRange } from '../collections/key-range.ts';
import { BEFORE_ALL_DEADLINES, NEVER } from '../collections/versioned-entries.ts';

/** Operation codes, as stored in the log. The `_UNTIL` variants carry a deadline. */
export const SET = 0;
export const SET_IF_ABSENT = 1;
export const SET_IF_VERSION = 2;
export const DELETE = 3;
export const CLEAR = 4;
export const RELOCATE = 5;
export const SET_UNTIL = 6;
export const SET_IF_ABSENT_UNTIL = 7;
export const SET_IF_VERSION_UNTIL = 8;
export const TOUCH = 9;
export const EXPIRE = 10;
export const CLEAR_RANGE = 11;

/** The operations that are appended only if they take effect. EXPIRE is too, but always in a transaction. */
export const CONDITIONAL: ReadonlySet<number> = new Set([
  SET_IF_ABSENT,
  SET_IF_ABSENT_UNTIL,
  SET_IF_VERSION,
  SET_IF_VERSION_UNTIL,
  TOUCH,
]);

/** The maximum array length of each operation. */
export const MAP_OPERATIONS = new OperationTable('map', {
  [SET]: 3,
  [SET_IF_ABSENT]: 3,
  [SET_IF_VERSION]: 4,
  [DELETE]: 2,
  [CLEAR]: 1,
  [RELOCATE]: 6,
  [SET_UNTIL]: 4,
  [SET_IF_ABSENT_UNTIL]: 4,
  [SET_IF_VERSION_UNTIL]: 5,
  [TOUCH]: 3,
  [EXPIRE]: 4,
  [CLEAR_RANGE]: 3,
});

/** The range options that a CLEAR_RANGE operation may contain. */
export const RANGE_FIELDS = ['gte', 'gt', 'lte', 'lt', 'prefix', 'reverse', 'offset', 'limit'];

/** Operations are arrays rather than objects, because arrays encode and decode several times faster. */
export type Operation<K> =
  | readonly [typeof SET | typeof SET_IF_ABSENT, key: K, value: StoredValue]
  | readonly [typeof SET_IF_VERSION, key: K, value: StoredValue, version: number | undefined]
  | readonly [typeof DELETE, key: K]
  | readonly [typeof CLEAR]
  | Relocate<K>
  | readonly [
      typeof SET_UNTIL | typeof SET_IF_ABSENT_UNTIL,
      key: K,
      value: StoredValue,
      deadline: number,
    ]
  | readonly [
      typeof SET_IF_VERSION_UNTIL,
      key: K,
      value: StoredValue,
      version: number | undefined,
      deadline: number,
    ]
  | readonly [typeof TOUCH, key: K, deadline: number]
  | Expire<K>
  | ClearRange;

/**
 * Deletes the key if it still has this deadline. `sweeper` identifies the thread that swept it, and is
 * undefined if a read caused the expiry.
 */
type Expire<K> = readonly [typeof EXPIRE, key: K, deadline: number, sweeper?: number | undefined];

/**
 * Deletes a range. `now` is the caller's time, because offset and limit do not count entries that are due.
 * It is BEFORE_ALL_DEADLINES if the range has neither option.
 */
export type ClearRange = readonly [typeof CLEAR_RANGE, range: KeyRange, now: number];

/**
 * Copies a value of a TangoLogMap to the end of the log, so that its old entry can be trimmed. The three
 * numbers identify the old location (see LogReference).
 */
export type Relocate<K> = readonly [
  typeof RELOCATE,
  key: K,
  value: StoredValue,
  position: number,
  index: number,
  update: number,
];

/**
 * A value as an operation or a view stores it. With a codec it is the encoded bytes, so that all views are
 * identical whether or not they have the codec. The view of a TangoLogMap stores the value's location in the
 * log instead.
 */
export type StoredValue = unknown;

/** Converts a stored operation into the form that change feeds report. */
export function describeOperation(operation: Operation<unknown>): MapChange {
  MAP_OPERATIONS.check(operation);
  const [, key, value] = operation;
  switch (operation[0]) {
    case CLEAR:
      return { clear: true };
    case CLEAR_RANGE:
      if (operation[2] === BEFORE_ALL_DEADLINES) return { clearRange: operation[1] };
      return { clearRange: operation[1], now: operation[2] };
    case DELETE:
      return { delete: key };
    case EXPIRE:
      return { delete: key, expired: true };
    case TOUCH:
      return { touch: key, expiresAt: operation[2] };
    case SET_UNTIL:
      return { set: key, value, expiresAt: operation[3] };
    case SET_IF_ABSENT:
      return { set: key, value, ifAbsent: true };
    case SET_IF_ABSENT_UNTIL:
      return { set: key, value, ifAbsent: true, expiresAt: operation[3] };
    case SET_IF_VERSION:
      return { set: key, value, ifVersion: operation[3] };
    case SET_IF_VERSION_UNTIL:
      return { set: key, value, ifVersion: operation[3], expiresAt: operation[4] };
    case SET:
    case RELOCATE:
      return { set: key, value };
  }
}

/** Throws ERR_INVALID_ARGUMENT unless versionOf() could have returned `version` for a committed key. */
export function checkVersion(version: unknown): void {
  if (version === undefined) return;
  // SPECULATIVE_POSITION is the version of a key that the current transaction has set.
  if (Number.isSafeInteger(version) && Number(version) >= 0 && version !== SPECULATIVE_POSITION)
    return;
  throw invalid('version', version, 'a result of versionOf() for a committed key');
}

/** Builds the operation that sets a key. `deadline` is NEVER for an entry that does not expire. */
export function setOperation<K>(key: K, value: StoredValue, deadline: number): Operation<K> {
  return deadline === NEVER ? [SET, key, value] : [SET_UNTIL, key, value, deadline];
}

/** Builds the operation that sets a key only if the key is absent. */
export function ifAbsentOperation<K>(key: K, value: StoredValue, deadline: number): Operation<K> {
  if (deadline === NEVER) return [SET_IF_ABSENT, key, value];
  return [SET_IF_ABSENT_UNTIL, key, value, deadline];
}

/** Builds the operation that sets a key only if the key still has `version`. */
export function ifVersionOperation<K>(
  key: K,
  value: StoredValue,
  version: number | undefined,
  deadline: number,
): Operation<K> {
  if (deadline === NEVER) return [SET_IF_VERSION, key, value, version];
  return [SET_IF_VERSION_UNTIL, key, value, version, deadline];
}
