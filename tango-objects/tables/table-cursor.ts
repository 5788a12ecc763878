/** Iterates in insertion order: over the live entries of a table, and then over the added keys. */
import { TextWindow } from '../../runtime/objects/values/text-window.ts';
import { type Cursor, NEVER } from '../map/versioned-entries.ts';
import type { RowTree } from './row-tree.ts';
import type { Row } from './table-access.ts';

/** The cursor keeps the table in memory. It decodes a key or a value only when that field is read. */
export class TableCursor<K, V> implements Cursor<K, V> {
  deadline = NEVER;
  readonly #rows: RowTree;
  readonly #added: Cursor<K, V>;
  readonly #window: TextWindow;
  #next = 0;
  /** The current entry of the table, or -1 once the cursor has reached the added keys. */
  #entry = -1;
  /** The current content, or undefined if it is in the table. */
  #row: Row | undefined;

  /** Both arguments must be snapshots. */
  constructor(rows: RowTree, added: Cursor<K, V>) {
    this.#rows = rows;
    this.#added = added;
    this.#window = new TextWindow(rows.table.bytes);
  }

  get key(): K {
    return this.#entry < 0 ? this.#added.key : (this.#rows.table.key(this.#entry, this.#window) as K);
  }

  get value(): V {
    return (this.#row === undefined ? this.#rows.table.value(this.#entry, this.#window) : this.#row.value) as V;
  }

  get version(): number {
    return this.#row?.version ?? this.#rows.table.version(this.#entry);
  }

  advance(now: number): boolean {
    const rows = this.#rows;
    const { table } = rows;
    for (let entry = rows.nextLive(this.#next, 1); entry < table.size; ) {
      this.#row = rows.row(entry);
      this.deadline = this.#row?.deadline ?? table.deadline(entry);
      if (this.deadline > now) {
        this.#entry = entry;
        this.#next = entry + 1;
        return true;
      }
      entry = rows.nextLive(entry + rows.dueRun(entry, 1, now), 1);
    }
    this.#next = table.size;
    this.#entry = -1;
    this.#row = this.#added;
    if (!this.#added.advance(now)) return false;
    this.deadline = this.#added.deadline;
    return true;
  }
}
