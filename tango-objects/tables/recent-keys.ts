/**
 * Finds the entry of a key that has been overwritten before, without reading the table. With `cacheBytes`,
 * that read costs more than the rest of playing a `set`, and most changes of a service are for a few keys.
 *
 *   hash of the key ──▶ slot ──▶ entry ──▶ its packed row, which has a copy of the key
 */
import type { EncodedBytes } from '../../runtime/objects/values/value-format.ts';
import { PackedRow } from './packed-rows.ts';
import type { ChangedRows, NumberedEntries } from './table-access.ts';
import { firstSlot, hashOf } from './table-layout.ts';

/** These slots need 256 KiB. */
const SLOTS_MAX = 2 ** 16;

export class RecentKeys {
  /** The entry that was last found for each slot. It is only a hint. */
  #slots: Uint32Array | undefined;

  /** Like `table.findEncoded(key)`. `rows` must be the changes of that table. */
  find(key: EncodedBytes, table: NumberedEntries, rows: ChangedRows | undefined): number {
    if (!table.isInFile || table.size === 0) return table.findEncoded(key);
    const slots = (this.#slots ??= new Uint32Array(Math.min(2 * table.size, SLOTS_MAX)));
    const slot = firstSlot(hashOf(0, key.bytes, key.start, key.end), slots.length);
    const row = rows?.row(slots[slot]);
    if (row instanceof PackedRow && row.hasKey(key)) return slots[slot];
    const entry = table.findEncoded(key);
    if (entry >= 0) slots[slot] = entry;
    return entry;
  }
}
