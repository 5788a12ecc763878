/**
 * The chunks of entry bytes of one storage unit. A thread leases a chunk and bumps its own offset in it
 * (staging.ts), so staging needs no atomic read-modify-write.
 *
 *   chunk record, one cache line
 *    0 +---------------------------------------------------------------+
 *      | state                                                         |
 *    4 | used bytes (stored BEFORE bytes below it are staged)          |
 *    8 | used limit (64 bit): 1 + highest address whose entry is here  |
 *   16 | padding                                                       |
 *   64 +---------------------------------------------------------------+
 *
 *          lease (compareExchange)             retire (the owner, or the
 *   FREE ────────────────────────▶ owner > 0   supervisor once it is dead)
 *    ▲                                │  ▲──────────────┐
 *    │ reclaim                        ▼  │ lease        │
 *    └────────── RECLAIMING ◀───── PARTIAL ─────────────┘
 *
 * Only the unit's actor reclaims, once the watermark is at or above `used limit`. A thread may die anywhere:
 * its chunk stays leased until the supervisor retires it, and the next tenant starts above the used bytes.
 *
 * When no allocated chunk has space, the thread that needs one grows the buffer. The buffer never shrinks.
 */
import { assert } from './assert.ts';
import {
  ALLOCATED_CHUNKS_OFFSET,
  CHUNK_BYTES_OFFSET,
  CHUNK_COUNT_OFFSET,
  RECLAIMS_OFFSET,
  UNIT_HEADER_BYTES,
} from './slots-layout.ts';
import {
  CACHE_LINE_BYTES,
  LONG_BYTES,
  loadLong,
  raiseWord,
  storeLong,
  WORD_BYTES,
} from './words.ts';

export const CHUNK_STATE_OFFSET = 0;
export const CHUNK_RECORD_BYTES = CACHE_LINE_BYTES;
/** Zero-filled memory is free. Any word above FREE is the incarnation of the thread that leases the chunk. */
export const ChunkState = { FREE: 0, PARTIAL: -1, RECLAIMING: -2 } as const;
export const NO_CHUNK = -1;

const RECLAIMS = RECLAIMS_OFFSET / WORD_BYTES;
const ALLOCATED = ALLOCATED_CHUNKS_OFFSET / WORD_BYTES;
/** Each growth makes every thread create new views, so the buffer grows by a factor. */
const GROWTH_FACTOR = 1.5;
/** Of the first record. */
const STATE = (UNIT_HEADER_BYTES + CHUNK_STATE_OFFSET) / WORD_BYTES;
const USED = (UNIT_HEADER_BYTES + 4) / WORD_BYTES;
const USED_LIMIT = (UNIT_HEADER_BYTES + 8) / LONG_BYTES;
const RECORD_WORDS = CHUNK_RECORD_BYTES / WORD_BYTES;
const RECORD_LONGS = CHUNK_RECORD_BYTES / LONG_BYTES;

/** Any thread builds one on the unit's buffer. */
export class ChunkTable {
  /** The number of chunks that the unit can grow to. */
  readonly count: number;
  readonly chunkBytes: number;
  readonly #buffer: SharedArrayBuffer;
  readonly #words: Int32Array;
  readonly #longs: BigInt64Array;
  readonly #areaOffset: number;
  readonly #onLease: () => void;

  /** `onLease` is called before a leased chunk is used: it may lie beyond the caller's views. */
  constructor(buffer: SharedArrayBuffer, areaOffset: number, onLease = (): void => {}) {
    const words = new Int32Array(buffer, 0, areaOffset / WORD_BYTES);
    this.count = words[CHUNK_COUNT_OFFSET / WORD_BYTES];
    this.chunkBytes = words[CHUNK_BYTES_OFFSET / WORD_BYTES];
    this.#buffer = buffer;
    this.#words = words;
    this.#longs = new BigInt64Array(buffer, 0, areaOffset / LONG_BYTES);
    this.#areaOffset = areaOffset;
    this.#onLease = onLease;
  }

