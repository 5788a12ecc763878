/**
 * The secondary indexes of a map, which find keys by a function of their values. Indexes exist only in the
 * view, never in the log. They are rebuilt from the entries and track every change, including speculative
 * changes. If the map has a table, each index has a TableIndex for it, and only the keys that have changed
 * since have a record here.
 */
import { invalid } from '../../common/arguments.ts';
import { nestable, type Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { GrowingMap } from '../collections/growing-map.ts';
import { type KeyId, keyIdOf } from '../collections/keyed-map.ts';
import { indexValuesOf } from './index-values.ts';
import { type IndexedKey, type KeyOrder, MapIndex } from './map-index.ts';
import type { IndexDefinition } from './map-options.ts';
import { TableIndex } from './table-index.ts';
import { buildIndexRows, type IndexedTable } from './table-index-rows.ts';
import type { VersionedEntries } from './versioned-entries.ts';

/** A map's table, with the part of each index that covers it. */
interface TablePart<K, V> extends IndexedTable<V> {
  readonly indexes: readonly TableIndex<K, V>[];
  /** 1 for each entry that has been overwritten, touched or deleted. */
  readonly masked: Uint8Array;
}

const NO_ENTRY = -1;

/** All indexes of one map. Apply or roll back each change here AFTER doing so in the map's entries. */
export class KeyIndexes<K, V> {
  readonly #names: readonly string[];
  readonly #definitions: readonly IndexDefinition<K, V>[];
  readonly #entries: VersionedEntries<K, unknown>;
  readonly #order: KeyOrder<K>;
  #indexes: readonly MapIndex<K, V>[] = [];
  #table: TablePart<K, V> | undefined;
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

  /** Replaces the contents of the indexes with the entries of a table, in short steps. */
  *load(table: IndexedTable<V>): Iterable<void> {
    const definitions = this.#definitions;
    if (definitions.length === 0) return;
    const rows = yield* buildIndexRows(table, definitions);
    const indexes = definitions.map((definition, i) => new TableIndex(table, definition, rows[i]));
    this.#reset({ ...table, indexes, masked: new Uint8Array(table.entries.size) });
    this.#nextOrder = table.entries.size;
  }

  /** Indexes a new or changed entry. `value` returns the entry's value, and may throw. */
  set(key: K, value: () => V): void {
    const id = keyIdOf(key);
    const existing = this.#records.get(id);
    const entry = existing === undefined ? this.#mask(key) : NO_ENTRY;
    const indexValues = this.#definitions.map((index) => indexValuesOf(index, key, value));
    this.#put(id, {
      // The map reports the key -0 as 0.
      key: existing?.key ?? (key === 0 ? (0 as K) : key),
      order: existing?.order ?? (entry === NO_ENTRY ? this.#nextOrder++ : entry),
      indexValues,
    });
  }

  /** Updates the indexes after the key's deadline has changed. */
  touch(key: K): void {
    const id = keyIdOf(key);
    const record = this.#records.get(id);
    const table = this.#table;
    if (record !== undefined || table === undefined) this.#put(id, record);
    else this.set(key, () => table.decode(table.entries.value(table.entries.find(key))));
  }

  delete(key: K): void {
    this.#mask(key);
    this.#put(keyIdOf(key), undefined);
  }

  clear(): void {
    this.#reset(undefined);
  }

  /** Returns the index with this name. Throws ERR_INVALID_ARGUMENT if there is no such index. */
  byName(name: string): MapIndex<K, V> {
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

  /** Discards all records, and replaces the table. */
  #reset(table: TablePart<K, V> | undefined): void {
    const before = [this.#indexes, this.#table, this.#records] as const;
    this.#indexes = this.#names.map(
      (name, i) => new MapIndex(name, i, this.#order, this.#entries, table?.indexes[i]),
    );
    this.#table = table;
    this.#records = new GrowingMap();
    this.#undo?.push(() => {
      [this.#indexes, this.#table, this.#records] = before;
    });
  }

  /** Masks the key's entry in the table, and returns its number. Returns NO_ENTRY if it has no live entry. */
  #mask(key: K): number {
    const table = this.#table;
    if (table === undefined) return NO_ENTRY;
    const entry = table.entries.find(key);
    if (entry === NO_ENTRY || table.masked[entry] === 1) return NO_ENTRY;
    setMasked(table, entry, true);
    this.#undo?.push(() => setMasked(table, entry, false));
    return entry;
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

function setMasked<K, V>(table: TablePart<K, V>, entry: number, isMasked: boolean): void {
  table.masked[entry] = Number(isMasked);
  for (const index of table.indexes) index.setMasked(entry, isMasked);
}
