/**
 * The request queues of all locks of a log. Each holder of a lock gets a greater fencing token than all
 * earlier holders, yet a lock that is not in use eventually needs no memory. What is stored depends on the
 * lock's state:
 *
 *   held       its last token and its queue. The first `permits` requests in the queue hold the lock.
 *   released   its last token, while it is among the IDLE_MAX most recently released locks
 *   forgotten  nothing. Its next token is above the floor, the highest token of any forgotten lock.
 *
 * Adding or removing a request is O(1), and a rollback costs as much as the changes that it undoes.
 */
import { checkStoredArray, checkStoredFields } from '../../common/unknown-format.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';
import type { SessionId } from '../../runtime/objects/sessions/own-session.ts';
import { frozenState, restoringState } from '../base/state-slices.ts';
import { GrowingMap } from '../collections/growing-map.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { allOf, type Cursor, TIMELESS } from '../map/versioned-entries.ts';

/** A request for a lock. */
export interface Request {
  readonly session: SessionId;
  /** A sequence number within the requesting thread. */
  readonly number: number;
  readonly lock: string;
  /** The maximum number of holders. It is the same in all requests of one queue. */
  readonly permits: number;
}

export type Holder = Request & { readonly token: number };

/** The number of released locks whose last token is remembered. */
const IDLE_MAX = 100;

/** A node in a lock's doubly linked queue. `before` and `next` are the keys of the adjacent requests. */
interface Place {
  readonly request: Request;
  readonly before: string | undefined;
  readonly next: string | undefined;
  /** The request's fencing token, or undefined while it waits. */
  readonly token: number | undefined;
}

/** The queue of one lock. `first`, `last` and `newest` are request keys. */
interface Line {
  readonly permits: number;
  /** The last token issued. It belongs to `newest`, the request that most recently became a holder. */
  readonly token: number;
  readonly newest: string;
  readonly first: string;
  readonly last: string;
  readonly length: number;
}

/** The tokens of released locks, which a checkpoint stores before the requests. */
interface Released {
  readonly floor: number;
  readonly idle: readonly (readonly [lock: string, token: number])[];
}

/**
 * A request in a checkpoint, which lists requests in the order in which they were made. `token` is the
 * lock's last token. The last two fields are omitted if there is one permit. `own` is the request's token,
 * or 0 if it waits.
 */
type SavedRequest = readonly [
  lock: string,
  token: number,
  session: SessionId,
  request: number,
  permits?: number,
  own?: number,
];

export const SAVED_REQUEST_LENGTH = 6;
export const RELEASED_FIELDS = ['floor', 'idle'];

export class LockLines {
  readonly #places = new KeyedMap<string, Place>();
  readonly #lines = new KeyedMap<string, Line>();
  /** The number of requests per session. There are few sessions, so tryOut() simply copies this map. */
  #sessions = new Map<SessionId, number>();
  /** The last tokens of released locks, in order of release. */
  #idle = new Map<string, number>();
  #floor = 0;

