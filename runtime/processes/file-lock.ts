/**
 * Takes the write lock of a shared store for one thread. The system's own wait for a lock has no timeout, and
 * would freeze the event loop for as long as the holder is stopped. So threads poll.
 *
 * A transaction that has had a conflict can reserve the next batch, by storing a duration in the end mark
 * (batch.ts). Other writers then wait until that batch is written, or the duration has passed. A reservation
 * is advisory, and the lock is not held while it lasts. So a transaction function that hangs, or whose
 * process stops, delays other writers only for that duration.
 */
import { JOURNAL_ENDED } from '../../actors/sequencer.ts';
import { TangoError } from '../../common/tango-error.ts';
import { Deadline, RepairBackoff } from '../log/deadline.ts';
import { diskError } from '../log/disk-error.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Procedure } from '../log/procedure.ts';
import type { BatchCursor } from '../store/batch-cursor.ts';
import { FROZEN_MS, isFrozen, type ProcessRecord } from '../store/process-files.ts';
import type { StoreAccess } from './store-access.ts';

/**
 * The pause between two attempts of tryLockBriefly(). It is longer under contention, so that each process
 * writes many batches in a row, and the other processes apply them in bulk.
 */
const [NAP_MS, CONTENDED_NAP_MS] = [0.1, 0.4];
/** The lock is contended if this thread has found it taken within this time. */
const CONTENDED_MS = 3;
/** tryLockBriefly() pauses for at most about this long. */
const BLOCK_MS_MAX = 2;
/** How often a change that a read is waiting for checks whether any process is frozen. */
const FROZEN_POLL_MS = 50;

/** What FileLock needs from SharedFileClient. */
interface FollowedFile {
  readonly cursor: BatchCursor;
  readonly isClosed: boolean;
  readonly hasJoined: boolean;
  readonly waitingReads: number;
  trySync(): boolean;
  tryRecordProcess(): boolean;
}

export class FileLock {
  /** The number of the batch whose end mark holds this thread's reservation, or -1. */
  reservedAt = -1;
  readonly #client: LogClient;
  readonly #access: StoreAccess;
  readonly #file: FollowedFile;
  /** The number of the last batch when this thread first had to wait after that batch, and the time then. */
  #waitingAt = -1;
  #waitingSinceMs = 0;
  #triedMs = 0;
  #checkedMs = 0;
  #napEndedMs = Number.NEGATIVE_INFINITY;

  constructor(client: LogClient, access: StoreAccess, file: FollowedFile) {
    this.#client = client;
    this.#access = access;
    this.#file = file;
  }

  /**
   * Takes the lock and follows the file to its end. Returns false, without the lock, if that is not possible
   * at once, or if another thread has reserved the next batch. Throws if the log accepts no more changes.
   */
  tryLock(): boolean {
    const file = this.#file;
    const { sequencer, storeProgress } = this.#client.memory;
    if (file.isClosed) throw diskError(JOURNAL_ENDED, 'nothing was changed');
    // The sessions of a process that writes depend on its heartbeats, even while the owner is blocked.
    this.#client.startActors();
    if (!file.hasJoined || !this.#access.tryLock()) return false;
    let isReady = false;
    try {
      // Check AFTER taking the lock: the owner sets the reason, and THEN takes the lock for its last sync.
      const reason = sequencer.rejectReason();
      if (reason !== 0) throw diskError(reason, 'nothing was changed');
      storeProgress?.setHolding(file.cursor.last.checksum | 1);
      isReady = file.trySync() && !this.#isReservedByOther() && file.tryRecordProcess();
    } finally {
      if (!isReady) this.unlock();
    }
    return isReady;
  }

  /** Like tryLock(), but blocks the thread for a millisecond or two if the lock is taken. */
  tryLockBriefly(): boolean {
    if (this.tryLock()) return true;
    // Do not block in a flight, which would delay a reconfiguration. Nor block if this thread has already had
    // to wait since the last batch, because the lock may then stay unavailable for long.
    if (this.#client.flight.depth > 0 || this.#waitingAt === this.#file.cursor.last.number)
      return false;
    const nowMs = this.#client.context.now();
    const napMs = nowMs - this.#napEndedMs < CONTENDED_MS ? CONTENDED_NAP_MS : NAP_MS;
    for (let blockedMs = 0; blockedMs < BLOCK_MS_MAX; blockedMs += napMs) {
      this.#access.nap(napMs);
      this.#napEndedMs = this.#client.context.now();
      // Follow the file now, so that less is left to do with the lock.
      if (this.#file.trySync() && !this.#isReservedByOther() && this.tryLock()) return true;
    }
    return false;
  }

  unlock(): void {
    this.#client.memory.storeProgress?.setHolding(0);
    this.#access.unlock();
  }

  /** Waits for the lock, and calls `action` with it. Throws ERR_TIMEOUT, or like tryLock(). */
  *withLock<T>(action: () => T, deadline = new Deadline(this.#client)): Procedure<T> {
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

  #isReservedByOther(): boolean {
    const { reservedMs = 0, last } = this.#file.cursor;
    return reservedMs > 0 && last.number !== this.reservedAt && this.#waitedMs() < reservedMs;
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
  #checkTimeout(deadline: Deadline): void {
    const waitedMs = this.#waitedMs();
    if (deadline.passed || waitedMs >= this.#client.times.operationMs)
      throw blockedError(this.#access.processes());
    if (waitedMs < FROZEN_MS || this.#file.waitingReads === 0) return;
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
export function blockedError(processes: readonly ProcessRecord[]): TangoError {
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
