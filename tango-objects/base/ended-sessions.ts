/** Tracks ended sessions, for objects in which a session can hold something (locks, ephemeral nodes). */
import {
  incarnationOf,
  type OwnSession,
  type SessionId,
} from '../../runtime/objects/sessions/own-session.ts';

/**
 * How many locks or jobs of an ended session or a dead thread one change releases. This keeps the change
 * below its size limit (docs/guides/transactions.md#limits), however many the session held.
 */
export const RELEASE_BATCH_MAX = 256;

/**
 * The ended sessions of threads that are still alive. Such a thread may still append requests, which must
 * be rejected. A dead thread appends nothing, so its sessions are forgotten.
 */
export class EndedSessions {
  readonly #own: OwnSession | undefined;
  #ended = new Set<SessionId>();

  /** @param own Notified if one of this thread's sessions ends. Undefined in a read-only view. */
  constructor(own: OwnSession | undefined) {
    this.#own = own;
  }

  has(session: SessionId): boolean {
    return this.#ended.has(session);
  }

  values(): Iterable<SessionId> {
    return this.#ended;
  }

  /**
   * Records the end of a session. `isDead` means that its thread has exited or closed the log, or that the
   * lease of its process has expired. See SessionHolder.endSession.
   */
  end(session: SessionId, isDead: boolean): void {
    if (!isDead) {
      this.#ended.add(session);
      this.#own?.lost(session);
      return;
    }
    const dead = incarnationOf(session);
    for (const ended of this.#ended) if (incarnationOf(ended) === dead) this.#ended.delete(ended);
  }

  /**
   * Restores the set from a checkpoint. Call it AFTER the rest of the view is restored, because this thread
   * may react to the loss of its session immediately.
   */
  restore(ended: readonly SessionId[]): void {
    this.#ended = new Set(ended);
    for (const session of ended) this.#own?.lost(session);
  }
}
