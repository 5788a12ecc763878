/**
 * The allocator for the entry bytes of one storage unit, which are divided into chunks. A thread leases a
 * whole chunk and advances a private offset in it (staging.ts), so staging an entry needs no atomic
 * read-modify-write. The thread that holds the lease is the chunk's tenant.
 *
 *   chunk record, one cache line
 *    0 +---------------------------------------------------------------+
 *      | state: a ChunkState, or the tenant's incarnation              |
 *    4 | used bytes: raised BEFORE the tenant writes to that space     |
 *    8 | used limit (64 bit): above the address of each entry here     |
 *   16 | padding                                                       |
 *   64 +---------------------------------------------------------------+
 *
 *   FREE, PARTIAL ── lease ───▶ leased
 *   leased ───────── retire ──▶ PARTIAL     the next tenant continues after the used bytes
 *   leased ───────── free ────▶ FREE        only if no entry in the chunk was published
 *   PARTIAL ──────── reclaim ─▶ RECLAIMING ──▶ FREE, or PARTIAL if the used limit was raised meanwhile
 *   any state ────── wipe ────▶ FREE
 *
 * Only the unit's actor reclaims a chunk, and only when the watermark has reached the chunk's used limit. If
 * a tenant dies, its chunk stays leased until a supervisor (a thread that has observed the exit) retires or
 * frees it.
 *
 * If no allocated chunk has enough space, the thread that needs one grows the buffer. The buffer never
 * shrinks.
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
/** The states of a chunk that is not leased. A positive state is the incarnation of the chunk's tenant. */
export const ChunkState = { FREE: 0, PARTIAL: -1, RECLAIMING: -2 } as const;
export const NO_CHUNK = -1;

const RECLAIMS = RECLAIMS_OFFSET / WORD_BYTES;
const ALLOCATED = ALLOCATED_CHUNKS_OFFSET / WORD_BYTES;
/** The buffer grows geometrically, because threads must create new typed arrays whenever it grows. */
const GROWTH_FACTOR = 1.5;
/** Array indexes of the fields in the first chunk record. */
const STATE = (UNIT_HEADER_BYTES + CHUNK_STATE_OFFSET) / WORD_BYTES;
const USED = (UNIT_HEADER_BYTES + 4) / WORD_BYTES;
const USED_LIMIT = (UNIT_HEADER_BYTES + 8) / LONG_BYTES;
const RECORD_WORDS = CHUNK_RECORD_BYTES / WORD_BYTES;
const RECORD_LONGS = CHUNK_RECORD_BYTES / LONG_BYTES;

/** An accessor for a unit's chunk table. Each thread creates its own instance on the unit's buffer. */
export class ChunkTable {
  /** The number of chunks that the unit can grow to. */
  readonly count: number;
  readonly chunkBytes: number;
  readonly #buffer: SharedArrayBuffer;
  readonly #words: Int32Array;
  readonly #longs: BigInt64Array;
  readonly #areaOffset: number;
  readonly #onLease: () => void;

  /**
   * `onLease` runs before a leased chunk is used, so that the caller can extend its typed arrays to cover the
   * chunk. `areaOffset` is the byte offset of the first chunk.
   */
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

