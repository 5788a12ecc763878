/** The overlay of a sorted map, which adds ranks and ranges across the table and the added keys. */
import { compareKeys } from '../collections/key-order.ts';
import type { SortedEntries } from '../collections/sorted-entries.ts';
import { FULL_RANGE, type KeyRange } from '../map/key-range.ts';
import type { RankedCursor, RankedEntries } from '../map/ranked-cursor.ts';
import { MergedCursor, MergedKeys } from './merged-cursor.ts';
import { Overlay } from './overlay.ts';
import { DELETED } from './table-access.ts';

export class SortedOverlay<K, V>
  extends Overlay<K, V, SortedEntries<K, V>>
  implements RankedEntries<K, V>
{
  override cursor(): RankedCursor<K, V> {
    return this.rangeCursor(FULL_RANGE, true);
  }

  rangeCursor(range: KeyRange, outlivesChanges: boolean): RankedCursor<K, V> {
    const { rows, added } = this;
    if (rows === undefined) return added.rangeCursor(range, outlivesChanges);
    const keys = outlivesChanges
      ? new MergedKeys(rows.snapshot(), added.snapshot())
      : new MergedKeys(rows, added.root);
    return new MergedCursor(keys, range);
  }

  storedKey(key: K): K {
    const { rows } = this;
    const entry = rows?.table.findSorted(key) ?? -1;
    if (entry < 0 || rows!.row(entry) === DELETED) return this.added.storedKey(key);
    return rows!.table.key(entry) as K;
  }

  rank(key: K): number | undefined {
    const { rows, added } = this;
    if (rows === undefined) return added.rank(key);
    if (!this.has(key)) return undefined;
    return new MergedKeys(rows, added.root).countWhile((other) => compareKeys(other, key) < 0);
  }

  deleteRanks(from: number, to: number): void {
    if (from >= to) return;
    const { rows, added } = this;
    if (rows === undefined) added.deleteRanks(from, to);
    else {
      const keys = new MergedKeys(rows, added.root);
      const addedFrom = keys.addedBefore(from);
      const addedTo = keys.addedBefore(to);
      rows.delete(rows.select(from - addedFrom), rows.select(to - addedTo));
      added.deleteRanks(addedFrom, addedTo);
    }
    this.record({ kind: 'ranks', from, to });
  }
}
