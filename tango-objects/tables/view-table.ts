/** What a view reads below its overlay: a table (entry-table.ts), or one with deltas (table-stack.ts). */
import { countWhile } from '../../common/binary-search.ts';
import type { TextWindow } from '../../runtime/objects/values/text-window.ts';
import type { EncodedBytes } from '../../runtime/objects/values/value-format.ts';
import { compareKeys, containsBytes } from '../collections/key-order.ts';
import type { NumberedEntries } from './table-access.ts';
import { encodeTableKey } from './table-layout.ts';

/** EntryTable documents the abstract members. */
export abstract class ViewTable implements NumberedEntries {
  abstract readonly size: number;
  abstract readonly earliest: number;
  abstract readonly isInFile: boolean;
  abstract newWindow(): TextWindow;
  abstract findEncoded(key: EncodedBytes): number;
  abstract findSame(other: NumberedEntries, entry: number, likely: number): number;
  abstract key(entry: number, window?: TextWindow): unknown;
  abstract keys(entries: readonly number[]): unknown[];
  abstract encodedKey(entry: number): EncodedBytes;
  abstract value(entry: number, window?: TextWindow): unknown;
  abstract valueToRead(entry: number): unknown;
  abstract version(entry: number): number;
  abstract deadline(entry: number): number;
  abstract entryBytes(entry: number): number;
  abstract bytesIn(from: number, to: number): number;
  abstract earliestIn(from: number, to: number): number;
  abstract latestAround(entry: number): number;

  find(key: unknown): number {
    if (typeof key === 'symbol' || typeof key === 'function') return -1;
    return this.findEncoded(encodeTableKey(key));
  }

  /** Like find(), for a sorted map, in which a Buffer equals the Uint8Array with the same bytes. */
  findSorted(key: unknown): number {
    const entry = this.find(key);
    if (entry >= 0 || !containsBytes(key)) return entry;
    if (Buffer.isBuffer(key)) return this.find(new Uint8Array(key));
    if (!Array.isArray(key)) return this.find(Buffer.from(key as Uint8Array));
    const rank = this.countWhile((other) => compareKeys(other, key) < 0);
    return rank < this.size && compareKeys(this.key(rank), key) === 0 ? rank : -1;
  }

  /**
   * Counts the leading entries whose keys pass `test`, by binary search. Once a key fails, all later keys
   * must fail too. The result must be in [low, high].
   */
  countWhile(test: (key: unknown) => boolean, low = 0, high = this.size): number {
    return low + countWhile(high - low, (i) => test(this.key(low + i)));
  }

  /**
   * Counts the keys of a sorted table that are below `key`, in O(log d) if the result is d from `near`. The
   * gain over a binary search shows in `tangolog bench structures`, row "changed table".
   */
  countBelow(key: unknown, near: number): number {
    const isBelow = (other: unknown): boolean => compareKeys(other, key) < 0;
    const start = Math.max(0, Math.min(near, this.size));
    let low = start;
    let high = start;
    for (let step = 1; high < this.size && isBelow(this.key(high)); step *= 2) {
      low = high + 1;
      high = Math.min(this.size, high + step);
    }
    if (low > start) return this.countWhile(isBelow, low, high);
    for (let step = 1; low > 0 && !isBelow(this.key(low - 1)); step *= 2) {
      high = low - 1;
      low = Math.max(0, low - step);
    }
    return this.countWhile(isBelow, low, high);
  }
}
