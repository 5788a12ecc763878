/**
 * Rejects bounds that would silently select all or nothing (docs/reference/objects.md#bounds). Keys sort by
 * type first, so a bound of another type lies before or after all the keys that it was meant to divide.
 */
import { types } from 'node:util';
import { timeOf } from '../../common/dates.ts';
import { TangoError } from '../../common/tango-error.ts';
import { compareKeys, typeNameOfKey } from './key-order.ts';

/** Throws ERR_INVALID_ARGUMENT if a normalized bound is or contains NaN or an invalid date. */
export function checkComparable(name: string, bound: unknown): void {
  if (typeof bound === 'string') return;
  if (Array.isArray(bound)) {
    for (const element of bound) checkComparable(name, element);
    return;
  }
  const isDate = typeof bound === 'object' && types.isDate(bound);
  if (!Number.isNaN(isDate ? timeOf(bound) : bound)) return;
  const text = `a bound must not be or contain ${isDate ? 'an invalid date' : 'NaN'}: bound=${name}`;
  throw new TangoError(
    'ERR_INVALID_ARGUMENT',
    `${text}; check the values that it is computed from`,
  );
}

/**
 * Throws ERR_INVALID_ARGUMENT if there are keys around a bound, but none has its type. In an array, the same
 * holds for each element, among the keys that equal the bound up to that element. `null` suits every type.
 *
 * @param neighbors The keys that precede and follow the bound. If any key has the type, one of these has it.
 */
export function checkBoundType(name: string, bound: unknown, neighbors: readonly unknown[]): void {
  if (bound === null) return;
  const type = typeNameOfKey(bound);
  if (!neighbors.some((key) => typeNameOfKey(key) === type)) {
    const other = neighbors.find((key) => key !== null);
    if (other !== undefined) throw typeError(name, type, typeNameOfKey(other));
  }
  if (!Array.isArray(bound)) return;
  let arrays = neighbors.filter((key) => Array.isArray(key));
  for (let i = 0; i < bound.length; i++) {
    arrays = arrays.filter(({ length }) => length > i);
    const elements = arrays.map((key) => key[i]);
    checkBoundType(`${name}[${i}]`, bound[i], elements);
    arrays = arrays.filter((key) => compareKeys(key[i], bound[i]) === 0);
  }
}

/** Whether one key, wherever it sorts, proves that checkBoundType() would accept the bound. */
export function confirmsType(bound: unknown, key: unknown): boolean {
  if (key === undefined) return false;
  if (!Array.isArray(bound)) return typeNameOfKey(bound) === typeNameOfKey(key);
  if (!Array.isArray(key) || key.length < bound.length) return false;
  const last = bound.length - 1;
  return bound.every((one, i) =>
    i < last ? compareKeys(one, key[i]) === 0 : confirmsType(one, key[i]),
  );
}

function typeError(name: string, type: string, expected: string): TangoError {
  const values = `bound=${name}, type=${type}, expected=${expected}`;
  const remedy = 'convert the bound to that type, or use prefix for the start of an array';
  const text = `a bound must have the type of the keys or index values around it: ${values}; ${remedy}`;
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}
