/** The owner's side of a log on disk: one process at a time opens its store, and fills the log from it. */

import { randomInt } from 'node:crypto';
import type { LogMemory } from '../../actors/log-memory.ts';
import { Figure } from '../../shared-memory/journal-figures.ts';
import { performance } from '../../shared-memory/real-time.ts';
import { invalid } from '../log/arguments.ts';
import type { LogOptions, OpenOptions } from '../options/open-options.ts';
import { checkOpenOptions } from '../options/open-options.ts';
import { Absent, BATCH_HEADER_BYTES, BatchWriter, RUN_BYTES } from './batch.ts';
import type { FileIdentity } from './disk-folder.ts';
import { firstWindow } from './grant-windows.ts';
import type { JournalFile } from './journal-folder.ts';
import { type JournalContents, JournalReader, type JournalTaker } from './journal-reader.ts';
import { EMPTY, JournalWriter } from './journal-writer.ts';
import { checkNotMoved } from './moved-store.ts';
import { Refill } from './refill.ts';
import { hasStore, type StoreDirectory, takeDirectory, unusable } from './store-directory.ts';
import { createStore, openStore, removeUnnamed, STORE_NAME, type StoreFile } from './store-file.ts';
import { ID_END, type StoreShape, shapeOf } from './store-shape.ts';

export interface Recovered {
  /** Positions that are here again. */
  readonly positions: number;
  /** Of a change that was being written when the process ended, and was never acknowledged. */
  readonly cutBytes: number;
  readonly ms: number;
}

export class KeptStore {
  readonly #directory: StoreDirectory;
  readonly #store: StoreFile | undefined;
  file: FileIdentity | undefined;

  private constructor(directory: StoreDirectory) {
    this.#directory = directory;
    this.#store = openStore(directory.folder);
  }

  /** Makes the directory if need be. Rejects if the log may have moved, unless the caller `moves` it now. */
  static async open(
    directory: string,
    options: OpenOptions = {},
    moves = false,
  ): Promise<KeptStore> {
    // Nothing is created for wrong options. Those of a store are checked together with its sizes.
    if (!hasStore(directory)) checkOpenOptions(options);
    const taken = await takeDirectory(directory);
    try {
      if (!moves) checkNotMoved(taken.folder, taken.path);
      return new KeptStore(taken);
    } catch (error) {
      await taken.lock.release();
      throw unusable(taken.path, error);
    }
  }

  /**
   * Sizes that are not given are those with which the store was made, or last grew. ERR_INVALID_ARGUMENT for
   * those that its entries would not fit. The directory is absolute: the process may go elsewhere before a
   * journal starts.
   */
  optionsFor(options: OpenOptions): OpenOptions {
    const directory = this.#directory.path;
    const shape = this.#store?.shape;
    if (shape === undefined) return { ...options, directory };
    const { logBytes, storageUnits, replicas, backpointers, entryBytesMax } = shape;
    if ((options.backpointers ?? backpointers) !== backpointers) {
      throw invalid('backpointers', options.backpointers, `${backpointers}, as the store was made`);
    }
    if ((options.entryBytesMax ?? entryBytesMax) < entryBytesMax) {
      const range = `at least ${entryBytesMax}, as the store was made`;
      throw invalid('entryBytesMax', options.entryBytesMax, range);
    }
    const made = { logBytes, storageUnits, replicas, backpointers, entryBytesMax };
    const given = Object.entries(options).filter(([, value]) => value !== undefined);
    return { ...made, ...Object.fromEntries(given), directory };
  }

  async fill(memory: LogMemory, options: LogOptions): Promise<Recovered> {
    const startedMs = performance.now();
    let store: StoreFile | undefined;
    try {
      store = this.#storeFor(options);
      this.file = await this.#directory.lock.holdStore();
      const { end, cutBytes } = fillFrom(store, memory);
      const ms = performance.now() - startedMs;
      return { positions: end.mark - end.trimMark, cutBytes, ms };
    } catch (error) {
      throw unusable(this.#directory.path, error);
    } finally {
      store?.file.close();
    }
  }

  async close(): Promise<void> {
    this.#store?.file.close();
    await this.#directory.lock.release();
  }

  /** The store that there is; a new one if there is none, or if it was made for a smaller log. */
  #storeFor(options: LogOptions): StoreFile {
    const { folder } = this.#directory;
    const store = this.#store;
    removeUnnamed(folder);
    const shape = shapeOf(options, randomInt(ID_END));
    if (store === undefined) return createStore(folder, shape);
    if (!isLarger(shape, store.shape)) return store;
    return createStore(folder, shape, (larger) => {
      const copy = new StoreRewriter(larger);
      copy.end(new JournalReader(store.file, STORE_NAME, store.shape).read(copy));
      store.file.close();
    });
  }
}

