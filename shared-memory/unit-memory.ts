/** The memory of one storage unit: sizes, allocation, and the views on its parts. */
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
/** Byte offsets stay in 31 bits: no entry begins at the end. */
export const UNIT_BYTES_MAX = 2 ** 31;
const CHUNK_BYTES_USUAL = 256 * 1024;
const CHUNKS_MIN = 2;
const CHUNKS_USUAL = 64;
const BYTES_PER_SLOT = 64;
/** Each thread keeps a few numbers for every chunk that a unit can grow to. */
const CHUNKS_MAX = 8192;
/** A unit of at most this size is allocated whole. A larger one starts with this size, and grows. */
const INITIAL_BYTES = 8 * 1024 * 1024;
/** The smallest page that any system has. */
const PAGE_WORDS = 4096 / WORD_BYTES;

export interface UnitSizes {
  /** Words of one stream header (entry-layout.ts). */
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
  assert(chunkCount >= CHUNKS_MIN, `two chunks fit a unit: ${given}`);
  return { slotCount, chunkBytes, chunkCount, streamHeaderWords: streamHeaderWords(backpointers) };
}

/** Whether unitSizes() accepts these sizes. */
export function fitsUnit(unitBytes: number, footprintMax: number): boolean {
  return divideUnit(unitBytes, footprintMax).chunkCount >= CHUNKS_MIN;
}

function divideUnit(unitBytes: number, footprintMax: number) {
  const usual = Math.min(CHUNK_BYTES_USUAL, ceilPowerOfTwo(unitBytes / CHUNKS_USUAL));
  // Smaller entries share a chunk, unless there are too few chunks then.
  const roomy = ceilPowerOfTwo(footprintMax);
  const least = 2 * roomy > unitBytes / 2 ? alignUp(footprintMax, CACHE_LINE_BYTES) : roomy;
  const chunkBytes = Math.max(least, usual);
  const slotCount = Math.max(64, ceilPowerOfTwo(unitBytes / BYTES_PER_SLOT) / 2);
  return { slotCount, chunkBytes, chunkCount: chunksIn(unitBytes, slotCount, chunkBytes) };
}

/**
 * The sizes of a unit with the same chunks as `sizes` and with `slotCount` slots that can grow to `bytesMax`.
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

function areaOffset(chunkCount: number, slotCount: number): number {
  return alignUp(slotsOffset(chunkCount) + slotCount * WORD_BYTES, CACHE_LINE_BYTES);
}

/** The size of the unit's buffer when it has `chunks` chunks; by default its maximum size. */
export function unitBytesFor(sizes: UnitSizes, chunks = sizes.chunkCount): number {
  return areaOffset(sizes.chunkCount, sizes.slotCount) + chunks * sizes.chunkBytes;
}

/**
 * A growable buffer only reserves addresses for its maximum size. A fixed buffer of that size would count as
 * memory in use, and Linux refuses to fork a process that has more of that than the machine.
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
 * One thread's views on a unit. They have a fixed length, because views that track a growable buffer are
 * about twenty times slower. `words` and `bytes` are replaced when this thread leases or locates beyond their
 * end.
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

  /** Makes the views cover all allocated chunks. Returns whether they were shorter. */
  readonly extendViews = (): boolean => {
    const length = this.chunks.chunkOffset(this.chunks.allocated());
    if (length <= this.bytes.length) return false;
    this.words = this.reader.words = new Int32Array(this.#buffer, 0, length / WORD_BYTES);
    this.bytes = this.reader.bytes = new Uint8Array(this.#buffer, 0, length);
    return true;
  };

  /** Makes the system provide memory for the bytes [start, end) of a chunk. Other threads may write them. */
  touch(chunk: number, start: number, end: number): void {
    this.extendViews();
    const offset = this.chunks.chunkOffset(chunk);
    const first = (offset + start) / WORD_BYTES;
    const last = (offset + Math.min(end, this.chunks.chunkBytes)) / WORD_BYTES;
    // Not a load: a page that is read first is replaced when it is written, which interrupts all threads.
    for (let i = first; i < last; i += PAGE_WORDS) Atomics.compareExchange(this.words, i, 0, 0);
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
