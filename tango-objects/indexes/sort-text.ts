/** Converts keys to strings whose code units have the order of compareKeys(). Only memory holds them. */
import { types } from 'node:util';
import { timeOf } from '../../common/dates.ts';
import { temporalClassOf } from '../../runtime/objects/values/value-class.ts';

/** The first character, by type. With STRING, the sort text of a string equals its ObjectKey. */
const [NULL, FALSE, TRUE, NUMBER, NEGATIVE_BIGINT, BIGINT] = 'abcdef';
const [STRING, BYTES, DATE, INSTANT, PLAIN_DATE, ARRAY] = 'stuvwx';
/** Ends an array, and a string or bytes within an array. It sorts before any content. */
const END = '\0\0';
const ESCAPED_ZERO = '\0\x01';
const BITS = new DataView(new ArrayBuffer(8));

/** `key` must have been normalized by normalizeKey(). */
export function sortTextOf(key: unknown): string {
  return typeof key === 'string' ? STRING + key : elementText(key);
}

/** Returns the lowest text that follows the sort text of `key`. */
export function sortTextAfter(key: unknown): string {
  return `${sortTextOf(key)}\0`;
}

/** Returns the lowest text that follows the sort texts of all keys with this prefix. */
export function sortTextAfterPrefix(prefix: unknown): string {
  const text = sortTextOf(prefix);
  let last = text.length - 1 - (typeof prefix === 'string' ? 0 : END.length);
  while (text[last] === '\uffff') last--;
  return text.slice(0, last) + String.fromCharCode(text.charCodeAt(last) + 1);
}

/** No result is a prefix of another result. */
function elementText(key: unknown): string {
  if (typeof key === 'number') return NUMBER + numberText(key);
  if (typeof key === 'string') return STRING + terminated(key);
  if (typeof key === 'boolean') return key ? TRUE : FALSE;
  if (typeof key === 'bigint') return bigintText(key);
  if (Array.isArray(key)) return ARRAY + key.map(elementText).join('') + END;
  if (types.isDate(key)) return DATE + numberText(timeOf(key));
  if (types.isUint8Array(key)) return BYTES + terminated(Buffer.from(key).toString('latin1'));
  const temporal = temporalClassOf(key);
  if (temporal === undefined) return NULL;
  const fields = temporal.fieldsOf(key as object).map(elementText);
  return (temporal.name === 'Instant' ? INSTANT : PLAIN_DATE) + fields.join('');
}

function terminated(text: string): string {
  return text.replaceAll('\0', ESCAPED_ZERO) + END;
}

/** The bits of a double are in order once the sign is inverted, and all other bits of a negative number. */
function numberText(number: number): string {
  if (Number.isNaN(number)) return '\uffff';
  BITS.setFloat64(0, number);
  const mask = number < 0 ? 0xffff : 0;
  return String.fromCharCode(
    BITS.getUint16(0) ^ (mask | 0x8000),
    BITS.getUint16(2) ^ mask,
    BITS.getUint16(4) ^ mask,
    BITS.getUint16(6) ^ mask,
  );
}

/** The number of digits, followed by the digits. A negative bigint has the complement of both. */
function bigintText(key: bigint): string {
  const digits = (key < 0n ? -key : key).toString(16);
  const { length } = digits;
  if (key >= 0n) return BIGINT + numberText(length) + digits;
  const complement = BigInt.asUintN(4 * length, key).toString(16);
  return NEGATIVE_BIGINT + numberText(-length) + complement.padStart(length, '0');
}
