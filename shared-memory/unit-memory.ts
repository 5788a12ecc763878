/** The memory of one storage unit: sizes, allocation, and the views on its parts. */
import { assert } from './assert.ts';
import { CHUNK_RECORD_BYTES, ChunkTable } from './chunk-table.ts';
import { streamHeaderWords } from './entry-layout.ts';
import { EntryReader } from './entry-reader.ts';
import { Slots } from './slots.ts';
import {
  CHUNK_BYTES_OFFSET,
  CHUNK_COUNT_OFFSET,
  CLAIMANT,
  HEADROOM_CHUNKS_OFFSET,
  LOST,
  RESERVE_CHUNKS_OFFSET,
  SLOT_COUNT_OFFSET,
  STREAM_HEADER_WORDS_OFFSET,
  TENANCY,
  UNIT_HEADER_BYTES,
} from './slots-layout.ts';
import { alignUp, CACHE_LINE_BYTES, ceilPowerOfTwo, WORD_BYTES } from './words.ts';

export const UNIT_BYTES_MIN = 64 * 1024;
/** Byte offsets stay in 31 bits: no entry begins at the end. */
export const UNIT_BYTES_MAX = 2 ** 31;
const CHUNK_BYTES_USUAL = 256 * 1024;
const CHUNKS_USUAL = 64;
const BYTES_PER_SLOT = 64;
/** Of the reserve, beside half of the unit: for chunks that threads have leased, and not filled yet. */
const LEASED_CHUNKS = 64;
const LEASED_BYTES_MAX = 32 * 1024 * 1024;

export interface UnitSizes {
  /** Words of one stream header (entry-layout.ts). */
  readonly streamHeaderWords: number;
  readonly slotCount: number;
  readonly chunkBytes: number;
  readonly chunkCount: number;
  /** Chunks that only urgent entries may use. */
  readonly headroomChunks: number;
  /**
   * Chunks beyond the size of the unit (none if not given), for urgent entries as well: a checkpoint fits
   * however full the log is, and its trim makes room again. Their memory is not touched before that.
   */
  readonly reserveChunks?: number;
}

/**
 * Divides `unitBytes` into slots and chunks so that an entry of `footprintMax` bytes fits a chunk, and adds
 * a reserve, as far as UNIT_BYTES_MAX allows. Throws InvariantError when not even two such chunks fit.
 */
export function unitSizes(unitBytes: number, footprintMax: number, backpointers = 4): UnitSizes {
  const usual = Math.min(CHUNK_BYTES_USUAL, ceilPowerOfTwo(unitBytes / CHUNKS_USUAL));
  // Smaller entries share a chunk, unless there are too few chunks then.
  const roomy = ceilPowerOfTwo(footprintMax);
  const least = 2 * roomy > unitBytes / 2 ? alignUp(footprintMax, CACHE_LINE_BYTES) : roomy;
  const chunkBytes = Math.max(least, usual);
  const slotCount = Math.max(64, ceilPowerOfTwo(unitBytes / BYTES_PER_SLOT) / 2);
  const fixedBytes = UNIT_HEADER_BYTES + slotCount * WORD_BYTES + 2 * CACHE_LINE_BYTES;
  const chunkCount = Math.floor((unitBytes - fixedBytes) / (chunkBytes + CHUNK_RECORD_BYTES));
  const given = `unitBytes=${unitBytes}, chunkBytes=${chunkBytes}`;
  assert(chunkCount >= 2, `two chunks fit a unit: ${given}`);
  // Two of the largest entries fit in any case: urgent ones have the reserve then.
  const headroomChunks = Math.min(Math.max(1, Math.floor(chunkCount / 16)), chunkCount - 2);
  const leased = Math.min(LEASED_CHUNKS, Math.floor(LEASED_BYTES_MAX / chunkBytes));
  const most = Math.floor((UNIT_BYTES_MAX - fixedBytes) / (chunkBytes + CHUNK_RECORD_BYTES));
  return {
    slotCount,
    chunkBytes,
    chunkCount,
    headroomChunks,
    reserveChunks: Math.min(Math.ceil(chunkCount / 2) + leased, most - chunkCount),
    streamHeaderWords: streamHeaderWords(backpointers),
  };
}

