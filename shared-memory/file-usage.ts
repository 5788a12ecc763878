/**
 * The free space in a store's file, and the part of it that threads have claimed (runtime/log/file-space.ts).
 *
 *    0 +---------------------------------------------------------------+
 *      | the fields ALLOCATED_END to DEFERRED_HEADROOM, 64 bits each   |
 *   80 +---------------------------------------------------------------+
 *      | the claim of each thread, 32 bits each                        |
 *      +---------------------------------------------------------------+
 */
import type { ThreadIndex } from './thread-table.ts';
import { LONG_BYTES, loadLong, storeLong, WORD_BYTES } from './words.ts';

const [ALLOCATED_END, CAPACITY] = [0, 1];
/** 1 + the value of growthBytes(), or 0 if unknown. */
const GROWTH = 2;
const [QUOTA_SIZE, CHECKPOINT, OPENED_TOTAL, IS_COMPACTED] = [3, 4, 5, 6];
/** 1 + Deferral.total, or 0 if there is no deferral. */
const DEFERRED_TOTAL = 7;
const [DEFERRED_LEFT, DEFERRED_HEADROOM] = [8, 9];
const FIELDS = 10;
/** A thread stores 1 + its claim, or 0 if it has never written. A storage unit holds no more than this. */
const CLAIM_MAX = 2 ** 32 - 2;

/** The state of a file that has returned the space of its next checkpoint (runtime/log/deferred-space.ts). */
export interface Deferral {
  /** The value of LogUsage.total() at that time. */
  readonly total: number;
  /** The unwritten bytes of the last segment. */
  readonly left: number;
  readonly headroomSegments: number;
}

export function allocateFileUsage(threads: number): SharedArrayBuffer {
  return new SharedArrayBuffer(FIELDS * LONG_BYTES + threads * WORD_BYTES);
}

export class FileUsage {
  readonly #longs: BigInt64Array;
  readonly #claims: Uint32Array;

  constructor(buffer: SharedArrayBuffer) {
    this.#longs = new BigInt64Array(buffer, 0, FIELDS);
    this.#claims = new Uint32Array(buffer, FIELDS * LONG_BYTES);
  }

  /** Returns the value of LogUsage.total() at which the file is full, unless it grows. */
  allocatedEnd(): number {
    return loadLong(this.#longs, ALLOCATED_END);
  }

  setAllocatedEnd(total: number): void {
    storeLong(this.#longs, ALLOCATED_END, Math.max(0, Math.floor(total)));
  }

  /** Returns the bytes of entries that the file could hold if it were empty, or Infinity if unknown. */
  capacity(): number {
    return loadLong(this.#longs, CAPACITY) || Number.POSITIVE_INFINITY;
  }

  setCapacity(bytes: number): void {
    storeLong(this.#longs, CAPACITY, Number.isFinite(bytes) ? Math.ceil(bytes) : 0);
  }

  /** Returns how many more bytes of entries the file can hold if it grows, or Infinity if unknown. */
  growthBytes(): number {
    const stored = loadLong(this.#longs, GROWTH);
    return stored === 0 ? Number.POSITIVE_INFINITY : stored - 1;
  }

  setGrowthBytes(bytes: number): void {
    storeLong(this.#longs, GROWTH, Number.isFinite(bytes) ? Math.max(0, Math.floor(bytes)) + 1 : 0);
  }

  /** Returns the size at which the file has met a quota, or 0 if no quota is known. */
  quotaSize(): number {
    return loadLong(this.#longs, QUOTA_SIZE);
  }

  /** Call it BEFORE setGrowthBytes(). */
  setQuotaSize(bytes: number): void {
    storeLong(this.#longs, QUOTA_SIZE, bytes);
  }

  /** Returns the latest estimate of the next checkpoint's size. */
  checkpointBytes(): number {
    return loadLong(this.#longs, CHECKPOINT);
  }

  setCheckpointBytes(bytes: number): void {
    storeLong(this.#longs, CHECKPOINT, Math.ceil(bytes));
  }

  /** Whether a thread of this process has opened objects, and trims the log when space is short. */
  isCompacted(): boolean {
    return loadLong(this.#longs, IS_COMPACTED) !== 0;
  }

  setCompacted(): void {
    storeLong(this.#longs, IS_COMPACTED, 1);
  }

  /** Returns the value of LogUsage.total() when the store was opened. */
  openedTotal(): number {
    return loadLong(this.#longs, OPENED_TOTAL);
  }

  setOpenedTotal(total: number): void {
    storeLong(this.#longs, OPENED_TOTAL, total);
  }

  deferral(): Deferral | undefined {
    const stored = loadLong(this.#longs, DEFERRED_TOTAL);
    if (stored === 0) return undefined;
    const left = loadLong(this.#longs, DEFERRED_LEFT);
    return { total: stored - 1, left, headroomSegments: loadLong(this.#longs, DEFERRED_HEADROOM) };
  }

  beginDeferral({ total, left, headroomSegments }: Deferral): void {
    storeLong(this.#longs, DEFERRED_LEFT, left);
    storeLong(this.#longs, DEFERRED_HEADROOM, headroomSegments);
    // Publishes the other two fields; pairs with the first load in deferral().
    storeLong(this.#longs, DEFERRED_TOTAL, total + 1);
  }

  endDeferral(): void {
    storeLong(this.#longs, DEFERRED_TOTAL, 0);
  }

  /** Returns the sum of the live threads' claims, with `extraBytes` for each thread that has a claim. */
  claimed(isAlive: (thread: ThreadIndex) => boolean, extraBytes: number): number {
    let sum = 0;
    for (let thread = 0; thread < this.#claims.length; thread++) {
      const stored = Atomics.load(this.#claims, thread);
      if (stored !== 0 && isAlive(thread)) sum += stored - 1 + extraBytes;
    }
    return sum;
  }

  /** Only the thread itself calls it. `bytes` may be 0. */
  setClaim(thread: ThreadIndex, bytes: number): void {
    Atomics.store(this.#claims, thread, Math.min(bytes, CLAIM_MAX) + 1);
  }

  /** Removes the claim of the last thread that had this index. */
  removeClaim(thread: ThreadIndex): void {
    Atomics.store(this.#claims, thread, 0);
  }
}
