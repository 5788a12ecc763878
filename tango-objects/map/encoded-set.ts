/**
 * Applies the most frequent change of a large map without decoding it: a SET of an object under a short
 * string key that is in the table. Every thread plays every change, but most never read the new value.
 */
import {
  type EncodedBytes,
  OBJECT,
  SHORT_ARRAY,
  SHORT_TEXT,
  SHORT_TEXT_MAX,
  SMALL_INTEGER,
} from '../../runtime/objects/values/value-format.ts';
import { Overlay } from '../tables/overlay.ts';
import type { ViewEntries } from '../tables/table-access.ts';
import { SET } from './map-operation.ts';

/** The first two bytes of `[SET, key, value]`. An operation that contains references starts differently. */
const [ARRAY_OF_THREE, SET_CODE] = [SHORT_ARRAY | 3, SMALL_INTEGER | SET];

/** Returns false, and changes nothing, if the operation has to be decoded. */
export function tryApplyEncodedSet<K, V>(
  entries: ViewEntries<K, V>,
  { bytes, start, end }: EncodedBytes,
  version: number,
): boolean {
  if (bytes[start] !== ARRAY_OF_THREE || bytes[start + 1] !== SET_CODE) return false;
  const keyStart = start + 2;
  if ((bytes[keyStart] & ~SHORT_TEXT_MAX) !== SHORT_TEXT) return false;
  const keyEnd = keyStart + 1 + (bytes[keyStart] & SHORT_TEXT_MAX);
  if (keyEnd >= end || bytes[keyEnd] !== OBJECT || !(entries instanceof Overlay)) return false;
  // There are no references or earlier property names, so the value's bytes can be decoded on their own.
  const value = { bytes, start: keyEnd, end };
  return entries.tryOverwrite({ bytes, start: keyStart, end: keyEnd }, value, version);
}