function slotsOffset(chunkCount: number): number {
  return UNIT_HEADER_BYTES + chunkCount * CHUNK_RECORD_BYTES;
}

function areaOffset(chunkCount: number, slotCount: number): number {
  return alignUp(slotsOffset(chunkCount) + slotCount * WORD_BYTES, CACHE_LINE_BYTES);
}

export function unitBytesFor(sizes: UnitSizes): number {
  const chunkCount = sizes.chunkCount + (sizes.reserveChunks ?? 0);
  return areaOffset(chunkCount, sizes.slotCount) + chunkCount * sizes.chunkBytes;
}

export function allocateUnit(sizes: UnitSizes): SharedArrayBuffer {
  const { reserveChunks = 0 } = sizes;
  const buffer = new SharedArrayBuffer(unitBytesFor(sizes));
  const words = new Int32Array(buffer);
  words[SLOT_COUNT_OFFSET / WORD_BYTES] = sizes.slotCount;
  words[CHUNK_BYTES_OFFSET / WORD_BYTES] = sizes.chunkBytes;
  words[CHUNK_COUNT_OFFSET / WORD_BYTES] = sizes.chunkCount + reserveChunks;
  words[HEADROOM_CHUNKS_OFFSET / WORD_BYTES] = sizes.headroomChunks;
  words[RESERVE_CHUNKS_OFFSET / WORD_BYTES] = reserveChunks;
  words[STREAM_HEADER_WORDS_OFFSET / WORD_BYTES] = sizes.streamHeaderWords;
  return buffer;
}

/** One thread's views on a unit. */
export class UnitMemory {
  readonly slots: Slots;
  readonly chunks: ChunkTable;
  readonly words: Int32Array;
  readonly bytes: Uint8Array;
  readonly reader: EntryReader;

  constructor(buffer: SharedArrayBuffer) {
    this.words = new Int32Array(buffer);
    this.bytes = new Uint8Array(buffer);
    const chunkCount = this.words[CHUNK_COUNT_OFFSET / WORD_BYTES];
    const slotCount = this.words[SLOT_COUNT_OFFSET / WORD_BYTES];
    this.slots = new Slots(buffer, slotsOffset(chunkCount));
    this.chunks = new ChunkTable(buffer, areaOffset(chunkCount, slotCount));
    const headerWords = this.words[STREAM_HEADER_WORDS_OFFSET / WORD_BYTES];
    this.reader = new EntryReader(this.slots, this.words, this.bytes, headerWords);
  }

  /** How often the memory was wiped: tells its tenants, the unit ids, apart. */
  tenancy(): number {
    return Atomics.load(this.words, TENANCY);
  }

  /** Incarnation of the thread that prepares this memory for a unit to come; 0: none. */
  claimant(): number {
    return Atomics.load(this.words, CLAIMANT);
  }

  /** Claims the memory if `expected` holds it: 0, or a claimant that is dead. Each claim ends in a wipe. */
  claim(expected: number, incarnation: number): boolean {
    return Atomics.compareExchange(this.words, CLAIMANT, expected, incarnation) === expected;
  }

  unclaim(incarnation: number): void {
    Atomics.compareExchange(this.words, CLAIMANT, incarnation, 0);
  }

  /** Whether what is here is gone or cannot be trusted: no unit is revived on it, only wiped. */
  lost(): boolean {
    return Atomics.load(this.words, LOST) !== 0;
  }

  markLost(): void {
    Atomics.store(this.words, LOST, 1);
  }

  /**
   * Begins a tenancy: an empty unit whose addresses start at `watermark`, sealed up to `epoch`.
   * Returns the tenancy. Only the claimant, under the conditions of Slots.wipe.
   */
  wipe(watermark: number, epoch: number): number {
    // FIRST: a thread that still expects the previous tenant can tell.
    const tenancy = Atomics.add(this.words, TENANCY, 1) + 1;
    this.slots.seal(epoch);
    this.slots.wipe(watermark);
    this.chunks.wipe();
    Atomics.store(this.words, LOST, 0);
    return tenancy;
  }
}