  /** Returns the number of chunks that the buffer currently has. The number never decreases. */
  allocated(): number {
    return Atomics.load(this.#words, ALLOCATED);
  }

  /** Returns the byte offset of the chunk in the unit's buffer. */
  chunkOffset(chunk: number): number {
    return this.#areaOffset + chunk * this.chunkBytes;
  }

  /** Returns the chunk that contains a byte offset of the unit's buffer. */
  chunkOf(offset: number): number {
    return Math.floor((offset - this.#areaOffset) / this.chunkBytes);
  }

  /** Returns the number of bytes at the start of the chunk that may hold entries. */
  used(chunk: number): number {
    return Atomics.load(this.#words, USED + chunk * RECORD_WORDS);
  }

  setUsed(chunk: number, bytes: number): void {
    Atomics.store(this.#words, USED + chunk * RECORD_WORDS, bytes);
  }

  /** Returns an address above the address of every entry in the chunk, or 0 if none was published. */
  usedLimit(chunk: number): number {
    return loadLong(this.#longs, USED_LIMIT + chunk * RECORD_LONGS);
  }

  /**
   * Called by the tenant, or by the supervisor of a dead tenant. `limit` must be above every address at
   * which an entry of this chunk is published or about to be published.
   */
  setUsedLimit(chunk: number, limit: number): void {
    storeLong(this.#longs, USED_LIMIT + chunk * RECORD_LONGS, limit);
  }

  /**
   * Leases a chunk with space for `bytes`, searching from chunk `hint` and wrapping around. Grows the buffer
   * if no chunk has that space. Returns NO_CHUNK if the buffer cannot grow.
   */
  lease(tenant: number, bytes: number, hint = 0): number {
    for (let first = hint; ;) {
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

  /** Ends the lease of a chunk, whose entries stay readable. Its remaining space can be leased again. */
  retire(chunk: number): void {
    Atomics.store(this.#words, STATE + chunk * RECORD_WORDS, ChunkState.PARTIAL);
  }

  /** Ends the lease of a chunk in which no entry was published, and makes the whole chunk free. */
  free(chunk: number): void {
    this.#clear(chunk);
    Atomics.add(this.#words, RECLAIMS, 1);
  }

  /**
   * Retires or frees every chunk that a thread had leased. Call it only after the thread has exited.
   *
   * @param limit An address above all addresses granted so far. Higher used limits are lowered to it.
   */
  retireAllOf(tenant: number, limit: number): void {
    assert(tenant > 0, 'a tenant must be a positive incarnation');
    for (let chunk = 0, end = this.allocated(); chunk < end; chunk++) {
      if (!this.isLeasedBy(chunk, tenant)) continue;
      if (this.usedLimit(chunk) > limit) this.setUsedLimit(chunk, limit);
      // No entry in this chunk was ever published, so no trim would free it.
      if (this.usedLimit(chunk) === 0) this.free(chunk);
      else this.retire(chunk);
    }
  }

  /**
   * Frees the retired chunks whose entries are all below `watermark`, and returns their number. Only the
   * unit's actor may call it.
   */
  reclaim(watermark: number): number {
    let freed = 0;
    for (let chunk = 0, end = this.allocated(); chunk < end; chunk++) {
      if (!this.#tryBeginReclaim(chunk, watermark)) continue;
      this.#clear(chunk);
      freed++;
    }
    if (freed > 0) Atomics.add(this.#words, RECLAIMS, 1);
    return freed;
  }

  /** Frees every chunk. Only the unit's claimant may call it, under the conditions of Slots.wipe(). */
  wipe(): void {
    for (let chunk = 0, end = this.allocated(); chunk < end; chunk++) this.#clear(chunk);
    Atomics.add(this.#words, RECLAIMS, 1);
  }

  /** Returns a counter that changes whenever chunks are freed. */
  reclaims(): number {
    return Atomics.load(this.#words, RECLAIMS);
  }

  isLeasedBy(chunk: number, tenant: number): boolean {
    return Atomics.load(this.#words, STATE + chunk * RECORD_WORDS) === tenant;
  }

  isFree(chunk: number): boolean {
    return Atomics.load(this.#words, STATE + chunk * RECORD_WORDS) === ChunkState.FREE;
  }

  /** Returns the number of free chunks, including those not yet allocated. The result may be stale. */
  freeCount(): number {
    let free = this.count;
    for (let chunk = 0, end = this.allocated(); chunk < end; chunk++)
      if (!this.isFree(chunk)) free--;
    return free;
  }

  /** Tries to grow the buffer. Returns whether it has more than `allocated` chunks afterwards. */
  #tryGrow(allocated: number): boolean {
    if (allocated >= this.count) return false;
    const wanted = Math.min(this.count, Math.ceil(allocated * GROWTH_FACTOR));
    const bytes = this.chunkOffset(wanted);
    try {
      this.#buffer.grow(bytes);
    } catch {
      // Either another thread has grown the buffer further, or the system is out of memory.
      if (this.#buffer.byteLength < bytes) return false;
    }
    // Stored AFTER the growth, so a thread that sees the number can create typed arrays of that length.
    raiseWord(this.#words, ALLOCATED, wanted);
    return true;
  }

  #tryLease(chunk: number, tenant: number, bytes: number): boolean {
    const state = Atomics.load(this.#words, STATE + chunk * RECORD_WORDS);
    if (state === ChunkState.FREE) return this.#trySetState(chunk, ChunkState.FREE, tenant);
    if (state !== ChunkState.PARTIAL || !this.#hasSpace(chunk, bytes)) return false;
    if (!this.#trySetState(chunk, ChunkState.PARTIAL, tenant)) return false;
    if (this.#hasSpace(chunk, bytes)) return true;
    // Another tenant leased and retired the chunk between the two checks, and left too little space.
    this.retire(chunk);
    return false;
  }

  #hasSpace(chunk: number, bytes: number): boolean {
    return this.used(chunk) + bytes <= this.chunkBytes;
  }

  #tryBeginReclaim(chunk: number, watermark: number): boolean {
    const state = Atomics.load(this.#words, STATE + chunk * RECORD_WORDS);
    // A chunk is already RECLAIMING if the previous actor died while reclaiming it.
    if (state !== ChunkState.RECLAIMING) {
      if (state !== ChunkState.PARTIAL || this.usedLimit(chunk) > watermark) return false;
      if (!this.#trySetState(chunk, ChunkState.PARTIAL, ChunkState.RECLAIMING)) return false;
    }
    // Check again: a tenant may have leased the chunk, raised the limit and retired it in the meantime.
    if (this.usedLimit(chunk) <= watermark) return true;
    this.retire(chunk);
    return false;
  }

  #trySetState(chunk: number, from: number, to: number): boolean {
    return Atomics.compareExchange(this.#words, STATE + chunk * RECORD_WORDS, from, to) === from;
  }

  #clear(chunk: number): void {
    this.setUsed(chunk, 0);
    this.setUsedLimit(chunk, 0);
    // Stored LAST, so the next tenant sees the two cleared fields.
    Atomics.store(this.#words, STATE + chunk * RECORD_WORDS, ChunkState.FREE);
  }
}
