/**
 * Follows a store's file, batch by batch, while other processes write it. Each thread has its own cursor.
 *
 *   … │ batch │ batch │ end mark │        the next batch overwrites the end mark, and adds a new one
 *
 * So a single read shows that nothing is new. If the cursor finds neither the end mark nor the next batch,
 * it lists the segments to find out why:
 *
 *   the next batch begins another segment      it continues there
 *   a write is in progress, or was cut short   the store ends at the cursor's last batch
 *   its segment has been moved or reused       it starts again at the oldest position that it can still read
 *   the next batch is damaged                  ERR_CORRUPT
 *   another batch has replaced its last one    ERR_CORRUPT
 *   its last batch is gone, and none is later  StoreReplaced
 *
 * An end mark can be out of date: it stays if recovery begins a new segment, and a power loss can undo its
 * erasure. So the cursor ignores an end mark once it has listed a later segment.
 */

import { bytesBeforeZeros, type ReadableFile, STORE_NAME } from '../files/file-system.ts';
import {
  BATCH_HEADER_BYTES,
  BatchReader,
  END_MARK_BYTES,
  type FoundBatch,
  follows,
} from './batch.ts';
import { HeaderMarks, Mark } from './header-marks.ts';
import type { FileShape } from './segment-index.ts';
import { SegmentList, type StartedSegment, withoutOriginals } from './segment-list.ts';
import { StoreReplaced } from './segment-writer.ts';
import { segmentOffset } from './segments.ts';
import { damagedError, SHAPE_BYTES } from './store-shape.ts';

/** The size of the first read of advance(), which usually finds little or nothing, and of later reads. */
const [FIRST_READ_BYTES, READ_BYTES] = [2048, 32 * 1024];
/** advance() returns after about this many bytes, so that its thread can do other work. */
const ADVANCE_BYTES_MAX = 512 * 1024;
/** How many times to read the next batch before reporting damage. A read can overlap with a write. */
const READS_MAX = 4;

/** Lists the fields in the same order as BatchReader does, so that V8 sees one shape. */
const NO_BATCH: FoundBatch = {
  checksum: 0,
  bytes: 0,
  before: 0,
  number: 0,
  first: 0,
  trimMark: 0,
  positions: 0,
  threads: 0,
  segments: 0,
  window: 0,
  hasNoTrims: false,
  unsynced: 0,
  isTrimForced: false,
};

export interface BatchVisitor {
  /** Returns the first position that the visitor does not have yet. */
  tail(): number;
  /**
   * Receives the verified batch at offset `at` of `reader`. The visitor may already have its positions.
   * Returns false to receive the batch again in the next advance().
   */
  visit(batch: FoundBatch, reader: BatchReader, at: number): boolean;
  /** Reports that the file has lost positions below `trimMark`. Returns false to be called again later. */
  skipTo(trimMark: number): boolean;
  /** Reports that the file has lost batches below `trimMark`, although the visitor has their positions. */
  trimTo?(trimMark: number): void;
}

/** A visitor for a cursor that only has to find the end of the store. */
export const NO_VISITOR: BatchVisitor = { tail: () => 0, visit: () => true, skipTo: () => true };

/** What the cursor has learned from listing the segments. */
type SeekResult = 'at end' | 'moved' | 'blocked' | 'unclear' | 'gone';

export class BatchCursor {
  /** The last batch that the cursor has passed, and its file offset. Read-only outside this class. */
  last = NO_BATCH;
  offset = SHAPE_BYTES;
  /**
   * The milliseconds for which a writer has reserved the next batch, according to the end mark, or undefined
   * if there is no end mark. It is valid after advance() has returned true.
   */
  reservedMs: number | undefined;
  readonly segments: SegmentList;
  readonly #file: ReadableFile;
  readonly #shape: FileShape;
  /** The displacement of the current segment. See displacementOf(). */
  #displacement = 0;
  #bytes!: Uint8Array;
  #firstBytes!: Uint8Array;
  #reader!: BatchReader;
  /** The number of the last batch after which the rest of its segment was searched for signs of damage. */
  #searchedAfter = -1;
  /** The furthest batch that the cursor had passed before it went back to the start of a segment. */
  #reached = NO_BATCH;
  readonly #marks: HeaderMarks;

  constructor(file: ReadableFile, shape: FileShape) {
    this.#file = file;
    this.#shape = shape;
    this.segments = new SegmentList(file, shape);
    this.#marks = new HeaderMarks(file, shape.id);
    this.#allocate(READ_BYTES);
  }

  /** The first position after the last batch. */
  get mark(): number {
    return this.last.first + this.last.positions;
  }

