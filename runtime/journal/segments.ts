/**
 * The segments of a store's file, all of one size. A segment begins with a batch, whose number tells its
 * place among the others. It is used again once all of its positions are trimmed.
 *
 * There is always a free one more than is needed, and each batch says how many there are. So if the end of
 * the file is cut off with whatever was in it, a batch before it tells. Only a full disk can take
 * this spare segment away.
 *
 * To shrink the file, a segment is copied to a lower index byte for byte. Its header checksums are still
 * seeded with its original place, which readers recover from the first header. Of two copies, the lower one
 * counts.
 */
import { assert } from '../../shared-memory/assert.ts';
import { BATCH_HEADER_BYTES, type BatchReader, PLACE_PERIOD } from './batch.ts';
import {
  isFailedSync,
  isFull,
  type JournalFile,
  type ReadableFile,
  writeWhole,
} from './journal-folder.ts';
import { SHAPE_BYTES } from './store-shape.ts';

/** That a store begins with: one to use, and one more. */
export const SEGMENTS_MIN = 2;
/** Segments are moved only from indexes below this one. That keeps a damaged header from passing as moved. */
export const MOVABLE_MAX = 2 ** 18;
/** Linux caches a longer write in larger pages, and each later sync of one takes a tenth longer. */
const SLICE_BYTES = 16 * 1024;

export interface Segment {
  readonly index: number;
  readonly first: number;
}

export class Segments {
  readonly #file: JournalFile;
  readonly #bytes: number;
  /** In the order of their positions; the last one is written to. */
  readonly #used: Segment[];
  #count: number;

  constructor(
    file: JournalFile,
    bytes: number,
    used: readonly Segment[],
    count = segmentsIn(file, bytes),
  ) {
    this.#file = file;
    this.#bytes = bytes;
    this.#used = [...used];
    this.#count = count;
  }

  get count(): number {
    return this.#count;
  }

  get usedCount(): number {
    return this.#used.length;
  }

  /** The highest index that is in use; -1: none is. */
  get highest(): number {
    return this.#used.reduce((highest, { index }) => Math.max(highest, index), -1);
  }

  /** Whether trimmedTo() would free a segment. */
  isFreedBy(trimMark: number): boolean {
    return this.#used.length > 1 && this.#used[1].first <= trimMark;
  }

  /** Of the one that is written to; undefined: there is none yet. */
  get index(): number | undefined {
    return this.#used.at(-1)?.index;
  }

  /** Everything below `position` is trimmed, and that is on the disk. */
  trimmedTo(position: number): void {
    while (this.isFreedBy(position)) this.#used.shift();
  }

  /**
   * Goes on to a free one, for positions from `first` on. If it throws, nothing has changed. `trimMark`: what
   * the first batch there says. So the last free one is taken if that batch frees another, or if the
   * disk is full and the batch `mayUseSpare`.
   */
  next(first: number, trimMark: number, mayUseSpare = false): void {
    const ends = this.#used.map((_, i) => this.#used[i + 1]?.first ?? first);
    const kept = ends.filter((end) => end > trimMark).length;
    const needed = Math.max(this.#used.length + 1, kept + SEGMENTS_MIN);
    try {
      while (this.#count < needed) this.grow();
    } catch (error) {
      const usesSpare = mayUseSpare && this.#count > this.#used.length;
      if (!usesSpare || !isFull(error as Error) || isFailedSync(error)) throw error;
    }
    this.#used.push({ index: this.#lowestFree(), first });
  }

  /**
   * Copies the highest segment in use to the lowest free index. If it throws, the file has to be read again
   * before the next write: the copy may count already.
   */
  moveHighest(): void {
    const [from, to] = [this.highest, this.#lowestFree()];
    assert(to < from && from !== this.index, 'a finished segment is moved down');
    const file = this.#file;
    const bytes = new Uint8Array(this.#bytes);
    const count = file.read(bytes, placeOf(from, this.#bytes));
    assert(count === bytes.length, 'the file has the whole segment');
    const place = placeOf(to, this.#bytes);
    // FIRST: the old header may be that of a torn batch with the same records, which the copy would complete.
    writeBlank(file, place, BATCH_HEADER_BYTES);
    file.sync();
    for (let at = BATCH_HEADER_BYTES; at < bytes.length; ) {
      const end = at - (at % SLICE_BYTES) + SLICE_BYTES;
      writeWhole(file, bytes.subarray(at, end), place + at);
      at = end;
    }
    // BEFORE the header, which makes the copy count.
    file.sync();
    writeWhole(file, bytes.subarray(0, BATCH_HEADER_BYTES), place);
    file.sync();
    const moved = this.#used.findIndex(({ index }) => index === from);
    this.#used[moved] = { index: to, first: this.#used[moved].first };
  }

  /**
   * Gives up the free segments from index `count` on. The file keeps them until a batch has the new count.
   */
  dropFrom(count: number): void {
    assert(count > this.highest && count >= SEGMENTS_MIN, 'only free segments are dropped');
    this.#count = Math.min(this.#count, count);
  }

  #lowestFree(): number {
    const taken = new Set(this.#used.map(({ index }) => index));
    let index = 0;
    while (taken.has(index)) index++;
    return index;
  }

  /** Adds a free segment to the file. If it throws, the number of segments is unchanged. */
  grow(): void {
    writeBlank(this.#file, placeOf(this.#count, this.#bytes), this.#bytes);
    // BEFORE a batch says that it is there.
    this.#file.sync();
    this.#count++;
  }
}

export function placeOf(index: number, segmentBytes: number): number {
  return SHAPE_BYTES + index * segmentBytes;
}

/**
 * How far the segment at `place` was moved down, in bytes, according to its first header at offset `at` of
 * `reader`. 0 if it was not moved, or has no valid header.
 */
export function displacementOf(
  reader: BatchReader,
  at: number,
  place: number,
  segmentBytes: number,
): number {
  const claimed = reader.claimedOriginAt(at);
  if (claimed === undefined) return 0;
  const end = placeOf(Math.min(claimed.segments, MOVABLE_MAX), segmentBytes);
  for (let origin = claimed.place; origin < end; origin += PLACE_PERIOD) {
    if (origin >= place && (origin - place) % segmentBytes === 0) return origin - place;
  }
  return 0;
}

/** Whole ones: the process may have ended while the file grew. */
export function segmentsIn(file: ReadableFile, segmentBytes: number): number {
  return Math.max(0, Math.floor((file.size() - SHAPE_BYTES) / segmentBytes));
}

/** A full disk is found before it holds half a batch, and later syncs need not write where blocks are. */
export function writeBlank(file: JournalFile, place: number, bytes: number): void {
  const blank = new Uint8Array(Math.min(SLICE_BYTES, bytes));
  for (let done = 0; done < bytes; done += blank.length) {
    writeWhole(file, blank.subarray(0, bytes - done), place + done);
  }
}
