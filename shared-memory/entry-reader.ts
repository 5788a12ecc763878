/**
 * One-sided reading of entries, straight from a storage unit's memory (seqlock reading).
 *
 *   locate ──▶ use words and bytes in place, or copy them ──▶ confirm
 *
 * The bytes may be reclaimed and written anew while they are read. The watermark is raised BEFORE that can
 * begin, so a confirm() that still sees it at or below the address proves the read. Until then everything may
 * be garbage: each field is loaded once, checked, then used. One instance a thread and unit.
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

/** Looks at one slot before giving up: it can be rewritten once meanwhile, not again and again. */
const ATTEMPTS_MAX = 3;

/** What the reader needs of a unit's slots. Entries that were read from a file provide the same. */
export type EntrySlots = Pick<Slots, 'load' | 'look' | 'watermark' | 'addressLimit'>;

export class EntryReader {
  readonly #slots: EntrySlots;
  words: Int32Array;
  bytes: Uint8Array;
  readonly #extendViews: () => boolean;
  /** Of one stream header. */
  readonly #headerWords: number;
  #base = 0;
  /** Byte offset of the payload in the unit's buffer. */
  payloadOffset = 0;
  payloadBytes = 0;
  streamCount = 0;
  kind: EntryKind = 0;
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
   * What is at `address`; WRITTEN: the entry of `position` is located. UNWRITTEN as well if the memory is in
   * another tenancy than `tenancy`, or wiped meanwhile: the caller must look up where the entry is now.
   * Throws InvariantError when another entry is there.
   */
  locate(address: number, position: number, tenancy?: number): SlotOutcome {
    // FIRST: a wipe begins by raising it, and confirm() looks at it again.
    this.#tenancy = Atomics.load(this.words, TENANCY);
    if (tenancy !== undefined && tenancy !== this.#tenancy) return SlotOutcome.UNWRITTEN;
    // BEFORE the slot, once: the limit never falls. Beyond it the slot may serve the lap below, whose
    // bytes may already be staged anew for this very position.
    if (address >= this.#slots.addressLimit()) return SlotOutcome.UNWRITTEN;
    for (let attempt = 0; ; attempt++) {
      if (this.find(address, position)) return SlotOutcome.WRITTEN;
      const outcome = this.#slots.look(address);
      if (outcome !== SlotOutcome.WRITTEN) return outcome;
      if (!this.#sameTenancy()) return SlotOutcome.UNWRITTEN;
      // Written since, or the reference was of the lap before.
      assert(attempt < ATTEMPTS_MAX, `the entry at position=${position} is intact`);
    }
  }

  /** Locates the entry of `position` at `address` if the memory is known to stay: see TailReplicas. */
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
    const counted = words[base + STREAM_COUNT_WORD];
    const streamCount = counted & STREAM_COUNT_MASK;
    const payloadBytes = words[base + PAYLOAD_BYTES_WORD];
    if (counted < 0 || streamCount > words.length || payloadBytes < 0) return false;
    const start = base * WORD_BYTES + payloadOffset(streamCount * this.#headerWords);
    if (start + payloadBytes > this.bytes.length) return false;
    this.#base = base;
    this.streamCount = streamCount;
    this.kind = (counted >> ENTRY_KIND_SHIFT) as EntryKind;
    this.payloadBytes = payloadBytes;
    this.payloadOffset = start;
    return true;
  }

  /** True when what was read of the entry at `address` since locate() was valid throughout. */
  confirm(address: number): boolean {
    return this.#slots.watermark() <= address && this.#sameTenancy();
  }

  #sameTenancy(): boolean {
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

  isOfAny(streams: StreamSet): boolean {
    let at = this.#base + ENTRY_HEADER_WORDS;
    for (let i = 0; i < this.streamCount; i++, at += this.#headerWords) {
      if (streams.has(this.words[at] & STREAM_MASK)) return true;
    }
    return false;
  }

  /** In the order of their headers. */
  streams(): number[] {
    const ids: number[] = [];
    for (let i = 0; i < this.streamCount; i++)
      ids.push(this.words[this.streamHeader(i)] & STREAM_MASK);
    return ids;
  }

  /** Index in `words` of the i-th stream header. */
  streamHeader(i: number): number {
    return this.#base + ENTRY_HEADER_WORDS + i * this.#headerWords;
  }

  /** A private copy of the payload; valid only if confirm() says so afterwards. */
  copyPayload(): Uint8Array {
    return this.bytes.slice(this.payloadOffset, this.payloadOffset + this.payloadBytes);
  }
}
