/**
 * The entries of a large map, sorted map or set in one thread: a shared table and the changes made since.
 * table-access.ts explains how keys are divided between the table and `added`, and VersionedEntries in
 * map/versioned-entries.ts documents the methods.
 */
import { nestable, type Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { encodeToRange } from '../../runtime/objects/values/value-codec.ts';
import { Role } from '../../runtime/objects/values/value-encoder.ts';
import type { EncodedBytes } from '../../runtime/objects/values/value-format.ts';
import { isRanked } from '../map/ranked-cursor.ts';
import { type Cursor, type HeapEntries, NEVER } from '../map/versioned-entries.ts';
import type { Change, ChangeRecorder } from './change-recorder.ts';
import type { EntryTable } from './entry-table.ts';
import { HotEntries } from './hot-entries.ts';
import { RowPacker } from './packed-rows.ts';
import { RowTree } from './row-tree.ts';
import { DELETED, type Row, type ViewEntries } from './table-access.ts';
import { TableCursor } from './table-cursor.ts';

export class Overlay<K, V, Added extends HeapEntries<K, V> = HeapEntries<K, V>>
  implements ViewEntries<K, V>
{
  readonly added: Added;
  rows: RowTree | undefined;
  /** Whether the overlay exists only to record the changes of `added`. */
  readonly isWrapper: boolean;
  /** Each change that is not speculative is appended to these recorders. */
  recorders: ChangeRecorder<K>[] = [];
  /** Defined exactly when `rows` is. */
  #hot: HotEntries | undefined;
  readonly #packer = new RowPacker();
  /** The number of open undo scopes. */
  #scopes = 0;

  /** Without a table, the overlay only records the changes of `added`. */
  constructor(added: Added, table: EntryTable | undefined) {
    this.added = added;
    this.isWrapper = table === undefined;
    this.rows = table && new RowTree(table);
    this.#hot = table && new HotEntries(table, isRanked(added));
  }

  get size(): number {
    return this.added.size + (this.rows?.live ?? 0);
  }

  get earliest(): number {
    return Math.min(this.added.earliest, this.rows?.earliest ?? NEVER);
  }

  get isSpeculating(): boolean {
    return this.#scopes > 0;
  }

  has(key: K): boolean {
    return this.#liveEntry(key) >= 0 || this.added.has(key);
  }

  get(key: K): V | undefined {
    const found = this.#hot?.find(key);
    if (found === undefined) return this.added.get(key);
    const rows = this.rows!;
    const row = rows.rowToRead(found.entry);
    if (row === undefined) return found.valueIn(rows.table) as V;
    return row === DELETED ? this.added.get(key) : (row.value as V);
  }

  version(key: K): number | undefined {
    const entry = this.#liveEntry(key);
    if (entry < 0) return this.added.version(key);
    const rows = this.rows!;
    return rows.row(entry)?.version ?? rows.table.version(entry);
  }

  deadline(key: K): number {
    const entry = this.#liveEntry(key);
    if (entry < 0) return this.added.deadline(key);
    const rows = this.rows!;
    return rows.row(entry)?.deadline ?? rows.table.deadline(entry);
  }

  due(now: number, max: number): K[] {
    const { rows } = this;
    const keys: K[] = [];
    rows?.visitDue(now, 0, rows.table.size, (entry) => keys.push(rows.table.key(entry) as K) < max);
    return keys.length < max ? keys.concat(this.added.due(now, max - keys.length)) : keys;
  }

  set(key: K, value: V, version = 0, deadline = NEVER): void {
    const entry = this.#entryToChange(key);
    if (entry < 0 || this.#scopes > 0 || !RowPacker.isWorthPacking(value))
      return this.setRow(key, { value, version, deadline }, entry);
    this.#overwrite(entry, encodeToRange(value, 'a value', Role.VALUE, 0), version, deadline);
  }

  /**
   * Like set() without a deadline, but decodes nothing. Returns false, and changes nothing, unless the key
   * has a live entry in the table. The bytes are copied.
   */
  tryOverwrite(key: EncodedBytes, value: EncodedBytes, version: number): boolean {
    const entry = this.rows?.table.findEncoded(key) ?? -1;
    if (entry < 0 || this.#scopes > 0 || this.rows!.row(entry) === DELETED) return false;
    this.#overwrite(entry, value, version, NEVER);
    return true;
  }

  /** Like set(), but does not decode the row's value if the key is in the table. */
  setRow(key: K, row: Row, entry = this.#entryToChange(key)): void {
    if (entry < 0) this.added.set(key, row.value as V, row.version, row.deadline);
    else this.rows!.overwrite(entry, row);
    if (this.recorders.length > 0) this.record({ kind: 'key', key, row });
  }

  delete(key: K): boolean {
    const entry = this.#entryToChange(key);
    if (entry >= 0) this.rows!.delete(entry, entry + 1);
    else if (!this.added.delete(key)) return false;
    this.record({ kind: 'key', key, row: DELETED });
    return true;
  }

  clear(): void {
    this.rows = this.#hot = undefined;
    this.added.clear();
    this.record({ kind: 'clear' });
  }

  tryOut(): Undo {
    const { rows } = this;
    const hot = this.#hot;
    const undoAdded = this.added.tryOut();
    // Speculative changes go to a copy, so a rollback only puts the original back.
    this.rows = rows?.snapshot();
    this.#scopes++;
    return nestable(
      () => {
        this.#scopes--;
        this.rows = rows;
        this.#hot = hot;
        undoAdded();
      },
      () => {
        this.#scopes--;
        undoAdded.keep?.();
      },
    );
  }

  cursor(): Cursor<K, V> {
    const added = this.added.cursor();
    return this.rows === undefined ? added : new TableCursor(this.rows.snapshot(), added);
  }

  createEmpty(): HeapEntries<K, V> {
    return this.added.createEmpty();
  }

  protected record(change: Change<K>): void {
    if (this.#scopes === 0) for (const recorder of this.recorders) recorder.add(change);
  }

  #overwrite(entry: number, value: EncodedBytes, version: number, deadline: number): void {
    const rows = this.rows!;
    const row = this.#packer.pack(rows.table.encodedKey(entry), value, version, deadline);
    rows.overwrite(entry, row);
    for (const recorder of this.recorders) recorder.addPacked(row);
  }

  /** Returns the key's entry number, or -1 if the key has no live entry in the table. */
  #liveEntry(key: K): number {
    const entry = this.#hot?.find(key)?.entry ?? -1;
    return entry >= 0 && this.rows!.row(entry) === DELETED ? -1 : entry;
  }

  /** Like #liveEntry(), but bypasses the cache, which is for the keys that this thread reads. */
  #entryToChange(key: K): number {
    const entry = this.rows?.table.find(key) ?? -1;
    return entry >= 0 && this.rows!.row(entry) === DELETED ? -1 : entry;
  }
}
