/**
 * Recovery: finds the end of a store's file. Given a visitor, it also reads every batch, from the segment
 * with the first untrimmed position to the end.
 *
 * A power loss can tear only unsynced batches. The first torn batch is discarded, with all that follow it.
 * If the durable mark in the file's header (header-marks.ts), or the header of a later batch, proves that an
 * invalid batch had been durable, the batch was damaged afterwards. That is ERR_CORRUPT.
 *
 * The scanner searches for such headers at every 8-byte offset, including inside entries. An entry may
 * contain copies of the store's own batches, but never of a later batch, and never at the matching offset.
 *
 * A moved segment is one that was copied to a lower offset to shrink the file (protocol.md#shrinking).
 */

import type { TangoError } from '../../../common/tango-error.ts';
import { WORD_BYTES } from '../../../shared-memory/words.ts';
import { bytesBeforeZeros, type OpenFile, writeFully } from '../files/file-system.ts';
import {
  BATCH_HEADER_BYTES,
  BatchReader,
  BYTES,
  type FoundBatch,
  follows,
  type RecordVisitor,
} from './batch.ts';
import { HeaderMarks, Mark } from './header-marks.ts';
import {
  copiesIn,
  SegmentList,
  type StartedSegment,
  segmentsFrom,
  withoutOriginals,
} from './segment-list.ts';
import { EMPTY, type StoreEnd } from './segment-writer.ts';
import { SEGMENTS_MIN, type Segment, segmentOffset, segmentsIn } from './segments.ts';
import { damagedError, type StoreShape } from './store-shape.ts';
import { withoutUnusedEnds } from './unused-ends.ts';

/** The result of recovery: what the file contains, and where the next batch is written. */
export interface StoreContents {
  readonly end: StoreEnd;
  /** See BatchHead.threads. */
  readonly threads: number;
  /** How many positions beyond the end may have been granted. 0 means that the log was closed cleanly. */
  readonly window: number;
  /** The size of a torn final batch, or 0 if there is none. */
  readonly cutBytes: number;
  /** The approximate size of the records in each of `end.segments`. */
  readonly recordBytes: readonly number[];
  /** Whether a batch may record the trim of a single position. */
  readonly mayHaveTrims: boolean;
}

/** The contents of a store that has no batch yet. */
export const NO_CONTENTS: StoreContents = {
  end: EMPTY,
  threads: 0,
  window: 0,
  cutBytes: 0,
  recordBytes: [],
  mayHaveTrims: false,
};

export interface StoreVisitor extends RecordVisitor {
  /**
   * Called once, before any record. Every position below `trimMark` is trimmed, but the visitor may still
   * receive records for some of them.
   */
  begin(trimMark: number): void;
}

/**
 * A writer begins the lowest free segment, so no batch follows this many segments of zeros. The rest is the
 * space for the next checkpoint, and the time to open a store must not depend on it (memory.md#cachebytes).
 */
const BLANK_SEGMENTS_MAX = 4;

interface LastBatch {
  readonly batch: FoundBatch;
  readonly segment: StartedSegment;
  readonly at: number;
}

export class StoreScanner {
  readonly #file: OpenFile;
  readonly #name: string;
  readonly #shape: StoreShape;
  readonly #bytes: Uint8Array;
  readonly #batches: BatchReader;
  /** The offset from which #bytes holds only zeros. */
  #zerosAt = 0;

  /** @param name The file name to use in error messages. */
  constructor(file: OpenFile, name: string, shape: StoreShape) {
    this.#file = file;
    this.#name = name;
    this.#shape = shape;
    this.#bytes = new Uint8Array(shape.segmentBytes);
    this.#batches = new BatchReader(this.#bytes, shape.id, shape.backpointers);
  }

