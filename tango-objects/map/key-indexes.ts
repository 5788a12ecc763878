/**
 * The secondary indexes of a map, which find keys by a function of their values. Indexes exist only in the
 * view, never in the log. They are rebuilt from the entries and track every change, including speculative
 * changes.
 */
import { invalid } from '../../common/arguments.ts';
import { nestable, type Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { GrowingMap } from '../collections/growing-map.ts';
import { type KeyId, keyIdOf } from '../collections/keyed-map.ts';
import { type IndexedKey, indexValuesOf, type KeyOrder, MapIndex } from './map-index.ts';
import type { IndexDefinition } from './map-options.ts';
import type { VersionedEntries } from './versioned-entries.ts';

/** All indexes of one map. Apply or roll back each change here AFTER doing so in the map's entries. */
export class KeyIndexes<K, V> {
  readonly #names: readonly string[];
  readonly #definitions: readonly IndexDefinition<K, V>[];
  readonly #entries: VersionedEntries<K, unknown>;
  readonly #order: KeyOrder<K>;
  #indexes: readonly MapIndex<K>[] = [];
  #records = new GrowingMap<KeyId, IndexedKey<K>>();
  #nextOrder = 0;
  /** The undo steps for speculative changes, to be run in reverse. Undefined outside speculation. */
  #undo: (() => void)[] | undefined;

  /** @param compare The order of the map's keys. The default is insertion order. */
  constructor(
    definitions: Readonly<Record<string, IndexDefinition<K, V>>>,
    entries: VersionedEntries<K, unknown>,
    compare?: (one: K, other: K) => number,
  ) {
    this.#names = Object.keys(definitions);
    this.#definitions = Object.values(definitions);
    this.#entries = entries;
    this.#order =
      compare === undefined
        ? (one, other) => one.order - other.order
        : (one, other) => compare(one.key, other.key);
    this.clear();
  }

  /** Indexes a new or changed entry. `value` returns the entry's value, and may throw. */
  set(key: K, value: () => V): void {
    const id = keyIdOf(key);
    const existing = this.#records.get(id);
    const indexValues = this.#definitions.map((index) => indexValuesOf(index, key, value));
    this.#put(id, {
      key: existing?.key ?? key,
      order: existing?.order ?? this.#nextOrder++,
      indexValues,
    });
  }

  /** Updates the indexes after the key's deadline has changed. */
  touch(key: K): void {
    const id = keyIdOf(key);
    this.#put(id, this.#records.get(id));
  }

  delete(key: K): void {
    this.#put(keyIdOf(key), undefined);
  }

  clear(): void {
    const before = this.#indexes;
    const records = this.#records;
    this.#indexes = this.#names.map((name, i) => new MapIndex(name, i, this.#order, this.#entries));
    this.#records = new GrowingMap();
    this.#undo?.push(() => {
      this.#indexes = before;
      this.#records = records;
    });
  }

  /** Returns the index with this name. Throws ERR_INVALID_ARGUMENT if there is no such index. */
  byName(name: string): MapIndex<K> {
    const i = this.#names.indexOf(name);
    if (i < 0) {
      const existing =
        this.#names.length === 0 ? ' (there are none)' : `: ${this.#names.join(', ')}`;
      throw invalid('index', name, `an index that the map was opened with${existing}`);
    }
    return this.#indexes[i];
  }

  /** Makes the following changes speculative. Returns a function that rolls them back; call it only once. */
  tryOut(): Undo {
    const undo: (() => void)[] = [];
    const before = this.#undo;
    const nextOrder = this.#nextOrder;
    this.#undo = undo;
    return nestable(
      () => {
        this.#undo = undefined;
        for (const step of undo.reverse()) step();
        this.#undo = before;
        this.#nextOrder = nextOrder;
      },
      () => {
        for (const step of undo) before?.push(step);
        this.#undo = before;
      },
    );
  }

  /** Replaces a key's record in all indexes, or removes the key if `record` is undefined. */
  #put(id: KeyId, record: IndexedKey<K> | undefined): void {
    const before = this.#records.get(id);
    for (let i = 0; i < this.#indexes.length; i++) this.#indexes[i].replace(id, before, record);
    if (record === undefined) this.#records.delete(id);
    else this.#records.set(id, record);
    this.#undo?.push(() => this.#put(id, before));
  }
}
