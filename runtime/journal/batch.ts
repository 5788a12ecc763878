/**
 * Encodes and decodes batches. A batch holds consecutive log positions and is the unit that the journal
 * writes and syncs (docs/reference/format.md).
 *
 *    0 +---------------------------------------------------------------+
 *      | header checksum, seeded with the store id and the file offset |
 *    4 | size in bytes, a multiple of 8                                |
 *    8 | checksum of the records                                       |
 *   12 | header checksum of the previous batch                         |
 *   16 | batch number (64 bit)                                         |
 *   24 | first position (64 bit)                                       |
 *   32 | trim mark (64 bit)                                            |
 *   40 | number of positions                                           |
 *   44 | number of thread incarnations assigned so far                 |
 *   48 | number of segments in the file                                |
 *   52 | grant window: how many later positions may have been granted  |
 *      |   bit 30: see BatchHead.hasNoTrims                            |
 *   56 +---------------------------------------------------------------+
 *      | records, each one of:                                         |
 *      |   an entry in its in-memory layout (entry-layout.ts)          |
 *      |   a run of positions without entries, 8 bytes:                |
 *      |     word 0: count      word 1: IS_RUN + the Absent code       |
 *      |   the trim of one earlier position, 8 bytes:                  |
 *      |     word 0: distance below the batch's first position         |
 *      |     word 1: IS_RUN + EARLIER                                  |
 *      +---------------------------------------------------------------+
 *
 * The header has its own checksum. A valid header proves that all earlier batches were durable, even if the
 * records of this batch are torn.
 */

import { crc32 } from 'node:zlib';
import { checkEntryKind } from '../../actors/known-entries.ts';
import { unknownFormat } from '../../common/unknown-format.ts';
import {
  ENTRY_KIND_SHIFT,
  EntryKind,
  entryFootprint,
  PAYLOAD_BYTES_WORD,
  payloadOffset,
  STREAM_COUNT_MASK,
  STREAM_COUNT_WORD,
  streamHeaderWords,
} from '../../shared-memory/entry-layout.ts';
import {
  alignUp,
  highWord,
  joinWords,
  LONG_BYTES,
  lowWord,
  WORD_BYTES,
} from '../../shared-memory/words.ts';

// The fields of the header, as indexes of 32-bit words.
const HEADER_CHECKSUM = 0;
const BYTES = 1;
const RECORDS_CHECKSUM = 2;
const PREVIOUS_CHECKSUM = 3;
const NUMBER = 4;
const FIRST = 6;
const TRIM_MARK = 8;
const POSITIONS = 10;
const THREADS = 11;
const SEGMENTS = 12;
const WINDOW = 13;
export const BATCH_HEADER_BYTES = 56;
/** The size of a record for a run of positions without entries. */
export const RUN_BYTES = 8;
/** File offsets that differ by a multiple of this value give the same header checksum seed. */
export const OFFSET_PERIOD = 2 ** 32 * LONG_BYTES;
const CRC32_POLYNOMIAL = 0xedb8_8320;
const HAS_NO_TRIMS = 1 << 30;
/** Marks a record that is not an entry. The second word of an entry never has this bit set. */
const IS_RUN = 0x8000_0000 | 0;

/** Why a position has no entry. LOST means that all its replicas failed before it was written to the file. */
export const Absent = { JUNK: 1, TRIMMED: 2, LOST: 3 } as const;
export type Absent = (typeof Absent)[keyof typeof Absent];
/** The code of a record that trims one position of an earlier batch. */
export const EARLIER = 4;

/** The header fields that the caller of BatchWriter.finish() supplies. */
export interface BatchHead {
  /** The sequence number of the batch. A store's first batch is number 1. */
  readonly number: number;
  /** The header checksum of the previous batch, or 0 for the first batch. */
  readonly before: number;
  /** The first position of the batch. */
  readonly first: number;
  readonly trimMark: number;
  /** The highest thread incarnation assigned so far. The next process continues above it. */
  readonly threads: number;
  /** The number of segments in the file. A reader that finds fewer knows that the file was truncated. */
  readonly segments: number;
  /** How many positions beyond this batch may be granted before the next batch. 0 marks a clean close. */
  readonly window: number;
  /** True if no batch so far records the trim of a single position at or above the trim mark. */
  readonly hasNoTrims?: boolean;
}

