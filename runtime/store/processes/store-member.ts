/**
 * The batches with which a process joins and leaves a shared store. shared-store.ts supplies the files, the
 * locks and the waiting, so the simulation can run this part on its own disk.
 *
 * If the disk is too full for the joining batch, the process stays *unrecorded*: it is in the roster and
 * follows the file, and its first change writes that batch. The first process may then not have recovered the
 * store either. So a process that finds no recorded process alive completes the recovery in its joining
 * batch. Repeating a recovery only skips positions.
 */
import type { LogMemory } from '../../../actors/log-memory.ts';
import { JOURNAL_ENDED } from '../../../actors/sequencer.ts';
import { WriteLockState } from '../../../shared-memory/journal-lock.ts';
import { JournalStat } from '../../../shared-memory/journal-stats.ts';
import { firstIncarnation, processOf } from '../../../shared-memory/process-table.ts';
import { checkOverwrites } from '../begin-appends.ts';
import { isFailedSync, isFull, STORE_NAME } from '../files/file-system.ts';
import { Absent } from '../format/batch.ts';
import { BatchCursor, NO_VISITOR } from '../format/batch-cursor.ts';
import {
  copiesIn,
  type StartedSegment,
  segmentsFrom,
  withoutOriginals,
} from '../format/segment-list.ts';
import { segmentOffset } from '../format/segments.ts';
import type { StoreFile } from '../format/store-file.ts';
import { contentsOf, rewriteUnsynced, type StoreContents } from '../format/store-scanner.ts';
import { damagedError, FORMAT, readHeader, upgradeFormat } from '../format/store-shape.ts';
import { withoutUnusedEnds } from '../format/unused-ends.ts';
import { PROCESS_MAX } from '../locks/process-roster.ts';
import type { PageLock } from './page-lock.ts';
import type { WriteAccess } from './store-access.ts';
import { StoreWriter } from './store-writer.ts';

export interface MemberParts {
  readonly store: StoreFile;
  readonly memory: LogMemory;
  readonly writeLock: WriteAccess;
  readonly now: () => number;
}

export class StoreMember {
  /** Whether tryJoin() has succeeded. Read-only outside this class. */
  hasJoined = false;
  readonly cursor: BatchCursor;
  readonly #parts: MemberParts;
  readonly #writer: StoreWriter;
  readonly #lock: PageLock;

