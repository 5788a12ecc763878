/** `tangolog/express-session`: sessions that every thread knows. */
import { type SessionData, Store } from 'express-session';
import { type Callback, callBack } from './call-back.ts';
import type { GivenMap } from './maps.ts';
import type { SessionStoreOptions } from './options.ts';
import { WebSessions } from './web-sessions.ts';

/** The `store` of the middleware. Throws ERR_INVALID_ARGUMENT for what is not a map, and for bad options. */
export function store(
  map: GivenMap<string, string>,
  options?: SessionStoreOptions,
): TangoSessionStore {
  return new TangoSessionStore(new WebSessions(map, options));
}

class TangoSessionStore extends Store {
  readonly #sessions: WebSessions<SessionData>;

  constructor(sessions: WebSessions<SessionData>) {
    super();
    this.#sessions = sessions;
  }

  get(id: string, callback: Callback<SessionData | undefined>): void {
    callBack(callback, () => this.#sessions.get(id));
  }

  set(id: string, session: SessionData, callback?: Callback): void {
    callBack(callback, () => this.#sessions.set(id, session));
  }

  override touch(id: string, session: SessionData, callback?: Callback): void {
    callBack(callback, () => this.#sessions.touch(id, session));
  }

  destroy(id: string, callback?: Callback): void {
    callBack(callback, () => this.#sessions.destroy(id));
  }

  /** By their ids. */
  override all(callback: Callback<Record<string, SessionData>>): void {
    callBack(callback, () => this.#sessions.all());
  }

  override length(callback: Callback<number>): void {
    callBack(callback, () => this.#sessions.count());
  }

  override clear(callback?: Callback): void {
    callBack(callback, () => this.#sessions.clear());
  }
}

export type { SessionStoreOptions, TangoSessionStore };
