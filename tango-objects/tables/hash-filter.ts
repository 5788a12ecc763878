/**
 * A Bloom filter in which a hash sets four bits of one word. A delta has one for its keys, and each index on
 * it has one for its values, so that a lookup searches only the deltas that may have a match. It passes about
 * one in fifty of the other hashes. docs/reference/format.md#deltas specifies the bytes.
 */
import type { TableBytes } from '../../runtime/objects/base/table-bytes.ts';
import { firstSlot } from './table-layout.ts';

const HASHES_PER_WORD = 3;
const MIX_PRIME = 0x9e3779b1;

export function newFilter(hashes: number): Uint32Array {
  return new Uint32Array(Math.floor(hashes / HASHES_PER_WORD) + 1);
}

export function addToFilter(filter: Uint32Array, hash: number): void {
  filter[firstSlot(hash, filter.length)] |= bitsOf(hash);
}

/** Returns false only if the filter has not received the hash. */
export function mayContain(filter: TableBytes, hash: number): boolean {
  return (bitsOf(hash) & ~filter.word(4 * firstSlot(hash, filter.length / 4))) === 0;
}

function bitsOf(hash: number): number {
  const mixed = Math.imul(hash, MIX_PRIME);
  // A shift uses only the lowest 5 bits of its count.
  return (1 << (mixed >> 27)) | (1 << (mixed >> 22)) | (1 << (mixed >> 17)) | (1 << (mixed >> 12));
}