/** A batch header that has been read from the file. `checksum` is the header's checksum. */
export interface FoundBatch extends BatchHead {
  readonly checksum: number;
  readonly bytes: number;
  readonly positions: number;
}

export class BatchWriter {
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;
  #end = BATCH_HEADER_BYTES;
  #limit = 0;
  #positions = 0;
  /** The code of the last record if it is a run that addAbsent() can extend, and 0 otherwise. */
  #run: Absent | 0 = 0;

  constructor(bytesMax: number) {
    const buffer = new ArrayBuffer(alignUp(bytesMax, LONG_BYTES));
    this.#words = new Int32Array(buffer);
    this.#bytes = new Uint8Array(buffer);
  }

  begin(capacity: number): void {
    this.#end = BATCH_HEADER_BYTES;
    this.#limit = Math.min(capacity, this.#bytes.length);
    this.#positions = 0;
    this.#run = 0;
  }

  get positions(): number {
    return this.#positions;
  }

  get bytes(): number {
    return this.#end;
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

  removeLastEntry(bytes: number): void {
    this.#end -= bytes;
    this.#positions--;
  }

  /** Adds one position without an entry, or returns false if it does not fit. */
  addAbsent(what: Absent): boolean {
    if (this.#run !== what) {
      if (this.isFull) return false;
      this.#addRun(0, what);
      this.#run = what;
    }
    this.#words[(this.#end - RUN_BYTES) / WORD_BYTES]++;
    this.#positions++;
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
   * They are valid until the next begin().
   */
  finish(store: number, fileOffset: number, head: BatchHead): Uint8Array {
    const words = this.#words;
    const whole = this.#bytes.subarray(0, this.#end);
    words[BYTES] = this.#end;
    words[RECORDS_CHECKSUM] = recordsChecksum(whole);
    words[PREVIOUS_CHECKSUM] = head.before;
    storePair(words, NUMBER, head.number);
    storePair(words, FIRST, head.first);
    storePair(words, TRIM_MARK, head.trimMark);
    words[POSITIONS] = this.#positions;
    words[THREADS] = head.threads;
    words[SEGMENTS] = head.segments;
    words[WINDOW] = head.window | (head.hasNoTrims ? HAS_NO_TRIMS : 0);
    words[HEADER_CHECKSUM] = headerChecksum(whole, store, fileOffset);
    return whole;
  }

  get checksum(): number {
    return this.#words[HEADER_CHECKSUM];
  }

  #addRun(count: number, what: Absent | typeof EARLIER): void {
    this.#words[this.#end / WORD_BYTES] = count;
    this.#words[this.#end / WORD_BYTES + 1] = IS_RUN | what;
    this.#end += RUN_BYTES;
  }
}

/** Parses batches in an 8-byte-aligned buffer, such as a whole segment. */
export class BatchReader {
  /** The file offset at which the buffer's bytes were first written. A moved segment keeps its checksums. */
  fileOffset = 0;
  readonly #store: number;
  readonly #bytes: Uint8Array;
  readonly #words: Int32Array;
  readonly #backpointers: number;

  constructor(bytes: Uint8Array, store: number, backpointers: number) {
    this.#bytes = bytes;
    this.#words = new Int32Array(bytes.buffer, bytes.byteOffset, bytes.length / WORD_BYTES);
    this.#store = store;
    this.#backpointers = backpointers;
  }

