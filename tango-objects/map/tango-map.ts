/** A hash map with conflict detection per key (Tango, section 3). */

import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import { HIDES_POSITIONS } from '../../runtime/objects/base/player.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { ReplicatedMap } from './replicated-map.ts';

/**
 * A map of keys to values that all threads share. Open it with {@link Tango.map}.
 *
 * Reads are synchronous. Changes return promises, and each has a blocking `Sync` variant for use in
 * transactions. Entries can expire (docs/guides/expiry.md) and can be found through secondary indexes.
 *
 * Primitive keys are compared as in a `Map`. Object keys are equal if they have the same content in the
 * same order. A string key has at most 65,536 characters, and any other key at most 65,536 encoded bytes.
 * Iteration is in insertion order.
 *
 * In a transaction, `size` and iteration conflict with every change of the map. Reading a key conflicts
 * only with changes of that key, with `clear`, and with a transaction in which one scan finds 1,024 or more
 * entries past their deadlines.
 *
 * A large map is read from one table that all threads of a process share. Its values are decoded on demand,
 * so repeated reads of a key may return values that are equal but not identical.
 *
 * Operations on one key, `size` and `clear` are O(1). An object key is encoded on each use, in time
 * proportional to its size. {@link TangoObject} lists the errors that every object can throw.
 */
export class TangoMap<K = unknown, V = unknown, I extends string = string> extends ReplicatedMap<
  K,
  V,
  I
> {
  static readonly typeName: string = 'map';
  /** @internal Lets a round of transactions read its own changes. */
  static readonly [HIDES_POSITIONS]?: true = true;

  /** @internal Use `tango.map`. */
  constructor(binding: ObjectBinding) {
    super(binding, new KeyedMap());
  }
}
