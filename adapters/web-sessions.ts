/**
 * The storage of both session stores: JSON under the session id. A session's deadline is the expiry time of
 * its map entry. It is the expiry of the session's cookie or, if the cookie has none, `ttlMs` after the
 * last save or touch.
 */

import { type Callback, callBack } from './call-back.ts';
import { claimKeys } from './key-claims.ts';
import { checkMap, clockMs, type GivenMap, invalid, newDate, RealDate, ttlOf } from './maps.ts';
import { checkOptions, type SessionStoreOptions } from './options.ts';
import { PrefixedKeys } from './prefixed-keys.ts';

interface Cookie {
  expires?: Date | string | null | undefined;
}

interface WebSession {
  readonly cookie?: Cookie;
}

const MINUTE_MS = 60_000;
/** Matches the value of a cookie's `expires` field in JSON text. */
const EXPIRES = /(?<="expires":)"[^"]*"/;

export class WebSessions<Session extends WebSession> {
  readonly #keys: PrefixedKeys<string>;
  readonly #ttlMs: number;
  /** The ids of the objects that stand for a stored session. Saving such an object never creates an entry. */
  readonly #storedIds = new WeakMap<object, string>();

  /** Throws ERR_INVALID_ARGUMENT if `map` is not a map, an option is invalid, or the keys are in use. */
  constructor(map: GivenMap<string, string>, options: SessionStoreOptions | undefined) {
    const checkedMap = checkMap<string, string>(map);
    const checked = checkOptions(options, ['ttlMs', 'prefix', 'stale']);
    this.#keys = new PrefixedKeys(checkedMap, checked);
    this.#ttlMs = checked.ttlMs;
    claimKeys(checkedMap, 'sessions', checked.prefix);
  }

  /**
   * Starts `work` and passes its outcome to `callback`. In a transaction, an error that `work` throws is not
   * passed to `callback` but thrown, so that the transaction fails.
   */
  respond<T>(callback: Callback<T> | undefined, work: () => Promise<T>): void {
    if (callback !== undefined && typeof callback !== 'function')
      throw invalid('callback', callback, 'a function');
    const outcome = this.#keys.toPromise(work);
    callBack(callback, () => outcome);
  }

  /** Resolves to a copy that the caller may change. */
  get(id: string): Promise<Session | undefined> {
    return this.#keys.read(() => this.#load(this.#keys.prefix + id));
  }

  /** Records that `session` was loaded from the store or saved in it. See set(). */
  markStored(id: string, session: Session): void {
    this.#storedIds.set(session, id);
    // A shallow copy of the session has the same cookie.
    if (Object(session.cookie) === session.cookie) this.#storedIds.set(session.cookie!, id);
  }

  isStored(id: string, session: Session): boolean {
    return this.#storedIds.get(session) === id || this.#storedIds.get(session.cookie!) === id;
  }

