/**
 * The batches with which a process joins and leaves a shared store. shared-store.ts supplies the files, the
 * locks and the waiting, so the simulation can run this part on its own disk.
 */
import type { LogMemory } from '../../actors/log-memory.ts';
import { JOURNAL_ENDED } from '../../actors/sequencer.ts';
import { WriteLockState } from '../../shared-memory/journal-lock.ts';
import { JournalStat } from '../../shared-memory/journal-stats.ts';
import { firstIncarnation, processOf } from '../../shared-memory/process-table.ts';
import { BatchCursor, NO_VISITOR } from '../journal/batch-cursor.ts';
import {
  contentsOf,
  damagedError,
  type JournalContents,
  rewriteUnsynced,
} from '../journal/journal-reader.ts';
import { PROCESS_MAX } from '../journal/process-roster.ts';
import { copiesIn, segmentsFrom, withoutOriginals } from '../journal/segment-list.ts';
import { segmentOffset } from '../journal/segments.ts';
import { STORE_NAME, type StoreFile } from '../journal/store-file.ts';
import type { StoreAccess } from './store-access.ts';
import { StoreWriter } from './store-writer.ts';

export interface MemberParts {
  readonly store: StoreFile;
  readonly memory: LogMemory;
  readonly writeLock: Pick<StoreAccess, 'tryLock' | 'unlock'>;
  readonly now: () => number;
}

export class StoreMember {
  /** Whether the joining batch has been written. Read-only outside this class. */
  hasJoined = false;
  readonly cursor: BatchCursor;
  readonly #parts: MemberParts;
  readonly #writer: StoreWriter;

  /** Starts at the newest segment. Throws ERR_CORRUPT if the store has no batch. */
  constructor(parts: MemberParts) {
    const { store, memory, now } = parts;
    const cursor = new BatchCursor(store.file, store.shape);
    const newest = cursor.segments.read().at(-1);
    if (newest === undefined) throw damagedError(STORE_NAME, segmentOffset(0, 0));
    cursor.enter(newest);
    this.cursor = cursor;
    this.#parts = parts;
    this.#writer = new StoreWriter({ store, cursor, memory, isCurrentFile: () => true, now });
  }

  /**
   * Writes and syncs the batch that records this process's number. Returns false if it cannot do so yet.
   * @param numberOf Returns the number, or undefined if the attempt has to be repeated. It is called with the
   *   lock, and with the cursor at the store's end.
   */
  tryJoin(numberOf: () => number | undefined): boolean {
    const { file, shape } = this.#parts.store;
    this.#tryWithLock(() => {
      if (!this.#writer.mayJoin()) return;
      const number = numberOf();
      if (number === undefined) return;
      // A sync does not report a failure from before this process opened the file, so write again what such
      // a failure may have lost.
      const copies = copiesIn(this.cursor.segments.read());
      rewriteUnsynced(file, shape, { ...this.contents().end, copies });
      const threads = firstIncarnation(number + 1) - 1;
      this.#writer.writeEmpty({ threads, hasNoTrims: this.cursor.last.hasNoTrims === true });
      this.hasJoined = true;
    });
    // Sync BEFORE this process grants a position. The last durable batch may record a clean close.
    if (this.hasJoined) this.#writer.sync();
    return this.hasJoined;
  }

  /**
   * Describes the store up to the cursor. `window` is 0 because other processes are still using the store: no
   * granted position has been lost, so none has to become junk.
   */
  contents(): JournalContents {
    const { segments, last, offset } = this.cursor;
    const started = withoutOriginals(segments.read()).filter(({ number }) => number <= last.number);
    return {
      ...contentsOf(this.#parts.store.shape, segmentsFrom(started, last.trimMark), last, offset),
      window: 0,
    };
  }

  /** Lets this process's threads read and write the store. Call it AFTER joining. */
  start(): void {
    const { memory, store } = this.#parts;
    memory.journalStats[JournalStat.FILE_BYTES] = store.file.size();
    // Positions are granted under the write lock, and any thread may sync at any time.
    memory.sequencer.raiseGrantLimit(Number.MAX_SAFE_INTEGER);
    memory.writeLock.transfer(WriteLockState.JOURNAL, WriteLockState.FREE);
    memory.storeProgress?.setCursor(this.cursor.offset);
  }

  /** Rejects all further changes. Returns false if the disk has failed, so that nothing may be written. */
  beginLeaving(): boolean {
    const { sequencer, storeProgress } = this.#parts.memory;
    const reason = sequencer.rejectReason();
    // FIRST, so that an attached thread that takes the write lock after this one appends nothing.
    sequencer.setRejectReason(JOURNAL_ENDED);
    if (reason !== 0 && reason !== JOURNAL_ENDED) return false;
    this.cursor.tryJump(storeProgress?.cursor() ?? 0, Number.POSITIVE_INFINITY);
    return true;
  }

  /**
   * Records a clean close if no other process has the store open. Returns false if the write lock is taken.
   * Call sync() afterwards in either case.
   */
  tryLeave(hasOtherProcesses: () => boolean): boolean {
    return this.#tryWithLock(() => {
      if (!hasOtherProcesses()) this.#writer.writeClosed();
    });
  }

  sync(): void {
    this.#writer.sync();
  }

  /** Calls `action` with the write lock and the cursor at the end. Returns false if the lock is taken. */
  #tryWithLock(action: () => void): boolean {
    const { writeLock } = this.#parts;
    while (!this.cursor.advance(NO_VISITOR));
    if (!writeLock.tryLock()) return false;
    try {
      while (!this.cursor.advance(NO_VISITOR));
      action();
      return true;
    } finally {
      writeLock.unlock();
    }
  }
}

/** Returns the next number that is not `taken`, starting after the process of the incarnation `threads`. */
export function nextProcessNumber(threads: number, taken: ReadonlySet<number>): number {
  let number = processOf(threads);
  do number = number >= PROCESS_MAX ? 1 : number + 1;
  while (taken.has(number));
  return number;
}

/**
 * Records this process's number in `memory`, once the store has been loaded into it. `batch` is the number of
 * the joining batch, or 0 if that batch is not written yet.
 */
export function setProcessNumber(memory: LogMemory, process: number, batch: number): void {
  memory.threads.setLastIncarnation(firstIncarnation(process));
  memory.processes?.raiseNewest(batch, process);
  memory.storeProgress?.raiseTrimMark(memory.sequencer.trimMark());
}