  /** The file offset after the last batch. */
  get endOffset(): number {
    return this.offset + this.last.bytes;
  }

  get segmentIndex(): number {
    return Math.floor((this.offset - SHAPE_BYTES) / this.#shape.segmentBytes);
  }

  /** The bytes of the current segment after the last batch. */
  get bytesLeft(): number {
    return segmentOffset(this.segmentIndex + 1, this.#shape.segmentBytes) - this.endOffset;
  }

  /**
   * Passes the new batches to `visitor`. Returns true if the visitor has received every batch that was
   * complete when the call began. Otherwise call it again. Throws ERR_CORRUPT, StoreReplaced and system
   * errors.
   */
  advance(visitor: BatchVisitor): boolean {
    if (this.last === NO_BATCH) this.segments.read();
    let length = FIRST_READ_BYTES;
    let total = 0;
    let failures = 0;
    while (total < ADVANCE_BYTES_MAX) {
      const { endOffset: start, bytesLeft } = this;
      const count = this.#read(start, Math.min(length, bytesLeft));
      const reader = this.#reader;
      let at = 0;
      let needed = BATCH_HEADER_BYTES;
      while (at + END_MARK_BYTES <= count) {
        this.reservedMs = reader.endMarkAt(at, this.last.checksum);
        if (this.reservedMs !== undefined && this.last.number >= this.segments.newest) return true;
        const batch = at + BATCH_HEADER_BYTES <= count && reader.headerAt(at, bytesLeft - at);
        if (!batch || !follows(batch, this.last)) break;
        needed = batch.bytes;
        if (at + batch.bytes > count || !reader.hasValidRecords(at, batch)) break;
        if (batch.number === this.#reached.number && batch.checksum !== this.#reached.checksum)
          throw damagedError(STORE_NAME, start + at);
        if (!visitor.visit(batch, reader, at)) return false;
        this.last = batch;
        this.offset = start + at;
        at += batch.bytes;
      }
      total += at;
      if (at > 0) failures = 0;
      else if (needed <= length) {
        const result = this.#seek(visitor, failures > 0);
        if (result === 'at end' || result === 'blocked') return result === 'at end';
        if (result === 'moved') total += FIRST_READ_BYTES;
        else if (++failures === READS_MAX)
          throw result === 'gone' ? new StoreReplaced() : damagedError(STORE_NAME, start);
      }
      length = Math.max(READ_BYTES, needed + END_MARK_BYTES);
    }
    return false;
  }

  /**
   * Throws ERR_CORRUPT if anything in the file proves that a batch follows the last one, whether or not there
   * is an end mark. Call it with the write lock, AFTER advance() has returned true.
   */
  checkEnd(): void {
    this.#searchedAfter = -1;
    if (this.#isNextDamaged() || this.#marks.get(Mark.MISSING) > this.last.number)
      throw damagedError(STORE_NAME, this.endOffset);
  }

  /** Returns whether the header of the last batch is still where the cursor has passed it. */
  isInPlace(): boolean {
    return this.#headerAt(this.offset, this.#displacement)?.checksum === this.last.checksum;
  }

  /** Moves past a batch that this thread has just written at `offset`. */
  wrote(batch: FoundBatch, offset: number): void {
    this.#moveTo(batch, offset, 0);
    this.reservedMs = this.bytesLeft > 0 ? 0 : undefined;
  }

  /**
   * Moves past the batch at `offset` without visiting it. Does nothing unless a valid header is there, the
   * batch is later than `last`, and all its positions are below `tail`.
   */
  tryJump(offset: number, tail: number): void {
    const batch = this.#headerAt(offset, 0);
    if (batch === undefined || batch.number <= this.last.number) return;
    if (batch.first + batch.positions <= tail) this.#moveTo(batch, offset, 0);
  }

  /** Moves to the start of a segment, so that advance() continues with its first batch. */
  enter({ index, batch, displacement }: StartedSegment): void {
    const before = {
      ...NO_BATCH,
      number: batch.number - 1,
      checksum: batch.before,
      first: batch.first,
    };
    this.#moveTo(before, segmentOffset(index, this.#shape.segmentBytes), displacement);
  }

  /** Like tryJump(), for an offset that is only a guess. It also verifies the records of the batch. */
  trySkip(offset: number): void {
    const batch = this.#headerAt(offset, 0);
    if (batch === undefined || batch.number <= this.last.number) return;
    if (this.#read(offset, batch.bytes) < batch.bytes) return;
    if (this.#reader.verifiedAt(0)?.checksum === batch.checksum) this.#moveTo(batch, offset, 0);
  }

  #moveTo(last: FoundBatch, offset: number, displacement: number): void {
    this.last = last;
    this.offset = offset;
    this.#displacement = displacement;
  }

  /**
   * Called if neither the end mark nor the next batch follows the last batch.
   * @param isRepeated Whether the last read was already a retry, so it is unlikely to have met a write.
   */
  #seek(visitor: BatchVisitor, isRepeated: boolean): SeekResult {
    const { last } = this;
    // A listing reads the header of every segment, so a cursor that always lists can be slower than a writer.
    // Only a segment from before the last listing can be an original that a power loss has half overwritten.
    const adjacent = this.segments.at(this.segmentIndex + 1);
    const isNext =
      adjacent && adjacent.number > this.segments.newest && follows(adjacent.batch, last);
    const segments = isNext ? [adjacent] : withoutOriginals(this.segments.read());
    const next = segments.find(({ batch }) => follows(batch, last));
    if (next !== undefined) {
      this.enter(next);
      return 'moved';
    }
    // Check AFTER the other reads. A segment is overwritten from its start, so if the last batch's header is
    // still in place, those reads saw the original bytes behind it.
    const found = this.#headerAt(this.offset, this.#displacement);
    const isInPlace = found?.checksum === last.checksum;
    if (!segments.some(({ number }) => number > last.number)) {
      // The newest segment is never moved or reused.
      if (!isInPlace) return found?.number === last.number ? 'unclear' : 'gone';
      this.reservedMs = undefined;
      return this.#isNextDamaged() ? 'unclear' : 'at end';
    }
    if (isInPlace && !isRepeated) return 'unclear';
    const tail = visitor.tail();
    const startFor = (position: number): StartedSegment | undefined =>
      segments.findLast((one) => one.first <= position && (!isInPlace || one.number > last.number));
    // Skip no positions while a segment may still contain the visitor's tail, even below the store's trim
    // mark: this process may retain what the store has trimmed.
    // Start before the tail, because batches without positions may follow the last entry and record trims.
    const isAtTail = (one: StartedSegment) => one.first === tail && one.number > last.number;
    let start = startFor(tail - 1) ?? segments.find(isAtTail) ?? startFor(tail);
    if (start === undefined) {
      // A segment is reused only below the trim mark that its new first batch records.
      const trimMark = segments.reduce((most, { batch }) => Math.max(most, batch.trimMark), 0);
      start = startFor(trimMark);
      if (start === undefined) return 'unclear';
      if (!visitor.skipTo(trimMark)) return 'blocked';
    } else if (start.first === tail) visitor.trimTo?.(start.batch.trimMark);
    if (last.bytes > 0 && last.number > this.#reached.number) this.#reached = last;
    this.enter(start);
    return 'moved';
  }

  /**
   * Returns true if the durable mark, or a header in the rest of the segment, proves that the next batch has
   * been durable. That batch is then damaged, rather than unfinished.
   */
  #isNextDamaged(): boolean {
    if (this.#marks.load().get(Mark.DURABLE) > this.last.number) return true;
    if (this.#searchedAfter === this.last.number) return false;
    const rest = new Uint8Array(this.bytesLeft);
    const zerosAt = bytesBeforeZeros(this.#file, this.endOffset, rest.length);
    this.#file.read(rest.subarray(0, zerosAt), this.endOffset);
    const reader = new BatchReader(rest, this.#shape.id, this.#shape.backpointers);
    reader.fileOffset = this.endOffset + this.#displacement;
    if (reader.provesDurable(0, this.last.number + 1, zerosAt)) return true;
    this.#searchedAfter = this.last.number;
    return false;
  }

  #headerAt(offset: number, displacement: number): FoundBatch | undefined {
    if (this.#read(offset, FIRST_READ_BYTES) < BATCH_HEADER_BYTES) return undefined;
    this.#reader.fileOffset = offset + displacement;
    return this.#reader.headerAt(0, this.#shape.segmentBytes);
  }

  /** Reads into the start of the buffer, and returns the number of bytes read. */
  #read(offset: number, length: number): number {
    if (length > this.#bytes.length) this.#allocate(length);
    this.#reader.fileOffset = offset + this.#displacement;
    const bytes = length === FIRST_READ_BYTES ? this.#firstBytes : this.#bytes.subarray(0, length);
    return this.#file.read(bytes, offset);
  }

  #allocate(length: number): void {
    this.#bytes = new Uint8Array(length);
    this.#firstBytes = this.#bytes.subarray(0, FIRST_READ_BYTES);
    this.#reader = new BatchReader(this.#bytes, this.#shape.id, this.#shape.backpointers);
  }
}
