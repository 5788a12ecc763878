/** Copies a store into a new file, when a log is reopened with larger sizes, and for copyStore(). */
import type { Absent } from './format/batch.ts';
import { BatchWriter } from './format/batch-writer.ts';
import { Mark, writeMark } from './format/header-marks.ts';
import { EMPTY, SegmentWriter } from './format/segment-writer.ts';
import type { StoreFile } from './format/store-file.ts';
import type { StoreContents, StoreVisitor } from './format/store-scanner.ts';
import { FIRST_BATCH_BYTES } from './log-batches.ts';

export class StoreRewriter implements StoreVisitor {
  readonly #to: StoreFile;
  readonly #batch: BatchWriter;
  #writer: SegmentWriter | undefined;
  #trimMark = 0;
  #hasNoTrims = true;
  /** Whether the current batch is the first of its segment. */
  #isFirstBatch = false;
  #isAtSourceBatch = false;

  constructor(to: StoreFile) {
    this.#to = to;
    this.#batch = new BatchWriter(to.shape.segmentBytes);
  }

  begin(trimMark: number): void {
    this.#trimMark = trimMark;
  }

  /**
   * Call it BEFORE the records of each source batch. The copy then merges only small batches, so that damage
   * costs little more than in the source.
   */
  beginSourceBatch(): void {
    this.#isAtSourceBatch = true;
  }

  entry(position: number, from: Uint8Array, offset: number, bytes: number): void {
    this.#add(position, () => this.#batch.addEntry(from, offset, bytes));
  }

  absent(position: number, count: number, what: Absent): void {
    if (count > 0) this.#add(position, () => this.#batch.addAbsent(what, count));
  }

  trimmed(position: number): void {
    const writer = this.#writer;
    // Nothing was copied yet, so the trimmed entry was in a segment that is no longer needed.
    if (writer === undefined) return;
    // A trim record can refer only to a position in an earlier batch.
    if (position >= writer.mark) this.#write(writer);
    this.#hasNoTrims = false;
    this.#add(position, () => this.#batch.addTrimmed(writer.mark - position));
  }

  /** Writes the final batch, and the durable mark without a sync. Call it AFTER the last record. */
  end({ end, threads, window }: StoreContents): void {
    const writer = this.#writerAt(end.mark);
    if (this.#batch.isLong) this.#write(writer);
    this.#write(writer, { threads, window });
    writeMark(this.#to.file, Mark.DURABLE, writer.end.number);
  }

  #add(position: number, add: () => boolean): void {
    const writer = this.#writerAt(position);
    const mayEnd = this.#isFirstBatch || this.#isAtSourceBatch;
    this.#isAtSourceBatch = false;
    if (mayEnd && this.#batch.bytes >= FIRST_BATCH_BYTES) this.#write(writer);
    if (add()) return;
    this.#write(writer);
    this.#beginBatch(writer.capacityFor(Number.POSITIVE_INFINITY));
    add();
  }

  #writerAt(position: number): SegmentWriter {
    if (this.#writer === undefined) {
      const { file, shape } = this.#to;
      const end = { ...EMPTY, mark: position, trimMark: this.#trimMark };
      this.#writer = new SegmentWriter(file, shape, end);
      this.#beginBatch(this.#writer.capacityFor(0));
    }
    return this.#writer;
  }

  #write(writer: SegmentWriter, head = { threads: 0, window: 0 }): void {
    writer.write(this.#batch, { trimMark: this.#trimMark, hasNoTrims: this.#hasNoTrims, ...head });
    this.#beginBatch(writer.capacityFor(0));
  }

  #beginBatch(capacity: number): void {
    this.#isFirstBatch = capacity === this.#to.shape.segmentBytes;
    this.#batch.begin(capacity);
  }
}
