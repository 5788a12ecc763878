/**
 * The layout of a log entry in a chunk. Entries are aligned to 8 bytes. The header consists of 32-bit words
 * in the machine's byte order. K is the number of backpointers per stream.
 *
 *    0 +---------------------------------------------------------------+
 *      | position (two words: the low 32 bits, then the high 21 bits)  |
 *    8 | incarnation of the writing thread                             |
 *   12 | that thread's sequence number for the entry (two words)       |
 *   20 | length of the payload in bytes                                |
 *   24 | number of streams (bits 0 to 28) · EntryKind (bits 29, 30)    |
 *   28 | epoch in which the position was granted                       |
 *   32 +---------------------------------------------------------------+
 *      | one header per stream (stream-header.ts): 1 + K/2 words each  |
 *      | padding to 8 bytes, because unaligned copies are slow         |
 *      +---------------------------------------------------------------+
 *      | payload, then padding to 8 bytes                              |
 *      +---------------------------------------------------------------+
 */
import { assert } from './assert.ts';
import { alignUp, WORD_BYTES } from './words.ts';

export const POSITION_LOW_WORD = 0;
export const POSITION_HIGH_WORD = 1;
export const WRITER_THREAD_WORD = 2;
export const WRITER_SEQUENCE_LOW_WORD = 3;
export const WRITER_SEQUENCE_HIGH_WORD = 4;
export const PAYLOAD_BYTES_WORD = 5;
export const STREAM_COUNT_WORD = 6;
export const TOKEN_EPOCH_WORD = 7;
/** The layer that an entry belongs to. It is stored in the high bits of the stream count's word. */
export const EntryKind = {
  APPLICATION: 0,
  /** Contains records of replicated objects. */
  OBJECTS: 1,
  /** Internal to the log, and hidden from applications. */
  SYSTEM: 2,
} as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];
export const ENTRY_KIND_SHIFT = 29;
export const STREAM_COUNT_MASK = (1 << ENTRY_KIND_SHIFT) - 1;
export const ENTRY_HEADER_WORDS = 8;
export const ENTRY_HEADER_BYTES = ENTRY_HEADER_WORDS * WORD_BYTES;
export const ENTRY_ALIGNMENT = 8;

/** Returns the size in words of a stream header with `k` backpointers (stream-header.ts). */
export function streamHeaderWords(k: number): number {
  return 1 + k / 2;
}

/** Returns the byte offset of the payload in an entry with `headersWords` words of stream headers. */
export function payloadOffset(headersWords: number): number {
  return (ENTRY_HEADER_BYTES + headersWords * WORD_BYTES + ENTRY_ALIGNMENT - 1) & -ENTRY_ALIGNMENT;
}

/**
 * Returns the bytes that an entry occupies in a chunk, including padding, with `k` backpointers per stream.
 */
export function entryFootprint(payloadBytes: number, streams: number, k: number): number {
  return alignUp(payloadOffset(streams * streamHeaderWords(k)) + payloadBytes, ENTRY_ALIGNMENT);
}

assert(
  ENTRY_HEADER_BYTES % ENTRY_ALIGNMENT === 0,
  'the payload of an entry without streams must be aligned',
);
