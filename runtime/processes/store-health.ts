/**
 * Tells the processes of a shared store about failures that only one of them has met, through the marks in
 * the file's header (header-marks.ts).
 *
 * After a failed sync, later syncs succeed although they do not write the lost data. Linux reports the
 * failure once on each descriptor that was open at the time, but not on the descriptor of a thread that
 * starts later. Other systems may report it only once. So a sync counts only if no failure has been recorded
 * since this process joined the store.
 */
import type { StoreProgress } from '../../shared-memory/store-progress.ts';
import { isFailedSync } from '../store/file-system.ts';
import { HeaderMarks, Mark, writeMark } from '../store/header-marks.ts';
import { StoreReplaced } from '../store/segment-writer.ts';
import type { StoreFile } from '../store/store-file.ts';

export class StoreHealth {
  readonly #store: StoreFile;
  readonly #progress: StoreProgress;
  readonly #marks: HeaderMarks;

  constructor(store: StoreFile, progress: StoreProgress) {
    this.#store = store;
    this.#progress = progress;
    this.#marks = new HeaderMarks(store.file, store.shape.id);
  }

  /** Ignores the failed syncs so far. Call it BEFORE a joining process rewrites the unsynced batches. */
  join(): void {
    this.#progress.setFailedSyncs(this.#marks.load().get(Mark.FAILED_SYNCS));
  }

  /** Syncs the file. Throws if this sync or an earlier one has failed, and throws StoreReplaced. */
  sync(): void {
    const [progress, marks] = [this.#progress, this.#marks];
    try {
      this.#store.file.sync();
    } catch (error) {
      this.report(error, 0);
      throw error;
    }
    // Check AFTER the sync, which may have waited for the sync that failed.
    if (!marks.load().isIntact()) throw new StoreReplaced();
    if (progress.hasSyncFailed() || marks.get(Mark.FAILED_SYNCS) !== progress.failedSyncs()) {
      const error = new Error('EIO: an earlier sync of the store has failed');
      throw Object.assign(error, { code: 'EIO', syscall: 'fdatasync' });
    }
  }

  /** Whether the file's durable mark is below the batch `number`, and can be raised. */
  isUnmarked(number: number): boolean {
    return this.#marks.load().isWritable && this.#marks.get(Mark.DURABLE) < number;
  }

  /** See HeaderMarks.raiseDurable(). Needs the write lock. Throws system errors and StoreReplaced. */
  markDurable(number: number, last = number): void {
    if (!this.#marks.load().isIntact()) throw new StoreReplaced();
    this.#marks.raiseDurable(this.#store.file, number, last);
  }

  /**
   * Records a failed sync, or that the file was overwritten, as far as the disk allows. Ignores other errors.
   * @param seen The number of the last batch that the caller knows of.
   */
  report(error: unknown, seen: number): void {
    const [progress, marks, { file }] = [this.#progress, this.#marks, this.#store];
    if (isFailedSync(error)) progress.setSyncFailed();
    else if (!(error instanceof StoreReplaced)) return;
    try {
      if (!marks.load().isWritable) return;
      if (!isFailedSync(error)) {
        if (marks.get(Mark.MISSING) < seen) writeMark(file, Mark.MISSING, seen);
      } else if (marks.get(Mark.FAILED_SYNCS) === progress.failedSyncs()) {
        // Only the first process counts a failure, so that a process that has joined since is not affected.
        writeMark(file, Mark.FAILED_SYNCS, progress.failedSyncs() + 1);
      }
    } catch (failure) {
      // The caller reports the original error.
      if ((failure as NodeJS.ErrnoException).syscall === undefined) throw failure;
    }
  }
}
