/**
 * Secondary indexes of a map: they find keys by what functions return for their values. They exist only in
 * the view, are rebuilt from its entries, and follow every change, including those on trial.
 */
import { invalid } from '../../common/arguments.ts';
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';
import { GrowingMap } from '../collections/growing-map.ts';
import { type KeyId, keyIdOf } from '../collections/keyed-map.ts';
import { type Filed, type KeyOrder, MapIndex, placesOf } from './map-index.ts';
import type { IndexDefinition } from './map-options.ts';
import type { VersionedEntries } from './versioned-entries.ts';

/** Each change is made here, and taken back here, AFTER that was done in the entries. */
export class KeyIndexes<K, V> {
  readonly #names: readonly string[];
  readonly #definitions: readonly IndexDefinition<K, V>[];
  readonly #entries: VersionedEntries<K, unknown>;
  readonly #order: KeyOrder<K>;
  #indexes: readonly MapIndex<K>[] = [];
  #filed = new GrowingMap<KeyId, Filed<K>>();
  #nextOrder = 0;
  /** Undoes the changes made on trial, the last one first; undefined: nothing is on trial. */
  #undo: (() => void)[] | undefined;

  /** `compare`: the order of keys; undefined: the order in which they were first set. */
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

  /** `value` returns the key's value, and may throw. */
  set(key: K, value: () => V): void {
    const id = keyIdOf(key);
    const known = this.#filed.get(id);
    const places = this.#definitions.map((one) => placesOf(one, key, value));
    this.#put(id, { key: known?.key ?? key, order: known?.order ?? this.#nextOrder++, places });
  }

  /** The key has another deadline. */
  touch(key: K): void {
    const id = keyIdOf(key);
    this.#put(id, this.#filed.get(id));
  }

  delete(key: K): void {
    this.#put(keyIdOf(key), undefined);
  }

  clear(): void {
    const before = this.#indexes;
    const filed = this.#filed;
    this.#indexes = this.#names.map((name, i) => new MapIndex(name, i, this.#order, this.#entries));
    this.#filed = new GrowingMap();
    this.#undo?.push(() => {
      this.#indexes = before;
      this.#filed = filed;
    });
  }

  /** Throws ERR_INVALID_ARGUMENT without such an index. */
  named(name: string): MapIndex<K> {
    const i = this.#names.indexOf(name);
    if (i < 0) {
      const known = this.#names.length === 0 ? ' (there are none)' : `: ${this.#names.join(', ')}`;
      throw invalid('index', name, `an index that the map was opened with${known}`);
    }
    return this.#indexes[i];
  }

  /** What follows is on trial until the returned function, which must be called only once, takes it back. */
  tryOut(): Undo {
    const undo: (() => void)[] = [];
    const before = this.#undo;
    const nextOrder = this.#nextOrder;
    this.#undo = undo;
    return nestable(
      () => {
        this.#undo = undefined;
        for (const one of undo.reverse()) one();
        this.#undo = before;
        this.#nextOrder = nextOrder;
      },
      () => {
        for (const one of undo) before?.push(one);
        this.#undo = before;
      },
    );
  }

  /** undefined: removes the key. */
  #put(id: KeyId, filed: Filed<K> | undefined): void {
    const before = this.#filed.get(id);
    for (let i = 0; i < this.#indexes.length; i++) this.#indexes[i].replace(id, before, filed);
    if (filed === undefined) this.#filed.delete(id);
    else this.#filed.set(id, filed);
    this.#undo?.push(() => this.#put(id, before));
  }
}
