/**
 * Maps values to strings that are equal exactly if the values are equal. The search's memoization relies on
 * both directions. This module does not use the log's codec, which is itself under test.
 */
import { inspect } from 'node:util';
import { TangoError } from '../../../common/tango-error.ts';

/** Returns a value's key. -0 equals 0, NaN equals itself, and property order is ignored. */
export function valueKey(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return `s${value.length}:${value}`;
    case 'number':
      return `n${value};`;
    case 'bigint':
      return `i${value};`;
    case 'boolean':
      return value ? 't' : 'f';
    case 'undefined':
      return 'u';
    case 'object':
      return value === null ? 'z' : objectKey(value);
    default:
      throw notAValue(value);
  }
}

export function isSameValue(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  // Primitives that differ need no keys, except for NaN.
  if (typeof one !== 'object' && !Number.isNaN(one)) return false;
  return typeof one === typeof other && valueKey(one) === valueKey(other);
}

/** Formats a value on one line, truncating long values. */
export function formatValue(value: unknown): string {
  const options = { breakLength: Infinity, compact: true, depth: 4, maxArrayLength: 8 };
  return inspect(value, { ...options, maxStringLength: 60 });
}

// Each part is self-delimiting, so different sequences of parts never produce the same string.
function objectKey(value: object): string {
  if (Array.isArray(value)) return `[${value.length}:${value.map(valueKey).join('')}`;
  if (value instanceof Uint8Array) return `x${Buffer.from(value).toString('hex')};`;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) throw notAValue(value);
  const entries = Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1));
  return `{${entries.length}:${entries.flat().map(valueKey).join('')}`;
}

function notAValue(value: unknown): TangoError {
  const text = `expected primitives, arrays, bytes or plain objects: value=${formatValue(value)}`;
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}
