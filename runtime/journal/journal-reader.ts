/**
 * Recovery: finds the end of a store's file. Given a visitor, it also reads every batch, from the segment
 * with the first untrimmed position to the end.
 *
 * At most one batch is unsynced at any time, so a power loss can tear only the last batch, which is then
 * discarded. If an invalid batch is followed by a valid header with a higher batch number, the invalid batch
 * had been durable and was damaged afterwards. That is ERR_CORRUPT.
 *
 * The reader searches for such headers at every 8-byte offset, including inside entries. An entry may
 * contain copies of the store's own batches, but never of a later batch, and never at the matching offset.
 */
import { TangoError } from '../../common/tango-error.ts';
import {
  BATCH_HEADER_BYTES,
  BatchReader,
  type FoundBatch,
  follows,
  type RecordVisitor,
} from './batch.ts';
import { type JournalFile, writeFully } from './journal-folder.ts';
import { EMPTY, type JournalEnd } from './journal-writer.ts';
import {
  displacementOf,
  SEGMENTS_MIN,
  type Segment,
  segmentOffset,
  segmentsIn,
} from './segments.ts';
import type { StoreShape } from './store-shape.ts';

/** The result of recovery: what the file contains, and where the journal continues. */
export interface JournalContents {
  readonly end: JournalEnd;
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

export interface JournalVisitor extends RecordVisitor {
  /**
   * Called once, before any record. Every position below `trimMark` is trimmed, but the visitor may still
   * receive records for some of them.
   */
  begin(trimMark: number): void;
}

interface FoundSegment extends Segment {
  readonly number: number;
  /** See displacementOf(). */
  readonly displacement: number;
}

interface LastBatch {
  readonly batch: FoundBatch;
  readonly segment: FoundSegment;
  readonly at: number;
}

export class JournalReader {
  readonly #file: JournalFile;
  readonly #name: string;
  readonly #shape: StoreShape;
  readonly #bytes: Uint8Array;
  readonly #batches: BatchReader;

  /** @param name The file name to use in error messages. */
  constructor(file: JournalFile, name: string, shape: StoreShape) {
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
  read(visitor?: JournalVisitor): JournalContents {
    const contents = this.scan(visitor);
    syncRecovered(this.#file, this.#shape, contents.end);
    return contents;
  }

  /**
   * Like read(), but writes nothing, so the last batch may exist only in the page cache. Without a `visitor`,
   * it verifies only the last segment and the first batch of every other segment.
   */
  scan(visitor?: JournalVisitor): JournalContents {
    const count = segmentsIn(this.#file, this.#shape.segmentBytes);
    if (count < SEGMENTS_MIN) throw this.#damaged(this.#file.size());
    const all = this.#startedSegments(count);
    // If a segment was moved, its copy sorts first. Drop the original, which is free and may be partly
    // overwritten.
    const begun = all.filter(({ number }, i) => number !== all[i - 1]?.number);
    const newest = begun.at(-1);
    const last = newest && this.#walk(newest);
    // The newest segment is never moved, so a moved one here means that a later segment is lost.
    if (newest !== undefined && newest.displacement > 0) throw this.#damagedAfter(last);
    if (last !== undefined && last.batch.segments > count) throw this.#damaged(this.#file.size());
    const cutBytes = this.#cutAfter(last, count, all);
    const trimMark = last?.batch.trimMark ?? 0;
    const segments = begun.filter((one, i) => one === newest || begun[i + 1].first > trimMark);
    if (visitor !== undefined && segments.length > 0 && segments[0].first > trimMark) {
      throw this.#damaged(this.#fileOffsetOf(segments[0], 0));
    }
    if (visitor !== undefined) this.#deliver(segments, trimMark, visitor);
    if (last === undefined) {
      return { end: EMPTY, threads: 0, window: 0, cutBytes, recordBytes: [], mayHaveTrims: false };
    }
    const { batch, at } = last;
    const recordBytes = segments.map(({ number }, i) => {
      const next = segments[i + 1];
      const batches = (next?.number ?? batch.number + 1) - number;
      const bytes = next === undefined ? at + batch.bytes : this.#shape.segmentBytes;
      return Math.max(0, bytes - batches * BATCH_HEADER_BYTES);
    });
    return {
      end: {
        segments: segments.map(({ index, first }) => ({ index, first })),
        copies: all
          .filter(({ number }, i) => number === all[i + 1]?.number)
          .map(({ index }) => index),
        offset: at + batch.bytes,
        number: batch.number,
        checksum: batch.checksum,
        last: this.#fileOffsetOf(last.segment, at),
        mark: batch.first + batch.positions,
        trimMark,
      },
      threads: batch.threads,
      window: batch.window,
      cutBytes,
      recordBytes,
      mayHaveTrims: batch.hasNoTrims !== true,
    };
  }

  #deliver(segments: readonly FoundSegment[], trimMark: number, visitor: JournalVisitor): void {
    visitor.begin(trimMark);
    let before: LastBatch | undefined;
    for (const segment of segments) {
      before = this.#walk(segment, before, (at, batch) =>
        this.#batches.records(at, batch, visitor),
      );
    }
  }

  /** Returns the segments that start with a valid batch, ordered by batch number and then by index. */
  #startedSegments(count: number): FoundSegment[] {
    const begun: FoundSegment[] = [];
    for (let index = 0; index < count; index++) {
      this.#load(index, BATCH_HEADER_BYTES);
      const displacement = displacementOf(
        this.#batches,
        0,
        this.#batches.fileOffset,
        this.#shape.segmentBytes,
      );
      this.#batches.fileOffset += displacement;
      const bytes = this.#batches.headerAt(0)?.bytes ?? 0;
      if (bytes === 0) continue;
      this.#load(index, bytes, displacement);
      const batch = this.#batches.verifiedAt(0);
      if (batch !== undefined)
        begun.push({ index, first: batch.first, number: batch.number, displacement });
    }
    return begun.sort((a, b) => a.number - b.number || a.index - b.index);
  }

