/** The entries of a map that keeps the places of its values in the log instead of the values. */
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { isSamePlace, ON_TRIAL } from '../../runtime/objects/records/log-reference.ts';
import { KeyedMap } from '../collections/keyed-map.ts';

/** A single object for each key, since there may be many keys. */
export class KeptPlace<K> implements ApplyContext {
  readonly key: K;
  /** Position of the entry that set the key. */
  readonly version: number;
  readonly position: number;
  readonly index: number;
  readonly update: number;
  readonly from: number;
  readonly #onTrial: ApplyContext | undefined;

  constructor(key: K, version: number, at: ApplyContext) {
    // On trial there is no place yet: small numbers stand in for it, which V8 stores inline.
    const isOnTrial = at.position === ON_TRIAL;
    this.key = key;
    this.version = version;
    this.position = isOnTrial ? 0 : at.position;
    this.index = at.index;
    this.update = at.update;
    this.from = isOnTrial ? 0 : at.from;
    this.#onTrial = isOnTrial ? at : undefined;
  }

  /** The place of the value: in the entry that set the key, or in one that put it into the log again. */
  get at(): ApplyContext {
    return this.#onTrial ?? this;
  }
}

/** Maps each key to the location of its value in the log. */
export class PlacedEntries<K> extends KeyedMap<K, KeptPlace<K>> {
  /** `at` may be what get() has returned, for a new deadline. */
  override set(key: K, at: ApplyContext, version: number, deadline?: number): void {
    const kept = at instanceof KeptPlace ? at : new KeptPlace(key, version, at);
    super.set(key, kept, version, deadline);
  }

  /** The value is now at `to` as well. Does nothing if the key was set since `from` was read. */
  move(key: K, from: ApplyContext, to: ApplyContext): void {
    const kept = this.get(key);
    if (kept === undefined || !isSamePlace(kept.at, from)) return;
    this.set(kept.key, to, kept.version, this.deadline(key));
  }

  override fresh(): PlacedEntries<K> {
    return new PlacedEntries();
  }
}
