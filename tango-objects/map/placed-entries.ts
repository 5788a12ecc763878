/** The entries of a TangoLogMap, which stores the log location of each value instead of the value. */
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { isSamePlace, ON_TRIAL } from '../../runtime/objects/records/log-reference.ts';
import { KeyedMap } from '../collections/keyed-map.ts';

/** A key, its version and its value's location. All are in one object to save memory per key. */
export class KeptPlace<K> implements ApplyContext {
  readonly key: K;
  /** The position of the log entry that set the key. */
  readonly version: number;
  readonly position: number;
  readonly index: number;
  readonly update: number;
  readonly from: number;
  readonly #onTrial: ApplyContext | undefined;

  constructor(key: K, version: number, at: ApplyContext) {
    // A speculative change has no location yet. Store 0, because V8 stores small integers inline.
    const isOnTrial = at.position === ON_TRIAL;
    this.key = key;
    this.version = version;
    this.position = isOnTrial ? 0 : at.position;
    this.index = at.index;
    this.update = at.update;
    this.from = isOnTrial ? 0 : at.from;
    this.#onTrial = isOnTrial ? at : undefined;
  }

  /** The value's location: in the log entry that set the key, or in a later entry that relocated it. */
  get at(): ApplyContext {
    return this.#onTrial ?? this;
  }
}

/** Maps each key to the location of its value in the log. */
export class PlacedEntries<K> extends KeyedMap<K, KeptPlace<K>> {
  /** Sets a key's location. When only the deadline changes, `at` is the KeptPlace that get() returned. */
  override set(key: K, at: ApplyContext, version: number, deadline?: number): void {
    const kept = at instanceof KeptPlace ? at : new KeptPlace(key, version, at);
    super.set(key, kept, version, deadline);
  }

  /** Records that a value was copied from `from` to `to`. Does nothing if the key has since been changed. */
  move(key: K, from: ApplyContext, to: ApplyContext): void {
    const kept = this.get(key);
    if (kept === undefined || !isSamePlace(kept.at, from)) return;
    this.set(kept.key, to, kept.version, this.deadline(key));
  }

  override fresh(): PlacedEntries<K> {
    return new PlacedEntries();
  }
}
