/**
 * A storage unit's memory: one buffer, which grows at its end as more chunks are needed.
 *
 *   byte
 *      0 +--------------------------------------------------------------+
 *        | slot count · chunk bytes · maximum chunk count ·             |
 *        | words of a stream header                                     |  written once by allocateUnit
 *     64 +--------------------------------------------------------------+
 *        | sealed epoch · tenancy: wipes so far · claimant · lost       |
 *    128 +--------------------------------------------------------------+
 *        | watermark (64 bit): every address below it is trimmed        |
 *    192 +--------------------------------------------------------------+
 *        | claim limit (64 bit): no address at or above it is claimed   |
 *    256 +--------------------------------------------------------------+
 *        | reclaimed limit (64 bit): slots of addresses below it reused |
 *        | reclaims that freed chunks (wraps) · chunks allocated        |
 *    320 +--------------------------------------------------------------+
 *        | chunk table: one cache line a chunk (chunk-table)            |
 *        +--------------------------------------------------------------+
 *        | slots: one word each; address a lives in slot a mod count    |
 *        +--------------------------------------------------------------+
 *        | chunks of entry bytes                                        |
 *        +--------------------------------------------------------------+
 *
 * A slot is one word and moves only along these arrows; the compareExchange that leaves UNWRITTEN
 * is the linearisation point of a write or a fill at this replica.
 *
 *            tryWrite                tryTrim
 *   UNWRITTEN ───────▶ reference ───────────▶ TRIMMED ──┐
 *      ▲  │ tryJunk                tryTrim       ▲      │ reclaim: the watermark has passed and
 *      │  └──────────▶ JUNK ──────────────────────┘      │ no thread is in flight below it
 *      └────────────────────────────────────────────────┘
 */

import { assert } from './assert.ts';
import { CACHE_LINE_BYTES, LONG_BYTES, WORD_BYTES } from './words.ts';

export const SLOT_COUNT_OFFSET = 0;
export const CHUNK_BYTES_OFFSET = 4;
export const CHUNK_COUNT_OFFSET = 8;
export const STREAM_HEADER_WORDS_OFFSET = 12;
export const SEALED_EPOCH = 64 / WORD_BYTES;
export const TENANCY = 68 / WORD_BYTES;
export const CLAIMANT = 72 / WORD_BYTES;
export const LOST = 76 / WORD_BYTES;
export const WATERMARK = 128 / LONG_BYTES;
/** Raised BEFORE a claim, and never above the address limit: slots below it are free for this lap. */
export const CLAIM_LIMIT = 192 / LONG_BYTES;
export const RECLAIMED_LIMIT = 256 / LONG_BYTES;
export const RECLAIMS_OFFSET = 264;
export const ALLOCATED_CHUNKS_OFFSET = 268;
export const UNIT_HEADER_BYTES = 320;

/** Words of a slot below FIRST_REFERENCE are states; all others are `byte offset >> REFERENCE_SHIFT`. */
export const SlotWord = { UNWRITTEN: 0, JUNK: 1, TRIMMED: 2 } as const;
export const FIRST_REFERENCE = 8;
/** Entries start on 8 bytes, so that 2 GiB of bytes fit a positive word with bits to spare. */
export const REFERENCE_SHIFT = 3;

/** What a unit answers to a write, fill, trim or look at one address (protocol.md#write-once). */
export const SlotOutcome = {
  OK: 0,
  /** A value is there. CORFU's err_written. */
  WRITTEN: 1,
  /** Junk is there. CORFU's err_deleted for a filled address. */
  JUNK: 2,
  /** Trimmed. CORFU's err_deleted for a deleted address. */
  TRIMMED: 3,
  /** Nothing is there yet. CORFU's err_unwritten. */
  UNWRITTEN: 4,
  /** The request's epoch is not above the sealed epoch. CORFU's err_sealed. */
  SEALED: 5,
  /** The address is further above the watermark than there are slots. */
  FULL: 6,
} as const;
export type SlotOutcome = (typeof SlotOutcome)[keyof typeof SlotOutcome];

assert(SlotWord.UNWRITTEN === 0, 'a zero-filled buffer is a unit of unwritten slots');
assert(UNIT_HEADER_BYTES % CACHE_LINE_BYTES === 0, 'the chunk table starts on a cache line');
assert(UNIT_HEADER_BYTES >> REFERENCE_SHIFT >= FIRST_REFERENCE, 'no reference is a state word');
