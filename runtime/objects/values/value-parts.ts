/** Finds shared objects within a value. */
import { types } from 'node:util';
import { classOf } from './value-class.ts';

/** Returns the objects that occur more than once in the value, including objects that contain themselves. */
export function repeatedIn(value: unknown): ReadonlySet<object> {
  const seen = new Set<object>();
  const repeated = new Set<object>();
  const visit = (one: unknown): void => {
    if (typeof one !== 'object' || one === null) return;
    if (seen.has(one)) repeated.add(one);
    else {
      seen.add(one);
      for (const inner of childrenOf(one)) visit(inner);
    }
  };
  visit(value);
  return repeated;
}

function childrenOf(value: object): Iterable<unknown> {
  // Unlike instanceof, these checks also recognize the collections of another realm, such as a vm context.
  if (types.isMap(value)) return [...value].flat(1);
  if (types.isSet(value)) return value;
  const found = classOf(value);
  return found === 'Object' || found === 'Array' ? Object.values(value) : [];
}