/** What a store holds becomes a log with a first projection. Its sequencer has to be built after that. */
export function fillFrom({ file, shape }: StoreFile, memory: LogMemory): JournalContents {
  const refill = new Refill(memory);
  const contents = new JournalReader(file, STORE_NAME, shape).read(refill);
  const { end, threads, window } = contents;
  refill.absent(end.mark, window, Absent.JUNK);
  const tail = end.mark + window;
  refill.end(tail);
  memory.threads.numberFrom(threads);
  const first = firstWindow(memory);
  writeOpened(file, shape, contents, first);
  memory.journalFigures[Figure.FILE_BYTES] = file.size();
  memory.sequencer.raiseDurableMark(tail);
  memory.sequencer.grantBelow(tail + first);
  return contents;
}

/** BEFORE a thread gets a position: those that were granted before are junk now (protocol.md#durable). */
function writeOpened(
  file: JournalFile,
  shape: StoreShape,
  { end, threads, window }: JournalContents,
  first: number,
): void {
  const batch = new BatchWriter(BATCH_HEADER_BYTES + RUN_BYTES);
  batch.begin(BATCH_HEADER_BYTES + RUN_BYTES);
  for (let i = 0; i < window; i++) batch.addAbsent(Absent.JUNK);
  const head = { trimMark: end.trimMark, threads, window: first };
  new JournalWriter(file, shape, end).write(batch, head);
}

/** Whether the next process might find more in the store than fits into a log of its old sizes. */
function isLarger(shape: StoreShape, than: StoreShape): boolean {
  const bytesOf = (one: StoreShape): number => (one.logBytes * one.storageUnits) / one.replicas;
  const hasLarger = shape.entryBytesMax > than.entryBytesMax || shape.logBytes > than.logBytes;
  return hasLarger || bytesOf(shape) > bytesOf(than);
}

/** Writes what a reader finds into another store: one for a larger log. */
export class StoreRewriter implements JournalTaker {
  readonly #to: StoreFile;
  readonly #batch: BatchWriter;
  #writer: JournalWriter | undefined;
  #trimMark = 0;

  constructor(to: StoreFile) {
    this.#to = to;
    this.#batch = new BatchWriter(to.shape.segmentBytes);
  }

  begin(trimMark: number): void {
    this.#trimMark = trimMark;
  }

  entry(position: number, from: Uint8Array, offset: number, bytes: number): void {
    this.#add(position, () => this.#batch.addEntry(from, offset, bytes));
  }

  absent(position: number, count: number, what: Absent): void {
    for (let at = position; at < position + count; at++) {
      this.#add(at, () => this.#batch.addAbsent(what));
    }
  }

  trimmed(position: number): void {
    const writer = this.#writer;
    // Its entry was in a segment that is not needed any more.
    if (writer === undefined) return;
    // Only what earlier batches have can be named.
    if (position >= writer.mark) this.#write(writer);
    this.#add(position, () => this.#batch.addTrimmed(writer.mark - position));
  }

  /** AFTER the last record. */
  end({ end, threads, window }: JournalContents): void {
    this.#write(this.#begun(end.mark), { threads, window });
  }

  #add(position: number, add: () => boolean): void {
    const writer = this.#begun(position);
    if (add()) return;
    this.#write(writer);
    this.#batch.begin(writer.roomFor(Number.POSITIVE_INFINITY));
    add();
  }

  #begun(position: number): JournalWriter {
    if (this.#writer === undefined) {
      const { file, shape } = this.#to;
      const end = { ...EMPTY, mark: position, trimMark: this.#trimMark };
      this.#writer = new JournalWriter(file, shape, end);
      this.#batch.begin(this.#writer.roomFor(0));
    }
    return this.#writer;
  }

  #write(writer: JournalWriter, head = { threads: 0, window: 0 }): void {
    writer.write(this.#batch, { trimMark: this.#trimMark, ...head });
    this.#batch.begin(writer.roomFor(0));
  }
}
