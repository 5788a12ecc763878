/** Lists the segments of a store's file that begin with a valid batch. Other processes may be writing it. */

import type { ReadableFile } from '../files/file-system.ts';
import type { FoundBatch } from './batch.ts';
import { BatchLoader, type FileShape } from './segment-index.ts';
import { type Segment, segmentOffset, segmentsIn } from './segments.ts';

export interface StartedSegment extends Segment {
  /** The segment's first batch, and the number of that batch. */
  readonly batch: FoundBatch;
  readonly number: number;
  /** See displacementOf(). */
  readonly displacement: number;
}

export class SegmentList {
  /** The highest batch number that read() has returned so far. Read-only outside this class. */
  newest = 0;
  readonly #file: ReadableFile;
  readonly #segmentBytes: number;
  readonly #loader: BatchLoader;
  /** For each index, the header checksum of the first batch if its records have been verified. */
  readonly #verified: number[] = [];

  constructor(file: ReadableFile, shape: FileShape) {
    this.#file = file;
    this.#segmentBytes = shape.segmentBytes;
    this.#loader = new BatchLoader(file, shape);
  }

  /** Returns the started segments among the first `count`, ordered by batch number and then by index. */
  read(count = segmentsIn(this.#file, this.#segmentBytes)): StartedSegment[] {
    const started: StartedSegment[] = [];
    // Scan downwards, the direction in which segments move, so that a move does not hide a segment.
    for (let index = count - 1; index >= 0; index--) {
      const segment = this.at(index);
      if (segment === undefined) continue;
      this.newest = Math.max(this.newest, segment.number);
      started.push(segment);
    }
    return started.sort((a, b) => a.number - b.number || a.index - b.index);
  }

  /** Returns whether the segment at `index` still begins as in `listed`, a result of read(). */
  isAsListed(index: number, listed: readonly StartedSegment[]): boolean {
    return this.at(index)?.number === listed.find((one) => one.index === index)?.number;
  }

  /** Returns the segment at `index`, if it is started. It may be the original of a moved segment. */
  at(index: number): StartedSegment | undefined {
    this.#loader.invalidate();
    const batch = this.#firstBatchOf(index);
    const { displacement } = this.#loader;
    return batch && { index, first: batch.first, number: batch.number, batch, displacement };
  }

  #firstBatchOf(index: number): FoundBatch | undefined {
    const fileOffset = segmentOffset(index, this.#segmentBytes);
    const header = this.#loader.firstHeaderAt(fileOffset);
    if (header === undefined || header.checksum === this.#verified[index]) return header;
    const at = this.#loader.load(fileOffset, header.bytes, 0);
    const batch = at < 0 ? undefined : this.#loader.reader.verifiedAt(at);
    if (batch !== undefined) this.#verified[index] = batch.checksum;
    return batch;
  }
}

/**
 * Drops the originals of moved segments from the result of SegmentList.read(). They are free, and may be
 * partly overwritten.
 */
export function withoutOriginals(segments: readonly StartedSegment[]): StartedSegment[] {
  return segments.filter(({ number }, i) => number !== segments[i - 1]?.number);
}

/** Returns the indexes of the moved segments in a result of SegmentList.read() whose original is listed. */
export function copiesIn(segments: readonly StartedSegment[]): number[] {
  return segments
    .filter(({ number }, i) => number === segments[i + 1]?.number)
    .map(({ index }) => index);
}

/** Drops the segments that lie entirely below `position`. The last segment always remains. */
export function segmentsFrom(
  segments: readonly StartedSegment[],
  position: number,
): StartedSegment[] {
  return segments.filter((_, i) => (segments[i + 1]?.first ?? Infinity) > position);
}
