/** Finds shared objects and Temporal objects within a value. */
import { types } from 'node:util';
import { temporalClassNamed } from './temporal-fields.ts';
import { classOf } from './value-class.ts';

export interface ValueParts {
  /** The objects that occur more than once, including objects that contain themselves. */
  readonly repeated: ReadonlySet<object>;
  /** Whether there is a Temporal object. Like a primitive, it never counts as repeated. */
  readonly hasTemporal: boolean;
}

export function partsOf(value: unknown): ValueParts {
  const seen = new Set<object>();
  const parts = { repeated: new Set<object>(), hasTemporal: false };
  const visit = (one: unknown): void => {
    if (typeof one !== 'object' || one === null) return;
    const found = classOf(one);
    if (temporalClassNamed(found) !== undefined) parts.hasTemporal = true;
    else if (seen.has(one)) parts.repeated.add(one);
    else {
      seen.add(one);
      for (const inner of childrenOf(one, found)) visit(inner);
    }
  };
  visit(value);
  return parts;
}

function childrenOf(value: object, className: string | undefined): Iterable<unknown> {
  if (className === 'Object' || className === 'Array') return Object.values(value);
  // Unlike instanceof, these checks also recognize the collections of another realm, such as a vm context.
  if (types.isMap(value)) return [...value].flat(1);
  return types.isSet(value) ? value : [];
}