  /** Returns the names of the locks that are held. */
  held(): Iterable<string> {
    return allOf(this.#lines.cursor(), ({ key }) => key);
  }

  /** Yields the holders of a lock whose tokens are greater than `above`, newest first. */
  *holders(lock: string, above = 0): Iterable<Holder> {
    for (let key = this.#lines.get(lock)?.newest; key !== undefined; ) {
      const { request, token, before } = this.#places.get(key) as Place;
      if (token === undefined || token <= above) return;
      yield { ...request, token };
      key = before;
    }
  }

  /** Returns the holder that has held the lock longest. */
  holder(lock: string): Holder | undefined {
    const line = this.#lines.get(lock);
    if (line === undefined) return undefined;
    const { request, token } = this.#places.get(line.first) as Place;
    return { ...request, token: token as number };
  }

  /** Returns the last token issued for a held lock, or 0 if the lock is not held. */
  lastToken(lock: string): number {
    return this.#lines.get(lock)?.token ?? 0;
  }

  /** Returns the number of requests that wait for the lock. */
  waiting(lock: string): number {
    const line = this.#lines.get(lock);
    return line === undefined ? 0 : Math.max(0, line.length - line.permits);
  }

  isFree(lock: string): boolean {
    const line = this.#lines.get(lock);
    return line === undefined || line.length < line.permits;
  }

  /** Returns false if the lock is in use with a different number of permits. */
  mayHave(lock: string, permits: number): boolean {
    return (this.#lines.get(lock)?.permits ?? permits) === permits;
  }

  has(request: Request): boolean {
    return this.#places.has(keyOf(request));
  }

  /** Returns the request's token, or undefined if the request does not hold its lock. */
  tokenOf(request: Request): number | undefined {
    return this.#places.get(keyOf(request))?.token;
  }

  sessions(): Iterable<SessionId> {
    return this.#sessions.keys();
  }

  hasSession(session: SessionId): boolean {
    return this.#sessions.has(session);
  }

  /** Returns up to `most` locks that the session holds or waits for. O(n) in the requests for all locks. */
  locksOf(session: SessionId, most: number): string[] {
    const locks = new Set<string>();
    for (const request of allOf(this.#places.cursor(), ({ value }) => value.request)) {
      if (request.session === session) locks.add(request.lock);
      if (locks.size === most) break;
    }
    return [...locks];
  }

  /** Appends a request to its lock's queue, unless it is already queued. */
  add(request: Request): void {
    const key = keyOf(request);
    if (this.#places.has(key)) return;
    const { lock, session, permits } = request;
    const line = this.#lines.get(lock);
    this.#count(session, 1);
    if (line === undefined) {
      const token = (this.#idle.get(lock) ?? this.#floor) + 1;
      this.#idle.delete(lock);
      this.#places.set(key, { request, before: undefined, next: undefined, token });
      this.#lines.set(lock, { permits, token, newest: key, first: key, last: key, length: 1 });
      return;
    }
    const holds = line.length < line.permits;
    const token = holds ? line.token + 1 : undefined;
    this.#places.set(key, { request, before: line.last, next: undefined, token });
    this.#link(line.last, { next: key });
    const given = token === undefined ? {} : { token, newest: key };
    this.#lines.set(lock, { ...line, ...given, last: key, length: line.length + 1 });
  }

  /**
   * Removes a request from its queue. If it held the lock, the first waiting request becomes a holder.
   * Returns false if the request was not queued.
   */
  remove(request: Request): boolean {
    const key = keyOf(request);
    const place = this.#places.get(key);
    if (place === undefined) return false;
    const { before, next } = place;
    const { lock, session } = request;
    const line = this.#lines.get(lock) as Line;
    this.#places.delete(key);
    this.#count(session, -1);
    this.#link(before, { next });
    this.#link(next, { before });
    if (line.length === 1) {
      this.#lines.delete(lock);
      this.#release(lock, line.token);
      return true;
    }
    const first = (before === undefined ? next : line.first) as string;
    const last = next === undefined ? (before as string) : line.last;
    const shorter = { ...line, first, last, length: line.length - 1 };
    this.#lines.set(lock, place.token === undefined ? shorter : this.#passOn(shorter, place));
    return true;
  }

  /** Grants the permit of `left`, a holder that was just removed, to the first waiting request, if any. */
  #passOn(line: Line, left: Place): Line {
    const isNewest = keyOf(left.request) === line.newest;
    const next = isNewest ? left.next : this.#places.get(line.newest)?.next;
    if (next === undefined) return isNewest ? { ...line, newest: left.before as string } : line;
    const token = line.token + 1;
    this.#link(next, { token });
    return { ...line, token, newest: next };
  }

  /** Removes all of a session's requests for these locks. O(n) in the lengths of their queues. */
  end(session: SessionId, locks: readonly string[]): void {
    for (const lock of locks) {
      const own: Request[] = [];
      for (let key = this.#lines.get(lock)?.first; key !== undefined; ) {
        const { request, next } = this.#places.get(key) as Place;
        if (request.session === session) own.push(request);
        key = next;
      }
      // Remove from the back, so that the lock is never granted to another request of this session.
      for (const request of own.reverse()) this.remove(request);
    }
  }

  tryOut(): Undo {
    const trials = [this.#places.tryOut(), this.#lines.tryOut()];
    const [sessions, idle, floor] = [new Map(this.#sessions), new Map(this.#idle), this.#floor];
    return nestable(
      () => {
        for (const undo of trials) undo();
        this.#sessions = sessions;
        this.#idle = idle;
        this.#floor = floor;
      },
      () => {
        for (const trial of trials) trial.keep?.();
      },
    );
  }

  /** Captures the state for a checkpoint: the `ended` sessions, the released locks, then all requests. */
  freeze(ended: readonly SessionId[]): FrozenState {
    const released: Released = { floor: this.#floor, idle: [...this.#idle] };
    return frozenState(
      [ended, released],
      savedRequests(this.#places.cursor(), this.#lines.cursor()),
    );
  }

  /** Restores the slices that freeze() produced. This object must be empty. */
  restoring(end: (ended: readonly SessionId[]) => void): Restoring {
    const take = (saved: SavedRequest): void => {
      checkStoredArray('state', 'locks', saved, SAVED_REQUEST_LENGTH);
      const [lock, token, session, number, permits = 1, own = token] = saved;
      const request = { session, number, lock, permits };
      this.add(request);
      if (this.tokenOf(request) !== undefined) this.#link(keyOf(request), { token: own });
      this.#lines.set(lock, { ...(this.#lines.get(lock) as Line), token });
    };
    return restoringState('locks', 2, take, (ended: SessionId[], released: Released) => {
      checkStoredArray('state', 'locks', ended);
      checkStoredFields('state', 'locks', released, RELEASED_FIELDS);
      const { floor, idle } = released;
      this.#floor = floor;
      this.#idle = new Map(idle);
      end(ended);
    });
  }

  #release(lock: string, token: number): void {
    this.#idle.set(lock, token);
    if (this.#idle.size <= IDLE_MAX) return;
    const [[longest, last]] = this.#idle;
    this.#idle.delete(longest);
    this.#floor = Math.max(this.#floor, last);
  }

  #link(key: string | undefined, to: Partial<Place>): void {
    if (key === undefined) return;
    this.#places.set(key, { ...(this.#places.get(key) as Place), ...to });
  }

  #count(session: SessionId, more: number): void {
    const count = (this.#sessions.get(session) ?? 0) + more;
    if (count === 0) this.#sessions.delete(session);
    else this.#sessions.set(session, count);
  }
}

/** Caches the last key. A request is looked up several times in a row, and V8 would hash each new string. */
let latest = { session: 0, number: 0, key: '0 0' };

/** Returns a key that identifies a request across all threads. */
function keyOf({ session, number }: Request): string {
  if (session !== latest.session || number !== latest.number) {
    latest = { session, number, key: `${session} ${number}` };
  }
  return latest.key;
}

function* savedRequests(
  places: Cursor<string, Place>,
  lines: Cursor<string, Line>,
): Iterable<SavedRequest> {
  const tokens = new GrowingMap<string, number>();
  for (const { request, token: own = 0 } of allOf(places, ({ value }) => value)) {
    const { lock, session, number, permits } = request;
    // Queues are roughly in the order of their requests, so this usually advances by at most one step.
    while (!tokens.has(lock) && lines.advance(TIMELESS)) tokens.set(lines.key, lines.value.token);
    const saved = [lock, tokens.get(lock) as number, session, number] as const;
    yield permits === 1 ? saved : [...saved, permits, own];
  }
}
