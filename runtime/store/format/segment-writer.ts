/**
 * Appends batches to a store's file. After an error or the death of the writing thread, the same positions
 * are written again.
 */
import type { BatchEnd } from '../../../shared-memory/journal-lock.ts';
import { type OpenFile, writeFully } from '../files/file-system.ts';
import { BATCH_HEADER_BYTES, type BatchHead, RUN_BYTES } from './batch.ts';
import type { BatchWriter } from './batch-writer.ts';
import { type Segment, Segments, segmentOffset } from './segments.ts';
import type { StoreShape } from './store-shape.ts';

/** The end of the store, where the next batch is written. */
export interface StoreEnd extends BatchEnd {
  /** The segments in use, in position order. */
  readonly segments: readonly Segment[];
  /** The indexes of moved segments whose original is still in the file. */
  readonly copies?: readonly number[];
  /** See BatchHead.unsynced, for the last batch. */
  readonly unsynced?: number;
}

/** The header fields that SegmentWriter does not determine itself. */
export type BatchFields = Omit<BatchHead, 'number' | 'before' | 'first' | 'segments'>;

export const EMPTY: StoreEnd = {
  segments: [],
  offset: 0,
  number: 0,
  checksum: 0,
  last: 0,
  mark: 0,
  trimMark: 0,
};

/**
 * If there is no spare segment, this share of the current segment is reserved for the minimal batches that
 * opening, closing and trimming write.
 */
export const RESERVED_SHARE = 1 / 16;
/** Upper bounds for the share of a segment used by batch headers, and by one part of a checkpoint. */
const [HEADERS_SHARE, PART_SHARE] = [1 / 64, 1 / 4];

/** A buffer for reading back the checksum of the last batch. */
const LAST_CHECKSUM = new Uint32Array(1);
const LAST_CHECKSUM_BYTES = new Uint8Array(LAST_CHECKSUM.buffer);

/** Thrown if the store's file was removed, replaced or overwritten while it was open. */
export class StoreReplaced extends Error {}

export class SegmentWriter {
  readonly file: OpenFile;
  readonly shape: StoreShape;
  readonly segments: Segments;
  #end: BatchEnd;

  /** @param end The end of the store. It must already be durable if write() is going to be used. */
  constructor(file: OpenFile, shape: StoreShape, end: StoreEnd, segmentCount?: number) {
    this.file = file;
    this.shape = shape;
    this.segments = new Segments(file, shape.segmentBytes, end.segments, segmentCount);
    this.segments.trimmedTo(end.trimMark);
    this.#end = end;
  }

  get end(): BatchEnd {
    return this.#end;
  }

  /** Continues after batches that another writer has appended to the same segment. */
  continueFrom(end: BatchEnd): void {
    this.#end = end;
    this.segments.trimmedTo(end.trimMark);
  }

  /** The first position that is not in the file. */
  get mark(): number {
    return this.#end.mark;
  }

  /** The trim mark that is recorded on disk. */
  get trimMark(): number {
    return this.#end.trimMark;
  }

  get segmentBytes(): number {
    return this.shape.segmentBytes;
  }

  /** The size of the file's header and segments. */
  get bytes(): number {
    return segmentOffset(this.segments.count, this.shape.segmentBytes);
  }

  /** Whether the file has a free segment. It has none after a batch has used the spare on a full disk. */
  get hasSpare(): boolean {
    return this.segments.count > this.segments.usedCount;
  }

  /**
   * Estimates how many more bytes of entries fit if the file can grow by `growthBytes`, which may be
   * Infinity. The estimate is conservative, because a checkpoint that runs out of space blocks all later
   * changes.
   */
  freeBytes(growthBytes: number): number {
    const { count, usedCount } = this.segments;
    const whole = count + Math.floor(growthBytes / this.segmentBytes) - usedCount - 1;
    return Math.floor(
      (1 - HEADERS_SHARE) * this.left + Math.max(0, whole) * this.usableSegmentBytes,
    );
  }

  /** The bytes of entries that a free segment holds. Its end may stay unused: no entry spans segments. */
  get usableSegmentBytes(): number {
    const { segmentBytes, entryBytesMax } = this.shape;
    return (
      (1 - HEADERS_SHARE) * (segmentBytes - Math.min(entryBytesMax, PART_SHARE * segmentBytes))
    );
  }

  /**
   * Returns the capacity of the next batch: the rest of the current segment if `wanted` bytes of records fit
   * there, and otherwise a whole segment.
   */
  capacityFor(wanted: number): number {
    const left = this.left;
    return left >= BATCH_HEADER_BYTES + wanted ? left : this.shape.segmentBytes;
  }

