/** Connects the entries of a map, sorted map or set to the runtime's table hooks (table-state.ts). */
import type { FrozenBytes, Restoring } from '../../runtime/objects/base/object-state.ts';
import { slicesOf } from '../../runtime/objects/base/sliced-object.ts';
import { elementSize } from '../../runtime/objects/base/state-growth.ts';
import type { Rebase, TableHooks, TableRestoring } from '../../runtime/objects/base/table-state.ts';
import { contentOf } from '../base/stored-value.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import { type Cursor, type HeapEntries, mapCursor } from '../map/versioned-entries.ts';
import { EntryTable } from './entry-table.ts';
import { Overlay } from './overlay.ts';
import { OverlayRebase, overlayOn, type TableHost } from './overlay-rebase.ts';
import { PackedRow } from './packed-rows.ts';
import type { RowTree } from './row-tree.ts';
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
    const builder = host.indexBuilder?.(next);
    return {
      steps: builder?.build() ?? [],
      end: () => {
        host.replace(next);
        builder?.switchOver();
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

/** What an entry needs in a table in addition to its size as `[key, value]` in a slice. */
export const TABLE_ENTRY_BYTES = 13;

/** Enough for an estimate within a tenth, which table-hooks.test.ts checks. */
const SAMPLES_MAX = 16;
/** Sampling stops once it has encoded this many bytes, so that large values do not make it slow. */
const SAMPLED_BYTES_MAX = 64 * 1024;
/** The fractional parts of its multiples are spread evenly, wherever the sequence stops. */
const GOLDEN_RATIO = 0.6180339887498949;

type Sample = readonly [key: unknown, stored: unknown];

function heapBytes(entries: HeapEntries<unknown, unknown>): number {
  return extrapolate(entries.size, (fraction) => sizeOf(entries.sample(fraction)));
}

/** Estimates the current size of the overwritten entries. */
function overwrittenBytes(rows: RowTree): number {
  const { table } = rows;
  return extrapolate(rows.overwritten, (fraction) => {
    const entry = rows.selectOverwritten(Math.floor(fraction * rows.overwritten));
    const row = rows.row(entry);
    return row instanceof PackedRow ? row.contentBytes : sizeOf([table.key(entry), row?.value]);
  });
}

/** Returns the size of `count` average entries of the table. */
function tableBytes({ table }: RowTree, count: number): number {
  return count === 0 ? 0 : Math.ceil((table.bytes.length * count) / table.size);
}

function sizeOf([key, stored]: Sample): number {
  return elementSize([key, contentOf(stored)]);
}

/** Estimates the size that entries would have in a table from a sample, in O(1). */
function extrapolate(count: number, sampleSize: (fraction: number) => number): number {
  if (count === 0) return 0;
  let bytes = 0;
  let taken = 0;
  for (; taken < Math.min(count, SAMPLES_MAX) && bytes < SAMPLED_BYTES_MAX; taken++) {
    const fraction = count <= SAMPLES_MAX ? (taken + 0.5) / count : (taken * GOLDEN_RATIO) % 1;
    bytes += sampleSize(fraction) + TABLE_ENTRY_BYTES;
  }
  return Math.ceil((bytes * count) / taken);
}
