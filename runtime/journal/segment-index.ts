/**
 * Where the positions of one segment are. The index is built by reading and verifying the segment's batches
 * in order, as far as a reader has asked. It divides them into pages with a checksum each, so that a later
 * read of one entry loads and verifies a few KiB instead of its whole batch.
 */
import { crc32 } from 'node:zlib';
import { countOf } from '../objects/values/count-of.ts';
import {
  BATCH_HEADER_BYTES,
  BatchReader,
  type FoundBatch,
  follows,
  type RecordTaker,
} from './batch.ts';
import type { ReadableFile } from './journal-folder.ts';
import { displacementOf, placeOf } from './segments.ts';
import type { StoreShape } from './store-shape.ts';

const PAGE_BYTES = 8 * 1024;
/** Small batches are read many at a time. */
const READ_AHEAD_BYTES = 64 * 1024;

export type FileShape = Pick<StoreShape, 'id' | 'segmentBytes' | 'backpointers'>;

/** Whole records, and the batch headers between them. Offsets count from the start of the file. */
export interface Page {
  readonly first: number;
  readonly start: number;
  end: number;
  /** Where the first batch header in or after the page begins. */
  readonly nextHeader: number;
  /** undefined: the records of its batch are damaged. */
  checksum: number | undefined;
}

/** Reads batches through one buffer, which all segments of a thread share. */
export class BatchLoader {
  reader!: BatchReader;
  bytes: Uint8Array = new Uint8Array(0);
  /** Of the segment that is being read: see displacementOf(). */
  displacement = 0;
  readonly #file: ReadableFile;
  readonly #shape: FileShape;
  /** The part of the file that the buffer holds. */
  #start = 0;
  #end = 0;

  constructor(file: ReadableFile, shape: FileShape) {
    this.#file = file;
    this.#shape = shape;
    this.#allocate(READ_AHEAD_BYTES);
  }

  /** Call before each pass: the file may have been written since the buffer was filled. */
  invalidate(): void {
    this.#end = 0;
  }