  /** Resolves to an object that maps each session id to its session. */
  all(): Promise<Record<string, Session>> {
    const keys = this.#keys;
    return keys.read(() => {
      const all = keys.keys().map((key) => [key.slice(keys.prefix.length), this.#load(key)]);
      return Object.fromEntries(all.filter(([, session]) => session !== undefined));
    });
  }

  count(): Promise<number> {
    // The map's `size` would include sessions that have expired but are not deleted yet.
    return this.#keys.read(() => this.#keys.keys().length);
  }

  /**
   * Saves a session. If the object stands for a stored session that has since been destroyed or has expired,
   * nothing is written, so that a request in progress cannot undo a logout.
   */
  set(id: string, session: Session): Promise<void> {
    if (this.isStored(id, session)) {
      return this.#sendNow(this.#setIf(id, session, (key) => this.#keys.map.has(key)));
    }
    const json = JSON.stringify(session);
    const leftMs = this.#deadlineOf(session) - clockMs();
    if (leftMs <= 0) return this.destroy(id);
    const { map, prefix } = this.#keys;
    return this.#sendNow(
      this.#keys.write(() => map.set(prefix + id, json, { ttlMs: ttlOf(leftMs) })),
    );
  }

  /** Like set(), for a request's own session object, which the request may save again after a logout. */
  setOfRequest(id: string, session: Session): Promise<void> {
    // A transaction may be rolled back, or repeat the call.
    if (this.#keys.log.isInTransaction()) return this.set(id, session);
    return this.set(id, session).then(() => this.markStored(id, session));
  }

  /**
   * Like set(), but atomically passes the stored session to `check` first. If `check` returns an error,
   * nothing changes, and the call fails with that error.
   */
  replace(
    id: string,
    session: Session,
    check: (stored: Session | undefined) => Error | undefined,
  ): Promise<void> {
    const isInTransaction = this.#keys.log.isInTransaction();
    let error: Error | undefined;
    const saved = this.#setIf(id, session, (key) => {
      error = check(this.#load(key));
      // Elsewhere, throwing would repeat the other calls of the group, and later changes could overtake them.
      if (error !== undefined && isInTransaction) throw error;
      return error === undefined;
    });
    return this.#sendNow(saved.then(() => error && Promise.reject(error)));
  }

  /** Atomically saves a session if `isAllowed` returns true for its key. */
  #setIf(id: string, session: Session, isAllowed: (key: string) => boolean): Promise<void> {
    const { map, prefix } = this.#keys;
    const [key, json, endsAt] = [prefix + id, JSON.stringify(session), this.#deadlineOf(session)];
    return this.#keys.update(key, () => {
      if (!isAllowed(key)) return;
      const leftMs = endsAt - clockMs();
      if (leftMs <= 0) map.deleteSync(key);
      else map.setSync(key, json, { ttlMs: ttlOf(leftMs) });
    });
  }

  /**
   * Stores the session's cookie and renews its deadline. It keeps the stored data, so it neither undoes what
   * another request has saved nor revives a destroyed session.
   */
  touch(id: string, session: Session): Promise<void> {
    const { map, prefix, needsSync } = this.#keys;
    const key = prefix + id;
    const endsAt = this.#deadlineOf(session);
    // Serialize now, because the transaction may run after the caller has changed the cookie again.
    const cookie = session.cookie && JSON.stringify(session.cookie);
    const isUpToDate = (): boolean => isDeadlineCurrent(map.expiresAt(key) ?? 0, endsAt);
    if (!needsSync && isUpToDate() && hasCookieSettings(map.get(key) ?? '', cookie)) {
      return Promise.resolve();
    }
    const renew = (): void => {
      const stored = map.get(key);
      if (stored === undefined) return;
      const leftMs = endsAt - clockMs();
      if (leftMs <= 0) map.deleteSync(key);
      else if (cookie !== undefined && !hasCookieSettings(stored, cookie)) {
        map.setSync(key, withCookie(stored, cookie), { ttlMs: ttlOf(leftMs) });
      } else if (!isUpToDate()) map.touchSync(key, ttlOf(leftMs));
    };
    return this.#sendNow(this.#keys.update(key, renew));
  }

  destroy(id: string): Promise<void> {
    const { map, prefix } = this.#keys;
    return this.#sendNow(this.#keys.write(() => map.delete(prefix + id)));
  }

  clear(): Promise<void> {
    return this.#sendNow(this.#keys.clear());
  }

  /**
   * Appends pending changes now instead of at the end of the tick, and awaits `change`. express-session
   * sends response headers without waiting for the store, and a browser follows a redirect immediately.
   */
  async #sendNow(change: Promise<unknown>): Promise<void> {
    this.#keys.log.sendNow();
    await change;
  }

  #load(key: string): Session | undefined {
    const { map, prefix } = this.#keys;
    const json = map.get(key);
    if (json === undefined) return undefined;
    const session: Session = JSON.parse(json);
    this.markStored(key.slice(prefix.length), session);
    if (!session.cookie?.expires) return session;
    // Use the map's deadline. After a touch, the stored date may have passed, and saving it again would end
    // the session.
    const endsAt = map.expiresAt(key);
    if (endsAt !== undefined) session.cookie.expires = newDate(endsAt);
    return session;
  }

  #deadlineOf({ cookie }: Session): number {
    // An invalid date is treated as no expiry. Reporting it is left to the package.
    const endsAt = new RealDate(cookie?.expires || Number.NaN).valueOf();
    return Number.isNaN(endsAt) ? clockMs() + this.#ttlMs : endsAt;
  }
}

/**
 * Returns true if the stored deadline need not be renewed. Cookies expire on whole seconds, so the many
 * requests of one page need only one touch. A deadline less than a minute away is always renewed exactly.
 */
function isDeadlineCurrent(stored: number, wanted: number): boolean {
  const isSameSecond = Math.floor(stored / 1000) === Math.floor(wanted / 1000);
  return isSameSecond && wanted - clockMs() >= MINUTE_MS;
}

/**
 * Returns true if the stored session has this cookie, ignoring the expiry date, which the map's deadline
 * holds. It compares the start of the JSON text, where the cookie is, because most requests end with a
 * touch and parsing a large session is slow. If the cookie is not the first property, the result is false.
 */
function hasCookieSettings(stored: string, cookie: string | undefined): boolean {
  if (cookie === undefined) return true;
  const wanted = `{"cookie":${cookie}`;
  return stored.slice(0, wanted.length).replace(EXPIRES, '') === wanted.replace(EXPIRES, '');
}

function withCookie(stored: string, cookie: string): string {
  const { cookie: _replaced, ...data }: WebSession = JSON.parse(stored);
  return JSON.stringify({ cookie: JSON.parse(cookie), ...data });
}
