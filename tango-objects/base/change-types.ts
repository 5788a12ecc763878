/** What feeds tell of the changes of each kind of object: `tango.changes<MapChange<string, User>>()`. */
import type { RangeOptions } from '../map/key-range.ts';

/** Conditional changes are told as they were asked for, whether or not the condition held. */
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
      /** With `offset` or `limit`: the caller's time. They do not count entries that were due then. */
      readonly now?: number;
    }
  | { readonly clear: true };

export type SetChange<T = unknown> =
  | { readonly add: T }
  | { readonly delete: T }
  | { readonly clear: true };

export type RegisterChange<T = unknown> =
  | { readonly set: T }
  | { readonly set: T; readonly expected: T | undefined };

export type ListChange<T = unknown> =
  | { readonly append: readonly T[] }
  | { readonly set: number; readonly value: T }
  | { readonly insert: number; readonly value: T }
  | { readonly delete: number }
  | { readonly clear: true };

/** A shift is told whether or not there was an element. */
export type QueueChange<T = unknown> =
  | { readonly push: readonly T[] }
  | { readonly shift: true }
  | { readonly clear: true };

export type LedgerChange =
  | { readonly create: true }
  | { readonly append: number; readonly bytes: Uint8Array }
  | { readonly seal: number }
  | { readonly delete: number };
