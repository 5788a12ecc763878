/** The memory of one storage unit: its sizes, its allocation, and a thread's accessors for its parts. */
import { assert } from './assert.ts';
import { CHUNK_RECORD_BYTES, ChunkTable } from './chunk-table.ts';
import { streamHeaderWords } from './entry-layout.ts';
import { EntryReader } from './entry-reader.ts';
import { Slots } from './slots.ts';
import {
  ALLOCATED_CHUNKS_OFFSET,
  CHUNK_BYTES_OFFSET,
  CHUNK_COUNT_OFFSET,
  CLAIMANT,
  LOST,
  SLOT_COUNT_OFFSET,
  STREAM_HEADER_WORDS_OFFSET,
  TENANCY,
  UNIT_HEADER_BYTES,
} from './slots-layout.ts';
import { alignUp, CACHE_LINE_BYTES, ceilPowerOfTwo, WORD_BYTES } from './words.ts';

export const UNIT_BYTES_MIN = 64 * 1024;
/** The maximum size of a unit, chosen so that the byte offset of every entry fits in 31 bits. */
export const UNIT_BYTES_MAX = 2 ** 31;
/**
 * The preferred chunk size. A small unit uses smaller chunks, so that it has about CHUNKS_DEFAULT of them.
 */
const CHUNK_BYTES_DEFAULT = 256 * 1024;
const CHUNKS_MIN = 2;
const CHUNKS_DEFAULT = 64;
/** A unit gets one slot for every 64 to 128 of its bytes, because the slot count is a power of two. */
const BYTES_PER_SLOT = 64;
/** Limits the per-thread overhead: each thread stores a few numbers for every chunk that a unit can have. */
const CHUNKS_MAX = 8192;
/** A unit starts with enough chunks for this many bytes, or with all its chunks if it is smaller. */
const INITIAL_BYTES = 8 * 1024 * 1024;
/** The smallest page size of any supported system, in words. */
const PAGE_WORDS = 4096 / WORD_BYTES;

export interface UnitSizes {
  /** The size of one stream header in words (entry-layout.ts). */
  readonly streamHeaderWords: number;
  readonly slotCount: number;
  readonly chunkBytes: number;
  /** The number of chunks that the unit can grow to. */
  readonly chunkCount: number;
}

/**
 * Divides `unitBytes` into slots and chunks so that an entry of `footprintMax` bytes fits a chunk. Throws
 * InvariantError when not even two such chunks fit.
 */
export function unitSizes(unitBytes: number, footprintMax: number, backpointers = 4): UnitSizes {
  const { slotCount, chunkBytes, chunkCount } = divideUnit(unitBytes, footprintMax);
  const given = `unitBytes=${unitBytes}, chunkBytes=${chunkBytes}`;
  assert(chunkCount >= CHUNKS_MIN, `a unit must hold at least two chunks: ${given}`);
  return { slotCount, chunkBytes, chunkCount, streamHeaderWords: streamHeaderWords(backpointers) };
}

/** Whether unitSizes() accepts these sizes. */
export function fitsUnit(unitBytes: number, footprintMax: number): boolean {
  return divideUnit(unitBytes, footprintMax).chunkCount >= CHUNKS_MIN;
}

function divideUnit(unitBytes: number, footprintMax: number) {
  const preferred = Math.min(CHUNK_BYTES_DEFAULT, ceilPowerOfTwo(unitBytes / CHUNKS_DEFAULT));
  // Round up to a power of two, which leaves space for other entries next to the largest entry, unless that
  // would leave too few chunks.
  const rounded = ceilPowerOfTwo(footprintMax);
  const minimum = 2 * rounded > unitBytes / 2 ? alignUp(footprintMax, CACHE_LINE_BYTES) : rounded;
  const chunkBytes = Math.max(minimum, preferred);
  const slotCount = Math.max(64, ceilPowerOfTwo(unitBytes / BYTES_PER_SLOT) / 2);
  return { slotCount, chunkBytes, chunkCount: chunksIn(unitBytes, slotCount, chunkBytes) };
}

/**
 * Returns `sizes` with `slotCount` slots, and with as many chunks as fit in `bytesMax` (at most CHUNKS_MAX).
 */
export function growableSizes(sizes: UnitSizes, slotCount: number, bytesMax: number): UnitSizes {
  const chunkCount = Math.min(CHUNKS_MAX, chunksIn(bytesMax, slotCount, sizes.chunkBytes));
  return { ...sizes, slotCount, chunkCount };
}

function chunksIn(unitBytes: number, slotCount: number, chunkBytes: number): number {
  const fixedBytes = UNIT_HEADER_BYTES + slotCount * WORD_BYTES + 2 * CACHE_LINE_BYTES;
  return Math.floor((unitBytes - fixedBytes) / (chunkBytes + CHUNK_RECORD_BYTES));
}

function slotsOffset(chunkCount: number): number {
  return UNIT_HEADER_BYTES + chunkCount * CHUNK_RECORD_BYTES;
}

/** Returns the byte offset of the first chunk. */
function areaOffset(chunkCount: number, slotCount: number): number {
  return alignUp(slotsOffset(chunkCount) + slotCount * WORD_BYTES, CACHE_LINE_BYTES);
}

/** Returns the size of the unit's buffer when it has `chunks` chunks. The default is its maximum size. */
export function unitBytesFor(sizes: UnitSizes, chunks = sizes.chunkCount): number {
  return areaOffset(sizes.chunkCount, sizes.slotCount) + chunks * sizes.chunkBytes;
}