  /** The first header of the segment at `place`, if it is intact. Sets `displacement`. */
  firstHeaderAt(place: number): FoundBatch | undefined {
    const at = this.load(place, BATCH_HEADER_BYTES, BATCH_HEADER_BYTES);
    if (at < 0) return undefined;
    this.displacement = displacementOf(this.reader, at, place, this.#shape.segmentBytes);
    return this.headerAt(place);
  }

  /** The batch at `place`, if it has an intact header. Does not load its records. */
  headerAt(place: number): FoundBatch | undefined {
    const at = this.load(place, BATCH_HEADER_BYTES);
    return at < 0 ? undefined : this.reader.headerAt(at, this.#shape.segmentBytes);
  }

  /** Returns the offset in `bytes` of the file's bytes from `place` on; -1 if the file is too short. */
  load(place: number, length: number, readAhead = READ_AHEAD_BYTES): number {
    if (place < this.#start || place + length > this.#end) {
      if (length > this.bytes.length) this.#allocate(length);
      this.invalidate();
      const count = this.#file.read(this.bytes.subarray(0, Math.max(length, readAhead)), place);
      this.#start = place;
      this.#end = place + count;
    }
    this.reader.place = this.#start + this.displacement;
    return place + length <= this.#end ? place - this.#start : -1;
  }

  #allocate(length: number): void {
    this.bytes = new Uint8Array(length);
    this.reader = new BatchReader(this.bytes, this.#shape.id, this.#shape.backpointers);
  }
}

export class SegmentIndex {
  /** Of the segment's first batch. */
  readonly first: number;
  readonly number: number;
  readonly index: number;
  /** The first position that is not indexed. */
  end: number;
  /** Where the batch with that position has to begin. */
  #place: number;
  #trimmed: number[] = [];
  #pages: Page[] = [];
  #last: FoundBatch | undefined;
  readonly #start: number;
  readonly #limit: number;
  readonly #displacement: number;

  constructor(
    index: number,
    { first, number }: FoundBatch,
    segmentBytes: number,
    displacement: number,
  ) {
    this.#displacement = displacement;
    this.index = index;
    this.first = this.end = first;
    this.number = number;
    this.#place = this.#start = placeOf(index, segmentBytes);
    this.#limit = this.#start + segmentBytes;
  }

  /** The number of the last batch that is indexed. */
  get lastNumber(): number {
    return this.#last?.number ?? this.number - 1;
  }

  /** The page with `position`, which is at least `first`; undefined if no batch of the segment has it. */
  pageOf(position: number, loader: BatchLoader): Page | undefined {
    loader.invalidate();
    while (this.end <= position) if (!this.tryExtend(loader)) return undefined;
    return this.#pages[countOf(this.#pages, ({ first }) => first <= position) - 1];
  }

  /** The first position from `position` on that an indexed batch has lost; undefined: there is none. */
  firstDamaged(position: number): number | undefined {
    return this.#pages.find(({ first, checksum }) => checksum === undefined && first >= position)
      ?.first;
  }

  /** The offset of the damage that keeps `position` from being read. */
  damageNear(position: number): number {
    const page = this.#pages[countOf(this.#pages, ({ first }) => first <= position) - 1];
    return position < this.end ? page.start : this.#place;
  }

  /** The positions that the batches indexed since the last call record as trimmed one by one. */
  takeTrimmed(): number[] {
    return this.#trimmed.splice(0);
  }

  /** Frees the memory of the index. It is built again when it is needed. */
  clear(): void {
    this.#pages = [];
    this.#last = undefined;
    this.#trimmed.length = 0;
    this.end = this.first;
    this.#place = this.#start;
  }

  /** Indexes one more batch, if there is one. Call only while the next batch is known to be durable. */
  tryExtend(loader: BatchLoader): boolean {
    const place = this.#place;
    loader.displacement = this.#displacement;
    const batch = place + BATCH_HEADER_BYTES <= this.#limit ? loader.headerAt(place) : undefined;
    if (batch === undefined || place + batch.bytes > this.#limit) return false;
    if (this.#last ? !follows(batch, this.#last) : batch.number !== this.number) return false;
    const at = loader.load(place, batch.bytes);
    if (at >= 0 && loader.reader.wholeAt(at) !== undefined) this.#addPages(loader, at, batch);
    // A crash may have torn the first batch of a segment. Its positions were then written elsewhere.
    else if (this.#last === undefined) return false;
    else {
      this.#pages.push({
        first: batch.first,
        start: place,
        end: place,
        nextHeader: place,
        checksum: undefined,
      });
    }
    this.#last = batch;
    this.end += batch.positions;
    this.#place += batch.bytes;
    return true;
  }

  /** The intact batch is at offset `at` of the loader's buffer. */
  #addPages({ reader, bytes }: BatchLoader, at: number, batch: FoundBatch): void {
    const place = this.#place;
    const end = place + batch.bytes;
    const splits: [position: number, start: number][] = [];
    let page = this.#pages.at(-1);
    if (page?.checksum === undefined || end - page.start > PAGE_BYTES) {
      page = { first: batch.first, start: place, end: place, nextHeader: place, checksum: 0 };
    }
    let { start } = page;
    const taker: RecordTaker = {
      entry: (position, _from, offset, length) => {
        const entryStart = place + offset - at;
        if (entryStart + length - start <= PAGE_BYTES || position === batch.first) return;
        splits.push([position, (start = entryStart)]);
      },
      absent: () => {},
      trimmed: (position) => void this.#trimmed.push(position),
    };
    // FIRST: it throws for a record of an unknown kind, and the index then stays as it is.
    reader.records(at, batch, taker);
    const pages = [page];
    for (const [first, start] of splits)
      pages.push({ first, start, end: start, nextHeader: end, checksum: 0 });
    for (const [i, one] of pages.entries()) {
      const to = pages[i + 1]?.start ?? end;
      one.checksum = crc32(bytes.subarray(at + one.end - place, at + to - place), one.checksum);
      one.end = to;
      if (one !== this.#pages.at(-1)) this.#pages.push(one);
    }
  }
}
