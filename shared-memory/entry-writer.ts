/**
 * Helpers for staging an entry, that is, for writing its bytes before they are published. The payload can be
 * staged before the entry has a position, but the header cannot. Plain stores suffice, because no other
 * thread reads the bytes before the compareExchange on the slot publishes them.
 */
import {
  ENTRY_ALIGNMENT,
  ENTRY_HEADER_WORDS,
  ENTRY_KIND_SHIFT,
  type EntryKind,
  PAYLOAD_BYTES_WORD,
  POSITION_HIGH_WORD,
  POSITION_LOW_WORD,
  STREAM_COUNT_WORD,
  TOKEN_EPOCH_WORD,
  WRITER_SEQUENCE_HIGH_WORD,
  WRITER_SEQUENCE_LOW_WORD,
  WRITER_THREAD_WORD,
} from './entry-layout.ts';
import { TWO_TO_32, WORD_BYTES } from './words.ts';

/**
 * A lane copies a payload of at most this size together with its header, which saves one call of
 * TypedArray.set() per replica.
 */
export const SMALL_BYTES_MAX = 128;

export interface EntryHeader {
  position: number;
  writerThread: number;
  writerSequence: number;
  payloadBytes: number;
  streamCount: number;
  epoch: number;
  kind: EntryKind;
}

/** A scratch buffer for aligning a payload before it is copied to several replicas. Each thread has one. */
export class PayloadScratch {
  #aligned = new Uint8Array(0);

  /**
   * Returns `payload` if it is aligned to 8 bytes, and otherwise an aligned private copy. A copy into
   * shared memory runs byte by byte unless source and destination have the same alignment.
   */
  align(payload: Uint8Array): Uint8Array {
    if ((payload.byteOffset & (ENTRY_ALIGNMENT - 1)) === 0) return payload;
    if (this.#aligned.length < payload.length) this.#aligned = new Uint8Array(payload.length);
    this.#aligned.set(payload);
    return this.#aligned.subarray(0, payload.length);
  }
}

/**
 * Writes the entry header at byte `offset`, followed by the stream headers, which are
 * `headersWords` words of `headers`, from index `headersAt`.
 */
export function stageHeader(
  words: Int32Array,
  offset: number,
  header: EntryHeader,
  headers: Int32Array,
  headersWords: number,
  headersAt = 0,
): void {
  const base = offset / WORD_BYTES;
  const { position, writerSequence } = header;
  // A store into an Int32Array truncates the value to its low word.
  words[base + POSITION_LOW_WORD] = position;
  words[base + POSITION_HIGH_WORD] = position / TWO_TO_32;
  words[base + WRITER_THREAD_WORD] = header.writerThread;
  words[base + WRITER_SEQUENCE_LOW_WORD] = writerSequence;
  words[base + WRITER_SEQUENCE_HIGH_WORD] = writerSequence / TWO_TO_32;
  words[base + PAYLOAD_BYTES_WORD] = header.payloadBytes;
  words[base + STREAM_COUNT_WORD] = header.streamCount | (header.kind << ENTRY_KIND_SHIFT);
  words[base + TOKEN_EPOCH_WORD] = header.epoch;
  for (let i = 0; i < headersWords; i++)
    words[base + ENTRY_HEADER_WORDS + i] = headers[headersAt + i];
  // Clear the padding before the payload, so that all replicas are identical byte for byte.
  if ((headersWords & 1) === 1) words[base + ENTRY_HEADER_WORDS + headersWords] = 0;
}
