/**
 * The write lock of a shared store, as one thread sees it (protocol.md#lock-page). It is a word in the lock
 * page, so a free lock needs no system call:
 *
 *   free ──▶ reserved ──▶ writing ──▶ free
 *
 * A thread with a reservation may run application code. Any thread takes an expired reservation, even from a
 * frozen process. A lock in the state `writing` is taken only from a dead thread.
 *
 * Processes that cannot map each other's page, such as those of two containers, have different pages. So a
 * writer also takes the system's lock on the store's file, unless its page has *claimed* the store. And a
 * reader trusts the page's version only for LEASE_MS after it has found no other page.
 */
import { Claim, FREE, holderOf, isWriting, type LockPage } from '../../shared-memory/lock-page.ts';
import { HeaderMarks, Mark, writeMark } from '../store/header-marks.ts';
import type { PageUsers } from '../store/page-users.ts';
import type { StoreFile } from '../store/store-file.ts';
import type { SystemWriteLock } from '../store/store-lock.ts';

/**
 * The reservation for a plain change, and for the first attempt of a transaction. It outlasts a time slice of
 * the system, because taking the lock from a thread that is only descheduled wastes its attempt.
 */
export const BRIEF_MS = 10;
/** A thread that finds another page waits this long before its first write. */
export const LEASE_MS = 50;
/**
 * A thread that has waited this long becomes the next in line, and other threads then leave the lock to it
 * for as long. Handing the lock over at once would cost a wake-up for each change. For the gain, see
 * `tangolog bench processes --durability later`.
 */
const TURN_MS = 2;
/** A writer that shows no progress for this long counts as stalled, and may be dead. */
const STALLED_MS = 5;
/** The first pause of retryBriefly(), which doubles unless the thread is next in line. */
const NAP_MS = 0.05;
/** retryBriefly() blocks for at most about this long. */
const BLOCK_MS_MAX = 10;
/** Stands for a version that is not known. It is odd, like the version during a write. */
const UNKNOWN = -1;

export interface PageLockParts {
  readonly page: LockPage;
  readonly users: PageUsers;
  readonly systemLock: Pick<SystemWriteLock, 'tryLock' | 'unlock'>;
  readonly store: StoreFile;
  readonly now: () => number;
  /** Blocks the thread for about `ms`, without using a core. */
  readonly nap: (ms: number) => void;
}

export class PageLock {
  /** Whether the last tryLock() has found that nothing was written since this thread read to the end. */
  isUnchanged = false;
  readonly #parts: PageLockParts;
  readonly #page: LockPage;
  readonly #id: number;
  /** When this thread may first write. Undefined once it has found that no other page has a claim. */
  #admittedMs: number | undefined;
  #hasSystemLock = false;
  /** Whether the last check has found no other page, and until when that result is used. */
  #isAlone = false;
  #leaseEndMs = Number.NEGATIVE_INFINITY;
  /** The version at which this thread has read the file to its end, and that of the read in progress. */
  #readVersion = UNKNOWN;
  #readingVersion = UNKNOWN;
  #isAtEnd = false;
  /** The state of the lock that last made this thread wait, and since when the lock has had that state. */
  #waitsFor = { word: FREE, version: UNKNOWN, sinceMs: 0 };
  /** Since when this thread has been waiting for the lock, if it is. */
  #waitingSinceMs: number | undefined;

  /** The thread must already count among the `users`. */
  constructor(parts: PageLockParts) {
    this.#parts = parts;
    this.#page = parts.page;
    this.#id = parts.users.id;
    // The users of another page may have checked for other pages just before this thread came.
    const waitMs = parts.users.hasOtherPage(false) ? LEASE_MS : 0;
    this.#admittedMs = parts.now() + waitMs;
  }