  /**
   * Passes the records of all segments in use to `visitor`, and makes them durable. Throws ERR_CORRUPT with
   * the file offset of the damage.
   */
  read(visitor?: StoreVisitor): StoreContents {
    const contents = this.scan(visitor);
    syncRecovered(this.#file, this.#shape, contents.end);
    return contents;
  }

  /**
   * Like read(), but writes nothing, so the last batch may exist only in the page cache. Without a `visitor`,
   * it verifies only the last segment and the first batch of every other segment.
   */
  scan(visitor?: StoreVisitor): StoreContents {
    // Read the mark BEFORE the batches, because another process may be writing the store.
    const durable = new HeaderMarks(this.#file, this.#shape.id).load().get(Mark.DURABLE);
    const count = segmentsIn(this.#file, this.#shape.segmentBytes);
    if (count < SEGMENTS_MIN) throw this.#damaged(this.#file.size());
    const all = new SegmentList(this.#file, this.#shape).read(count);
    const begun = withoutOriginals(all);
    const newest = begun.at(-1);
    const last = newest && this.#walk(newest);
    // The newest segment is never moved, so a moved one here means that a later segment is lost.
    if (newest !== undefined && newest.displacement > 0) throw this.#damagedAfter(last);
    if (last !== undefined && last.batch.segments > count) throw this.#damaged(this.#file.size());
    if ((last?.batch.number ?? 0) < durable) throw this.#damagedAfter(last);
    const cutBytes = this.#cutAfter(last, count, all);
    const trimMark = last?.batch.trimMark ?? 0;
    const segments = segmentsFrom(begun, trimMark);
    const isClosed = last?.batch.window === 0 && last.batch.number === durable;
    if (!isClosed) this.#checkReused(last, all, segments);
    if (visitor !== undefined && segments.length > 0 && segments[0].first > trimMark) {
      throw this.#damaged(this.#fileOffsetOf(segments[0], 0));
    }
    if (visitor !== undefined) this.#deliver(segments, trimMark, visitor);
    if (last === undefined) return { ...NO_CONTENTS, cutBytes };
    const { end, ...contents } = contentsOf(
      this.#shape,
      segments,
      last.batch,
      this.#fileOffsetOf(last.segment, last.at),
    );
    const recordBytes = withoutUnusedEnds(this.#file, this.#shape, segments, contents.recordBytes);
    return { ...contents, recordBytes, end: { ...end, copies: copiesIn(all) }, cutBytes };
  }

  #deliver(segments: readonly StartedSegment[], trimMark: number, visitor: StoreVisitor): void {
    visitor.begin(trimMark);
    let before: LastBatch | undefined;
    for (const segment of segments) {
      before = this.#walk(segment, before, (at, batch) =>
        this.#batches.records(at, batch, visitor),
      );
    }
  }

  /** Loads a segment, visits its consecutive valid batches, and returns the last one. */
  #walk(
    segment: StartedSegment,
    before?: LastBatch,
    visit?: (at: number, batch: FoundBatch) => void,
  ): LastBatch {
    this.#load(segment.index, segment.displacement);
    let last = before;
    for (let at = 0; ;) {
      const batch = this.#batches.verifiedAt(at);
      if (batch === undefined || (last !== undefined && !follows(batch, last.batch))) break;
      visit?.(at, batch);
      last = { batch, segment, at };
      at += batch.bytes;
    }
    // No batch of this segment was accepted. Its first batch is known to be valid, so that batch does not
    // follow `before`: the batches between the two are damaged or missing.
    if (last === undefined || last.segment !== segment) throw this.#damagedAfter(last);
    return last;
  }

  /** Returns the size of a torn final batch, or throws ERR_CORRUPT. The last segment must be loaded. */
  #cutAfter(last: LastBatch | undefined, count: number, begun: readonly StartedSegment[]): number {
    let cut = last === undefined ? 0 : this.#tornAt(last.at + last.batch.bytes, last);
    const known = new Set(begun.map(({ index }) => index));
    const highest = begun.reduce((max, { index }) => Math.max(max, index), -1);
    for (let index = 0, blanks = 0; index < count && blanks < BLANK_SEGMENTS_MAX; index++) {
      if (known.has(index)) continue;
      this.#load(index);
      blanks = index > highest && this.#zerosAt === 0 ? blanks + 1 : 0;
      cut ||= this.#tornAt(0, last);
    }
    return cut;
  }

  /**
   * Throws ERR_CORRUPT if a free segment has been reused for durable batches, and has lost the write of its
   * first block. A writer chooses the lowest free index, and segments become free in order, so only one
   * below all earlier ones can have been next. These are few: writers and moves fill the file upwards.
   */
  #checkReused(
    last: LastBatch | undefined,
    all: readonly StartedSegment[],
    used: readonly StartedSegment[],
  ): void {
    const originals = all.filter(({ number }, i) => number === all[i - 1]?.number);
    const trimmed = withoutOriginals(all).filter(({ number }) => number < used[0].number);
    let lowest = Number.POSITIVE_INFINITY;
    for (const { index } of [...originals, ...trimmed]) {
      if (index > lowest) continue;
      lowest = index;
      this.#load(index);
      this.#tornAt(0, last);
    }
  }