/**
 * Allocates a unit's buffer. A large unit gets a growable buffer, which only reserves address space for its
 * maximum size. A fixed buffer of that size would count as committed memory, and Linux does not fork a
 * process that has committed more memory than the machine has.
 */
export function allocateUnit(sizes: UnitSizes): SharedArrayBuffer {
  const allocated = Math.min(sizes.chunkCount, Math.ceil(INITIAL_BYTES / sizes.chunkBytes));
  const growth = allocated < sizes.chunkCount ? { maxByteLength: unitBytesFor(sizes) } : undefined;
  const buffer = new SharedArrayBuffer(unitBytesFor(sizes, allocated), growth);
  const words = new Int32Array(buffer, 0, UNIT_HEADER_BYTES / WORD_BYTES);
  words[SLOT_COUNT_OFFSET / WORD_BYTES] = sizes.slotCount;
  words[CHUNK_BYTES_OFFSET / WORD_BYTES] = sizes.chunkBytes;
  words[CHUNK_COUNT_OFFSET / WORD_BYTES] = sizes.chunkCount;
  words[ALLOCATED_CHUNKS_OFFSET / WORD_BYTES] = allocated;
  words[STREAM_HEADER_WORDS_OFFSET / WORD_BYTES] = sizes.streamHeaderWords;
  return buffer;
}

/**
 * One thread's accessors for a unit. Its typed arrays have a fixed length, because arrays that track a
 * growable buffer are about twenty times slower. `words` and `bytes` are replaced when this thread leases a
 * chunk or locates an entry beyond their end.
 */
export class UnitMemory {
  readonly slots: Slots;
  readonly chunks: ChunkTable;
  words: Int32Array;
  bytes: Uint8Array;
  readonly reader: EntryReader;
  readonly #buffer: SharedArrayBuffer;

  constructor(buffer: SharedArrayBuffer) {
    this.#buffer = buffer;
    const { byteLength } = buffer;
    this.words = new Int32Array(buffer, 0, byteLength / WORD_BYTES);
    this.bytes = new Uint8Array(buffer, 0, byteLength);
    const chunkCount = this.words[CHUNK_COUNT_OFFSET / WORD_BYTES];
    const slotCount = this.words[SLOT_COUNT_OFFSET / WORD_BYTES];
    this.slots = new Slots(buffer, slotsOffset(chunkCount));
    this.chunks = new ChunkTable(buffer, areaOffset(chunkCount, slotCount), this.extendViews);
    const headerWords = this.words[STREAM_HEADER_WORDS_OFFSET / WORD_BYTES];
    this.reader = new EntryReader(
      this.slots,
      this.words,
      this.bytes,
      headerWords,
      this.extendViews,
    );
  }

  /** Extends `words` and `bytes` to cover all allocated chunks. Returns whether they were replaced. */
  readonly extendViews = (): boolean => {
    const length = this.chunks.chunkOffset(this.chunks.allocated());
    if (length <= this.bytes.length) return false;
    this.words = this.reader.words = new Int32Array(this.#buffer, 0, length / WORD_BYTES);
    this.bytes = this.reader.bytes = new Uint8Array(this.#buffer, 0, length);
    return true;
  };

  /** Pre-faults the pages for the bytes [start, end) of a chunk. Other threads may be writing them. */
  prefault(chunk: number, start: number, end: number): void {
    this.extendViews();
    const offset = this.chunks.chunkOffset(chunk);
    const first = (offset + start) / WORD_BYTES;
    const last = (offset + Math.min(end, this.chunks.chunkBytes)) / WORD_BYTES;
    // Use a write, not a load. A page that is read first is remapped when written, which interrupts all
    // threads.
    for (let i = first; i < last; i += PAGE_WORDS) Atomics.compareExchange(this.words, i, 0, 0);
  }

  /** Returns how many times the memory has been wiped. This distinguishes the units that have occupied it. */
  tenancy(): number {
    return Atomics.load(this.words, TENANCY);
  }

  /** Returns the incarnation of the thread that is preparing this memory for a new unit, or 0. */
  claimant(): number {
    return Atomics.load(this.words, CLAIMANT);
  }

  /**
   * Claims the memory if its claimant is `expected`, which must be 0 or a dead thread. Returns whether it
   * succeeded. The new claimant must wipe the memory before using it.
   */
  claim(expected: number, incarnation: number): boolean {
    return Atomics.compareExchange(this.words, CLAIMANT, expected, incarnation) === expected;
  }

  unclaim(incarnation: number): void {
    Atomics.compareExchange(this.words, CLAIMANT, incarnation, 0);
  }

  /**
   * Returns true if the contents are lost or unreliable. Recovery must then replace the unit instead of
   * moving its actor to another thread.
   */
  lost(): boolean {
    return Atomics.load(this.words, LOST) !== 0;
  }

  markLost(): void {
    Atomics.store(this.words, LOST, 1);
  }

  /**
   * Resets the memory to an empty unit whose addresses start at `watermark`, and seals it up to `epoch`.
   * Returns the new tenancy. Only the claimant may call it, under the conditions of Slots.wipe().
   */
  wipe(watermark: number, epoch: number): number {
    // Incremented FIRST, so that a reader of the previous unit can detect the wipe.
    const tenancy = Atomics.add(this.words, TENANCY, 1) + 1;
    this.slots.seal(epoch);
    this.slots.wipe(watermark);
    this.chunks.wipe();
    Atomics.store(this.words, LOST, 0);
    return tenancy;
  }
}
