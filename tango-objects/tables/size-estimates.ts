/** Estimates the size that entries would have in a table, from a sample and independently of their number. */
import { elementSize } from '../../runtime/objects/base/state-growth.ts';
import { contentOf } from '../base/stored-value.ts';
import type { HeapEntries } from '../map/versioned-entries.ts';
import { PackedRow } from './packed-rows.ts';
import type { RowTree } from './row-tree.ts';

/** What an entry needs in a table in addition to its size as `[key, value]` in a slice. */
export const TABLE_ENTRY_BYTES = 13;

const SAMPLES_MAX = 16;
/** Sampling stops once it has encoded this many bytes, so that large values do not make it slow. */
const SAMPLED_BYTES_MAX = 64 * 1024;
/** The fractional parts of its multiples are spread evenly, wherever the sequence stops. */
const GOLDEN_RATIO = 0.6180339887498949;

type Sample = readonly [key: unknown, stored: unknown];

export function heapBytes(entries: HeapEntries<unknown, unknown>): number {
  return extrapolate(entries.size, (fraction) => sizeOf(entries.sample(fraction)));
}

/** Estimates the current size of the overwritten entries. */
export function overwrittenBytes(rows: RowTree): number {
  const { table } = rows;
  return extrapolate(rows.overwritten, (fraction) => {
    const entry = rows.selectOverwritten(Math.floor(fraction * rows.overwritten));
    const row = rows.row(entry);
    return row instanceof PackedRow ? row.contentBytes : sizeOf([table.key(entry), row?.value]);
  });
}

/** Returns the size of `count` average entries of the table. */
export function tableBytes({ table }: RowTree, count: number): number {
  return count === 0 ? 0 : Math.ceil((table.bytes.length * count) / table.size);
}

function sizeOf([key, stored]: Sample): number {
  return elementSize([key, contentOf(stored)]);
}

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
