/** Copies an index on a table into its final memory, in short steps. */
import {
  allocateTable,
  noteSharedGarbage,
  SharedTable,
} from '../../../shared-memory/shared-table.ts';
import { rechunk } from '../records/large-record.ts';
import type { ShareIndexes, Steps } from './table-state.ts';

/** An index is copied in parts of this size, one per step. */
const PART_BYTES = 256 * 1024;

/** Builds every index in this thread. */
export const withoutSharing: ShareIndexes = function* (names, build) {
  const indexes: Uint8Array[] = [];
  for (const pieces of yield* build([...names.keys()])) indexes.push(yield* ownCopyOf(pieces));
  return indexes;
};

export function* ownCopyOf(pieces: readonly Uint8Array[]): Steps<Uint8Array> {
  const bytes = lengthOf(pieces);
  const memory = indexMemory(allocateTable(bytes), bytes);
  yield* fill(memory, pieces);
  return memory.bytes;
}

/** Opens the memory for an index of `bytes`. */
export function indexMemory(buffer: SharedArrayBuffer, bytes: number): SharedTable {
  noteSharedGarbage(bytes);
  return new SharedTable(buffer, Math.ceil(bytes / PART_BYTES));
}

export function* fill(memory: SharedTable, pieces: readonly Uint8Array[]): Steps {
  let index = 0;
  for (const part of rechunk(pieces, new Uint8Array(Math.min(PART_BYTES, memory.bytes.length)))) {
    memory.tryFill(index++, part);
    yield;
  }
}

export function lengthOf(pieces: readonly Uint8Array[]): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}
