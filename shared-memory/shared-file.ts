/**
 * What every thread needs to read the store's file. All threads share the owner's descriptor, so reading
 * needs no permission that the process may have given up since it opened the store.
 *
 *    0 +---------------------------------------------------------------+
 *      | the last batch that may record a trim of a single position:   |  the journal
 *      |   its number (64 bit) · its first position (64 bit)           |
 *   16 | 1 + the descriptor, 0: closed · the store's id · segment bytes|  the owner
 *      +---------------------------------------------------------------+
 */
import { SHARED_FILE_OFFSET } from './sequencer-layout.ts';
import { LONG_BYTES, loadLong, raiseLong } from './words.ts';

const [TRIMS_BATCH, TRIMS_END, LONGS] = [0, 1, 2];
const [DESCRIPTOR, STORE_ID, SEGMENT_BYTES, WORDS] = [0, 1, 2, 3];

export class SharedFile {
  readonly #longs: BigInt64Array;
  readonly #words: Uint32Array;

  /** `buffer` is the sequencer's. */
  constructor(buffer: SharedArrayBuffer) {
    this.#longs = new BigInt64Array(buffer, SHARED_FILE_OFFSET, LONGS);
    this.#words = new Uint32Array(buffer, SHARED_FILE_OFFSET + LONGS * LONG_BYTES, WORDS);
  }

  /** BEFORE another thread has the memory. */
  open(descriptor: number, id: number, segmentBytes: number): void {
    this.#words[STORE_ID] = id;
    this.#words[SEGMENT_BYTES] = segmentBytes;
    Atomics.store(this.#words, DESCRIPTOR, descriptor + 1);
  }

  /** BEFORE the descriptor is closed. */
  close(): void {
    Atomics.store(this.#words, DESCRIPTOR, 0);
  }

  /** -1 once the file is closed. */
  descriptor(): number {
    return Atomics.load(this.#words, DESCRIPTOR) - 1;
  }

  get id(): number {
    return this.#words[STORE_ID];
  }

  get segmentBytes(): number {
    return this.#words[SEGMENT_BYTES];
  }

  /** The durable batch with this number and first position may record trims of earlier positions. */
  noteTrims(number: number, first: number): void {
    raiseLong(this.#longs, TRIMS_BATCH, number);
    // LAST: a reader looks at the position first.
    raiseLong(this.#longs, TRIMS_END, first);
  }

  /** No later batch records the trim of a single position. */
  trimsBatch(): number {
    return loadLong(this.#longs, TRIMS_BATCH);
  }

  /** No batch records the trim of a single position at or above it. */
  trimsEnd(): number {
    return loadLong(this.#longs, TRIMS_END);
  }
}
