/**
 * Finds the batches of a damaged store. Unlike StoreScanner, it searches for a header at every 8-byte offset
 * that follows damage, and it also finds the trimmed batches that have not been overwritten yet.
 */
import { crc32 } from 'node:zlib';
import type { TolerantFile } from '../../../runtime/store/files/tolerant-file.ts';
import {
  BATCH_HEADER_BYTES,
  BatchReader,
  BYTES,
  FIRST,
  type FoundBatch,
  follows,
  NUMBER,
  RECORDS_CHECKSUM,
  SEGMENTS,
} from '../../../runtime/store/format/batch.ts';
import type { FileShape } from '../../../runtime/store/format/segment-index.ts';
import { displacementOf, SEGMENTS_MIN } from '../../../runtime/store/format/segments.ts';
import { SHAPE_BYTES } from '../../../runtime/store/format/store-shape.ts';
import { LONG_BYTES, WORD_BYTES } from '../../../shared-memory/words.ts';
import { type FlippedBit, findFlippedBit, tryEachBit } from './flipped-bit.ts';

const ZEROED_SECTOR = Buffer.alloc(512);
/** The bound of the high word of a batch number, a position or a segment count. */
const HIGH_WORD_END = 2 ** 21;

/** A batch with a valid header. */
export interface LocatedBatch {
  readonly header: FoundBatch;
  readonly offset: number;
  readonly recordsChecksum: number;
  /** Whether the records match their checksum, after `flipped` is corrected. */
  readonly isIntact: boolean;
  /** A bit to correct in the records. */
  readonly flipped: FlippedBit | undefined;
  /** The file offset of a corrected bit, in the header or in the records. */
  readonly correctedAt: number | undefined;
}

/** Returns the batches of the log in order, at most one for each batch number. */
export function findBatches(
  file: TolerantFile,
  shape: FileShape,
  correctsBits: boolean,
): LocatedBatch[] {
  const byNumber = new Map<number, LocatedBatch[]>();
  const search = new SegmentSearch(file, shape, correctsBits);
  for (let start = SHAPE_BYTES, size = file.size(); start < size; start += shape.segmentBytes) {
    for (const batch of search.batchesAt(start)) {
      const { number } = batch.header;
      byNumber.getOrInsert(number, []).push(batch);
    }
  }
  return chainOf(byNumber);
}

/** Returns false if the words at index `base` cannot be a header. It is much faster than a checksum. */
export function mayBeHeader(words: Int32Array, base: number): boolean {
  const bytes = words[base + BYTES];
  if (bytes < BATCH_HEADER_BYTES || bytes % LONG_BYTES !== 0) return false;
  const high = words[base + NUMBER + 1] | words[base + FIRST + 1] | words[base + SEGMENTS];
  return high >>> 0 < HIGH_WORD_END && words[base + SEGMENTS] >= SEGMENTS_MIN;
}

export function endPositionOf({ header }: LocatedBatch): number {
  return header.first + header.positions;
}

class SegmentSearch {
  readonly #file: TolerantFile;
  readonly #bytes: Buffer;
  readonly #words: Int32Array;
  readonly #reader: BatchReader;
  readonly #correctsBits: boolean;
  /** The file offset of the loaded segment. */
  #start = 0;

  constructor(file: TolerantFile, shape: FileShape, correctsBits: boolean) {
    this.#file = file;
    this.#bytes = Buffer.from(new ArrayBuffer(shape.segmentBytes));
    this.#words = new Int32Array(this.#bytes.buffer);
    this.#reader = new BatchReader(this.#bytes, shape.id, shape.backpointers);
    this.#correctsBits = correctsBits;
  }

  *batchesAt(start: number): Iterable<LocatedBatch> {
    const bytes = this.#bytes;
    const count = this.#file.read(bytes, start);
    bytes.fill(0, count);
    this.#reader.fileOffset = this.#start = start;
    for (let at = 0, expected = 0; at + BATCH_HEADER_BYTES <= count;) {
      let header = this.#headerAt(at);
      let corrected: number | undefined;
      if (header === undefined && at === expected && this.#correctsBits) {
        const isValid = (): boolean => (header = this.#reader.headerAt(at)) !== undefined;
        corrected = tryEachBit(bytes.subarray(at, at + BATCH_HEADER_BYTES), isValid);
      }
      if (header === undefined) {
        at += LONG_BYTES;
        continue;
      }
      const batch = this.#locate(at, header, corrected);
      yield batch;
      expected = at + header.bytes;
      // Search inside a damaged batch too: its header may be in a stale block, and cover newer batches.
      at = batch.isIntact ? expected : at + LONG_BYTES;
    }
  }

  /** Also accepts the header of a moved segment, whose first header may be lost. */
  #headerAt(at: number): FoundBatch | undefined {
    if (!mayBeHeader(this.#words, at / WORD_BYTES)) return undefined;
    const reader = this.#reader;
    const header = reader.headerAt(at);
    if (header !== undefined) return header;
    const before = reader.fileOffset;
    reader.fileOffset =
      this.#start + displacementOf(reader, at, this.#start + at, this.#bytes.length);
    const moved = reader.headerAt(at);
    if (moved === undefined) reader.fileOffset = before;
    return moved;
  }

  #locate(at: number, header: FoundBatch, correctedInHeader: number | undefined): LocatedBatch {
    const offset = this.#start + at;
    const records = this.#bytes.subarray(at + BATCH_HEADER_BYTES, at + header.bytes);
    const recordsChecksum = this.#words[at / WORD_BYTES + RECORDS_CHECKSUM];
    const actual = crc32(records) | 0;
    const isValid = actual === recordsChecksum;
    // A zeroed sector is a likelier cause than a flipped bit.
    const mayCorrect = !isValid && this.#correctsBits && !records.includes(ZEROED_SECTOR);
    const flipped = mayCorrect
      ? findFlippedBit(records.length, actual, recordsChecksum)
      : undefined;
    const corrected = flipped ? BATCH_HEADER_BYTES + flipped.at : correctedInHeader;
    const correctedAt = corrected === undefined ? undefined : offset + corrected;
    const isIntact = isValid || flipped !== undefined;
    return { header, offset, recordsChecksum, isIntact, flipped, correctedAt };
  }
}

/**
 * Chooses among the batches with the same number. Such batches are either copies in a moved segment, or
 * writes that a crash has torn and the next process has replaced. A later batch names the true predecessor.
 */
function chainOf(byNumber: ReadonlyMap<number, readonly LocatedBatch[]>): LocatedBatch[] {
  const chain: LocatedBatch[] = [];
  const numbers = [...byNumber.keys()].sort((a, b) => b - a);
  for (const [i, number] of numbers.entries()) {
    const next = chain.at(-1)?.header;
    const earlier = byNumber.get(numbers[i + 1]) ?? [];
    const continues = ({ header }: LocatedBatch, before: LocatedBatch): boolean =>
      before.header.number === number - 1
        ? follows(header, before.header)
        : endPositionOf(before) <= header.first;
    const fits = (batch: LocatedBatch): boolean => {
      if (next?.number === number + 1) return follows(next, batch.header);
      if (next !== undefined && endPositionOf(batch) > next.first) return false;
      const intact = earlier.filter(({ isIntact }) => isIntact);
      return intact.length === 0 || earlier.some((before) => continues(batch, before));
    };
    const fitting = (byNumber.get(number) ?? []).filter(fits);
    const chosen = fitting.find(({ isIntact }) => isIntact) ?? fitting[0];
    if (chosen !== undefined) chain.push(chosen);
  }
  return chain.reverse();
}