  /** Returns the size of a torn batch at `from`, or 0. Throws ERR_CORRUPT if a later header follows. */
  #tornAt(from: number, last: LastBatch | undefined): number {
    const after = last?.batch ?? EMPTY;
    if (this.#batches.provesDurable(from, after.number + 1, this.#zerosAt))
      throw this.#damagedAfter(last);
    return this.#batches.tornBytesAt(from, after);
  }

  #damagedAfter(last: LastBatch | undefined): TangoError {
    return this.#damaged(
      last === undefined
        ? segmentOffset(0, 0)
        : this.#fileOffsetOf(last.segment, last.at + last.batch.bytes),
    );
  }

  #damaged(offset: number): TangoError {
    return damagedError(this.#name, offset);
  }

  #fileOffsetOf({ index }: Segment, at: number): number {
    return segmentOffset(index, this.#shape.segmentBytes) + at;
  }

  #load(index: number, displacement = 0): void {
    const fileOffset = segmentOffset(index, this.#shape.segmentBytes);
    this.#batches.fileOffset = fileOffset + displacement;
    const bytes = bytesBeforeZeros(this.#file, fileOffset, this.#bytes.length);
    this.#bytes.fill(0, bytes, this.#zerosAt);
    this.#zerosAt = bytes;
    this.#file.read(this.#bytes.subarray(0, bytes), fileOffset);
  }
}

/** Describes a store that uses `segments`, and whose last batch is `batch` at the file offset `last`. */
export function contentsOf(
  { segmentBytes }: StoreShape,
  segments: readonly Pick<StartedSegment, 'index' | 'first' | 'number'>[],
  batch: FoundBatch,
  last: number,
): StoreContents {
  const offset =
    last + batch.bytes - segmentOffset(segments[segments.length - 1].index, segmentBytes);
  const recordBytes = segments.map(({ number }, i) => {
    const next = segments[i + 1];
    const batches = (next?.number ?? batch.number + 1) - number;
    return Math.max(0, (next === undefined ? offset : segmentBytes) - batches * BATCH_HEADER_BYTES);
  });
  return {
    end: {
      segments: segments.map(({ index, first }) => ({ index, first })),
      offset,
      number: batch.number,
      checksum: batch.checksum,
      last,
      mark: batch.first + batch.positions,
      trimMark: batch.trimMark,
      unsynced: batch.unsynced ?? 0,
    },
    threads: batch.threads,
    window: batch.window,
    cutBytes: 0,
    recordBytes,
    mayHaveTrims: batch.hasNoTrims !== true,
  };
}

/** Makes the recovered state durable. */
export function syncRecovered(file: OpenFile, shape: StoreShape, end: StoreEnd): void {
  rewriteUnsynced(file, shape, end);
  file.sync();
}

/**
 * Rewrites the batches that may be unsynced, and the headers of moved segments, so that the next sync covers
 * them. After another process's failed sync they may exist only in the page cache, marked as clean.
 */
export function rewriteUnsynced(file: OpenFile, shape: StoreShape, end: StoreEnd): void {
  for (const index of end.copies ?? []) {
    const header = new Uint8Array(BATCH_HEADER_BYTES);
    file.read(header, segmentOffset(index, shape.segmentBytes));
    writeFully(file, header, segmentOffset(index, shape.segmentBytes));
  }
  const segment = end.segments.at(-1);
  if (segment === undefined) return;
  const { unsynced = 0 } = end;
  // Only the last segment can have unsynced batches. Find them by the sizes of all its batches.
  const segmentStart = segmentOffset(segment.index, shape.segmentBytes);
  const start = unsynced === 0 ? end.last : segmentStart;
  const bytes = new Uint8Array(segmentStart + end.offset - start);
  file.read(bytes, start);
  const words = new Int32Array(bytes.buffer);
  const offsets: number[] = [];
  for (let at = 0; at < bytes.length;) {
    offsets.push(at);
    at += Math.max(BATCH_HEADER_BYTES, words[at / WORD_BYTES + BYTES]);
  }
  const first = offsets.at(-1 - unsynced) ?? 0;
  writeFully(file, bytes.subarray(first), start + first);
}
