/** Part of the view of an object in which sessions hold something: the sessions that have ended. */
import {
  incarnationOf,
  type OwnSession,
  type SessionId,
} from '../../runtime/objects/sessions/own-session.ts';

/** Those of live threads alone: what they still append is refused, while dead threads append nothing. */
export class EndedSessions {
  readonly #own: OwnSession | undefined;
  #ended = new Set<SessionId>();

  /** `own`: the session of this thread, which learns here what it has lost; undefined in a read-only view. */
  constructor(own: OwnSession | undefined) {
    this.#own = own;
  }

  has(session: SessionId): boolean {
    return this.#ended.has(session);
  }

  values(): Iterable<SessionId> {
    return this.#ended;
  }

  /** See SessionHolder.endSession. */
  end(session: SessionId, isDead: boolean): void {
    if (!isDead) {
      this.#ended.add(session);
      this.#own?.lost(session);
      return;
    }
    const dead = incarnationOf(session);
    for (const one of this.#ended) if (incarnationOf(one) === dead) this.#ended.delete(one);
  }

  /** AFTER the rest of the view was restored: this thread may react to what it has lost. */
  restore(ended: readonly SessionId[]): void {
    this.#ended = new Set(ended);
    for (const session of ended) this.#own?.lost(session);
  }
}
