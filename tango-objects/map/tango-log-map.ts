/** A map whose values are only in the log. */

import { TangoError } from '../../common/tango-error.ts';
import { checkStoredArray } from '../../common/unknown-format.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { FrozenState } from '../../runtime/objects/base/object-state.ts';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { GROWTH_OF } from '../../runtime/objects/base/state-growth.ts';
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';
import { isSamePlace } from '../../runtime/objects/records/log-reference.ts';
import { closable } from '../collections/lazy-iterator.ts';
import type { KeyIndexes } from './key-indexes.ts';
import { inLogSizes, mapGrowth } from './map-growth.ts';
import { MAP_OPERATIONS, type Operation, RELOCATE, type Relocate } from './map-operation.ts';
import type { IndexName } from './map-options.ts';
import type { StoredEntry } from './map-view.ts';
import { type KeptPlace, PlacedEntries } from './placed-entries.ts';
import { ReplicatedMap } from './replicated-map.ts';
import { allOf } from './versioned-entries.ts';

/** The most elements that an entry has in a checkpoint. */
export const LOG_MAP_ENTRY_LENGTH = 7;

/**
 * Behaves and conflicts like TangoMap, but beside the keys a view holds only where in the log each value
 * is: about 150 bytes per key. To read a value, it copies a few KB from the log and decodes the value. So
 * the values may exceed the heap, but they have to fit in the log. Up to a third of the log works well.
 * Above half, compaction, which moves the values along, writes several times as much as the application.
 *
 * Iteration reads the values one by one. A value that was changed since the iteration began is read as it
 * was; if a trim has passed it, that throws ERR_TRIMMED, except in a transaction. Other errors: see
 * TangoObject.
 */
export class TangoLogMap<K = unknown, V = unknown, I extends string = string> extends ReplicatedMap<
  K,
  V,
  I
> {
  static readonly typeName: string = 'log-map';
  readonly #places: PlacedEntries<K>;

  /** @internal Use `tango.map` with `values: 'log'`. */
  constructor(binding: ObjectBinding) {
    const places = new PlacedEntries<K>();
    super(binding, places, undefined, 'log');
    this.#places = places;
  }

  /**
   * As in TangoMap, but reads the log, and blocks while it copies an entry. The value is the reader's own.
   */
  override get(key: K): V | undefined {
    const own = this.keyOf(key);
    const place = () => (this.expiry?.hides(own) ? undefined : this.#places.get(own)?.at);
    return this.#valueOf(this.operationAt(place, own));
  }

  /**
   * As in TangoMap. The first call after the view has begun at a checkpoint reads all values from the log.
   */
  override find<N extends string>(index: IndexName<I, N>, value: unknown): [K, V][] {
    return atOneMoment(() => super.find(index, value));
  }

  /** As that of any map; each value is read from the log when its turn comes. */
  override entries(): IterableIterator<[K, V]> {
    return closable(super.entries());
  }

  protected override valuesOf(keys: readonly K[]): (V | undefined)[] {
    return atOneMoment(() => super.valuesOf(keys));
  }

  protected override apply(operation: Operation<K>, at: ApplyContext): boolean | undefined {
    if (operation?.[0] !== RELOCATE) return super.apply(operation, at);
    MAP_OPERATIONS.check(operation);
    const [, key, , position, index, update] = operation;
    this.#places.move(key, { position, index, update, from: position }, at);
    return undefined;
  }

  /** @internal Reads the old value from the log. */
  protected override [GROWTH_OF](operation: Operation<K>): number {
    const sizes = inLogSizes((kept) => this.tryOperationAt((kept as KeptPlace<K>).at));
    return mapGrowth(operation, this.stored, () => this.hasEffect(operation), sizes);
  }

  protected override kept(_value: unknown, at: ApplyContext): ApplyContext {
    return at;
  }

  /** A value that was set after the view returned `kept` does not count. */
  protected override read(kept: KeptPlace<K>): V {
    const found = this.tryOperationAt(kept.at);
    if (found !== undefined) return this.#valueOf(found) as V;
    const operation = this.operationAt(() => {
      const now = this.#places.get(kept.key);
      if (now?.version === kept.version) return now.at;
      throw new PassedError(this.name, kept.at.from);
    });
    return this.#valueOf(operation) as V;
  }

  /** Made on first use, since restore() gets no values. */
  protected override indexed(): KeyIndexes<K, V> {
    while (this.indexes === undefined) {
      const indexes = this.newIndexes();
      if (indexes === undefined) return super.indexed();
      if (this.#tryFill(indexes)) this.indexes = indexes;
    }
    return this.indexes;
  }

  protected override stateOf(key: K, kept: KeptPlace<K>, version: number): unknown[] {
    const { position, index, update, from } = kept.at;
    return [key, version, position, index, update, from];
  }

  protected override entryOf(state: unknown): StoredEntry<K> {
    checkStoredArray('state', 'log-map', state, LOG_MAP_ENTRY_LENGTH);
    const [key, version, position, index, update, from, deadline] = state as [K, ...number[]];
    return [key, { position, index, update, from }, version, deadline];
  }

  protected override tryOut(): Undo {
    const { indexes } = this;
    const undo = super.tryOut();
    return nestable(() => {
      undo();
      this.indexes = indexes;
    }, undo.keep);
  }

  protected override freeze(): FrozenState {
    return { ...super.freeze(), references: this.references() };
  }

  protected override references(): Iterable<ApplyContext> {
    return allOf(this.#places.cursor(), ({ value }) => value.at);
  }

  protected override relocation(
    operation: Operation<K>,
    at: ApplyContext,
  ): Relocate<K> | undefined {
    const [key, value] = settingOf(operation);
    const now = this.#places.get(key);
    if (now === undefined || !isSamePlace(now.at, at)) return undefined;
    return [RELOCATE, key, value, at.position, at.index, at.update];
  }

  /** False: the view has moved meanwhile, because a value that it referred to is trimmed. */
  #tryFill(indexes: KeyIndexes<K, V>): boolean {
    for (const kept of allOf(this.#places.cursor(), ({ value }) => value)) {
      const operation = this.tryOperationAt(kept.at);
      if (operation === undefined) {
        // Throws if the view cannot catch up.
        this.operationAt(() => this.#places.get(kept.key)?.at);
        return false;
      }
      const [, value] = settingOf(operation);
      indexes.set(kept.key, () => this.decoded(value));
    }
    return true;
  }

  #valueOf(operation: Operation<K> | undefined): V | undefined {
    if (operation === undefined) return undefined;
    const [, value] = settingOf(operation);
    return value === undefined ? undefined : this.decoded(value);
  }
}

/** Everything that `read` finds has to be as of one moment: if that has passed, it tries a later one. */
function atOneMoment<T>(read: () => T): T {
  for (;;) {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof PassedError)) throw error;
    }
  }
}

/** The key that was set, and its value. */
function settingOf<K>(operation: Operation<K>): readonly [key: K, value: unknown] {
  const [, key, value] = operation;
  if (operation.length < 3)
    throw new TangoError('ERR_CORRUPT', 'a value is no longer where it was');
  return [key as K, value];
}

/** The value that was to be read has been replaced, and trimmed. */
class PassedError extends TangoError {
  constructor(object: string, position: number) {
    const text = `a value was changed and trimmed before it was read: object=${object}`;
    super('ERR_TRIMMED', text, { object, position });
  }
}
