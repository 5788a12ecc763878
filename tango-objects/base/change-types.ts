/**
 * The forms in which change feeds report the operations of maps, sets, registers, lists, queues and
 * ledgers. Use them as in `tango.changes<MapChange<string, User>>()`.
 */
import type { RangeOptions } from '../collections/key-range.ts';

/**
 * An operation on a map, in the form that {@link Tango.changes} reports:
 *
 * - `{ set: key, value }`: A key was set. `expiresAt` is present if the entry has a deadline, and is
 *   comparable with `Date.now()`. If the map has a codec, `value` is the encoded bytes.
 * - `{ set: key, value, ifAbsent: true }` and `{ set: key, value, ifVersion }`: A call of `setIfAbsent` or
 *   `setIfVersion`. It is reported only if its condition held.
 * - `{ touch: key, expiresAt }`: An entry got a new deadline.
 * - `{ delete: key }`: A key was deleted. `expired: true` is present if the entry expired.
 * - `{ clear: true }`: All keys were deleted.
 * - `{ clearRange: options }`: A range of a sorted map was deleted. If the range has `offset` or `limit`,
 *   `now` is the caller's `Date.now()`. Entries with `expiresAt <= now` are not counted for either option,
 *   but are deleted if they lie after the skipped entries and before the limit is reached.
 */
export type MapChange<K = unknown, V = unknown> =
  | { readonly set: K; readonly value: V; readonly ifAbsent?: true; readonly expiresAt?: number }
  | {
      readonly set: K;
      readonly value: V;
      readonly ifVersion: number | undefined;
      readonly expiresAt?: number;
    }
  | { readonly touch: K; readonly expiresAt: number }
  | { readonly delete: K; readonly expired?: true }
  | {
      readonly clearRange: RangeOptions<K>;
      /** The caller's `Date.now()`. Present only if the range has `offset` or `limit`. */
      readonly now?: number;
    }
  | { readonly clear: true };

/** An operation on a set, as {@link Tango.changes} reports it. */
export type SetChange<T = unknown> =
  { readonly add: T } | { readonly delete: T } | { readonly clear: true };

/**
 * An operation on a register, as {@link Tango.changes} reports it. `expected` is present for
 * `compareAndSet`, which is reported only if the comparison succeeded.
 */
export type RegisterChange<T = unknown> =
  { readonly set: T } | { readonly set: T; readonly expected: T | undefined };

/**
 * An operation on a list, as {@link Tango.changes} reports it. `set`, `insert` and `delete` hold the index.
 */
export type ListChange<T = unknown> =
  | { readonly append: readonly T[] }
  | { readonly set: number; readonly value: T }
  | { readonly insert: number; readonly value: T }
  | { readonly delete: number }
  | { readonly clear: true };

/**
 * An operation on a queue, as {@link Tango.changes} reports it. A shift that reached the log is reported
 * even if it found the queue empty.
 */
export type QueueChange<T = unknown> =
  { readonly push: readonly T[] } | { readonly shift: true } | { readonly clear: true };

/**
 * An operation on ledgers, as {@link Tango.changes} reports it.
 * `append`, `seal` and `delete` hold the number of the ledger.
 */
export type LedgerChange =
  | { readonly create: true }
  | { readonly append: number; readonly bytes: Uint8Array }
  | { readonly seal: number }
  | { readonly delete: number };
