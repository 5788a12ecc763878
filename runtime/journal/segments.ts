/**
 * The segments of a store's file, all of one size. A segment begins with a batch, whose number tells its
 * place among the others. It is used again once all of its positions are trimmed.
 *
 * There is always a free one more than is needed, and each batch says how many there are. So if the end of
 * the file is cut off with whatever was in it, a batch before it tells.
 */
import { type JournalFile, type ReadableFile, writeWhole } from './journal-folder.ts';
import { SHAPE_BYTES } from './store-shape.ts';

/** That a store begins with: one to use, and one more. */
export const SEGMENTS_MIN = 2;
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

  constructor(file: JournalFile, bytes: number, used: readonly Segment[]) {
    this.#file = file;
    this.#bytes = bytes;
    this.#used = [...used];
    this.#count = segmentsIn(file, bytes);
  }

  get count(): number {
    return this.#count;
  }

  /** Of the one that is written to; undefined: there is none yet. */
  get index(): number | undefined {
    return this.#used.at(-1)?.index;
  }

  /** Everything below `position` is trimmed, and that is on the disk. */
  trimmedTo(position: number): void {
    while (this.#used.length > 1 && this.#used[1].first <= position) this.#used.shift();
  }

  /**
   * Goes on to a free one, for positions from `first` on. If it throws, nothing has changed. `trimMark`: what
   * the first batch there says. So the last free one is taken if that batch frees another.
   */
  next(first: number, trimMark: number): void {
    const ends = this.#used.map((_, i) => this.#used[i + 1]?.first ?? first);
    const kept = ends.filter((end) => end > trimMark).length;
    const needed = Math.max(this.#used.length + 1, kept + SEGMENTS_MIN);
    while (this.#count < needed) this.#grow();
    const taken = new Set(this.#used.map(({ index }) => index));
    let index = 0;
    while (taken.has(index)) index++;
    this.#used.push({ index, first });
  }

  #grow(): void {
    writeBlank(this.#file, placeOf(this.#count, this.#bytes), this.#bytes);
    // BEFORE a batch says that it is there.
    this.#file.sync();
    this.#count++;
  }
}

export function placeOf(index: number, segmentBytes: number): number {
  return SHAPE_BYTES + index * segmentBytes;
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
