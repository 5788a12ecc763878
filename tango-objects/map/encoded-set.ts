/** Splits an operation that sets a key into its parts, without decoding the value. */
import { decodeValue } from '../../runtime/objects/values/value-codec.ts';
import { endOfValue, isLongText } from '../../runtime/objects/values/value-end.ts';
import {
  ASCII_TEXT,
  DATE,
  DOUBLE,
  type EncodedBytes,
  INSTANT,
  PLAIN_DATE,
  SHORT_ARRAY,
  SHORT_INTEGER,
  SHORT_TEXT,
  SMALL_INTEGER,
} from '../../runtime/objects/values/value-format.ts';
import { decodeStored, LazyValue } from '../base/stored-value.ts';
import {
  SET,
  SET_IF_ABSENT,
  SET_IF_ABSENT_UNTIL,
  SET_IF_VERSION,
  SET_IF_VERSION_UNTIL,
  SET_UNTIL,
} from './map-operation.ts';

/** For each operation that sets a key, the number of elements after its value. */
const REST_LENGTHS = new Map([
  [SET, 0],
  [SET_IF_ABSENT, 0],
  [SET_IF_VERSION, 1],
  [SET_UNTIL, 1],
  [SET_IF_ABSENT_UNTIL, 1],
  [SET_IF_VERSION_UNTIL, 2],
]);

/** The last byte of the double -0. */
const NEGATIVE_ZERO_END = 0x80;

export interface EncodedSet {
  readonly code: number;
  readonly key: EncodedBytes;
  readonly value: EncodedBytes;
  /** The decoded elements after the value: an expected version, a deadline, or both. */
  readonly rest: readonly unknown[];
}

/**
 * Returns the parts of an operation, each of which can be decoded on its own. Returns undefined if that is
 * not possible, if the operation sets no key, or if its value is no larger decoded than encoded.
 */
export function splitSet({ bytes, start, end }: EncodedBytes): EncodedSet | undefined {
  const code = bytes[start + 1] - SMALL_INTEGER;
  const restLength = REST_LENGTHS.get(code);
  // An operation that contains references starts with another tag.
  if (restLength === undefined || bytes[start] !== SHORT_ARRAY + 3 + restLength) return undefined;
  const keyEnd = endOfValue(bytes, start + 2, end, false);
  if (keyEnd < 0 || bytes[keyEnd] < ASCII_TEXT || bytes[keyEnd] >= SHORT_TEXT) return undefined;
  const valueEnd = restLength === 0 ? end : endOfValue(bytes, keyEnd, end, true);
  const rest: unknown[] = [];
  let at = valueEnd;
  while (at > keyEnd && rest.length < restLength) {
    const next = endOfValue(bytes, at, end, false);
    if (next >= 0) rest.push(decodeValue(bytes, at, next));
    at = next;
  }
  if (at !== end || valueEnd <= keyEnd) return undefined;
  const key = { bytes, start: start + 2, end: keyEnd };
  return { code, key, value: { bytes, start: keyEnd, end: valueEnd }, rest };
}

/**
 * Decodes the operation, with its value in the form that a view stores.
 * @param isLazy Whether to decode the value only when it is read. It then retains the operation's buffer.
 */
export function decodeSet({ code, key, value, rest }: EncodedSet, isLazy: boolean): unknown {
  const operation = [
    code,
    decodeValue(key.bytes, key.start, key.end),
    isLazy ? new LazyValue(value) : decodeStored(value.bytes, value.start, value.end),
  ];
  return rest.length === 0 ? operation : operation.concat(rest);
}

/**
 * Returns true for the usual keys, which a table encodes exactly as an operation does: strings, numbers other
 * than -0, dates, instants, and short arrays of these.
 */
export function isTableKey({ bytes, start, end }: EncodedBytes): boolean {
  if (bytes[start] >= SHORT_TEXT) return true;
  const first = bytes[start] >= SHORT_ARRAY ? start + 1 : start;
  for (let at = first; at < end; at = endOfValue(bytes, at, end, false)) {
    const head = bytes[at];
    if (head >= SHORT_TEXT || isLongText(head) || head === DATE) continue;
    if (head === INSTANT || head === PLAIN_DATE) continue;
    if (head < SHORT_INTEGER || head > DOUBLE) return false;
    if (head === DOUBLE && bytes[at + 8] === NEGATIVE_ZERO_END) return false;
  }
  return true;
}
