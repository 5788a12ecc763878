/**
 * The keys of a Keyv 6 with a namespace. Keyv's own stores join the namespace and the key into one string, so
 * `42` and `'42'` are the same key. Earlier versions of this adapter stored a key with its type, and those
 * entries remain readable until the key is set or deleted.
 */
import { types } from 'node:util';
import { clientKeyOf } from './hits.ts';

const INTEGER = /^(0|-?[1-9]\d*)$/;
const KEYWORDS = new Map([null, false, true].map((value) => [String(value), value]));

/**
 * Returns every key under which the entry for `key` may be stored, in the order in which to try them. New
 * entries are stored under `clientKeyOf(key)`.
 */
export function storedKeysOf(key: unknown): unknown[] {
  const text = clientKeyOf(key);
  // An earlier version may have stored different values for 42 and '42', so the given primitive comes first.
  const keys: unknown[] = typeof key === 'object' || key === undefined ? [text] : [key, text];
  if (String(Number(text)) === text) keys.push(Number(text));
  if (INTEGER.test(text)) keys.push(BigInt(text));
  if (KEYWORDS.has(text)) keys.push(KEYWORDS.get(text));
  if (isSortable(key)) keys.push(key);
  return [...new Set(keys)];
}

/** Returns true if a sorted map accepts the key. */
function isSortable(key: unknown): boolean {
  if (Array.isArray(key)) return Array.from(key).every(isSortable);
  if (typeof key !== 'object') return key !== undefined;
  return key === null || types.isDate(key) || types.isUint8Array(key);
}