  /** Loads a segment, visits its consecutive valid batches, and returns the last one. */
  #walk(
    segment: FoundSegment,
    before?: LastBatch,
    visit?: (at: number, batch: FoundBatch) => void,
  ): LastBatch {
    this.#load(segment.index, this.#bytes.length, segment.displacement);
    let last = before;
    for (let at = 0; ; ) {
      const batch = this.#batches.verifiedAt(at);
      if (batch === undefined || (last !== undefined && !follows(batch, last.batch))) break;
      visit?.(at, batch);
      last = { batch, segment, at };
      at += batch.bytes;
    }
    // The segment starts with a valid batch, so the damage lies before it.
    if (last === undefined || last.segment !== segment) throw this.#damagedAfter(last);
    return last;
  }

  /** Returns the size of a torn final batch, or throws ERR_CORRUPT. The last segment must be loaded. */
  #cutAfter(last: LastBatch | undefined, count: number, begun: readonly FoundSegment[]): number {
    let cut = last === undefined ? 0 : this.#tornAt(last.at + last.batch.bytes, last);
    const known = new Set(begun.map(({ index }) => index));
    for (let index = 0; index < count; index++) {
      if (known.has(index)) continue;
      this.#load(index, this.#bytes.length);
      cut ||= this.#tornAt(0, last);
    }
    return cut;
  }

  /** Returns the size of a torn batch at `from`, or 0. Throws ERR_CORRUPT if a later header follows. */
  #tornAt(from: number, last: LastBatch | undefined): number {
    const after = last?.batch ?? EMPTY;
    if (this.#batches.hasLater(from, after.number + 1)) throw this.#damagedAfter(last);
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
    const text = `the store is damaged: file=${this.#name}, offset=${offset}`;
    return new TangoError('ERR_CORRUPT', text);
  }

  #fileOffsetOf({ index }: Segment, at: number): number {
    return segmentOffset(index, this.#shape.segmentBytes) + at;
  }

  #load(index: number, bytes: number, displacement = 0): void {
    const fileOffset = segmentOffset(index, this.#shape.segmentBytes);
    this.#batches.fileOffset = fileOffset + displacement;
    this.#file.read(this.#bytes.subarray(0, bytes), fileOffset);
  }
}

/**
 * Makes the recovered state durable. It rewrites the last batch and the headers of moved segments before it
 * syncs, because after a failed sync they may exist only in the page cache, marked as clean.
 */
export function syncRecovered(file: JournalFile, shape: StoreShape, end: JournalEnd): void {
  for (const index of end.copies ?? []) {
    const header = new Uint8Array(BATCH_HEADER_BYTES);
    file.read(header, segmentOffset(index, shape.segmentBytes));
    writeFully(file, header, segmentOffset(index, shape.segmentBytes));
  }
  const segment = end.segments.at(-1);
  if (segment !== undefined) {
    const batch = new Uint8Array(
      segmentOffset(segment.index, shape.segmentBytes) + end.offset - end.last,
    );
    file.read(batch, end.last);
    writeFully(file, batch, end.last);
  }
  file.sync();
}
