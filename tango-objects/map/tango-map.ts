/** A map in which each key conflicts by itself (Tango, section 3). */
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { ReplicatedMap } from './replicated-map.ts';

/**
 * Keys are equal as in a Map. Keys that are not primitives are equal if their encodings are: objects with
 * the same properties in the same order. Iteration is in the order in which keys were first set. Reading a
 * key conflicts only with changes of that key; `size` and iteration conflict with every change.
 *
 * Operations on a key, `size` and `clear` are O(1), iteration is O(n). A key that is not a primitive is
 * encoded, which takes time in proportion to its size. Errors: see TangoObject.
 */
export class TangoMap<K = unknown, V = unknown, I extends string = string> extends ReplicatedMap<
  K,
  V,
  I
> {
  static readonly typeName: string = 'map';

  /** @internal Use `tango.map`. */
  constructor(binding: ObjectBinding) {
    super(binding, new KeyedMap());
  }
}