  /** Starts at the newest segment. Throws ERR_CORRUPT if the store has no batch. */
  constructor(parts: MemberParts) {
    const { store, memory, now } = parts;
    const cursor = new BatchCursor(store.file, store.shape);
    const newest = cursor.segments.read().at(-1);
    if (newest === undefined) throw damagedError(STORE_NAME, segmentOffset(0, 0));
    cursor.enter(newest);
    this.cursor = cursor;
    this.#parts = parts;
    this.#lock = parts.writeLock.newLock();
    this.#writer = new StoreWriter({
      store,
      cursor,
      memory,
      followsTrims: false,
      isCurrentFile: () => true,
      now,
    });
  }

  /** See PageLock.isExcluded. */
  get isExcluded(): boolean {
    return this.#lock.isExcluded;
  }

  /**
   * Writes the joining batch of an unrecorded process. Returns false instead if a process of an earlier
   * format has been recorded first. Needs the write lock. Throws like a write.
   */
  static recordLate(parts: MemberParts): boolean {
    const { store, memory, writeLock } = parts;
    // Check FIRST, so that a change on a full disk fails before it reads a segment.
    checkOverwrites(store.file);
    if (hasEarlierWriters(store, writeLock)) return false;
    const member = new StoreMember(parts);
    while (!member.cursor.advance(NO_VISITOR));
    member.#rewriteUnsynced();
    // This process has synced without that rewrite, so its headers would count those batches as durable.
    member.sync();
    member.#record(memory.storeProgress?.unrecordedProcess() ?? 0, writeLock.mayHaveWriters());
    member.sync();
    // Clear this LAST: other threads then grant positions.
    memory.storeProgress?.setUnrecordedProcess(0);
    return true;
  }

  /**
   * Writes and syncs the batch that records this process's number, unless the disk is full. Returns false if
   * the call has to be repeated.
   * @param numberOf Returns the number, or undefined if the attempt has to be repeated. It is called with the
   *   lock, and with the cursor at the store's end.
   */
  tryJoin(numberOf: () => number | undefined): boolean {
    const { memory, writeLock } = this.#parts;
    this.#tryWithLock(() => {
      // The writer is synced if this is the first process, and it has just recovered the store.
      const isRecovered = this.#writer.isSynced || writeLock.mayHaveWriters();
      if (!this.#writer.mayJoin(isRecovered)) return;
      const number = numberOf();
      if (number === undefined) return;
      try {
        this.#rewriteUnsynced();
        this.#record(number, isRecovered);
      } catch (error) {
        if (!isFull(error as Error) || isFailedSync(error)) throw error;
        memory.storeProgress?.setUnrecordedProcess(number);
      }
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
  contents(): StoreContents {
    const { file, shape } = this.#parts.store;
    const { contents, used } = this.#describe();
    const recordBytes = withoutUnusedEnds(file, shape, used, contents.recordBytes);
    return { ...contents, recordBytes, window: 0 };
  }

  #describe(): { contents: StoreContents; used: StartedSegment[] } {
    const { segments, last, offset, segmentIndex: index } = this.cursor;
    const started = withoutOriginals(segments.read()).filter(({ number }) => number <= last.number);
    // If everything up to the cursor is trimmed, other processes may have reused even the cursor's segment.
    const own = { index, first: last.first, number: last.number, batch: last, displacement: 0 };
    const used = started.length > 0 ? segmentsFrom(started, last.trimMark) : [own];
    return { contents: contentsOf(this.#parts.store.shape, used, last, offset), used };
  }

  /** Lets this process's threads read and write the store. Call it AFTER joining. */
  start(): void {
    const { memory, store } = this.#parts;
    memory.journalStats[JournalStat.FILE_BYTES] = store.file.size();
    // Positions are granted under the write lock, and any thread may sync at any time.
    memory.sequencer.raiseGrantLimit(Number.MAX_SAFE_INTEGER);
    memory.writeLock.transfer(WriteLockState.JOURNAL, WriteLockState.FREE);
    memory.processes?.raiseNewest(this.cursor.last.number, processOf(this.cursor.last.threads));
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
    const { storeProgress } = this.#parts.memory;
    // A reservation can outlast the wait of close().
    this.#lock.revoke();
    // The remaining processes may be blocked. Their maintainers make the page exempt again if they write.
    this.#lock.trySetExempt(false);
    return this.#tryWithLock(() => {
      // An unrecorded process must not erase the grant window of an earlier run.
      const isRecorded = storeProgress?.unrecordedProcess() === 0;
      if (isRecorded && !hasOtherProcesses()) this.#writer.writeClosed();
    });
  }

  sync(): void {
    this.#writer.sync();
  }

  /** Rewrites what a failed sync may have lost before this process opened the file. No sync reports it. */
  #rewriteUnsynced(): void {
    const { file, shape } = this.#parts.store;
    const copies = copiesIn(this.cursor.segments.read());
    rewriteUnsynced(file, shape, { ...this.#describe().contents.end, copies });
  }

  /** Writes the joining batch. Unless the store `isRecovered`, it also does the work of beginAppends(). */
  #record(process: number, isRecovered: boolean): void {
    const { store, writeLock } = this.#parts;
    const { last } = this.cursor;
    const writer = this.#writer;
    // Processes with later numbers may have been recorded first.
    const isNewest = isAfter(process, processOf(last.threads));
    const threads = isNewest ? firstIncarnation(process + 1) - 1 : last.threads;
    writer.begin();
    for (let i = isRecovered ? 0 : last.window; i > 0; i--) writer.batch.addAbsent(Absent.JUNK);
    writer.write({ threads });
    if (!isRecovered) {
      writer.sync();
      upgradeFormat(store.file);
    }
    writeLock.addWriter();
  }

  /** Calls `action` with the write lock and the cursor at the end. Returns false if the lock is taken. */
  #tryWithLock(action: () => void): boolean {
    const lock = this.#lock;
    // Without the lock, do not chase the end: busy writers can be faster than this thread's cold code.
    this.cursor.trySkip(lock.lastBatch);
    this.cursor.advance(NO_VISITOR);
    if (!lock.tryLock() && !lock.retryBriefly(() => lock.tryLock())) return false;
    try {
      this.cursor.trySkip(lock.lastBatch);
      while (!this.cursor.advance(NO_VISITOR));
      action();
      return true;
    } finally {
      lock.unlock();
    }
  }
}

/**
 * Returns whether processes of an earlier format write to the store. A process upgrades the store BEFORE it
 * becomes a writer. Needs the write lock. Throws ERR_UNSUPPORTED if the store has a later format by now.
 */
export function hasEarlierWriters({ file }: StoreFile, writeLock: WriteAccess): boolean {
  return readHeader(file, STORE_NAME).format < FORMAT && writeLock.mayHaveWriters();
}

/**
 * Returns the next number that is not `taken`. It starts after the process of the incarnation `threads`, and
 * after `skipped` more numbers.
 */
export function nextProcessNumber(
  threads: number,
  taken: ReadonlySet<number>,
  skipped = 0,
): number {
  let number = (Math.min(processOf(threads), PROCESS_MAX) + skipped) % PROCESS_MAX;
  do number = number >= PROCESS_MAX ? 1 : number + 1;
  while (taken.has(number));
  return number;
}

/** Returns whether `process` is less than half of all numbers ahead of `other`. The numbers wrap around. */
function isAfter(process: number, other: number): boolean {
  const distance = (process - Math.min(other, PROCESS_MAX) + PROCESS_MAX) % PROCESS_MAX;
  return distance > 0 && distance < PROCESS_MAX / 2;
}

/**
 * Records this process's number in `memory`, once the store has been loaded into it. `batch` is the number of
 * the last loaded batch, or 0 for the first process.
 */
export function setProcessNumber(memory: LogMemory, process: number, batch: number): void {
  memory.processes?.raiseNewest(batch, processOf(memory.threads.lastIncarnation()));
  memory.threads.setLastIncarnation(firstIncarnation(process));
}
