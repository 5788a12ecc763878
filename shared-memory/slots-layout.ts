/**
 * The layout of a storage unit's memory. It is one buffer, which grows at its end as more chunks are
 * needed.
 *
 *    0 +------------------------------------------------------------------+
 *      | slot count · bytes per chunk · maximum chunk count ·             |  written once, by allocateUnit()
 *      | words per stream header                                          |
 *   64 +------------------------------------------------------------------+
 *      | sealed epoch · tenancy: the number of wipes so far ·             |
 *      | claimant: the thread that has reserved this memory as a spare ·  |
 *      | lost: 1 if the contents are unreliable                           |
 *  128 +------------------------------------------------------------------+
 *      | watermark (64 bit): every address below it is trimmed            |
 *  192 +------------------------------------------------------------------+
 *      | claim limit (64 bit): no address at or above it is claimed       |
 *  256 +------------------------------------------------------------------+
 *      | reclaimed limit (64 bit): the slots of lower addresses have      |
 *      |   been cleared for reuse ·                                       |
 *      | reclaim count: incremented when chunks are freed; may overflow · |
 *      | number of allocated chunks                                       |
 *  320 +------------------------------------------------------------------+
 *      | chunk table: one cache line per chunk (chunk-table.ts)           |
 *      +------------------------------------------------------------------+
 *      | slots: one word each; address a uses slot (a mod slot count)     |
 *      +------------------------------------------------------------------+
 *      | chunks, which contain the bytes of the entries                   |
 *      +------------------------------------------------------------------+
 *
 * The slots form a ring, and each pass of the addresses over the ring is a "lap". The "address limit" is the
 * reclaimed limit plus the slot count. An address at or above it has no slot yet, because a lower address
 * still uses that slot.
 *
 * A slot is one word, which holds a state or a reference: the location of an entry's bytes. The methods of
 * Slots change it as follows:
 *
 *   UNWRITTEN ──┬── tryWrite ──▶ reference ── tryTrim ──┬──▶ TRIMMED
 *               ├── tryJunk ───▶ JUNK ─────── tryTrim ──┤
 *               └── forget ─────────────────────────────┘
 *
 *   any value ──── reclaimSlots, wipe ────▶ UNWRITTEN
 *
 * The compareExchange that replaces UNWRITTEN with another value "claims" the address. It is the
 * linearization point of a write or a fill at this replica. A prefix trim changes no slot; it only raises the
 * watermark. reclaimSlots() later clears the slots below the watermark, once every flight that could have
 * loaded a lower watermark has ended.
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
/**
 * Raised above an address BEFORE that address is claimed. It never exceeds the address limit, so a writer
 * that finds its address below the claim limit need not check the address limit.
 */
export const CLAIM_LIMIT = 192 / LONG_BYTES;
export const RECLAIMED_LIMIT = 256 / LONG_BYTES;
export const RECLAIMS_OFFSET = 264;
export const ALLOCATED_CHUNKS_OFFSET = 268;
export const UNIT_HEADER_BYTES = 320;

/**
 * Slot values below FIRST_REFERENCE are states. Any other value is an entry's `offset >> REFERENCE_SHIFT`.
 */
export const SlotWord = { UNWRITTEN: 0, JUNK: 1, TRIMMED: 2 } as const;
export const FIRST_REFERENCE = 8;
/**
 * Entries are aligned to 8 bytes, so a reference into a 2 GiB buffer easily fits in a positive 32-bit word.
 */
export const REFERENCE_SHIFT = 3;

/** The result of a write, fill, trim or read of one address in a storage unit (protocol.md#write-once). */
export const SlotOutcome = {
  OK: 0,
  /** The address holds an entry. This is CORFU's err_written. */
  WRITTEN: 1,
  /** The address was filled with junk. This is CORFU's err_deleted for a filled address. */
  JUNK: 2,
  /** The address was trimmed. This is CORFU's err_deleted for a deleted address. */
  TRIMMED: 3,
  /** The address has not been written yet. This is CORFU's err_unwritten. */
  UNWRITTEN: 4,
  /** The request's epoch is at or below the sealed epoch. This is CORFU's err_sealed. */
  SEALED: 5,
  /** The address is at or above the address limit, so it cannot be claimed until slots are reclaimed. */
  FULL: 6,
} as const;
export type SlotOutcome = (typeof SlotOutcome)[keyof typeof SlotOutcome];

assert(SlotWord.UNWRITTEN === 0, 'a zero-filled slot must be unwritten');
assert(UNIT_HEADER_BYTES % CACHE_LINE_BYTES === 0, 'the chunk table must start on a cache line');
assert(
  UNIT_HEADER_BYTES >> REFERENCE_SHIFT >= FIRST_REFERENCE,
  'references must not collide with slot states',
);
