/**
 * Reads entries directly from a storage unit's memory, without involving the unit's actor. The protocol is
 * optimistic, like a seqlock:
 *
 *   locate ──▶ use words and bytes in place, or copy them ──▶ confirm
 *
 * The bytes may be reclaimed and overwritten during the read. The watermark is raised BEFORE that can begin,
 * and a wipe likewise increments the tenancy first. So the read was valid if confirm() finds the watermark
 * still at or below the address, and the tenancy unchanged. Until then any field may be garbage, so each
 * field is loaded once and validated before it is used.
 *
 * Each thread has its own instance for each unit.
 */
import { assert } from './assert.ts';
import {
  ENTRY_HEADER_WORDS,
  ENTRY_KIND_SHIFT,
  type EntryKind,
  PAYLOAD_BYTES_WORD,
  POSITION_HIGH_WORD,
  POSITION_LOW_WORD,
  payloadOffset,
  STREAM_COUNT_MASK,
  STREAM_COUNT_WORD,
  TOKEN_EPOCH_WORD,
  WRITER_SEQUENCE_LOW_WORD,
  WRITER_THREAD_WORD,
} from './entry-layout.ts';
import type { StreamSet } from './grant-ring.ts';
import type { Slots } from './slots.ts';
import { FIRST_REFERENCE, REFERENCE_SHIFT, SlotOutcome, TENANCY } from './slots-layout.ts';
import { STREAM_MASK } from './stream-header.ts';
import { joinWords, TWO_TO_32, WORD_BYTES } from './words.ts';

/**
 * The maximum number of retries in locate(). One retry resolves a race with a writer, so repeated failures
 * mean that the slot is corrupt.
 */
const ATTEMPTS_MAX = 3;

/** The part of Slots that the reader needs. The reader of the store's file implements it too. */
export type EntrySlots = Pick<Slots, 'load' | 'stateOf' | 'watermark' | 'addressLimit'>;

export class EntryReader {
  readonly #slots: EntrySlots;
  words: Int32Array;
  bytes: Uint8Array;
  readonly #extendViews: () => boolean;
  /** The size of one stream header in words. */
  readonly #headerWords: number;
  /** The index in `words` of the located entry. */
  #base = 0;
  /** Byte offset of the payload in the unit's buffer. */
  payloadOffset = 0;
  payloadBytes = 0;
  streamCount = 0;
  kind: EntryKind = 0;
  /** The tenancy that the last locate() loaded. */
  #tenancy = 0;

  /** `extendViews` replaces `words` and `bytes` if the buffer has grown, and returns whether it has. */
  constructor(
    slots: EntrySlots,
    words: Int32Array,
    bytes: Uint8Array,
    headerWords: number,
    extendViews = (): boolean => false,
  ) {
    this.#extendViews = extendViews;
    this.#slots = slots;
    this.words = words;
    this.bytes = bytes;
    this.#headerWords = headerWords;
  }

