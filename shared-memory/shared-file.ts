/**
 * The fields that a thread needs to read the store's file. All threads share the owner's file descriptor,
 * so reading still works if the process has dropped privileges since it opened the store.
 *
 *    0 +---------------------------------------------------------------+
 *      | the last batch that may record a trim of a single position:   |  any thread that writes or
 *      |   its number (64 bit) · trimsEnd() (64 bit)                   |  applies batches
 *   16 | markedBatch() (64 bit)                                        |  any thread that syncs
 *   24 | 1 + descriptor, or 0 if closed · store id · segment bytes     |  the owner
 *      +---------------------------------------------------------------+
 */
import { SHARED_FILE_OFFSET } from './sequencer-layout.ts';
import { LONG_BYTES, loadLong, raiseLong } from './words.ts';

const [TRIMS_BATCH, TRIMS_END, MARKED_BATCH, LONGS] = [0, 1, 2, 3];
const [DESCRIPTOR, STORE_ID, SEGMENT_BYTES, WORDS] = [0, 1, 2, 3];

export class SharedFile {
  readonly #longs: BigInt64Array;
  readonly #words: Uint32Array;

  /** `buffer` is the sequencer's buffer. */
  constructor(buffer: SharedArrayBuffer) {
    this.#longs = new BigInt64Array(buffer, SHARED_FILE_OFFSET, LONGS);
    this.#words = new Uint32Array(buffer, SHARED_FILE_OFFSET + LONGS * LONG_BYTES, WORDS);
  }

  /** Publishes the open file. Call it BEFORE the memory is shared with another thread. */
  open(descriptor: number, id: number, segmentBytes: number): void {
    this.#words[STORE_ID] = id;
    this.#words[SEGMENT_BYTES] = segmentBytes;
    Atomics.store(this.#words, DESCRIPTOR, descriptor + 1);
  }

  /** Marks the file as closed. Call it BEFORE closing the descriptor. */
  close(): void {
    Atomics.store(this.#words, DESCRIPTOR, 0);
  }

  /** Returns the file descriptor, or -1 if the file is closed. */
  descriptor(): number {
    return Atomics.load(this.#words, DESCRIPTOR) - 1;
  }

  get id(): number {
    return this.#words[STORE_ID];
  }

  get segmentBytes(): number {
    return this.#words[SEGMENT_BYTES];
  }

  /**
   * Notes that the batches up to `number`, which are durable, may contain trims of single positions. All
   * those positions are below `first`.
   */
  recordTrims(number: number, first: number): void {
    raiseLong(this.#longs, TRIMS_BATCH, number);
    // Stored LAST, because readers load trimsEnd() before trimsBatch().
    raiseLong(this.#longs, TRIMS_END, first);
  }

  /** Returns the number of the last batch that may record the trim of a single position. */
  trimsBatch(): number {
    return loadLong(this.#longs, TRIMS_BATCH);
  }

  /** Returns a position above every position that the file records as trimmed individually. */
  trimsEnd(): number {
    return loadLong(this.#longs, TRIMS_END);
  }

  /** Returns the highest durable mark that this process has read from, or written to, the file's header. */
  markedBatch(): number {
    return loadLong(this.#longs, MARKED_BATCH);
  }

  /** Call it AFTER the header has the mark. */
  raiseMarkedBatch(number: number): void {
    raiseLong(this.#longs, MARKED_BATCH, number);
  }
}
