/** Keys of keyed objects as strings: in all threads, equal keys and no others have equal strings. */
import { TangoError } from '../../../common/tango-error.ts';
import { decodeValue, encodeValue } from './value-codec.ts';
import { Role } from './value-encoder.ts';
import { KEY_BYTES_MAX } from './value-limits.ts';

/** A key in its encoded form. */
export type ObjectKey = string;

const TEXT = 's';
const NUMBER = 'n';
const VALUE = 'v';

/** A key is usually read and then changed. */
let lastText = '';
let lastKey = TEXT;
let lastNumber = 0;
let lastNumberKey = `${NUMBER}0`;

/**
 * Strings and numbers are distinct, -0 is 0, and NaN equals itself, as in a Map. Other values are equal if
 * they have the same content in the same order. Throws ERR_INVALID_ARGUMENT for a key that cannot be
 * encoded or is longer than KEY_BYTES_MAX.
 */
export function encodeKey(key: unknown): ObjectKey {
  if (typeof key === 'string') {
    if (key === lastText) return lastKey;
    checkLength(key);
    lastText = key;
    return (lastKey = TEXT + key);
  }
  if (typeof key === 'number') {
    if (key === lastNumber) return lastNumberKey;
    lastNumber = key;
    return (lastNumberKey = NUMBER + (key === 0 ? 0 : key));
  }
  const bytes = encodeValue(key, 'the key', Role.KEY);
  checkLength(bytes);
  return VALUE + Buffer.from(bytes).toString('latin1');
}

export function decodeKey(key: ObjectKey): unknown {
  const rest = key.slice(1);
  if (key[0] === TEXT) return rest;
  if (key[0] === NUMBER) return Number(rest);
  return decodeValue(Buffer.from(rest, 'latin1'));
}

/** Of a string, or of another value's encoding. */
function checkLength({ length }: { readonly length: number }): void {
  if (length <= KEY_BYTES_MAX) return;
  const text = `a key may have at most ${KEY_BYTES_MAX} characters, or bytes: length=${length}`;
  throw new TangoError('ERR_INVALID_ARGUMENT', text);
}