  /**
   * Returns the batch header at `at` if its checksum is valid for that offset and the batch has at most
   * `bytesMax` bytes. The records are not verified and may be torn.
   */
  headerAt(at: number, bytesMax = this.#bytes.length - at): FoundBatch | undefined {
    const words = this.#words;
    const base = at / WORD_BYTES;
    const bytes = this.#claimedBytesAt(at, bytesMax);
    if (bytes === 0) return undefined;
    const header = this.#bytes.subarray(at, at + BATCH_HEADER_BYTES);
    const checksum = words[base + HEADER_CHECKSUM];
    if (headerChecksum(header, this.#store, this.fileOffset + at) !== checksum) return undefined;
    return {
      checksum,
      bytes,
      before: words[base + PREVIOUS_CHECKSUM],
      number: this.#numberAt(at),
      first: loadPair(words, base + FIRST),
      trimMark: loadPair(words, base + TRIM_MARK),
      positions: words[base + POSITIONS],
      threads: words[base + THREADS],
      segments: words[base + SEGMENTS],
      window: words[base + WINDOW] & ~HAS_NO_TRIMS,
      hasNoTrims: (words[base + WINDOW] & HAS_NO_TRIMS) !== 0,
    };
  }

  /**
   * Computes the file offset, modulo OFFSET_PERIOD, for which the checksum of the header at `at` is valid,
   * and returns it with the header's segment count. Any bytes yield some offset, so the caller must
   * validate it.
   */
  claimedOriginAt(at: number): { fileOffset: number; segments: number } | undefined {
    if (this.#claimedBytesAt(at, Number.POSITIVE_INFINITY) === 0) return undefined;
    const base = at / WORD_BYTES;
    const header = this.#bytes.subarray(at + WORD_BYTES, at + BATCH_HEADER_BYTES);
    const seed = crc32Seed(header, this.#words[base + HEADER_CHECKSUM]);
    return {
      fileOffset: ((seed ^ this.#store) >>> 0) * LONG_BYTES,
      segments: this.#words[base + SEGMENTS],
    };
  }

  /** Like headerAt(), but also verifies the checksum of the records. */
  verifiedAt(at: number): FoundBatch | undefined {
    const found = this.headerAt(at);
    if (found === undefined) return undefined;
    const whole = this.#bytes.subarray(at, at + found.bytes);
    return recordsChecksum(whole) === this.#words[at / WORD_BYTES + RECORDS_CHECKSUM]
      ? found
      : undefined;
  }

  /** Returns true if the buffer has a valid header, at or after `at`, with a batch number above `number`. */
  hasLater(at: number, number: number): boolean {
    const words = this.#words;
    const end = (this.#bytes.length - BATCH_HEADER_BYTES) / WORD_BYTES;
    // Most of the buffer holds zeros or old batches. Check the batch number first, which is cheap.
    for (let base = at / WORD_BYTES; base <= end; base += 2) {
      if (words[base + NUMBER + 1] === 0 && words[base + NUMBER] >>> 0 <= number) continue;
      const from = base * WORD_BYTES;
      if (this.#numberAt(from) > number && this.headerAt(from) !== undefined) return true;
    }
    return false;
  }

  /** Returns the apparent size of a torn batch at `at` that follows `after`, or 0 if there is none. */
  tornBytesAt(at: number, after: Pick<FoundBatch, 'number' | 'checksum'>): number {
    if (at + BATCH_HEADER_BYTES > this.#bytes.length) return 0;
    // Either field is enough evidence, because the header itself may be torn.
    const isNext = this.#numberAt(at) === after.number + 1;
    const follows =
      after.number > 0 && this.#words[at / WORD_BYTES + PREVIOUS_CHECKSUM] === after.checksum;
    return isNext || follows ? Math.max(this.#claimedBytesAt(at), BATCH_HEADER_BYTES) : 0;
  }

  /** Passes each record of the verified batch at `at` to `visitor`, in position order. */
  records(at: number, { first, bytes }: FoundBatch, visitor: RecordVisitor): void {
    this.recordsIn({ start: at, end: at + bytes, first, nextHeader: at }, visitor);
  }

  /**
   * Like records(), for a verified range that may start and end inside batches. Returns the next position.
   */
  recordsIn({ start, end, first, nextHeader }: RecordRange, visitor: RecordVisitor): number {
    const words = this.#words;
    let position = first;
    for (let from = start; from < end; ) {
      const base = from / WORD_BYTES;
      if (from === nextHeader) {
        first = position;
        nextHeader += words[base + BYTES];
        from += BATCH_HEADER_BYTES;
        continue;
      }
      if (words[base + 1] < 0) {
        const count = words[base] >>> 0;
        const what = words[base + 1] & ~IS_RUN;
        from += RUN_BYTES;
        if (what === EARLIER) {
          visitor.trimmed(first - count);
          continue;
        }
        if (what < Absent.JUNK || what > Absent.LOST) {
          throw unknownFormat('record in the store', `kind=${what}, position=${position}`);
        }
        visitor.absent(position, count, what as Absent);
        position += count;
        continue;
      }
      const entryBytes = this.#entryBytes(base);
      this.#checkKind(base, position);
      visitor.entry(position++, this.#bytes, from, entryBytes);
      from += entryBytes;
    }
    return position;
  }

  /** Returns the unverified size field of the batch at `at` if it is plausible, and 0 otherwise. */
  #claimedBytesAt(at: number, left = this.#bytes.length - at): number {
    if (at + BATCH_HEADER_BYTES > this.#bytes.length) return 0;
    const bytes = this.#words[at / WORD_BYTES + BYTES];
    return bytes < BATCH_HEADER_BYTES || bytes > left || bytes % LONG_BYTES !== 0 ? 0 : bytes;
  }

  #numberAt(at: number): number {
    return loadPair(this.#words, at / WORD_BYTES + NUMBER);
  }

  #checkKind(base: number, position: number): void {
    const word = this.#words[base + STREAM_COUNT_WORD];
    const kind = word >>> ENTRY_KIND_SHIFT;
    if (kind === EntryKind.APPLICATION || kind === EntryKind.OBJECTS) return;
    const headers = (word & STREAM_COUNT_MASK) * streamHeaderWords(this.#backpointers);
    const start = base * WORD_BYTES + payloadOffset(headers);
    const end = start + this.#words[base + PAYLOAD_BYTES_WORD];
    checkEntryKind(kind, this.#bytes.subarray(start, end), position);
  }

  #entryBytes(base: number): number {
    const streams = this.#words[base + STREAM_COUNT_WORD] & STREAM_COUNT_MASK;
    return entryFootprint(this.#words[base + PAYLOAD_BYTES_WORD], streams, this.#backpointers);
  }
}

/** A range of whole records, with its `first` position and the offset of the next batch header. */
export type RecordRange = Readonly<Record<'start' | 'end' | 'first' | 'nextHeader', number>>;

/** Returns true if `batch` is the direct successor of `last`. */
export function follows(batch: FoundBatch, last: FoundBatch): boolean {
  const isNext = batch.number === last.number + 1 && batch.before === last.checksum;
  return isNext && batch.first === last.first + last.positions;
}

export interface RecordVisitor {
  /** Receives an entry in its in-memory layout, as `bytes` bytes of `from` starting at `offset`. */
  entry(position: number, from: Uint8Array, offset: number, bytes: number): void;
  absent(position: number, count: number, what: Absent): void;
  /** Reports that an earlier position was trimmed individually. */
  trimmed(position: number): void;
}

/** The seed includes the offset, so a copy of a batch inside an entry's payload is not a valid batch. */
function headerChecksum(batch: Uint8Array, store: number, fileOffset: number): number {
  const header = batch.subarray(WORD_BYTES, BATCH_HEADER_BYTES);
  return crc32(header, (store ^ (fileOffset / LONG_BYTES)) >>> 0) | 0;
}

/** Runs CRC-32 backwards: returns the seed for which `crc32(bytes, seed)` is `checksum`. */
function crc32Seed(bytes: Uint8Array, checksum: number): number {
  let state = ~checksum;
  for (let i = bytes.length - 1; i >= 0; i--) {
    for (let bit = 0; bit < 8; bit++)
      state = state < 0 ? ((state ^ CRC32_POLYNOMIAL) << 1) | 1 : state << 1;
    state ^= bytes[i];
  }
  return ~state;
}

function recordsChecksum(batch: Uint8Array): number {
  return crc32(batch.subarray(BATCH_HEADER_BYTES)) | 0;
}

function storePair(words: Int32Array, at: number, value: number): void {
  words[at] = lowWord(value);
  words[at + 1] = highWord(value);
}

function loadPair(words: Int32Array, at: number): number {
  return joinWords(words[at], words[at + 1]);
}
