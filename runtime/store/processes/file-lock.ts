/**
 * Waits for the write lock of a shared store (page-lock.ts), and follows the file once it has the lock. The
 * system's own wait for a lock has no timeout, and would freeze the event loop for as long as the holder is
 * stopped. So threads poll.
 *
 * A reservation in the lock page does not reach the users of another page. So while there are several pages,
 * a reservation that is not brief is stored in the end mark instead (batch.ts).
 */
import { JOURNAL_ENDED } from '../../../actors/sequencer.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { Deadline, RepairBackoff } from '../../log/deadline.ts';
import { diskError } from '../../log/disk-error.ts';
import type { TimeLimit } from '../../log/file-space.ts';
import { RESERVED_MS_MAX } from '../../log/log-access.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { Procedure } from '../../log/procedure.ts';
import type { BatchCursor } from '../format/batch-cursor.ts';
import { FROZEN_MS, isFrozen, type ProcessRecord, pidsOf } from '../locks/process-files.ts';
import { BRIEF_MS, type PageLock } from './page-lock.ts';
import type { StoreAccess } from './store-access.ts';
import type { StoreWriter } from './store-writer.ts';

/** How often a change that a read is waiting for checks whether any process is frozen. */
const FROZEN_POLL_MS = 50;

/** What FileLock needs from SharedFileClient. */
interface FollowedFile {
  readonly cursor: BatchCursor;
  readonly pageLock: PageLock;
  readonly writer: Pick<StoreWriter, 'writeEndMark'>;
  readonly isClosed: boolean;
  readonly hasJoined: boolean;
  trySync(): boolean;
  tryRecordProcess(): boolean;
  tryWithLock(action: () => void): boolean;
  failure(error: unknown, state: string): TangoError;
}

export class FileLock {
  readonly #client: LogClient;
  readonly #access: StoreAccess;
  readonly #lock: PageLock;
  readonly #file: FollowedFile;
  /** The number of the batch whose end mark holds this thread's reservation, or -1. */
  #reservedAt = -1;
  /** The number of the last batch when this thread first had to wait after that batch, and the time then. */
  #waitingAt = -1;
  #waitingSinceMs = 0;
  #triedMs = 0;
  #checkedMs = 0;
  /** The number of the last batch when this thread last blocked in vain. */
  #blockedAt = -1;

  constructor(client: LogClient, access: StoreAccess, file: FollowedFile) {
    this.#client = client;
    this.#access = access;
    this.#lock = file.pageLock;
    this.#file = file;
  }

