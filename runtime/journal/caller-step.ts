/**
 * Lets a thread that is waiting for durability write and sync the next batch itself, if the file's write
 * lock (JournalPen) is free. A round trip to the journal thread would take as long as the sync. Starting
 * segments, recording trims and handling errors are left to the journal.
 */
import { join } from 'node:path';
import { Pen } from '../../shared-memory/journal-lock.ts';
import type { OwnStep } from '../log/durable-results.ts';
import type { LogClient } from '../log/log-client.ts';
import { DiskFolder, type FileIdentity, type PlaceCheck, placeCheck } from './disk-folder.ts';
import { isFailedSync, type JournalFolder } from './journal-folder.ts';
import { JournalStep } from './journal-step.ts';
import { JournalWriter, StoreReplaced } from './journal-writer.ts';
import { LogBatches } from './log-batches.ts';
import { openStore, STORE_NAME, type StoreFile } from './store-file.ts';

/** The location of an open log's store. */
export interface StorePlace {
  readonly directory: string;
  readonly file: FileIdentity;
}

export function callerSteps({ directory, file }: StorePlace): (client: LogClient) => CallerStep {
  const path = join(directory, STORE_NAME);
  return (client) => new CallerStep(client, new DiskFolder(directory), placeCheck(path, file));
}

export class CallerStep implements OwnStep {
  readonly #client: LogClient;
  readonly #folder: JournalFolder;
  readonly #isInPlace: PlaceCheck;
  #store: StoreFile | undefined;
  #step: JournalStep | undefined;
  isClosed = false;

  constructor(client: LogClient, folder: JournalFolder, isInPlace: PlaceCheck) {
    this.#client = client;
    this.#folder = folder;
    this.#isInPlace = isInPlace;
  }

  tryWrite(): void {
    const { incarnation, memory } = this.#client;
    const { journalPen, sequencer, threads } = memory;
    if (this.isClosed || !journalPen.isOffered) return;
    const store = this.#store ?? this.#open();
    if (store === undefined || !journalPen.pass(Pen.FREE, incarnation)) return;
    let next: number = Pen.DROPPED;
    try {
      // Check AFTER taking the lock: the owner closes the log and THEN waits for the lock's holder.
      if (!threads.closed() && sequencer.refused() === 0) this.#write(this.#stepIn(store));
      next = Pen.FREE;
    } catch (error) {
      // Report these two errors, which the journal could not detect. It will run into any other itself.
      if (error instanceof StoreReplaced) next = Pen.REPLACED;
      if (isFailedSync(error)) next = Pen.SYNC_FAILED;
    } finally {
      journalPen.pass(incarnation, next);
    }
  }

  close(): void {
    this.isClosed = true;
    this.#store?.file.close();
  }

  #write(step: JournalStep): void {
    const client = this.#client;
    const { batches, writer } = step;
    step.takeOver();
    client.enter();
    try {
      batches.collect(writer, client.tail());
    } finally {
      client.exit();
    }
    if (batches.batch.positions === 0 || batches.batch.bytes > writer.left) return;
    const { usage } = client.memory;
    const { bytes } = batches.batch;
    // The journal writes the batch that reaches the reserve for deletions, and then grows the file.
    const beforeReserve = writer.left - client.space.reserveBytes;
    if (beforeReserve >= 0 && bytes > beforeReserve) return;
    step.write();
    // This is an estimate. Only the journal knows the free segments, and its next step corrects the value.
    usage.setDiskFree(usage.diskFree() - bytes);
    step.tell();
    step.handOver();
  }

  /** Returns a JournalStep whose writer is positioned in the journal's current segment. */
  #stepIn({ file, shape }: StoreFile): JournalStep {
    const { journalPen } = this.#client.memory;
    const { index, count } = journalPen.segment;
    const known = this.#step;
    if (known?.writer.segments.index === index && known.writer.segments.count === count)
      return known;
    const end = { ...journalPen.end, segments: [{ index, first: 0 }] };
    const writer = new JournalWriter(file, shape, end, count);
    const batches = known?.batches ?? new LogBatches(this.#client, shape.segmentBytes);
    this.#step = new JournalStep(this.#client, writer, batches, this.#isInPlace);
    return this.#step;
  }

  /**
   * Opens the file. Returns undefined if that fails, and this thread then leaves all writes to the journal.
   */
  #open(): StoreFile | undefined {
    try {
      this.#store = openStore(this.#folder);
      if (this.#store !== undefined && this.#isInPlace(this.#store.file)) return this.#store;
    } catch {
      // The process may have dropped its privileges or run out of file descriptors.
    }
    this.close();
    return undefined;
  }
}
