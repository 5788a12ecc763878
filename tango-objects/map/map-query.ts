/** Validates a query, whose options may include `equals` and `after`, and creates its cursor. */

import { checkKeys, invalid } from '../../common/arguments.ts';
import { checkSurplus } from '../../runtime/objects/base/signatures.ts';
import { encodeKey, type ObjectKey } from '../../runtime/objects/values/object-key.ts';
import { freezeOrCopy } from '../base/stored-value.ts';
import { checkBoundType, confirmsType } from '../collections/bound-types.ts';
import { compareKeys } from '../collections/key-order.ts';
import {
  BOUNDS,
  checkRange,
  FULL_RANGE,
  type IndexRangeOptions,
  type IndexValueOptions,
  type KeyRange,
  normalizeBound,
  RANGE_OPTIONS,
} from '../collections/key-range.ts';
import { isRanked, type QueryCursor } from '../collections/ranked-cursor.ts';
import type { VersionedEntries } from '../collections/versioned-entries.ts';
import { hasSeveralEncodings, orderedValue } from '../indexes/index-values.ts';
import type { KeyIndexes } from '../indexes/key-indexes.ts';
import { type IndexProblem, notIndexedError } from '../indexes/left-out-entries.ts';
import type { MapIndex } from '../indexes/map-index.ts';
import type { MapExpiry } from './map-expiry.ts';

type QueryOptions = KeyRange & Pick<IndexRangeOptions, 'equals' | 'after'>;

/** Validated options, in which `equals` has become a pair of bounds. */
export interface Query extends Omit<QueryOptions, 'equals'> {
  /** The encoding of `equals`, if the bounds also admit values that find() distinguishes from it. */
  readonly exactly?: ObjectKey | undefined;
  /** Set if the bounds stand for `equals`, which may have any type. */
  readonly isEquality?: boolean;
}

const QUERY_OPTIONS = [...RANGE_OPTIONS, 'equals', 'after'];
const VALUE_PROBLEMS: readonly IndexProblem[] = ['failed'];
const RANGE_PROBLEMS: readonly IndexProblem[] = ['failed', 'unsortable'];
const NO_ENTRIES: readonly never[] = [];

/** Validates the options of range(), count() or keys(). Throws ERR_INVALID_ARGUMENT. */
export function checkQuery(what: string, options: QueryOptions = FULL_RANGE): Query {
  let query: Query = checkRange(what, options, QUERY_OPTIONS);
  if (has(options, 'equals')) query = withEquals(query, options.equals);
  const after = options.after ?? undefined;
  if (after === undefined || !has(options, 'after')) return query;
  if (query.index === undefined) throw invalid('after', after, 'used with index; for keys, use gt');
  if (after.value === undefined || after.key === undefined)
    throw invalid('after', after, '{ value, key }, with the index value and the key of a row');
  checkKeys('after', after, ['value', 'key']);
  const value = normalizeBound('after.value', after.value, query.index);
  return { ...query, after: { value, key: normalizeBound('after.key', after.key) } };
}

/** Whether the options select one index value and nothing else, which keys() can pass to find(). */
export function selectsValue(options: unknown): options is IndexValueOptions {
  if (typeof options !== 'object' || options === null || !has(options, 'equals')) return false;
  checkKeys('keys', options, QUERY_OPTIONS);
  if ('prefix' in options) return false;
  const { gte, gt, lte, lt, reverse, offset, limit, after } = options as QueryOptions;
  return [gte, gt, lte, lt, reverse, offset, limit, after ?? undefined].every(
    (one) => one === undefined,
  );
}

/**
 * Returns a cursor on the map's entries, or on the index that `query` names.
 *
 * @param outlivesChanges Whether the cursor may be used after the map has changed. If so, it reads a
 * copy-on-write snapshot of the tree.
 */
export function queryCursor<K, V>(
  entries: VersionedEntries<K, unknown>,
  indexes: () => KeyIndexes<K, V>,
  query: Query,
  outlivesChanges: boolean,
): QueryCursor<K, unknown> {
  const { index, after } = query;
  if (index === undefined) {
    if (isRanked(entries)) return entries.rangeCursor(query, outlivesChanges);
    throw invalid('index', index, 'the name of an index: only a sorted map has ranges of keys');
  }
  if (after !== undefined && !isRanked(entries)) {
    const why = 'other maps keep ties in insertion order, where a deleted key has no place';
    throw invalid('after', after, `used with tango.sortedMap(), because ${why}`);
  }
  const cursor = indexes().byName(index, 'cursor').cursor(query, outlivesChanges);
  if (after !== undefined) cursor.startAfter(after.value, (key) => compareKeys(key, after.key));
  return cursor;
}

