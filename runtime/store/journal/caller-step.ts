/**
 * Lets a *caller*, an application thread that is waiting for durability, write and sync the next batch itself
 * if the file's write lock (WriteLock) is free. On a fast disk, a round trip to the journal's thread would
 * take as long as the sync. Only the journal starts segments, records trims of single positions, and handles
 * errors.
 */
import { join } from 'node:path';
import { WriteLockState } from '../../../shared-memory/journal-lock.ts';
import type { InlineSync } from '../../log/durable-results.ts';
import type { LogClient } from '../../log/log-client.ts';
import {
  borrowedFolder,
  DiskFolder,
  type FileCheck,
  type FileIdentity,
  fileCheck,
} from '../files/disk-folder.ts';
import { isFailedSync, STORE_NAME, type StoreFolder } from '../files/file-system.ts';
import { BATCH_HEADER_BYTES } from '../format/batch.ts';
import { SegmentWriter, StoreReplaced } from '../format/segment-writer.ts';
import { openStore, type StoreFile } from '../format/store-file.ts';
import { LogBatches } from '../log-batches.ts';
import { JournalStep } from './journal-step.ts';

/** The location of an open log's store. */
export interface StoreLocation {
  readonly directory: string;
  readonly file: FileIdentity;
}

/**
 * Returns the function with which a thread's ClientHost creates its CallerStep. An attached thread opens the
 * file itself: a failed sync is reported once per open file, and the thread may die before it has passed that
 * on.
 */
export function callerSteps(
  { directory, file }: StoreLocation,
  isOwner: boolean,
): (client: LogClient) => CallerStep {
  return (client) => {
    const descriptor = client.memory.sharedFile.descriptor();
    const folder = isOwner ? borrowedFolder(descriptor, directory) : new DiskFolder(directory);
    return new CallerStep(client, folder, fileCheck(join(directory, STORE_NAME), file));
  };
}

export class CallerStep implements InlineSync {
  readonly #client: LogClient;
  readonly #folder: StoreFolder;
  readonly #isCurrentFile: FileCheck;
  #store: StoreFile | undefined;
  #step: JournalStep | undefined;
  isClosed = false;

  constructor(client: LogClient, folder: StoreFolder, isCurrentFile: FileCheck) {
    this.#client = client;
    this.#folder = folder;
    this.#isCurrentFile = isCurrentFile;
  }

  tryWrite(): void {
    const { incarnation, memory } = this.#client;
    const { writeLock, sequencer, threads } = memory;
    if (this.isClosed || !writeLock.isAvailable) return;
    const store = this.#store ?? this.#open();
    if (store === undefined || !writeLock.transfer(WriteLockState.FREE, incarnation)) return;
    // The state in which to release the lock. DROPPED makes the journal recover the end from the file.
    let next: number = WriteLockState.DROPPED;
    try {
      // Check AFTER taking the lock: the owner closes the log and THEN waits for the lock's holder.
      if (!threads.closed() && sequencer.rejectReason() === 0) this.#write(this.#stepFor(store));
      next = WriteLockState.FREE;
    } catch (error) {
      // The journal might not detect these two errors, so report them through the lock. It will encounter any
      // other error when it writes the batch itself.
      if (error instanceof StoreReplaced) next = WriteLockState.REPLACED;
      if (isFailedSync(error)) next = WriteLockState.SYNC_FAILED;
    } finally {
      writeLock.transfer(incarnation, next);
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
    step.write();
    // The appending threads have counted the entries, but not the batch's header.
    const { fileUsage } = client.memory;
    fileUsage.setAllocatedEnd(fileUsage.allocatedEnd() - BATCH_HEADER_BYTES);
    step.announce();
    step.handOver();
    step.markDurable();
  }

  /** Returns a JournalStep whose writer is positioned in the journal's current segment. */
  #stepFor({ file, shape }: StoreFile): JournalStep {
    const { writeLock } = this.#client.memory;
    const { index, count } = writeLock.segment;
    const known = this.#step;
    if (known?.writer.segments.index === index && known.writer.segments.count === count)
      return known;
    const end = { ...writeLock.end, segments: [{ index, first: 0 }] };
    const writer = new SegmentWriter(file, shape, end, count);
    const batches = known?.batches ?? new LogBatches(this.#client, shape.segmentBytes);
    this.#step = new JournalStep(this.#client, writer, batches, this.#isCurrentFile);
    return this.#step;
  }

  /**
   * Opens the file. Returns undefined if that fails, and this thread then leaves all writes to the journal.
   */
  #open(): StoreFile | undefined {
    try {
      this.#store = openStore(this.#folder);
      if (this.#store !== undefined && this.#isCurrentFile(this.#store.file)) return this.#store;
    } catch {
      // The process may have dropped its privileges or run out of file descriptors.
    }
    this.close();
    return undefined;
  }
}
