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
 * writer also takes the system's lock on the store's file, unless its page is *exempt* from that. And a
 * reader trusts the page's counter only for TRUST_MS after it has found no other page.
 */
import {
  Exemption,
  FREE,
  holderOf,
  isWriting,
  type LockPage,
} from '../../../shared-memory/lock-page.ts';
import { HeaderMarks, Mark, writeMark } from '../format/header-marks.ts';
import type { StoreFile } from '../format/store-file.ts';
import type { PageUsers } from '../locks/page-users.ts';
import type { SystemWriteLock } from '../locks/store-lock.ts';

/**
 * The reservation for a plain change, and for the first attempt of a transaction. It outlasts a time slice of
 * the system, because taking the lock from a thread that is only descheduled wastes its attempt.
 */
export const BRIEF_MS = 10;
/** A thread that finds another page waits this long before its first write. */
export const TRUST_MS = 50;
/**
 * A thread that has waited this long becomes the next in line, and other threads then leave the lock to it
 * for as long. Handing the lock over at once would cost a wake-up for each change. For the gain, see
 * `tangolog bench processes --durability later --keys 1`.
 */
const TURN_MS = 2;
/** A writer that shows no progress for this long counts as stalled, and may be dead. */
const STALLED_MS = 5;
/** The first pause of retryBriefly(), which doubles unless the thread is next in line. */
const NAP_MS = 0.05;
/** retryBriefly() blocks for at most about this long. */
const BLOCK_MS_MAX = 10;
/** Stands for a counter that is not known. It is odd, like the counter during a write. */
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
  /** Whether the last attempt has failed because another page is exempt. */
  isExcluded = false;
  readonly #parts: PageLockParts;
  readonly #page: LockPage;
  readonly #id: number;
  /** When this thread may first write. Undefined once it has found that no other page has an exemption. */
  #admittedMs: number | undefined;
  #hasSystemLock = false;
  /** Whether the last check has found no other page, and until when that result is used. */
  #isAlone = false;
  #trustEndMs = Number.NEGATIVE_INFINITY;
  /** The counter at which this thread has read the file to its end, and that of the read in progress. */
  #readCounter = UNKNOWN;
  #readingCounter = UNKNOWN;
  #isAtEnd = false;
  /** The state of the lock that last made this thread wait, and since when the lock has had that state. */
  #waitsFor = { word: FREE, counter: UNKNOWN, sinceMs: 0 };
  /** Since when this thread has been waiting for the lock, if it is. */
  #waitingSinceMs: number | undefined;

  /** The thread must already count among the `users`. */
  constructor(parts: PageLockParts) {
    this.#parts = parts;
    this.#page = parts.page;
    this.#id = parts.users.id;
    // The users of another page may have checked for other pages just before this thread came.
    const waitMs = parts.users.hasOtherPage(false) ? TRUST_MS : 0;
    this.#admittedMs = parts.now() + waitMs;
  }

  /** Whether all threads use this page. It may be out of date, but then no other thread has written yet. */
  get isAlone(): boolean {
    const nowMs = this.#parts.now();
    if (nowMs < this.#trustEndMs) return this.#isAlone;
    this.#isAlone = this.#page.pageNumber !== 0 && !this.#parts.users.hasOtherPage(true);
    // The trust starts BEFORE the check.
    this.#trustEndMs = nowMs + TRUST_MS;
    // A thread with another page may have come, written and left since the last check.
    this.forgetCounter();
    return this.#isAlone;
  }

  /** Returns true if the file may have changed since endRead(). Call it BEFORE reading the file. */
  beginRead(): boolean {
    const counter = this.isAlone ? this.#page.counter() : UNKNOWN;
    this.#readingCounter = counter;
    return counter !== this.#readCounter || isWriting(counter);
  }

  /** Records that the read since beginRead() has reached the end of the file. */
  endRead(): void {
    this.#readCounter = this.#readingCounter;
  }

  /** Makes the next read look at the file. */
  forgetCounter(): void {
    this.#readCounter = this.#readingCounter = UNKNOWN;
  }

  /** Reserves the lock for `ms`, or returns false. Call it repeatedly to outwait the other threads. */
  tryReserve(ms: number): boolean {
    const page = this.#page;
    const id = this.#id;
    const word = page.lockWord();
    const isFree = word === FREE && (page.next() === 0 || page.next() === id);
    const mayTake = isFree || holderOf(word) === id || this.#mayTakeOver(word);
    if (!mayTake || !page.tryReserve(id, word, ms)) return false;
    if (this.#waitingSinceMs !== undefined) this.#leaveLine();
    this.#waitsFor.word = FREE;
    this.#waitsFor.counter = UNKNOWN;
    return true;
  }

  /**
   * Ends this thread's reservation, or gives up its place in line. What it has seen of the lock still counts.
   */
  cancel(): void {
    this.#page.cancel(this.#id);
    if (this.#waitingSinceMs !== undefined) this.#leaveLine();
  }

  /** Ends the reservation of any thread. */
  revoke(): void {
    this.#page.cancel(holderOf(this.#page.lockWord()));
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
    const counter = page.tryBeginWrite(this.#id);
    if (counter < 0) return false;
    const isExempt = this.#admittedMs === undefined && page.exemption() === Exemption.HELD;
    // Without the exemption, only the clock would vouch for the counter. A write must not depend on a clock.
    this.isUnchanged = isExempt && counter === this.#readCounter && !isWriting(counter);
    this.#isAtEnd = false;
    if (isExempt) return true;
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
      const counter = this.#page.endWrite();
      if (this.#isAtEnd) this.#readCounter = counter;
    }
  }

  /**
   * Calls `attempt` after short pauses, until it returns true. Returns false after a few milliseconds, or at
   * once if the writer has stalled already.
   */
  retryBriefly(attempt: () => boolean): boolean {
    if (this.isStalled) return false;
    const { now, nap } = this.#parts;
    const endMs = now() + BLOCK_MS_MAX;
    for (let napMs = NAP_MS; now() < endMs; napMs = Math.min(2 * napMs, TURN_MS / 2)) {
      nap(this.#page.next() === this.#id ? NAP_MS : napMs);
      if (attempt()) return true;
    }
    return false;
  }

  /** Whether the store's header may name this page. */
  get mayBeExempt(): boolean {
    return this.#page.exemption() !== Exemption.NONE;
  }

  /**
   * Makes this page exempt unless there is another page, or ends its exemption. It waits briefly for
   * the lock, and does nothing without it. Throws system errors.
   */
  trySetExempt(isWanted: boolean): void {
    if (this.#page.exemption() === (isWanted ? Exemption.HELD : Exemption.NONE)) return;
    if (!this.tryLock() && !this.retryBriefly(() => this.tryLock())) return this.cancel();
    try {
      this.#setExempt(isWanted);
    } finally {
      this.unlock();
    }
  }

  #setExempt(isWanted: boolean): void {
    const { store, users } = this.#parts;
    const page = this.#page;
    // Another thread has made the page exempt meanwhile.
    if (isWanted && !this.#hasSystemLock) return;
    // Check WITH the system's lock. A thread that comes later needs that lock to read the mark.
    const isExempt = isWanted && !users.hasOtherPage(true);
    // FIRST, so that no writer relies on the mark, and another thread resets it if this one dies.
    page.setExemption(Exemption.CHANGING);
    if (!new HeaderMarks(store.file, store.shape.id).load().isWritable) return;
    if (writeMark(store.file, Mark.EXEMPT_PAGE, isExempt ? page.pageNumber : 0))
      page.setExemption(isExempt ? Exemption.HELD : Exemption.NONE);
  }

  /**
   * Returns whether this thread may write. Needs the system's lock. Once it may, no other page can become
   * exempt, or trust its counter, while the thread is alive.
   */
  #isAdmitted(): boolean {
    const { store, users, now } = this.#parts;
    if (this.#admittedMs === undefined) return true;
    if (now() < this.#admittedMs) return false;
    const pageNumber = new HeaderMarks(store.file, store.shape.id).load().get(Mark.EXEMPT_PAGE);
    const isOwn = pageNumber !== 0 && pageNumber === this.#page.pageNumber;
    this.isExcluded = pageNumber !== 0 && !isOwn && users.isPageUsed(pageNumber);
    if (this.isExcluded) return false;
    // Renew the page's exemption. It was void if all other users died before this thread counted as one.
    if (isOwn || this.#page.exemption() === Exemption.HELD)
      this.#page.setExemption(Exemption.CHANGING);
    this.#admittedMs = undefined;
    return true;
  }

  /** Waits in line. Returns true if the holder of `word`, or the next in line, has had its time. */
  #mayTakeOver(word: number): boolean {
    const page = this.#page;
    const [counter, nowMs] = [page.counter(), this.#parts.now()];
    if (nowMs - (this.#waitingSinceMs ??= nowMs) >= TURN_MS) page.tryReplaceNext(0, this.#id);
    if (word !== this.#waitsFor.word || counter !== this.#waitsFor.counter)
      this.#waitsFor = { word, counter, sinceMs: nowMs };
    const ms = nowMs - this.#waitsFor.sinceMs;
    // Ids are not reused, so a word that still names the dead thread cannot belong to another one.
    if (isWriting(word)) return ms >= STALLED_MS && !this.#parts.users.isAlive(holderOf(word));
    if (word !== FREE) return ms >= page.reservedMs();
    return ms >= TURN_MS && page.tryReplaceNext(page.next(), 0);
  }

  #leaveLine(): void {
    this.#waitingSinceMs = undefined;
    this.#page.tryReplaceNext(this.#id, 0);
  }
}