  /**
   * Takes the lock and follows the file to its end. Returns false, without the lock, if that is not possible
   * at once, or if another thread has a reservation. Throws if the log accepts no more changes.
   */
  tryLock(): boolean {
    const file = this.#file;
    const { sequencer, storeProgress } = this.#client.memory;
    if (file.isClosed) throw diskError(JOURNAL_ENDED, 'nothing was changed');
    // The sessions of a process that writes depend on its heartbeats, even while the owner is blocked.
    this.#client.startJournal();
    if (!file.hasJoined || !this.#tryPageLock()) return false;
    let isReady = false;
    try {
      // Check AFTER taking the lock: the owner sets the reason, and THEN takes the lock for its last sync.
      const reason = sequencer.rejectReason();
      if (reason !== 0) throw diskError(reason, 'nothing was changed');
      storeProgress?.setHolding(file.cursor.last.checksum | 1);
      const isAtEnd = this.#lock.isUnchanged || file.trySync();
      isReady = isAtEnd && !this.#isReservedByOther() && file.tryRecordProcess();
    } finally {
      if (!isReady) this.unlock();
    }
    return isReady;
  }

  /** Like tryLock(), but blocks the thread for a few milliseconds if the lock is taken. */
  tryLockBriefly(): boolean {
    return this.tryLock() || this.#retryBriefly(() => !this.#isReservedByOther() && this.tryLock());
  }

  unlock(): void {
    this.#client.memory.storeProgress?.setHolding(0);
    this.#lock.unlock();
  }

  /** See SharedStoreCalls.reserve(). */
  reserve(ms: number, meanwhile: () => void): Procedure<void> | undefined {
    if (this.#tryReserve(ms)) return undefined;
    const attempt = (): boolean => {
      meanwhile();
      return this.#tryReserve(ms);
    };
    return this.#retryBriefly(attempt) ? undefined : this.#waitToReserve(attempt);
  }

  cancelReservation(): void {
    const { cursor, writer } = this.#file;
    this.#lock.cancel();
    if (this.#reservedAt !== cursor.last.number) return;
    // If this fails, the reservation expires by itself.
    this.#file.tryWithLock(() => {
      if (this.#reservedAt === cursor.last.number) writer.writeEndMark();
    });
    this.#reservedAt = -1;
  }

  /** Waits for the lock, and calls `action` with it. Throws ERR_TIMEOUT, or like tryLock(). */
  *withLock<T>(action: () => T, deadline: TimeLimit = new Deadline(this.#client)): Procedure<T> {
    for (const backoff = new RepairBackoff(this.#client); !this.tryLock(); yield* backoff.pause()) {
      this.#file.trySync();
      this.#checkTimeout(deadline);
    }
    try {
      return action();
    } finally {
      this.unlock();
    }
  }

  #tryPageLock(): boolean {
    try {
      return this.#lock.tryLock();
    } catch (error) {
      throw this.#file.failure(error, 'nothing was changed');
    }
  }

  #tryReserve(ms: number): boolean {
    if (!this.#lock.tryReserve(ms)) return false;
    if (ms <= BRIEF_MS || this.#lock.isAlone) return true;
    const { cursor, writer } = this.#file;
    return this.#file.tryWithLock(() => {
      writer.writeEndMark(Math.ceil(ms));
      this.#reservedAt = cursor.last.number;
    });
  }

  /**
   * Gives up if no thread can write. The transaction may only read, and otherwise its append reports that.
   */
  *#waitToReserve(attempt: () => boolean): Procedure<void> {
    const file = this.#file;
    const [deadline, backoff] = [new Deadline(this.#client), new RepairBackoff(this.#client)];
    while (!deadline.passed && this.#waitedMs() <= RESERVED_MS_MAX && !this.#lock.isStalled) {
      if (this.#client.memory.sequencer.rejectReason() !== 0) return;
      yield* backoff.pause();
      if (file.trySync() && attempt()) return;
    }
  }

  #retryBriefly(attempt: () => boolean): boolean {
    const file = this.#file;
    // Do not block in a flight, which would delay a reconfiguration. Nor block again if nothing has been
    // written since the last time, because the lock may then stay unavailable for long.
    if (this.#client.flight.depth > 0 || this.#blockedAt === file.cursor.last.number) return false;
    // Follow the file now, so that less is left to do with the lock.
    if (this.#lock.retryBriefly(() => file.trySync() && attempt())) return true;
    this.#blockedAt = file.cursor.last.number;
    return false;
  }

  #isReservedByOther(): boolean {
    const { reservedMs = 0, last } = this.#file.cursor;
    return reservedMs > 0 && last.number !== this.#reservedAt && this.#waitedMs() < reservedMs;
  }

  /** Returns how long this thread has been trying for the lock since the last batch was written. */
  #waitedMs(): number {
    const [{ number }, nowMs] = [this.#file.cursor.last, this.#client.context.now()];
    if (number !== this.#waitingAt || nowMs - this.#triedMs > FROZEN_MS)
      [this.#waitingAt, this.#waitingSinceMs] = [number, nowMs];
    this.#triedMs = nowMs;
    return nowMs - this.#waitingSinceMs;
  }

  /**
   * Throws ERR_TIMEOUT at the deadline. The time that earlier calls have waited counts too, so that a queue
   * of calls fails together. A read waits for its thread's earlier changes. So while a read is waiting, they
   * fail after only FROZEN_MS if any process is frozen, which is then assumed to hold the lock.
   */
  #checkTimeout(deadline: TimeLimit): void {
    const waitedMs = this.#waitedMs();
    if (deadline.passed || waitedMs >= this.#client.times.operationMs)
      throw blockedError(this.#access.processes());
    if (waitedMs < FROZEN_MS || this.#client.waitingReads === 0) return;
    const nowMs = this.#client.context.now();
    if (nowMs - this.#checkedMs < FROZEN_POLL_MS) return;
    const processes = this.#access.processes();
    // A process that has only read looks frozen while it blocks, so a running holder of the lock decides.
    if (processes.some(isFrozen) && !processes.some(isWriting)) throw blockedError(processes);
    this.#checkedMs = nowMs;
  }
}

function isWriting(record: ProcessRecord): boolean {
  return record.blocksWriters && !isFrozen(record);
}

/** The error for a writer that cannot get the lock. It names the processes that may be holding it. */
export function blockedError(processes: readonly ProcessRecord[], isExcluded = false): TangoError {
  if (isExcluded) {
    const text =
      'this process cannot share memory with the other processes, and they do not respond';
    const remedy = 'resume or kill them, or run all processes as one user in one IPC namespace';
    return new TangoError('ERR_TIMEOUT', `${text}: pid=${pidsOf(processes)}; ${remedy}`);
  }
  const writing = processes.filter(isWriting);
  const suspects = writing.length > 0 ? writing : processes.filter(isFrozen);
  if (suspects.length === 0)
    return new TangoError(
      'ERR_TIMEOUT',
      "the store's write lock did not become free, so nothing was changed",
    );
  const text =
    "a process is frozen or stalled while it holds the store's write lock, so nothing was changed";
  const pids = suspects.map(({ pid }) => pid).join(',');
  return new TangoError('ERR_TIMEOUT', `${text}: pid=${pids}; resume or kill that process`);
}
