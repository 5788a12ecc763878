/** A lock, as its holder has it and as others see it. */
import { TangoError } from '../../common/tango-error.ts';
import { inTurns } from '../../runtime/log/turns.ts';
import type { SessionHold } from '../../runtime/objects/sessions/own-session.ts';

export interface LockHolder {
  /** Each holder of the lock has a greater one than those before, usually 1, 2, 3 … */
  readonly token: number;
  /** The thread that holds the lock, as `writer.thread` of its entries in the log. */
  readonly writer: number;
}

/** The lock that is held. */
interface HeldLock {
  isHeld(): boolean;
  isInBody(): boolean;
  release(): Promise<boolean>;
  releaseSync(): boolean;
}

/**
 * A lock that is held: `await using hold = await lock.acquire()`.
 *
 * A thread whose event loop was blocked for `sessionTimeoutMs` loses it, and learns so before it can do
 * harm: changes that it had not yet appended, or else its next change to any object, are refused once
 * with ERR_SESSION_EXPIRED; what it acquires from then on is its own. Resources outside this log are
 * protected by `signal` and, reliably, by `token`.
 */
export class LockHold implements AsyncDisposable {
  /**
   * Fencing token: pass it to resources outside this log, and let them refuse any token lower than one
   * they have seen, since a thread that was blocked may not know yet that it has lost the lock.
   */
  readonly token: number;
  readonly #session: SessionHold;
  readonly #lock: HeldLock;

  /** @internal Use `acquire` or `tryAcquire`. */
  constructor(token: number, session: SessionHold, lock: HeldLock) {
    this.token = token;
    this.#session = session;
    this.#lock = lock;
  }

  /** Linearizable: neither released, nor lost with the thread's session. */
  get isHeld(): boolean {
    return this.#lock.isHeld();
  }

  /**
   * Aborted with ERR_SESSION_EXPIRED when the lock is lost, not when it is released; if the thread was
   * blocked, once it resumes.
   */
  get signal(): AbortSignal {
    return this.#session.signal;
  }

  /**
   * Frees the lock; resolves to whether it was still held. May be called twice. If it rejects (ERR_TIMEOUT,
   * ERR_LOG_FULL), the lock is freed later, by itself.
   */
  release(): Promise<boolean> {
    // Called immediately: what is refused in a body has to fail the body.
    if (this.#lock.isInBody()) return inTurns(Promise.resolve(this.#lock.releaseSync()));
    const released = this.#lock.release().then((wasHeld) => wasHeld && this.#session.checkLive());
    // AFTER it is in the log: changes made before, and not yet there, rely on the lock.
    return inTurns(released.finally(() => this.#session.giveBack()));
  }

  /** As release; blocks. */
  releaseSync(): boolean {
    // Whether the transaction will commit is not known yet.
    if (this.#lock.isInBody()) return this.#lock.releaseSync();
    try {
      return this.#lock.releaseSync() && this.#session.checkLive();
    } finally {
      this.#session.giveBack();
    }
  }

  /** As release; if this thread has closed the log, nothing is left to free. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.release();
    } catch (error) {
      if (!(error instanceof TangoError) || error.code !== 'ERR_CLOSED') throw error;
    }
  }
}
