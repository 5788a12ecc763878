/**
 * One run of a process that uses a store on a simulated disk. It opens the file, compares its contents with
 * a model, and writes random batches.
 */

import type { Random } from '../../../actors/simulation/random.ts';
import { assert } from '../../../shared-memory/assert.ts';
import { type OpenFile, STORE_NAME } from '../files/file-system.ts';
import { Absent, BATCH_HEADER_BYTES } from '../format/batch.ts';
import { BatchWriter } from '../format/batch-writer.ts';
import { SegmentWriter } from '../format/segment-writer.ts';
import { openStore } from '../format/store-file.ts';
import { type StoreContents, StoreScanner } from '../format/store-scanner.ts';
import type { StoreShape } from '../format/store-shape.ts';
import type { SimulatedDisk } from './simulated-disk.ts';
import { createStore, randomEntry } from './store-entries.ts';
import { Collected, type Content, type StoreModel } from './store-model.ts';

export interface WriteOptions {
  /** Earlier positions to record as trimmed. */
  readonly trimmed?: readonly number[];
  readonly trimMark?: number;
  readonly window?: number;
  /** The bytes that must fit in the segment. Defaults to the size of the first content. */
  readonly wanted?: number;
}

/** The size of a record for a run of positions without entries. */
const RUN_BYTES = 8;

export class StoreRun {
  readonly #disk: SimulatedDisk;
  readonly #model: StoreModel;
  readonly #shape: StoreShape;
  readonly #batch: BatchWriter;
  #file: OpenFile | undefined;
  #writer: SegmentWriter | undefined;

  constructor(disk: SimulatedDisk, model: StoreModel, shape: StoreShape) {
    this.#disk = disk;
    this.#model = model;
    this.#shape = shape;
    this.#batch = new BatchWriter(shape.segmentBytes);
  }

  /** Opens or creates the store. Throws if its contents do not match the model. */
  open(): StoreContents {
    const { file, shape } = openStore(this.#disk) ?? createStore(this.#disk, this.#shape);
    this.#file = file;
    const found = new Collected();
    const contents = new StoreScanner(file, STORE_NAME, shape).read(found);
    this.#model.settle(this.#model.check(contents, found));
    this.#writer = new SegmentWriter(file, shape, contents.end);
    return contents;
  }

  /** Writes a batch with as many of the contents as fit, and returns their number. */
  write(contents: readonly Content[], options: WriteOptions = {}): number {
    const { trimMark = this.#model.synced.trimMark, window = 0, trimmed = [] } = options;
    const writer = this.writer;
    const wanted = options.wanted ?? bytesOf(contents[0]);
    const written = contents.slice(0, this.#fill(contents, writer.capacityFor(wanted)));
    const added = trimmed.filter((position) => this.#batch.addTrimmed(writer.mark - position));
    const step = this.#model.begin({ contents: written, trimmed: added, trimMark, window });
    writer.write(this.#batch, { trimMark, threads: step.serial, window });
    this.#model.settle(step);
    return written.length;
  }

  /** Writes a random batch. */
  writeAny(random: Random): void {
    const { mark } = this.writer;
    const { trimMark } = this.#model.synced;
    const largest = this.#shape.segmentBytes - BATCH_HEADER_BYTES;
    const file = this.#disk.contents(STORE_NAME);
    const contents: Content[] = [];
    for (let left = random.below(5); left > 0; left--) {
      const what = random.pick([Absent.JUNK, Absent.TRIMMED, Absent.LOST]);
      for (let count = random.below(4); count > 0; count--) contents.push(what);
      contents.push(randomEntry(random, mark + contents.length, largest, file));
    }
    const trimmed = random.chance(0.2) && mark > 0 ? [random.below(mark), random.below(mark)] : [];
    this.write(contents, {
      trimmed,
      trimMark: random.chance(0.5) ? trimMark : mark - random.below(mark - trimMark + 1),
      window: random.below(8),
      ...(random.chance(0.5) ? { wanted: largest } : {}),
    });
  }

  /** Closes the file without writing anything. */
  close(): void {
    this.#file?.close();
  }

  get writer(): SegmentWriter {
    assert(this.#writer !== undefined, 'the store is open');
    return this.#writer;
  }

  /** Fills the batch and returns how many contents fit. */
  #fill(contents: readonly Content[], capacity: number): number {
    const batch = this.#batch;
    batch.begin(capacity);
    for (const content of contents) {
      const isAdded =
        typeof content === 'number'
          ? batch.addAbsent(content)
          : batch.addEntry(content, 0, content.length);
      if (!isAdded) break;
    }
    return batch.positions;
  }
}

function bytesOf(content: Content | undefined): number {
  return typeof content === 'object' ? content.length : RUN_BYTES;
}
