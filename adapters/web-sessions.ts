/** What both session stores keep: JSON under the id of a session, for as long as its cookie is valid. */
import { type AnyMap, checkMap, type GivenMap, invalid, ttlOf } from './maps.ts';

export interface SessionStoreOptions {
  /** How long a session whose cookie has no end is kept after it was saved or touched; default: a day. */
  readonly ttlMs?: number | undefined;
}

interface WebSession {
  readonly cookie?: { expires?: Date | string | null | undefined };
}

const DAY_MS = 86_400_000;

export class WebSessions<Session extends WebSession> {
  readonly map: AnyMap<string, string>;
  readonly #ttlMs: number;

  constructor(map: GivenMap<string, string>, options: SessionStoreOptions = {}) {
    this.map = checkMap<string, string>(map);
    if (typeof options !== 'object' || options === null) {
      throw invalid('options', options, 'an object');
    }
    const { ttlMs = DAY_MS, ...others } = options;
    const [unknown] = Object.keys(others);
    if (unknown !== undefined) throw invalid('option', unknown, 'ttlMs');
    if (typeof ttlMs !== 'number' || !(ttlMs > 0)) throw invalid('ttlMs', ttlMs, 'above 0');
    this.#ttlMs = ttlMs;
  }

  /** A copy that the caller may change. */
  get(id: string): Session | undefined {
    const json = this.map.get(id);
    if (json === undefined) return undefined;
    const session: Session = JSON.parse(json);
    if (!session.cookie?.expires) return session;
    // After a touch the saved date may be past, and saving it again would end the session.
    const endsAt = this.map.expiresAt(id);
    if (endsAt !== undefined) session.cookie.expires = new Date(endsAt);
    return session;
  }

  set(id: string, session: Session): Promise<void> {
    const leftMs = this.#leftMs(session);
    if (leftMs <= 0) return this.destroy(id);
    return this.map.set(id, JSON.stringify(session), { ttlMs: ttlOf(leftMs) });
  }

  /** Writes no data: that would undo what another request has saved, or revive a destroyed session. */
  async touch(id: string, session: Session): Promise<void> {
    const leftMs = this.#leftMs(session);
    await (leftMs <= 0 ? this.map.delete(id) : this.map.touch(id, ttlOf(leftMs)));
  }

  async destroy(id: string): Promise<void> {
    await this.map.delete(id);
  }

  #leftMs({ cookie }: Session): number {
    // An invalid date is saved as none, and is for the package to report.
    const endsAt = new Date(cookie?.expires || Number.NaN).getTime();
    return Number.isNaN(endsAt) ? this.#ttlMs : endsAt - Date.now();
  }
}