  /**
   * Writes and syncs a batch, and returns its size. If it throws, the store's end is unchanged and
   * another batch may be written instead. The exception is a failed sync, after which no later sync can be
   * trusted. Throws StoreReplaced if another store was copied over this one.
   * @param beginsSegment Start the lowest free segment even if the batch fits in the current one.
   */
  write(batch: BatchWriter, head: BatchFields, beginsSegment = false): number {
    if (this.#end.number > 0 && !this.isLastBatchInFile()) throw new StoreReplaced();
    const end = this.#put(batch, head, beginsSegment);
    this.file.sync();
    this.#end = end;
    // Free segments only AFTER the sync, so that none is reused before its trim is durable.
    this.segments.trimmedTo(head.trimMark);
    return batch.bytes;
  }

  /**
   * Starts the lowest free segment for `batch`, which the caller writes. Returns the segment's file offset.
   */
  beginSegment(batch: BatchWriter, trimMark: number): number {
    this.segments.next(this.#end.mark, trimMark, isMinimal(batch));
    // Stay in the new segment even if the write fails. The failed batch may still be intact on disk, so its
    // replacement, which has the same number, must overwrite it.
    this.#end = { ...this.#end, offset: 0 };
    return segmentOffset(this.segments.index ?? 0, this.shape.segmentBytes);
  }

  /** Returns whether the batch fits in the current segment. */
  fits(batch: BatchWriter): boolean {
    return batch.bytes <= (isMinimal(batch) ? this.unwritten : this.left);
  }

  /** Writes a batch without syncing it, and returns the end of the store after that batch. */
  #put(batch: BatchWriter, head: BatchFields, beginsSegment: boolean): BatchEnd {
    const { number, checksum: before, mark: first } = this.#end;
    if (!this.fits(batch) || (beginsSegment && this.#end.offset > 0))
      this.beginSegment(batch, head.trimMark);
    const { offset } = this.#end;
    const fileOffset = segmentOffset(this.segments.index ?? 0, this.shape.segmentBytes) + offset;
    const segments = this.segments.count;
    const whole = {
      trimMark: head.trimMark,
      threads: head.threads,
      window: head.window,
      hasNoTrims: head.hasNoTrims ?? false,
      unsynced: head.unsynced ?? 0,
      isTrimForced: head.isTrimForced ?? false,
      number: number + 1,
      before,
      first,
      segments,
    };
    writeFully(this.file, batch.finish(this.shape.id, fileOffset, whole), fileOffset);
    return {
      offset: offset + batch.bytes,
      number: number + 1,
      checksum: batch.checksum,
      last: fileOffset,
      mark: first + batch.positions,
      trimMark: head.trimMark,
    };
  }

  /**
   * True if the current segment has a batch, which means that all other segments are complete. The batch is
   * durable, unless the store is shared.
   */
  get hasBegunSegment(): boolean {
    return this.#end.offset > 0;
  }

  /** See Segments.moveBelow(). Throws StoreReplaced like write(). */
  moveBelow(count: number): void {
    this.checkNotReplaced();
    this.segments.moveBelow(count);
  }

  checkNotReplaced(): void {
    if (!this.isLastBatchInFile()) throw new StoreReplaced();
  }

  /** Removes the dropped segments from the file. Call it AFTER syncing a batch with the new segment count. */
  truncate(): void {
    this.file.truncate(this.bytes);
    this.file.sync();
  }

  /** Checks that the file still has the last batch's checksum, and so has not been overwritten. */
  isLastBatchInFile(): boolean {
    const count = this.file.read(LAST_CHECKSUM_BYTES, this.#end.last);
    return count === LAST_CHECKSUM_BYTES.length && LAST_CHECKSUM[0] === this.#end.checksum >>> 0;
  }

  /** The bytes available for entries in the current segment. */
  get left(): number {
    if (this.hasSpare || !this.hasBegunSegment) return this.unwritten;
    return Math.max(0, this.unwritten - Math.floor(RESERVED_SHARE * this.shape.segmentBytes));
  }

  /** The bytes of the current segment after the last batch. */
  get unwritten(): number {
    return this.segments.index === undefined ? 0 : this.shape.segmentBytes - this.#end.offset;
  }
}

/** Opening, closing and trimming write minimal batches, which must succeed on a full disk. */
function isMinimal(batch: BatchWriter): boolean {
  return batch.bytes <= BATCH_HEADER_BYTES + RUN_BYTES;
}