/**
 * Throws ERR_INVALID_ARGUMENT if a bound or `after` has another type than the keys or index values around it.
 * @param cursor The cursor of the query, if there is one. One of its rows usually saves the searches.
 */
export function checkBounds<K, V>(
  entries: VersionedEntries<K, unknown>,
  indexes: () => KeyIndexes<K, V>,
  query: Query,
  cursor?: QueryCursor<K, unknown>,
): void {
  const { index, after, gte, gt, lte, lt } = query;
  const check = (name: string, bound: unknown, sample: unknown, all: KeyRange): void => {
    if (bound === undefined || confirmsType(bound, sample)) return;
    checkBoundType(name, bound, queryCursor(entries, indexes, all, false).neighborsOf(bound));
  };
  const sample = cursor?.sample();
  const all = index === undefined ? FULL_RANGE : { index };
  if (!query.isEquality) {
    check(gte === undefined ? 'gt' : 'gte', gte ?? gt, sample, all);
    check(lte === undefined ? 'lt' : 'lte', lte ?? lt, sample, all);
  }
  check('after.value', after?.value, sample, all);
  check('after.key', after?.key, undefined, FULL_RANGE);
}

/**
 * Throws ERR_NOT_INDEXED if an index leaves out an entry that is not due.
 * @param isRange Whether the query needs the order of the index values, and not only one value.
 */
export function checkComplete<K>(
  object: string,
  name: string,
  index: Pick<MapIndex<K>, 'leftOut'>,
  isRange: boolean,
  expiry: MapExpiry<K> | undefined,
): void {
  for (const problem of isRange ? RANGE_PROBLEMS : VALUE_PROBLEMS) {
    for (const { key, values } of index.leftOut(problem) ?? NO_ENTRIES)
      if (!expiry?.isDue(key))
        throw notIndexedError(object, name, problem, { key: freezeOrCopy(key), values });
  }
}

/** Whether checkBounds() has anything to check. */
export function hasBounds({ gte, gt, lte, lt, after, isEquality }: Query): boolean {
  return after !== undefined || (!isEquality && (gte ?? gt ?? lte ?? lt) !== undefined);
}

/**
 * Implements `seek()` of the iterator over a query.
 * @param allRows Returns a cursor on the whole index as it is now.
 */
export function seekTo<K>(
  cursor: QueryCursor<K, unknown>,
  { index }: Query,
  args: unknown[],
  allRows: (query: Query) => QueryCursor<K, unknown>,
): void {
  checkSurplus('iterator.seek', ['key'], args);
  const bound = normalizeBound('seek', args[0], index);
  if (!confirmsType(bound, cursor.sample())) {
    const neighbors = cursor.neighborsOf(bound);
    // The cursor of a large map's index may lack the recent rows outside its range.
    if (index !== undefined) neighbors.push(...allRows({ index }).neighborsOf(bound));
    checkBoundType('seek', bound, neighbors);
  }
  cursor.seek(bound);
}

function withEquals(range: KeyRange, equals: unknown): Query {
  if (range.index === undefined) throw invalid('index', undefined, 'given together with equals');
  const bound = BOUNDS.find((name) => range[name] !== undefined);
  if (bound !== undefined) throw invalid(bound, range[bound], 'undefined when equals is given');
  if (equals === undefined) return { ...range, limit: 0, isEquality: true };
  const encoded = encodeKey(equals);
  const value = orderedValue(encoded);
  if (value === undefined)
    throw invalid('equals', equals, 'a value that can be sorted; use find()');
  const exactly = hasSeveralEncodings(value) ? encoded : undefined;
  return { ...range, gte: value, lte: value, exactly, isEquality: true };
}

/** An option may be inherited, but a method of the options' class is not an option. */
function has(options: object, name: string): boolean {
  if (!(name in options)) return false;
  return Object.hasOwn(options, name) || typeof Reflect.get(options, name) !== 'function';
}
