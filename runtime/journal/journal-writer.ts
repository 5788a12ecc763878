/** Each batch is synced before the next. After a death or an error, the same positions are written again. */
import type { BatchEnd } from '../../shared-memory/journal-lock.ts';
import { BATCH_HEADER_BYTES, type BatchHead, type BatchWriter, RUN_BYTES } from './batch.ts';
import { type JournalFile, writeWhole } from './journal-folder.ts';
import { placeOf, type Segment, Segments } from './segments.ts';
import type { StoreShape } from './store-shape.ts';

/** Where a journal ends: what the next batch follows. */
export interface JournalEnd extends BatchEnd {
  readonly segments: readonly Segment[];
  /** The indexes of moved segments whose original is still in the file. */
  readonly copies?: readonly number[];
}

export const EMPTY: JournalEnd = {
  segments: [],
  offset: 0,
  number: 0,
  checksum: 0,
  last: 0,
  mark: 0,
  trimMark: 0,
};

/** Without a spare segment, this share of the last one is reserved for batches without entries. */
const RESERVED_SHARE = 1 / 16;
/** The largest shares of a segment that its batch headers take, and that one part of a checkpoint takes. */
const [HEADERS_SHARE, PART_SHARE] = [1 / 64, 1 / 4];

/** The checksum that a writer has just read back. */
const FOUND = new Uint32Array(1);
const FOUND_BYTES = new Uint8Array(FOUND.buffer);

/** What is at the path of the store is not what was opened there. */
export class StoreReplaced extends Error {}

export class JournalWriter {
  readonly file: JournalFile;
  readonly #shape: StoreShape;
  readonly segments: Segments;
  #end: BatchEnd;

  /** `end` is what a JournalReader has found: it has put that on the disk. */
  constructor(file: JournalFile, shape: StoreShape, end: JournalEnd, segmentCount?: number) {
    this.file = file;
    this.#shape = shape;
    this.segments = new Segments(file, shape.segmentBytes, end.segments, segmentCount);
    this.segments.trimmedTo(end.trimMark);
    this.#end = end;
  }

  get end(): BatchEnd {
    return this.#end;
  }

  /** Another writer has put batches into the same segment, and synced them. */
  goOnFrom(end: BatchEnd): void {
    this.#end = end;
    this.segments.trimmedTo(end.trimMark);
  }

  get mark(): number {
    return this.#end.mark;
  }

  /** Everything below it is trimmed, and the disk has that. */
  get trimMark(): number {
    return this.#end.trimMark;
  }

  get bytes(): number {
    return placeOf(this.segments.count, this.#shape.segmentBytes);
  }

  /** False after a batch has taken the spare segment on a full disk. */
  get hasSpare(): boolean {
    return this.segments.count > this.segments.usedCount;
  }

  /**
   * The bytes that entries can still take if the file can grow by `growthBytes`, which may be Infinity. It
   * errs on the low side: a checkpoint that fills the file before it ends blocks all later changes.
   */
  freeBytes(growthBytes: number): number {
    const { segmentBytes, entryBytesMax } = this.#shape;
    const { count, usedCount } = this.segments;
    const whole = count + Math.floor(growthBytes / segmentBytes) - usedCount - 1;
    // An entry does not span segments, so the end of a segment may stay unused.
    const unusedEnd = Math.min(entryBytesMax, PART_SHARE * segmentBytes);
    const bytes = this.left + Math.max(0, whole) * (segmentBytes - unusedEnd);
    return Math.floor((1 - HEADERS_SHARE) * bytes);
  }

  /** Bytes that the next batch may have: what is left of the segment if `wanted` fit, or a whole one. */
  roomFor(wanted: number): number {
    const left = this.left;
    return left >= BATCH_HEADER_BYTES + wanted ? left : this.#shape.segmentBytes;
  }

  /**
   * Puts the batch on the disk, and returns its bytes. If it throws, nothing has changed, and another one may
   * be written in its place: unless sync() has failed, after which it is unknown what a further one would
   * make of it. Throws StoreReplaced if another store was copied over this one. `beginsSegment`: the batch
   * goes to the lowest free segment even if it fits into the current one.
   */
  write(
    batch: BatchWriter,
    head: Pick<BatchHead, 'trimMark' | 'threads' | 'window' | 'hasNoTrims'>,
    beginsSegment = false,
  ): number {
    const { number, checksum: before, mark: first } = this.#end;
    if (number > 0 && !this.#hasLast()) throw new StoreReplaced();
    // Opening, closing and trimming write such batches, and have to work on a full disk.
    const isMinimal = batch.bytes <= BATCH_HEADER_BYTES + RUN_BYTES;
    if (
      batch.bytes > (isMinimal ? this.#unwritten : this.left) ||
      (beginsSegment && this.#end.offset > 0)
    ) {
      this.segments.next(first, head.trimMark, isMinimal);
      // From now on, even if the batch fails: it may be whole all the same, and the one that is written in
      // its place has the same number.
      this.#end = { ...this.#end, offset: 0 };
    }
    const { offset } = this.#end;
    const place = placeOf(this.segments.index ?? 0, this.#shape.segmentBytes) + offset;
    const segments = this.segments.count;
    const { trimMark, threads, window, hasNoTrims = false } = head;
    const whole = {
      trimMark,
      threads,
      window,
      hasNoTrims,
      number: number + 1,
      before,
      first,
      segments,
    };
    const bytes = batch.finish(this.#shape.id, place, whole);
    writeWhole(this.file, bytes, place);
    this.file.sync();
    this.#end = {
      offset: offset + bytes.length,
      number: number + 1,
      checksum: batch.checksum,
      last: place,
      mark: first + batch.positions,
      trimMark: head.trimMark,
    };
    // AFTER the sync: a segment is written over only if the disk knows that it is trimmed.
    this.segments.trimmedTo(head.trimMark);
    return bytes.length;
  }

  /** Whether the last batch is durable in the current segment, so that all other segments are finished. */
  get hasBegunSegment(): boolean {
    return this.#end.offset > 0;
  }

  /** See Segments.moveHighest(). Throws StoreReplaced as write() does. */
  moveHighest(): void {
    if (!this.#hasLast()) throw new StoreReplaced();
    this.segments.moveHighest();
  }

  /** Cuts off the dropped segments. AFTER a batch with the new number of segments was synced. */
  truncate(): void {
    this.file.truncate(this.bytes);
    this.file.sync();
  }

  #hasLast(): boolean {
    const count = this.file.read(FOUND_BYTES, this.#end.last);
    return count === FOUND_BYTES.length && FOUND[0] === this.#end.checksum >>> 0;
  }

  /** The bytes that entries can still take in the current segment. */
  get left(): number {
    if (this.hasSpare || !this.hasBegunSegment) return this.#unwritten;
    return Math.max(0, this.#unwritten - Math.floor(RESERVED_SHARE * this.#shape.segmentBytes));
  }

  get #unwritten(): number {
    return this.segments.index === undefined ? 0 : this.#shape.segmentBytes - this.#end.offset;
  }
}
