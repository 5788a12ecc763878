/** Each batch is synced before the next. After a death or an error, the same positions are written again. */
import type { BatchEnd } from '../../shared-memory/journal-pen.ts';
import { BATCH_HEADER_BYTES, type BatchHead, type BatchWriter } from './batch.ts';
import { type JournalFile, writeWhole } from './journal-folder.ts';
import { placeOf, type Segment, Segments } from './segments.ts';
import type { StoreShape } from './store-shape.ts';

/** Where a journal ends: what the next batch follows. */
export interface JournalEnd extends BatchEnd {
  readonly segments: readonly Segment[];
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
  constructor(file: JournalFile, shape: StoreShape, end: JournalEnd) {
    this.file = file;
    this.#shape = shape;
    this.segments = new Segments(file, shape.segmentBytes, end.segments);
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

  /** Bytes that the next batch may have: what is left of the segment if `wanted` fit, or a whole one. */
  roomFor(wanted: number): number {
    const left = this.left;
    return left >= BATCH_HEADER_BYTES + wanted ? left : this.#shape.segmentBytes;
  }

  /**
   * Puts the batch on the disk, and returns its bytes. If it throws, nothing has changed, and another one may
   * be written in its place: unless sync() has failed, after which it is unknown what a further one would
   * make of it. Throws StoreReplaced if another store was copied over this one.
   */
  write(
    batch: BatchWriter,
    head: Pick<BatchHead, 'trimMark' | 'threads' | 'window' | 'hasNoTrims'>,
  ): number {
    const { number, checksum: before, mark: first } = this.#end;
    if (number > 0 && !this.#hasLast()) throw new StoreReplaced();
    if (batch.bytes > this.left) {
      this.segments.next(first, head.trimMark);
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

  #hasLast(): boolean {
    const count = this.file.read(FOUND_BYTES, this.#end.last);
    return count === FOUND_BYTES.length && FOUND[0] === this.#end.checksum >>> 0;
  }

  /** Bytes of the segment that is written to. */
  get left(): number {
    return this.segments.index === undefined ? 0 : this.#shape.segmentBytes - this.#end.offset;
  }
}
