/** Ranges of keys, or of the values of an index, as callers name them. */
import { types } from 'node:util';
import { checkInteger, checkKeys, invalid } from '../../common/arguments.ts';
import { compareKeys, orderedKey } from '../collections/key-order.ts';

/** Which keys, and in which order. A bound need not exist as a key. */
export interface RangeOptions<K> {
  /** At least this key; together with `gt`: ERR_INVALID_ARGUMENT. */
  readonly gte?: K | undefined;
  /** Above this key. */
  readonly gt?: K | undefined;
  /** At most this key; together with `lt`: ERR_INVALID_ARGUMENT. */
  readonly lte?: K | undefined;
  /** Below this key. */
  readonly lt?: K | undefined;
  /** Only strings, bytes or arrays that begin with this one, or equal it. */
  readonly prefix?: string | Uint8Array | readonly unknown[] | undefined;
  /** From the highest key down; default: from the lowest key up. */
  readonly reverse?: boolean | undefined;
  /** Leaves out this many at the beginning; default: 0. */
  readonly offset?: number | undefined;
  /** At most this many, 0 or more; default: all. */
  readonly limit?: number | undefined;
  /** Bounds, prefix and order are those of this index's values: see IndexRangeOptions. */
  readonly index?: string | undefined;
}

/** A range of an index. Entries with equal values in it are in the order of the map. */
export interface IndexRangeOptions<I extends string = string> extends RangeOptions<unknown> {
  readonly index: I;
}

export interface RangeIterator<K, V> extends IterableIterator<[K, V]> {
  /**
   * Goes on with the first entry of the range that is at or beyond `key` in its direction, whether that is
   * ahead or behind, and also after the end. What was delivered still counts towards `limit`. O(log n).
   * In a range of an index, `key` is a value of that index.
   */
  seek(key: unknown): void;
}

/** Options that are checked, with bounds as orderedKey() returns them. */
export type KeyRange = RangeOptions<unknown>;

export const WHOLE: KeyRange = {};

const BOUNDS = ['gte', 'gt', 'lte', 'lt'] as const;
const RANGE_OPTIONS = [...BOUNDS, 'prefix', 'reverse', 'offset', 'limit', 'index'];

/** A copy with the options that are given. Throws ERR_INVALID_ARGUMENT. */
export function checkRange(what: string, options: KeyRange = WHOLE): KeyRange {
  checkKeys(what, options, RANGE_OPTIONS);
  const range: { -readonly [Name in keyof KeyRange]: KeyRange[Name] } = {};
  const { gte, gt, lte, lt, prefix, reverse, offset, limit, index } = options;
  if (gte !== undefined && gt !== undefined)
    throw invalid('gt', gt, 'undefined where there is gte');
  if (lte !== undefined && lt !== undefined)
    throw invalid('lt', lt, 'undefined where there is lte');
  const isPrefix = typeof prefix === 'string' || Array.isArray(prefix);
  if (prefix !== undefined && !isPrefix && !types.isUint8Array(prefix)) {
    throw invalid('prefix', prefix, 'a string, a Uint8Array or an array');
  }
  if (prefix !== undefined) range.prefix = orderedKey(prefix);
  for (const name of BOUNDS)
    if (options[name] !== undefined) range[name] = orderedKey(options[name]);
  if (reverse !== undefined) {
    if (typeof reverse !== 'boolean') throw invalid('reverse', reverse, 'true or false');
    range.reverse = reverse;
  }
  if (offset !== undefined)
    range.offset = checkInteger('offset', offset, 0, Number.MAX_SAFE_INTEGER);
  if (limit !== undefined) range.limit = checkInteger('limit', limit, 0, Number.MAX_SAFE_INTEGER);
  if (index !== undefined) range.index = index;
  return range;
}

/** Whether the key comes before all keys of the range. */
export function isBelow(key: unknown, { gte, gt, prefix }: KeyRange): boolean {
  if (gte !== undefined && compareKeys(key, gte) < 0) return true;
  if (gt !== undefined && compareKeys(key, gt) <= 0) return true;
  return prefix !== undefined && compareKeys(key, prefix) < 0;
}

/** Whether the key comes after all keys of the range. */
export function isAbove(key: unknown, { lte, lt, prefix }: KeyRange): boolean {
  if (lte !== undefined && compareKeys(key, lte) > 0) return true;
  if (lt !== undefined && compareKeys(key, lt) >= 0) return true;
  return prefix !== undefined && compareKeys(startOf(key, prefix), prefix) > 0;
}

/** The key, cut to the length of a prefix. */
function startOf(key: unknown, { length }: ArrayLike<unknown>): unknown {
  if (typeof key === 'string' || Array.isArray(key)) return key.slice(0, length);
  return types.isUint8Array(key) ? key.subarray(0, length) : key;
}
