/** What both session stores keep: JSON under the id of a session, for as long as its cookie is valid. */

import { type AnyMap, checkMap, type GivenMap, invalid, isInBody, ttlOf } from './maps.ts';
import { Rounds } from './rounds.ts';

export interface SessionStoreOptions {
  /** How long a session whose cookie has no end is kept after it was saved or touched; default: a day. */
  readonly ttlMs?: number | undefined;
}

interface WebSession {
  readonly cookie?: { expires?: Date | string | null | undefined };
}

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

export class WebSessions<Session extends WebSession> {
  readonly #map: AnyMap<string, string>;
  readonly #rounds: Rounds<{ readonly key: string; begin(): void }>;
  readonly #ttlMs: number;

  constructor(map: GivenMap<string, string>, options: SessionStoreOptions = {}) {
    this.#map = checkMap<string, string>(map);
    this.#rounds = new Rounds(
      () => isInBody(this.#map),
      (calls) => {
        for (const call of calls) call.begin();
      },
    );
    if (typeof options !== 'object' || options === null) {
      throw invalid('options', options, 'an object');
    }
    const { ttlMs = DAY_MS, ...others } = options;
    const [unknown] = Object.keys(others);
    if (unknown !== undefined) throw invalid('option', unknown, 'ttlMs');
    if (typeof ttlMs !== 'number' || !(ttlMs > 0)) throw invalid('ttlMs', ttlMs, 'above 0');
    this.#ttlMs = ttlMs;
  }

  /** With all changes that were called for. */
  get map(): AnyMap<string, string> {
    this.#rounds.end();
    return this.#map;
  }

  /** A copy that the caller may change. */
  get(id: string): Session | undefined {
    this.#rounds.end(id);
    const json = this.#map.get(id);
    if (json === undefined) return undefined;
    const session: Session = JSON.parse(json);
    if (!session.cookie?.expires) return session;
    // After a touch the saved date may be past, and saving it again would end the session.
    const endsAt = this.#map.expiresAt(id);
    if (endsAt !== undefined) session.cookie.expires = new Date(endsAt);
    return session;
  }

  set(id: string, session: Session): Promise<void> {
    const json = JSON.stringify(session);
    return this.#change(id, this.#endOf(session), (ttlMs) => this.#map.set(id, json, { ttlMs }));
  }

  /** Writes no data: that would undo what another request has saved, or revive a destroyed session. */
  touch(id: string, session: Session): Promise<void> {
    const endsAt = this.#endOf(session);
    this.#rounds.end(id);
    if (isAsGood(this.#map.expiresAt(id) ?? 0, endsAt)) return Promise.resolve();
    return this.#change(id, endsAt, (ttlMs) => this.#map.touch(id, ttlMs));
  }

  async destroy(id: string): Promise<void> {
    await this.map.delete(id);
  }

  /** Calls `change` at the end of the round, or deletes the session if it has ended by then. */
  #change(id: string, endsAt: number, change: (ttlMs: number) => Promise<unknown>): Promise<void> {
    return new Promise((done, failed) => {
      const begin = (): void => {
        const leftMs = endsAt - Date.now();
        try {
          (leftMs <= 0 ? this.#map.delete(id) : change(ttlOf(leftMs))).then(() => done(), failed);
        } catch (error) {
          failed(error);
        }
      };
      this.#rounds.add({ key: id, begin });
    });
  }

  #endOf({ cookie }: Session): number {
    // An invalid date is saved as none, and is for the package to report.
    const endsAt = new Date(cookie?.expires || Number.NaN).getTime();
    return Number.isNaN(endsAt) ? Date.now() + this.#ttlMs : endsAt;
  }
}

/** A cookie ends on a whole second, so the many requests of one page need only one touch. */
function isAsGood(kept: number, wanted: number): boolean {
  const isSameSecond = Math.floor(kept / 1000) === Math.floor(wanted / 1000);
  return isSameSecond && wanted - Date.now() >= MINUTE_MS;
}
