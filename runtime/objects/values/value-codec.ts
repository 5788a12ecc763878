/**
 * Converts values of the application to bytes and back. What comes back has the same content, wherever
 * the value was made: numbers, strings, null, undefined, bigints, arrays with their holes, plain objects
 * whatever their properties are called, maps, sets, dates, regular expressions, bytes, typed arrays, and
 * cycles of them. An object is stored as its own enumerable properties: symbols are left out, as in
 * JSON, and each getter is read once. Everything else is refused.
 *
 * The format is our own (value-format.ts), since no existing one covers all of that with bytes that
 * depend on the value alone: `v8.serialize` shows how a number or a string happens to be held in memory,
 * and msgpack libraries remember what they learned from earlier values, which some property names can
 * break.
 */
import { decodeFlat } from './flat-value.ts';
import { ValueDecoder } from './value-decoder.ts';
import { Role, ValueEncoder } from './value-encoder.ts';
import type { EncodedBytes } from './value-format.ts';

const decoder = new ValueDecoder();
/** undefined while it is at work: what a getter encodes meanwhile gets another encoder. */
let encoder: ValueEncoder | undefined = new ValueEncoder();

/**
 * The bytes are the caller's own. Throws ERR_INVALID_ARGUMENT, naming the place, for what cannot be
 * encoded, and ERR_ENTRY_TOO_LARGE for an operation. `frames`: how many arrays an operation has around the
 * application's values.
 */
export function encodeValue(
  value: unknown,
  what: string,
  role: Role = Role.VALUE,
  frames = 0,
): Uint8Array {
  const { bytes, start, end } = encoded(value, what, role, frames);
  return bytes.subarray(start, end);
}

/** As encodeValue, for a value that is written elsewhere soon. */
export function encoded(value: unknown, what: string, role: Role, frames: number): EncodedBytes {
  const own = encoder ?? new ValueEncoder();
  encoder = undefined;
  try {
    return own.encode(value, what, role, frames);
  } finally {
    encoder = own;
  }
}

/** Nothing in the result refers to `bytes`. Throws ERR_CORRUPT if they are not a value. */
export function decodeValue(bytes: Uint8Array, start = 0, end = bytes.length): unknown {
  const source = Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return decodeFlat(source, start, end) ?? decoder.decode(source, start, end);
}

/** As decodeValue, for an object: its first `count` properties. The others are not looked at. */
export function decodeFirst(bytes: Uint8Array, count: number): object {
  const source = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return decoder.decode(source, 0, source.length, count) as object;
}

/** Checking a longer array would take as long as decoding it. */
const FLAT_MAX = 64;

/**
 * A copy of a value that nothing can change from outside: a number, a string, an array of these, and so
 * on. undefined for every other value, which has to be decoded.
 */
export function flatCopy(value: unknown): unknown {
  if (!Array.isArray(value)) return isPrimitive(value) ? value : undefined;
  if (Object.getPrototypeOf(value) !== Array.prototype || value.length > FLAT_MAX) return undefined;
  // FIRST: each getter is read once.
  const copy = value.slice();
  for (let i = 0; i < copy.length; i++) if (!isPrimitive(copy[i])) return undefined;
  return copy;
}

/** undefined does not count: it may be a hole. */
function isPrimitive(value: unknown): boolean {
  const type = typeof value;
  return type === 'number' || type === 'string' || type === 'boolean' || value === null;
}
