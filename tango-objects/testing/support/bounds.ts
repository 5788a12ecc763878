/** A model of the rules for bounds (docs/reference/objects.md#bounds), which scans all keys. */
import { types } from 'node:util';
import { compareKeys, typeNameOfKey } from '../../collections/key-order.ts';

export function isValidBound(bound: unknown, keys: readonly unknown[]): boolean {
  const parts: unknown[] = [bound].flat(Infinity);
  if (parts.some((one) => Number.isNaN(types.isDate(one) ? one.getTime() : one))) return false;
  const others = keys.filter((key) => key !== null);
  if (bound === null || bound === undefined || others.length === 0) return true;
  if (!others.some((key) => typeNameOfKey(key) === typeNameOfKey(bound))) return false;
  if (!Array.isArray(bound)) return true;
  return bound.every((element, i) => {
    const group = others
      .filter((key) => Array.isArray(key))
      .filter((key) => key.length > i && compareKeys(key.slice(0, i), bound.slice(0, i)) === 0);
    return isValidBound(
      element,
      group.map((key) => key[i]),
    );
  });
}
