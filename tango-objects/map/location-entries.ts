/** The entries of a TangoLogMap, which stores the log location of each value instead of the value. */
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import {
  isSameLocation,
  SPECULATIVE_POSITION,
} from '../../runtime/objects/records/log-reference.ts';
import { KeyedMap } from '../collections/keyed-map.ts';

/** A key, its version and its value's location. All are in one object to save memory per key. */
export class ValueLocation<K> implements ApplyContext {
  readonly key: K;
  /** The position of the log entry that set the key. */
  readonly version: number;
  // These four fields are the location, as defined by LogReference.
  readonly position: number;
  readonly index: number;
  readonly update: number;
  readonly from: number;
  readonly #speculativeAt: ApplyContext | undefined;

  constructor(key: K, version: number, at: ApplyContext) {
    // A speculative change has no location yet. Store 0, because V8 stores small integers inline.
    const isSpeculative = at.position === SPECULATIVE_POSITION;
    this.key = key;
    this.version = version;
    this.position = isSpeculative ? 0 : at.position;
    this.index = at.index;
    this.update = at.update;
    this.from = isSpeculative ? 0 : at.from;
    this.#speculativeAt = isSpeculative ? at : undefined;
  }

  /** The value's location: in the log entry that set the key, or in a later entry that relocated it. */
  get at(): ApplyContext {
    return this.#speculativeAt ?? this;
  }
}

/** Maps each key to the location of its value in the log. */
export class LocationEntries<K> extends KeyedMap<K, ValueLocation<K>> {
  /** Sets a key's location. When only the deadline changes, `at` is the ValueLocation that get() returned. */
  override set(key: K, at: ApplyContext, version: number, deadline?: number): void {
    const location = at instanceof ValueLocation ? at : new ValueLocation(key, version, at);
    super.set(key, location, version, deadline);
  }

  /** Records that a value was copied from `from` to `to`, unless the key has since been set or deleted. */
  move(key: K, from: ApplyContext, to: ApplyContext): void {
    const location = this.get(key);
    if (location === undefined || !isSameLocation(location.at, from)) return;
    this.set(location.key, to, location.version, this.deadline(key));
  }

  /** Returns the location to which a value has been moved, or `location` if the key has another value now. */
  latest(location: ValueLocation<K>): ValueLocation<K> {
    const { key, version } = location;
    const current = this.get(key);
    // All speculative values have the same version.
    return current?.version === version && version !== SPECULATIVE_POSITION ? current : location;
  }

  override createEmpty(): LocationEntries<K> {
    return new LocationEntries();
  }
}