  /** Whether all threads use this page. It may be out of date, but then no other thread has written yet. */
  get isAlone(): boolean {
    const nowMs = this.#parts.now();
    if (nowMs < this.#leaseEndMs) return this.#isAlone;
    this.#isAlone = this.#page.token !== 0 && !this.#parts.users.hasOtherPage(true);
    // The lease starts BEFORE the check.
    this.#leaseEndMs = nowMs + LEASE_MS;
    // A thread with another page may have come, written and left since the last lease.
    this.forgetVersion();
    return this.#isAlone;
  }

  /** Returns true if the file may have changed since endRead(). Call it BEFORE reading the file. */
  beginRead(): boolean {
    const version = this.isAlone ? this.#page.version() : UNKNOWN;
    this.#readingVersion = version;
    return version !== this.#readVersion || isWriting(version);
  }

  /** Records that the read since beginRead() has reached the end of the file. */
  endRead(): void {
    this.#readVersion = this.#readingVersion;
  }

  /** Makes the next read look at the file. */
  forgetVersion(): void {
    this.#readVersion = this.#readingVersion = UNKNOWN;
  }

  /** Reserves the lock for `ms`, or returns false. Call it repeatedly to outwait the other threads. */
  tryReserve(ms: number): boolean {
    const page = this.#page;
    const id = this.#id;
    const word = page.lockWord();
    const isFree = word === FREE && (page.next() === 0 || page.next() === id);
    const mayTake = isFree || holderOf(word) === id || this.#mayTakeOver(word);
    if (!mayTake || !page.tryReserve(id, word, ms)) return false;
    if (this.#waitingSinceMs !== undefined) this.#endWait();
    return true;
  }

  /** Ends this thread's reservation, or its wait for one. */
  cancel(): void {
    this.#page.cancel(this.#id);
    if (this.#waitingSinceMs !== undefined) this.#endWait();
  }

  /** Whether the writer that the last attempt has met shows no progress. */
  get isStalled(): boolean {
    const { word, sinceMs } = this.#waitsFor;
    return isWriting(word) && this.#parts.now() - sinceMs >= STALLED_MS;
  }

  /** Takes the lock for writing, or returns false. Throws system errors, and then does not hold the lock. */
  tryLock(): boolean {
    const page = this.#page;
    if (!this.tryReserve(BRIEF_MS)) return false;
    const version = page.tryBeginWrite(this.#id);
    if (version < 0) return false;
    const isClaimed = this.#admittedMs === undefined && page.claim() === Claim.HELD;
    // Without the claim, only the lease would vouch for the version. A write must not depend on a clock.
    this.isUnchanged = isClaimed && version === this.#readVersion && !isWriting(version);
    this.#isAtEnd = false;
    if (isClaimed) return true;
    let isLocked = false;
    try {
      this.#hasSystemLock = this.#parts.systemLock.tryLock();
      isLocked = this.#hasSystemLock && this.#isAdmitted();
    } finally {
      if (!isLocked) this.unlock();
    }
    return isLocked;
  }

  /** Records that this thread has read all that precedes its batch at `offset`, and will write no more. */
  wroteAtEnd(offset: number): void {
    this.#isAtEnd = true;
    this.#page.setLastBatch(offset);
  }

  /** See LockPage.lastBatch(). */
  get lastBatch(): number {
    return this.#page.lastBatch();
  }

  unlock(): void {
    try {
      if (this.#hasSystemLock) this.#parts.systemLock.unlock();
    } finally {
      this.#hasSystemLock = false;
      const version = this.#page.endWrite();
      if (this.#isAtEnd) this.#readVersion = version;
    }
  }

  /** Calls `attempt` after short pauses, until it returns true. Returns false after a few milliseconds. */
  retryBriefly(attempt: () => boolean): boolean {
    const { now, nap } = this.#parts;
    const endMs = now() + BLOCK_MS_MAX;
    for (let napMs = NAP_MS; now() < endMs; napMs = Math.min(2 * napMs, TURN_MS / 2)) {
      nap(this.#page.next() === this.#id ? NAP_MS : napMs);
      if (attempt()) return true;
    }
    return false;
  }

  /** Whether the store's header may name this page. */
  get mayHaveClaim(): boolean {
    return this.#page.claim() !== Claim.NONE;
  }

  /**
   * Claims the store for this page unless there is another page, or gives the claim up. It waits briefly for
   * the lock, and does nothing without it. Throws system errors.
   */
  trySetClaim(isWanted: boolean): void {
    if (this.#page.claim() === (isWanted ? Claim.HELD : Claim.NONE)) return;
    if (!this.tryLock() && !this.retryBriefly(() => this.tryLock())) return this.cancel();
    try {
      this.#setClaim(isWanted);
    } finally {
      this.unlock();
    }
  }

  #setClaim(isWanted: boolean): void {
    const { store, users } = this.#parts;
    const page = this.#page;
    // Another thread has claimed the store meanwhile.
    if (isWanted && !this.#hasSystemLock) return;
    // Check WITH the system's lock. A thread that comes later needs that lock to read the mark.
    const claims = isWanted && !users.hasOtherPage(true);
    // FIRST, so that no writer relies on the mark, and another thread resets it if this one dies.
    page.setClaim(Claim.CHANGING);
    if (!new HeaderMarks(store.file, store.shape.id).load().isWritable) return;
    if (writeMark(store.file, Mark.CLAIM, claims ? page.token : 0))
      page.setClaim(claims ? Claim.HELD : Claim.NONE);
  }

  /**
   * Returns whether this thread may write. Needs the system's lock. Once it may, no other page can get a
   * claim or a lease while the thread is alive.
   */
  #isAdmitted(): boolean {
    const { store, users, now } = this.#parts;
    if (this.#admittedMs === undefined) return true;
    if (now() < this.#admittedMs) return false;
    const token = new HeaderMarks(store.file, store.shape.id).load().get(Mark.CLAIM);
    const isOwn = token !== 0 && token === this.#page.token;
    if (token !== 0 && !isOwn && users.isPageUsed(token)) return false;
    // Renew the page's claim. It was void if all other users died before this thread counted as one.
    if (isOwn || this.#page.claim() === Claim.HELD) this.#page.setClaim(Claim.CHANGING);
    this.#admittedMs = undefined;
    return true;
  }

  /** Waits in line. Returns true if the holder of `word`, or the next in line, has had its time. */
  #mayTakeOver(word: number): boolean {
    const page = this.#page;
    const [version, nowMs] = [page.version(), this.#parts.now()];
    if (nowMs - (this.#waitingSinceMs ??= nowMs) >= TURN_MS) page.tryReplaceNext(0, this.#id);
    if (word !== this.#waitsFor.word || version !== this.#waitsFor.version)
      this.#waitsFor = { word, version, sinceMs: nowMs };
    const ms = nowMs - this.#waitsFor.sinceMs;
    // Ids are not reused, so a word that still names the dead thread cannot belong to another one.
    if (isWriting(word)) return ms >= STALLED_MS && !this.#parts.users.isAlive(holderOf(word));
    if (word !== FREE) return ms >= page.reservedMs();
    return ms >= TURN_MS && page.tryReplaceNext(page.next(), 0);
  }

  #endWait(): void {
    this.#waitingSinceMs = undefined;
    this.#waitsFor.word = FREE;
    this.#waitsFor.version = UNKNOWN;
    this.#page.tryReplaceNext(this.#id, 0);
  }
}
