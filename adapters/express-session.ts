/** `tangolog/express-session`: sessions that all threads share. */

import { type Session, type SessionData, Store } from 'express-session';
import type { Callback } from './call-back.ts';
import type { GivenMap } from './maps.ts';
import { checkCalls, checkSurplus } from './maps.ts';
import type { SessionStoreOptions } from './options.ts';
import { checkVersion } from './supported-versions.ts';
import { WebSessions } from './web-sessions.ts';

/**
 * Creates the `store` for express-session. Each session is stored as JSON under its id until its cookie
 * expires. See docs/guides/adapters.md.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a map, an option is invalid, or the keys overlap another
 *   store's.
 * @throws `ERR_UNSUPPORTED` if the installed version of express-session is not supported.
 */
export function store(
  map: GivenMap<string, string>,
  options?: SessionStoreOptions,
): TangoSessionStore {
  checkSurplus('store', ['map', 'options?'], arguments);
  checkVersion('express-session');
  return new TangoSessionStore(new WebSessions(map, options));
}

/**
 * A store for express-session. If a call without a callback fails, the process emits a warning. A call in a
 * transaction is part of that transaction, and throws its error instead of calling back.
 */
class TangoSessionStore extends Store {
  readonly #sessions: WebSessions<SessionData>;

  constructor(sessions: WebSessions<SessionData>) {
    super();
    this.#sessions = sessions;
  }

  /** Calls back with a copy of the session, or undefined if it is absent or has expired. */
  get(id: string, callback: Callback<SessionData | undefined>): void {
    this.#sessions.respond(callback, () => this.#sessions.get(id));
  }

  /** Creates a request's session from the result of {@link get}, as the package's `Store` does. */
  override createSession(
    request: Parameters<Store['createSession']>[0],
    loaded: SessionData,
  ): Session & SessionData {
    const session = super.createSession(request, loaded);
    if (this.#sessions.isStored(session.id, loaded)) this.#sessions.markStored(session.id, session);
    return session;
  }

  /**
   * Saves a session, replacing any stored version. If the session was loaded from this store, and has since
   * been destroyed or has expired, the call succeeds without saving it.
   */
  set(id: string, session: SessionData, callback?: Callback): void {
    const sessions = this.#sessions;
    sessions.respond(callback, () =>
      'reload' in session ? sessions.setOfRequest(id, session) : sessions.set(id, session),
    );
  }

  /**
   * Stores the session's cookie and renews the session's expiry, without changing the stored data or
   * reviving a destroyed session. For the cookie, the latest touch or save wins. Nothing is written if the
   * cookie's settings are unchanged, and the new expiry is at least a minute away and in the same second as
   * the stored expiry.
   */
  override touch(id: string, session: SessionData, callback?: Callback): void {
    this.#sessions.respond(callback, () => this.#sessions.touch(id, session));
  }

  /** Deletes a session. */
  destroy(id: string, callback?: Callback): void {
    this.#sessions.respond(callback, () => this.#sessions.destroy(id));
  }

  /** Calls back with an object that maps each session id to its session. */
  override all(callback: Callback<Record<string, SessionData>>): void {
    this.#sessions.respond(callback, () => this.#sessions.all());
  }

  /** Calls back with the number of sessions. */
  override length(callback: Callback<number>): void {
    this.#sessions.respond(callback, () => this.#sessions.count());
  }

  /** Deletes all sessions with this store's prefix. With a prefix, the deletion is not atomic. */
  override clear(callback?: Callback): void {
    checkSurplus('sessionStore.clear', ['callback?'], arguments);
    this.#sessions.respond(callback, () => this.#sessions.clear());
  }
}

checkCalls(TangoSessionStore.prototype, 'sessionStore', {
  sync: `get(id, callback) set(id, session, callback?) touch(id, session, callback?)
    destroy(id, callback?) all(callback) length(callback)`,
});

export type { SessionStoreOptions, TangoSessionStore };
