/** Encodes batches in the layout that batch.ts defines. */
import { assert } from '../../../shared-memory/assert.ts';
import { payloadOffset } from '../../../shared-memory/entry-layout.ts';
import { type EntryHeader, stageHeader } from '../../../shared-memory/entry-writer.ts';
import {
  alignUp,
  highWord,
  LONG_BYTES,
  lowWord,
  WORD_BYTES,
} from '../../../shared-memory/words.ts';
import {
  type Absent,
  BATCH_HEADER_BYTES,
  type BatchHead,
  BYTES,
  COUNT_SHIFT,
  EARLIER,
  END_MARK_BYTES,
  FIRST,
  HAS_NO_TRIMS,
  HEADER_CHECKSUM,
  headerChecksum,
  IS_LONG,
  IS_RUN,
  IS_TRIM_FORCED,
  NUMBER,
  POSITIONS,
  PREVIOUS_CHECKSUM,
  RECORDS_CHECKSUM,
  RUN_BYTES,
  recordsChecksum,
  SEGMENTS,
  THREADS,
  TRIM_MARK,
  UNSYNCED_SHIFT,
  WINDOW,
} from './batch.ts';

export class BatchWriter {
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;
  #end = BATCH_HEADER_BYTES;
  #limit = 0;
  #positions = 0;
  /** The code of the last record if it is a run that addAbsent() can extend, and 0 otherwise. */
  #run: Absent | 0 = 0;
  #runCount = 0;

  constructor(bytesMax: number) {
    const buffer = new ArrayBuffer(alignUp(bytesMax, LONG_BYTES) + END_MARK_BYTES);
    this.#words = new Int32Array(buffer);
    this.#bytes = new Uint8Array(buffer);
  }

  begin(capacity: number): void {
    this.#end = BATCH_HEADER_BYTES;
    this.#limit = Math.min(capacity, this.#bytes.length - END_MARK_BYTES);
    this.#positions = 0;
    this.#run = 0;
  }

  /** The buffer in which the batch is encoded. */
  get words(): Int32Array {
    return this.#words;
  }

  get positions(): number {
    return this.#positions;
  }

  get bytes(): number {
    return this.#end;
  }

  /** Whether the header has no space for a grant window, or for `unsynced`. */
  get isLong(): boolean {
    return this.#positions >= 2 ** 32;
  }

  get isFull(): boolean {
    return this.#end + RUN_BYTES > this.#limit;
  }

  /**
   * Copies an entry, or returns false if it does not fit. If the source was overwritten during the copy, undo
   * the call with removeLastEntry().
   */
  addEntry(from: Uint8Array, offset: number, bytes: number): boolean {
    if (this.#end + bytes > this.#limit) return false;
    this.#bytes.set(from.subarray(offset, offset + bytes), this.#end);
    this.#end += bytes;
    this.#positions++;
    this.#run = 0;
    return true;
  }

  /** Clears the last `bytes` of the last entry. In memory, its padding may hold part of a deleted value. */
  clearPadding(bytes: number): void {
    for (let at = this.#end - bytes; at < this.#end; at++) this.#bytes[at] = 0;
  }

  /** Encodes an entry that must fit. `headersWords` is the length of its stream headers. */
  addNewEntry(
    header: EntryHeader,
    streamHeaders: Int32Array,
    headersWords: number,
    payload: Uint8Array,
  ): void {
    const payloadAt = this.#end + payloadOffset(headersWords);
    const end = alignUp(payloadAt + payload.length, LONG_BYTES);
    // Clear the padding FIRST: the last two words may also hold the payload or the headers.
    this.#words[end / WORD_BYTES - 2] = this.#words[end / WORD_BYTES - 1] = 0;
    stageHeader(this.#words, this.#end, header, streamHeaders, headersWords);
    this.#bytes.set(payload, payloadAt);
    this.#end = end;
    this.#positions++;
    this.#run = 0;
  }

  removeLastEntry(bytes: number): void {
    this.#end -= bytes;
    this.#positions--;
  }

  /** Adds positions without an entry, or returns false if they do not fit. */
  addAbsent(what: Absent, count = 1): boolean {
    if (this.#run === what) this.#end -= RUN_BYTES;
    else if (this.isFull) return false;
    else this.#runCount = 0;
    this.#addRun((this.#runCount += count), what);
    this.#run = what;
    this.#positions += count;
    return true;
  }

  /** Records the trim of the single position that lies `distance` below the first position of this batch. */
  addTrimmed(distance: number): boolean {
    if (this.isFull) return false;
    this.#addRun(distance, EARLIER);
    this.#run = 0;
    return true;
  }

  /**
   * Fills in the header for store id `store` and file offset `fileOffset`, and returns the batch's bytes.
   * They are valid until the next begin(). With `hasEndMark`, they include an end mark.
   */
  finish(store: number, fileOffset: number, head: BatchHead, hasEndMark = false): Uint8Array {
    const words = this.#words;
    words[BYTES] = this.#end;
    words[RECORDS_CHECKSUM] = recordsChecksum(words, 0, this.#end);
    words[PREVIOUS_CHECKSUM] = head.before;
    storePair(words, NUMBER, head.number);
    storePair(words, FIRST, head.first);
    storePair(words, TRIM_MARK, head.trimMark);
    words[POSITIONS] = this.#positions;
    words[THREADS] = head.threads;
    words[SEGMENTS] = head.segments;
    words[WINDOW] =
      head.window |
      ((head.unsynced ?? 0) << UNSYNCED_SHIFT) |
      (head.isTrimForced ? IS_TRIM_FORCED : 0) |
      (head.hasNoTrims ? HAS_NO_TRIMS : 0);
    if (this.isLong) {
      assert(head.window === 0 && !head.unsynced, 'only a closed store skips positions');
      words[WINDOW] |= IS_LONG | highWord(this.#positions);
    }
    words[HEADER_CHECKSUM] = headerChecksum(words, 0, store, fileOffset);
    if (!hasEndMark) return this.#bytes.subarray(0, this.#end);
    words[this.#end / WORD_BYTES] = words[HEADER_CHECKSUM];
    words[this.#end / WORD_BYTES + 1] = -1;
    return this.#bytes.subarray(0, this.#end + END_MARK_BYTES);
  }

  get checksum(): number {
    return this.#words[HEADER_CHECKSUM];
  }

  #addRun(count: number, what: Absent | typeof EARLIER): void {
    this.#words[this.#end / WORD_BYTES] = count;
    this.#words[this.#end / WORD_BYTES + 1] = IS_RUN | (highWord(count) << COUNT_SHIFT) | what;
    this.#end += RUN_BYTES;
  }
}

/** Encodes the end mark that follows the batch with this header checksum. */
export function endMarkOf(checksum: number, reservedMs: number): Uint8Array {
  return new Uint8Array(Int32Array.of(checksum, -1 - reservedMs).buffer);
}

function storePair(words: Int32Array, at: number, value: number): void {
  words[at] = lowWord(value);
  words[at + 1] = highWord(value);
}