  /** The number of chunks that the buffer has now. Never decreases. */
  allocated(): number {
    return Atomics.load(this.#words, ALLOCATED);
  }

  /** Byte offset of the chunk in the unit's buffer. */
  chunkOffset(chunk: number): number {
    return this.#areaOffset + chunk * this.chunkBytes;
  }

  /** The chunk that holds a byte offset of the unit's buffer. */
  chunkOf(offset: number): number {
    return Math.floor((offset - this.#areaOffset) / this.chunkBytes);
  }

  used(chunk: number): number {
    return Atomics.load(this.#words, USED + chunk * RECORD_WORDS);
  }

  setUsed(chunk: number, bytes: number): void {
    Atomics.store(this.#words, USED + chunk * RECORD_WORDS, bytes);
  }

  usedLimit(chunk: number): number {
    return loadLong(this.#longs, USED_LIMIT + chunk * RECORD_LONGS);
  }

  /** By the tenant, or the supervisor of a dead one; above every address published or under way. */
  setUsedLimit(chunk: number, limit: number): void {
    storeLong(this.#longs, USED_LIMIT + chunk * RECORD_LONGS, limit);
  }

  /**
   * Leases a chunk with space for `bytes`, searching from chunk `hint` and wrapping around. Grows the buffer
   * if there is none. Returns NO_CHUNK if the buffer cannot grow.
   */
  lease(tenant: number, bytes: number, hint = 0): number {
    for (let first = hint; ; ) {
      const allocated = this.allocated();
      for (let i = 0; i < allocated; i++) {
        const chunk = (first + i) % allocated;
        if (!this.#tryLease(chunk, tenant, bytes)) continue;
        this.#onLease();
        return chunk;
      }
      if (!this.#tryGrow(allocated)) return NO_CHUNK;
      first = allocated;
    }
  }

  /** Gives a leased chunk back; what is left of it may be leased again. */
  retire(chunk: number): void {
    Atomics.store(this.#words, STATE + chunk * RECORD_WORDS, ChunkState.PARTIAL);
  }

  /** Gives back a leased chunk in which nothing has been published since it was leased. */
  free(chunk: number): void {
    this.#clear(chunk);
    Atomics.add(this.#words, RECLAIMS, 1);
  }

  /**
   * Retires every chunk of a thread whose exit has been awaited. `limit`: no address at or above it
   * was ever granted, so no entry of the dead can still appear there.
   */
  retireAllOf(tenant: number, limit: number): void {
    assert(tenant > 0, 'a tenant is an incarnation');
    for (let chunk = 0, end = this.allocated(); chunk < end; chunk++) {
      if (!this.isLeasedBy(chunk, tenant)) continue;
      if (this.usedLimit(chunk) > limit) this.setUsedLimit(chunk, limit);
      // No entry of it was ever published, so no trim would come for it.
      if (this.usedLimit(chunk) === 0) this.free(chunk);
      else this.retire(chunk);
    }
  }

  /** Frees retired chunks whose entries are all below `watermark`; returns how many. Unit's actor only. */
  reclaim(watermark: number): number {
    let freed = 0;
    for (let chunk = 0, end = this.allocated(); chunk < end; chunk++) {
      if (!this.#takeToReclaim(chunk, watermark)) continue;
      this.#clear(chunk);
      freed++;
    }
    if (freed > 0) Atomics.add(this.#words, RECLAIMS, 1);
    return freed;
  }

  /** Frees every chunk: the unit's claimant, under the conditions of Slots.wipe. */
  wipe(): void {
    for (let chunk = 0, end = this.allocated(); chunk < end; chunk++) this.#clear(chunk);
    Atomics.add(this.#words, RECLAIMS, 1);
  }

  /** Grows with every reclaim that freed something: lower chunks may be free again. */
  reclaims(): number {
    return Atomics.load(this.#words, RECLAIMS);
  }

  isLeasedBy(chunk: number, tenant: number): boolean {
    return Atomics.load(this.#words, STATE + chunk * RECORD_WORDS) === tenant;
  }

  isFree(chunk: number): boolean {
    return Atomics.load(this.#words, STATE + chunk * RECORD_WORDS) === ChunkState.FREE;
  }

  /** The number of free chunks, including those that are not allocated yet. May be out of date. */
  freeCount(): number {
    let free = this.count;
    for (let chunk = 0, end = this.allocated(); chunk < end; chunk++)
      if (!this.isFree(chunk)) free--;
    return free;
  }

  /** Returns whether there are more than `allocated` chunks afterwards. */
  #tryGrow(allocated: number): boolean {
    if (allocated >= this.count) return false;
    const wanted = Math.min(this.count, Math.ceil(allocated * GROWTH_FACTOR));
    const bytes = this.chunkOffset(wanted);
    try {
      this.#buffer.grow(bytes);
    } catch {
      // Either another thread has grown it further, or the system has no memory.
      if (this.#buffer.byteLength < bytes) return false;
    }
    // AFTER the growth: a thread that sees the number can create views of that length.
    raiseWord(this.#words, ALLOCATED, wanted);
    return true;
  }

  #tryLease(chunk: number, tenant: number, bytes: number): boolean {
    const state = Atomics.load(this.#words, STATE + chunk * RECORD_WORDS);
    if (state === ChunkState.FREE) return this.#take(chunk, ChunkState.FREE, tenant);
    if (state !== ChunkState.PARTIAL || !this.#hasRoom(chunk, bytes)) return false;
    if (!this.#take(chunk, ChunkState.PARTIAL, tenant)) return false;
    if (this.#hasRoom(chunk, bytes)) return true;
    // Another tenant came and went between the two loads and left less room.
    this.retire(chunk);
    return false;
  }

  #hasRoom(chunk: number, bytes: number): boolean {
    return this.used(chunk) + bytes <= this.chunkBytes;
  }

  #takeToReclaim(chunk: number, watermark: number): boolean {
    const state = Atomics.load(this.#words, STATE + chunk * RECORD_WORDS);
    // An actor that died here has left the chunk RECLAIMING.
    if (state !== ChunkState.RECLAIMING) {
      if (state !== ChunkState.PARTIAL || this.usedLimit(chunk) > watermark) return false;
      if (!this.#take(chunk, ChunkState.PARTIAL, ChunkState.RECLAIMING)) return false;
    }
    // A tenant may have come and gone between the loads above and raised the limit.
    if (this.usedLimit(chunk) <= watermark) return true;
    this.retire(chunk);
    return false;
  }

  #take(chunk: number, from: number, to: number): boolean {
    return Atomics.compareExchange(this.#words, STATE + chunk * RECORD_WORDS, from, to) === from;
  }

  #clear(chunk: number): void {
    this.setUsed(chunk, 0);
    this.setUsedLimit(chunk, 0);
    // LAST: a thread that leases the chunk finds the words above.
    Atomics.store(this.#words, STATE + chunk * RECORD_WORDS, ChunkState.FREE);
  }
}
