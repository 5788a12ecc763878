/** An acquired lock: LockHold is the holder's handle, and LockHolder describes the holder to others. */

import { TangoError } from '../../common/tango-error.ts';
import { timeSliced } from '../../runtime/log/time-slices.ts';
import { checkCalls } from '../../runtime/objects/base/signatures.ts';
import type { SessionHold } from '../../runtime/objects/sessions/own-session.ts';

/** Describes a thread that holds a lock. See {@link TangoLock.holder}. */
export interface LockHolder {
  /** The holder's fencing token. It is greater than every earlier token of the lock: usually 1, 2, 3 … */
  readonly token: number;
  /** The ID of the thread that holds the lock. It equals `writer.thread` in that thread's log entries. */
  readonly writer: number;
}

/** The calls into LockTable that a LockHold needs, bound to one request. */
interface HeldLock {
  isHeld(): boolean;
  /** Returns true while a transaction function is running in this thread. */
  isInBody(): boolean;
  release(): Promise<boolean>;
  releaseSync(): boolean;
}

/**
 * An acquired lock, as returned by {@link TangoLock.acquire}. Call {@link release} when you are done, or
 * declare it with `await using`.
 *
 * A thread loses its locks if its event loop is blocked for `sessionTimeoutMs`. All its changes, to any
 * object, then fail with `ERR_SESSION_EXPIRED` until it has released every hold that it lost. So release a
 * hold even after an error, and acquire the lock again before you retry. To protect resources outside the
 * log, use {@link token}. See docs/guides/sessions.md.
 */
export class LockHold implements AsyncDisposable {
  /**
   * The fencing token, which is greater than the token of every earlier holder. Pass it to external
   * resources, and have them reject a token that is lower than one they have seen. This is necessary
   * because a stalled thread may not know yet that it has lost the lock. With several `permits`, concurrent
   * holders have different tokens, so this check would also reject a holder that still has the lock.
   * Tokens restart with each in-memory log, and can repeat with `durability: 'later'`.
   * They may exceed 32 bits.
   */
  readonly token: number;
  /** Records that the application relies on the thread's session, until giveBack() is called. */
  readonly #session: SessionHold;
  readonly #lock: HeldLock;

  /** @internal Use `acquire` or `tryAcquire`. */
  constructor(token: number, session: SessionHold, lock: HeldLock) {
    this.token = token;
    this.#session = session;
    this.#lock = lock;
  }

  /**
   * True until the lock is released, or lost because the thread's session expired. With etcd, await
   * {@link Tango.sync} first to see whether another process has ended the session.
   */
  get isHeld(): boolean {
    return this.#lock.isHeld();
  }

  /**
   * A signal that is aborted with `ERR_SESSION_EXPIRED` when the lock is lost, but not when it is released.
   * Pass it to `fetch` and similar calls. A blocked thread sees the abort only after it resumes.
   */
  get signal(): AbortSignal {
    return this.#session.signal;
  }

  /**
   * Releases the lock. Resolves to true if it was still held. Calling it again is safe. In a transaction,
   * the release depends on the commit, so release the hold in a `finally` block as well.
   *
   * @throws `ERR_SESSION_EXPIRED` in a transaction, if the hold was lost and has already been released. A
   *   retry of the transaction therefore cannot succeed without the lock.
   * @throws `ERR_TIMEOUT` or `ERR_LOG_FULL` if the release cannot be written. It is then retried in the
   *   background.
   */
  release(): Promise<boolean> {
    // In a transaction, release synchronously, so that an error fails the transaction function.
    if (this.#lock.isInBody()) return timeSliced(Promise.resolve(this.releaseSync()));
    const released = this.#lock.release().then((wasHeld) => wasHeld && this.#session.isLive);
    // Give up the session hold only AFTER the release is in the log: earlier changes that are still pending
    // rely on the lock.
    return timeSliced(released.finally(() => this.#session.giveBack()));
  }

  /** Releases the lock and blocks until the change is in the log. Returns true if it was still held. */
  releaseSync(): boolean {
    if (this.#lock.isInBody()) {
      this.#session.giveBackInTransaction();
      return this.#lock.releaseSync() && this.#session.isLive;
    }
    try {
      return this.#lock.releaseSync() && this.#session.isLive;
    } finally {
      this.#session.giveBack();
    }
  }

  /** Releases the lock at the end of an `await using` block. Does nothing if the log is closed. */
  [Symbol.asyncDispose](): Promise<void> {
    // Not `async`, so that an error that release() throws in a transaction fails the transaction function.
    return this.release().then(
      () => {},
      (error: unknown) => {
        if (!(error instanceof TangoError) || error.code !== 'ERR_CLOSED') throw error;
      },
    );
  }
}

checkCalls(LockHold.prototype, 'hold', {
  async: 'release()',
});
