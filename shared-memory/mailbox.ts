/**
 * A mailbox is a single-producer, single-consumer ring of variable-length records.
 *
 *    0 +---------------------------------------------------------------+
 *      | published: the number of words sent so far, modulo 2^32       |  the sender writes
 *  128 +---------------------------------------------------------------+
 *      | consumed: the number of words released so far, modulo 2^32    |  the receiver writes
 *  256 +---------------------------------------------------------------+
 *      | record: length in words, including the length word · content  |
 *      | record ...                                                    |
 *      | PADDING in place of a length: skip to the start of the ring   |
 *      +---------------------------------------------------------------+
 *
 * A record is contiguous and never wraps around the end of the ring. The receiver sees a record only after
 * `published` covers it, so a sender that dies before publishing has sent nothing.
 */
import { assert } from './assert.ts';
import { CACHE_LINE_BYTES, WORD_BYTES } from './words.ts';

export const PUBLISHED_OFFSET = 0;
/** The two counters are two cache lines apart, because processors fetch lines in pairs. */
export const CONSUMED_OFFSET = 2 * CACHE_LINE_BYTES;
export const MAILBOX_HEADER_BYTES = 4 * CACHE_LINE_BYTES;
export const PADDING = -1;

export function mailboxBytesFor(ringWords: number): number {
  return MAILBOX_HEADER_BYTES + ringWords * WORD_BYTES;
}

assert(PUBLISHED_OFFSET === 0 && PADDING < 0, 'a zero-filled buffer must be an empty mailbox');

/** Returned by claim() when the ring is full, and by next() when it is empty. */
export const NO_RECORD = -1;

abstract class MailboxEnd {
  /** A view of the whole buffer. Record indexes refer to this view. */
  readonly words: Int32Array;
  readonly ringWords: number;
  /** The indexes in `words` of the two counters and of the start of the ring. */
  protected readonly published: number;
  protected readonly consumed: number;
  protected readonly first: number;
  protected readonly mask: number;

  constructor(words: Int32Array, offset: number, ringWords: number) {
    this.words = words;
    this.ringWords = ringWords;
    this.published = (offset + PUBLISHED_OFFSET) / WORD_BYTES;
    this.consumed = (offset + CONSUMED_OFFSET) / WORD_BYTES;
    this.first = (offset + MAILBOX_HEADER_BYTES) / WORD_BYTES;
    this.mask = ringWords - 1;
    assert(ringWords > 1 && (ringWords & this.mask) === 0, 'the ring size must be a power of two');
  }
}

export class MailboxSender extends MailboxEnd {
  #next = Atomics.load(this.words, this.published);
  /** The value that this sender last published. */
  #lastPublished = this.#next;
  /** A cached copy of the receiver's counter. It is reloaded only if the ring seems full. */
  #consumedSeen = Atomics.load(this.words, this.consumed);

  /**
   * Reserves a record of `length` words and returns its index in `words`, or NO_RECORD if the ring is full.
   * The first word is set to the length, and the caller fills in the rest with plain stores. Never blocks.
   *
   * `length` must be at most half the ring, so that the record fits into an empty ring at any offset.
   */
  claim(length: number): number {
    assert(length > 0 && length <= this.ringWords >> 1, 'a record must fit in half the ring');
    const start = this.#next & this.mask;
    const untilEnd = this.ringWords - start;
    const skipped = length <= untilEnd ? 0 : untilEnd;
    const end = (this.#next + skipped + length) | 0;
    if (((end - this.#consumedSeen) | 0) > this.ringWords) {
      this.#consumedSeen = Atomics.load(this.words, this.consumed);
      if (((end - this.#consumedSeen) | 0) > this.ringWords) return NO_RECORD;
    }
    if (skipped > 0) this.words[this.first + start] = PADDING;
    this.#next = end;
    const index = skipped > 0 ? this.first : this.first + start;
    this.words[index] = length;
    return index;
  }

  /** True if a record was claimed since the last publish(). */
  get unpublished(): boolean {
    return this.#next !== this.#lastPublished;
  }

  /** Makes all claimed records visible to the receiver, with a single store. */
  publish(): void {
    this.#lastPublished = this.#next;
    // Publishes the records; pairs with the load in MailboxReceiver.next().
    Atomics.store(this.words, this.published, this.#next);
  }
}

export class MailboxReceiver extends MailboxEnd {
  #next = Atomics.load(this.words, this.consumed);
  /** The value that this receiver last released. */
  #lastReleased = this.#next;
  /** A cached copy of the sender's counter. It is reloaded only if the ring seems empty. */
  #publishedSeen = this.#next;

  /**
   * Returns the index in `words` of the next record, or NO_RECORD if there is none. The record's first word
   * is its length. The record stays valid until release(). Never blocks.
   */
  next(): number {
    if (this.#next === this.#publishedSeen) {
      // Pairs with the store in MailboxSender.publish().
      this.#publishedSeen = Atomics.load(this.words, this.published);
      if (this.#next === this.#publishedSeen) return NO_RECORD;
    }
    let start = this.#next & this.mask;
    let length = this.words[this.first + start];
    if (length === PADDING) {
      this.#next = (this.#next + this.ringWords - start) | 0;
      start = 0;
      length = this.words[this.first];
    }
    assert(length > 0 && start + length <= this.ringWords, 'a record must lie inside the ring');
    this.#next = (this.#next + length) | 0;
    return this.first + start;
  }

  /** Lets the sender reuse the space of all records read so far. Returns true if any space was released. */
  release(): boolean {
    if (this.#lastReleased === this.#next) return false;
    this.#lastReleased = this.#next;
    // Pairs with the load in MailboxSender.claim(): the records have been read.
    Atomics.store(this.words, this.consumed, this.#next);
    return true;
  }
}
