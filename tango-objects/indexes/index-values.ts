/** Runs index functions, and converts their results for lookup and for sorting. */
import { invalid } from '../../common/arguments.ts';
import {
  decodeKey,
  encodeKey,
  isTextKey,
  type ObjectKey,
} from '../../runtime/objects/values/object-key.ts';
import { normalizeIndexValue } from '../collections/key-order.ts';
import type { IndexDefinition } from './index-definition.ts';
import { sortTextOf } from './sort-text.ts';

/**
 * An entry's encoded values in one index, the index function's error, or undefined if the index omits the
 * entry.
 */
export type IndexValues = ObjectKey | ObjectKey[] | { readonly cause: unknown } | undefined;

/** The index value for entries whose index function threw. No real value encodes to the empty string. */
export const FAILED = '';
/** The sort text of a value that cannot be sorted. */
export const UNSORTABLE = '?';

type EachIndex<K, V> = Extract<IndexDefinition<K, V>, { each: unknown }>;

/** Whether an entry can have several values in the index. */
export function isEach<K, V>(index: IndexDefinition<K, V>): index is EachIndex<K, V> {
  return typeof index !== 'function' && (index as EachIndex<K, V>).each !== undefined;
}

/** Runs the function of an index that has one value for each entry. */
export function resultOf<K, V>(
  index: Exclude<IndexDefinition<K, V>, EachIndex<K, V>>,
  key: K,
  value: V,
): unknown {
  return typeof index === 'function' ? index(value, key) : index.by(value, key);
}

/** Runs an index function and encodes its results. `value` returns the entry's value, and may throw. */
export function indexValuesOf<K, V>(
  index: IndexDefinition<K, V>,
  key: K,
  value: () => V,
): IndexValues {
  try {
    if (isEach(index)) return resultsOf(index, key, value()).map(encodeKey);
    const found = resultOf(index, key, value());
    return found === undefined ? undefined : encodeKey(found);
  } catch (cause) {
    return { cause };
  }
}

/** Runs an index function and returns its results, except undefined. Throws if the function throws. */
export function resultsOf<K, V>(index: IndexDefinition<K, V>, key: K, value: V): unknown[] {
  if (!isEach(index)) {
    const found = resultOf(index, key, value);
    return found === undefined ? [] : [found];
  }
  const results: unknown[] = [];
  for (const one of elementsOf(index, key, value)) if (one !== undefined) results.push(one);
  return results;
}

/** Runs the function of an `each` index. Throws if it throws, or if it returns a primitive. */
export function elementsOf<K, V>(index: EachIndex<K, V>, key: K, value: V): Iterable<unknown> {
  const all = index.each(value, key) ?? [];
  // Reject a string, which would otherwise be indexed under each of its characters.
  if (typeof all !== 'object') throw invalid('each()', all, 'an array or another collection');
  return all;
}

/** Decodes an index value for sorting. Returns undefined if it cannot be sorted. */
export function orderedValue(indexValue: ObjectKey): unknown {
  try {
    return normalizeIndexValue(decodeKey(indexValue));
  } catch {
    return undefined;
  }
}

/**
 * Whether values that find() distinguishes sort as equal to this ordered value. That applies to a Buffer and
 * a Uint8Array with the same bytes, and to null and a missing member of an array.
 */
export function hasSeveralEncodings(value: unknown): boolean {
  if (!Array.isArray(value)) return ArrayBuffer.isView(value);
  return value.some((member) => member === null || hasSeveralEncodings(member));
}

/** Like orderedValue(), but returns the value's sort text, or UNSORTABLE. */
export function sortTextFor(indexValue: ObjectKey): string {
  if (isTextKey(indexValue)) return indexValue;
  const value = orderedValue(indexValue);
  return value === undefined ? UNSORTABLE : sortTextOf(value);
}

/** Like orderedValue(), but faster for a primitive. `encoded` is the encoding of `result`. */
export function orderedResult(result: unknown, encoded: ObjectKey): unknown {
  return typeof result === 'object' ? orderedValue(encoded) : normalizeIndexValue(result);
}
