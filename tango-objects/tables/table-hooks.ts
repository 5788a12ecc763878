/** Connects the entries of a map, sorted map or set to the runtime's table hooks (table-state.ts). */
import type { FrozenBytes, Restoring } from '../../runtime/objects/base/object-state.ts';
import { slicesOf } from '../../runtime/objects/base/sliced-object.ts';
import type { Rebase, TableHooks, TableRestoring } from '../../runtime/objects/base/table-state.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import { type Cursor, type HeapEntries, mapCursor } from '../map/versioned-entries.ts';
import { EntryTable } from './entry-table.ts';
import { Overlay } from './overlay.ts';
import { OverlayRebase, overlayOn, type TableHost } from './overlay-rebase.ts';
import { heapBytes, overwrittenBytes, tableBytes } from './size-estimates.ts';
import { TABLE_BYTES_MAX } from './table-layout.ts';
import { TableTooLargeError, writeTable } from './table-writer.ts';

export class EntryTableHooks<K, V> implements TableHooks {
  readonly #host: TableHost<K, V>;
  readonly #bytesMax: number;
  readonly #newSeed: () => number;
  /** After a table has exceeded #bytesMax despite its estimate, the state must shrink below this size. */
  #entriesMax = Number.POSITIVE_INFINITY;

  constructor(host: TableHost<K, V>, bytesMax = TABLE_BYTES_MAX, newSeed = randomSeed) {
    this.#newSeed = newSeed;
    this.#host = host;
    this.#bytesMax = bytesMax;
  }

  /** Returns 0 for a state that is too large for a table, so that the runtime stores it in slices. */
  stateBytes(): number {
    const { rows, added } = this.#parts();
    let bytes = heapBytes(added);
    if (rows !== undefined)
      bytes += tableBytes(rows, rows.live - rows.overwritten) + overwrittenBytes(rows);
    return bytes > this.#bytesMax || this.#host.entries().size > this.#entriesMax ? 0 : bytes;
  }

  overlayBytes(): number {
    const { rows, added } = this.#parts();
    if (rows === undefined) return heapBytes(added);
    return (
      heapBytes(added) + overwrittenBytes(rows) + tableBytes(rows, rows.table.size - rows.live)
    );
  }

  freezeTable(): FrozenBytes {
    const { rows, added } = this.#parts();
    const { size } = this.#host.entries();
    const isSorted = added instanceof SortedEntries;
    const source = {
      size,
      rows: rows?.snapshot(),
      added: added.cursor(),
      isSorted,
      seed: this.#newSeed(),
    };
    return { pieces: this.#notingOverflow(writeTable(source, this.#bytesMax), size) };
  }

  restoringTable(table: Uint8Array): TableRestoring {
    const host = this.#host;
    const next = overlayOn(host.entries().createEmpty(), new EntryTable(table));
    const follower = host.follow?.(next);
    return {
      steps: follower?.build() ?? [],
      end: () => {
        host.replace(next);
        follower?.switchOver();
      },
    };
  }

  startRebase(): Rebase {
    return new OverlayRebase(this.#host);
  }

  #parts(): Pick<Overlay<K, V>, 'rows' | 'added'> {
    const entries = this.#host.entries();
    return entries instanceof Overlay
      ? entries
      : { rows: undefined, added: entries as HeapEntries<K, V> };
  }

  *#notingOverflow(pieces: Iterable<Uint8Array>, size: number): Iterable<Uint8Array> {
    try {
      yield* pieces;
    } catch (error) {
      if (error instanceof TableTooLargeError) this.#entriesMax = size / 2;
      throw error;
    }
  }
}

/** With a random hash seed, keys from untrusted input cannot be chosen to collide. */
function randomSeed(): number {
  return crypto.getRandomValues(new Uint32Array(1))[0];
}

/**
 * Returns the hooks of a subclass that defines its own state, which is always stored in slices. A thread that
 * opened the object with the base class may still have stored a table, which is then restored as slices.
 *
 * @param stateOf Converts an entry into an element of the base class's slices.
 */
export function sliceOnlyHooks(
  startRestoring: (version?: number) => Restoring,
  stateOf: (entry: Cursor<unknown, unknown>) => unknown,
): TableHooks {
  return {
    stateBytes: () => 0,
    overlayBytes: () => 0,
    freezeTable: () => {
      throw new Error('the state of this class must be stored in slices');
    },
    restoringTable: (table, version) => {
      const cursor = new Overlay(new KeyedMap(), new EntryTable(table)).cursor();
      const restoring = startRestoring(version);
      function* steps(): Iterable<void> {
        for (const slice of slicesOf(mapCursor(cursor, stateOf))) yield restoring.take(slice);
      }
      return { steps: steps(), end: () => restoring.end() };
    },
    startRebase: () => ({ onto: () => [], cancel: () => {} }),
  };
}