  /**
   * Returns the state of `address`. If it is WRITTEN, this reader's fields describe the entry at
   * `position`.
   *
   * If the memory's tenancy differs from `tenancy`, the memory now belongs to another unit, and the result is
   * UNWRITTEN. The result can also be UNWRITTEN if the memory is wiped during the call. In both cases, the
   * caller must look up the entry's current location. Throws InvariantError if the slot holds a different
   * entry.
   */
  locate(address: number, position: number, tenancy?: number): SlotOutcome {
    // Loaded FIRST: a wipe starts by incrementing the tenancy, and confirm() compares it again.
    this.#tenancy = Atomics.load(this.words, TENANCY);
    if (tenancy !== undefined && tenancy !== this.#tenancy) return SlotOutcome.UNWRITTEN;
    // Checked BEFORE the slot, and only once because the limit never decreases. At or above the limit, the
    // slot may hold a stale reference from the previous lap. The bytes there may have been reused to stage
    // this very position, so find() would accept an unpublished entry.
    if (address >= this.#slots.addressLimit()) return SlotOutcome.UNWRITTEN;
    for (let attempt = 0; ; attempt++) {
      if (this.find(address, position)) return SlotOutcome.WRITTEN;
      const outcome = this.#slots.stateOf(address);
      if (outcome !== SlotOutcome.WRITTEN) return outcome;
      if (!this.#hasSameTenancy()) return SlotOutcome.UNWRITTEN;
      // The slot was written after find() loaded it, or find() saw a reference from the previous lap.
      assert(attempt < ATTEMPTS_MAX, `the entry must be intact: position=${position}`);
    }
  }

  /**
   * Locates the entry like locate(), but without checking the tenancy or the address limit. Returns whether
   * it was found. The caller must ensure that the memory is not reused meanwhile (see TailReplicas).
   */
  find(address: number, position: number): boolean {
    const reference = this.#slots.load(address);
    if (reference < FIRST_REFERENCE) return false;
    const { words } = this;
    const base = (reference << REFERENCE_SHIFT) / WORD_BYTES;
    if (base + ENTRY_HEADER_WORDS > words.length) {
      return this.#extendViews() && this.find(address, position);
    }
    if (words[base + POSITION_LOW_WORD] !== (position | 0)) return false;
    if (words[base + POSITION_HIGH_WORD] !== ((position / TWO_TO_32) | 0)) return false;
    const countAndKind = words[base + STREAM_COUNT_WORD];
    const streamCount = countAndKind & STREAM_COUNT_MASK;
    const payloadBytes = words[base + PAYLOAD_BYTES_WORD];
    if (countAndKind < 0 || streamCount > words.length || payloadBytes < 0) return false;
    const start = base * WORD_BYTES + payloadOffset(streamCount * this.#headerWords);
    if (start + payloadBytes > this.bytes.length) return false;
    this.#base = base;
    this.streamCount = streamCount;
    this.kind = (countAndKind >> ENTRY_KIND_SHIFT) as EntryKind;
    this.payloadBytes = payloadBytes;
    this.payloadOffset = start;
    return true;
  }

  /** Returns true if the entry at `address` has stayed valid since locate(), so the data read is correct. */
  confirm(address: number): boolean {
    return this.#slots.watermark() <= address && this.#hasSameTenancy();
  }

  #hasSameTenancy(): boolean {
    return Atomics.load(this.words, TENANCY) === this.#tenancy;
  }

  /** Byte offset of the entry in the unit's buffer. */
  get entryOffset(): number {
    return this.#base * WORD_BYTES;
  }

  get writerThread(): number {
    return this.words[this.#base + WRITER_THREAD_WORD];
  }

  get writerSequence(): number {
    const at = this.#base + WRITER_SEQUENCE_LOW_WORD;
    return joinWords(this.words[at], this.words[at + 1] & 0x1f_ffff);
  }

  get tokenEpoch(): number {
    return this.words[this.#base + TOKEN_EPOCH_WORD];
  }

  belongsToAny(streams: StreamSet): boolean {
    let at = this.#base + ENTRY_HEADER_WORDS;
    for (let i = 0; i < this.streamCount; i++, at += this.#headerWords) {
      if (streams.has(this.words[at] & STREAM_MASK)) return true;
    }
    return false;
  }

  /** Returns the ids of the entry's streams, in the order of their headers. */
  streams(): number[] {
    const ids: number[] = [];
    for (let i = 0; i < this.streamCount; i++)
      ids.push(this.words[this.streamHeader(i)] & STREAM_MASK);
    return ids;
  }

  /** Returns the index in `words` of the i-th stream header. */
  streamHeader(i: number): number {
    return this.#base + ENTRY_HEADER_WORDS + i * this.#headerWords;
  }

  /** Returns a private copy of the payload. The copy is valid only if confirm() returns true afterwards. */
  copyPayload(): Uint8Array {
    return this.bytes.slice(this.payloadOffset, this.payloadOffset + this.payloadBytes);
  }
}
