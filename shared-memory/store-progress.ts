/**
 * One process's progress through a shared store, that is, a store that several processes have open
 * (runtime/store/processes/). Any thread may write any field. If it dies at any point, a field is at worst
 * out of date.
 *
 *    0 +---------------------------------------------------------------+
 *      | the fields below, 64 bits each                                |
 *  136 +---------------------------------------------------------------+
 *      | id of the current acquisition of the write lock (32 bit)      |
 *      +---------------------------------------------------------------+
 */
import { LONG_BYTES, loadLong, raiseLong, storeLong, WORD_BYTES } from './words.ts';

const [CURSOR, DURABLE_BATCH, TRIM_MARK, RETAINED_FROM, DIRECTORY_END] = [0, 8, 9, 10, 11];
const [FAILED_SYNCS, HAS_SYNC_FAILED, UNRECORDED_PROCESS, VACUUM_MARK] = [12, 13, 14, 15];
const [DROPPED_TOTAL, LONGS] = [16, 17];

export function allocateStoreProgress(): SharedArrayBuffer {
  return new SharedArrayBuffer(LONGS * LONG_BYTES + WORD_BYTES);
}

export class StoreProgress {
  readonly #longs: BigInt64Array;
  readonly #holding: Int32Array;

  constructor(buffer: SharedArrayBuffer) {
    this.#longs = new BigInt64Array(buffer, 0, LONGS);
    this.#holding = new Int32Array(buffer, LONGS * LONG_BYTES, 1);
  }

  /**
   * Returns the file offset of a recent batch that this process has applied, or 0 until the process has
   * joined. It is only a hint: the batch may have been overwritten since.
   */
  cursor(): number {
    return loadLong(this.#longs, CURSOR);
  }

  setCursor(offset: number): void {
    storeLong(this.#longs, CURSOR, offset);
  }

  /** Returns the number of a batch that is durable, as are all batches before it. */
  durableBatch(): number {
    return loadLong(this.#longs, DURABLE_BATCH);
  }

  raiseDurableBatch(number: number): void {
    raiseLong(this.#longs, DURABLE_BATCH, number);
  }

  /** Returns the number that the store's mark of failed syncs had when this process joined. */
  failedSyncs(): number {
    return loadLong(this.#longs, FAILED_SYNCS);
  }

  setFailedSyncs(count: number): void {
    storeLong(this.#longs, FAILED_SYNCS, count);
  }

  /** Returns whether a sync has failed in this process. No later sync makes anything durable. */
  hasSyncFailed(): boolean {
    return loadLong(this.#longs, HAS_SYNC_FAILED) !== 0;
  }

  setSyncFailed(): void {
    storeLong(this.#longs, HAS_SYNC_FAILED, 1);
  }

  /** Returns this process's number while the disk is too full for its joining batch, and otherwise 0. */
  unrecordedProcess(): number {
    return loadLong(this.#longs, UNRECORDED_PROCESS);
  }

  /** Needs the store's write lock. */
  setUnrecordedProcess(process: number): void {
    storeLong(this.#longs, UNRECORDED_PROCESS, process);
  }

  /**
   * Returns the trim mark that the store records. The sequencer's trim mark lags behind it while threads of
   * this process hold or pin earlier positions.
   */
  trimMark(): number {
    return loadLong(this.#longs, TRIM_MARK);
  }

  /** Call it BEFORE the tail passes the batch that records the mark. */
  raiseTrimMark(position: number): void {
    raiseLong(this.#longs, TRIM_MARK, position);
  }

  /** Returns the position below which a vacuum of any process removes the log, in spite of iterators. */
  vacuumMark(): number {
    return loadLong(this.#longs, VACUUM_MARK);
  }

  raiseVacuumMark(position: number): void {
    raiseLong(this.#longs, VACUUM_MARK, position);
  }

  /** Returns the part of LogUsage.total() that the storage units have dropped, or 0 before the first drop. */
  droppedTotal(): number {
    return loadLong(this.#longs, DROPPED_TOTAL);
  }

  raiseDroppedTotal(bytes: number): void {
    raiseLong(this.#longs, DROPPED_TOTAL, bytes);
  }

  /** Returns the lowest position that any process may still read. Segments below it can be reused. */
  retainedFrom(): number {
    return loadLong(this.#longs, RETAINED_FROM);
  }

  setRetainedFrom(position: number): void {
    storeLong(this.#longs, RETAINED_FROM, position);
  }

  /** Returns the position after the last entry that may have dropped an object. */
  directoryEnd(): number {
    return loadLong(this.#longs, DIRECTORY_END);
  }

  /** Call it BEFORE the tail passes the entry. */
  raiseDirectoryEnd(position: number): void {
    raiseLong(this.#longs, DIRECTORY_END, position);
  }

  /**
   * Returns 0 if no thread of this process holds the write lock. Otherwise it returns a value that identifies
   * the acquisition, so that a caller can detect that the lock has been held for a long time.
   */
  holding(): number {
    return Atomics.load(this.#holding, 0);
  }

  setHolding(value: number): void {
    Atomics.store(this.#holding, 0, value);
  }
}
