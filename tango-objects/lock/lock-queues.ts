/**
 * Which requests hold which lock, and which wait for it, for all locks of a log. Each holder of a lock has a
 * greater token than those before it, and a lock that is not held takes no room for long:
 *
 *   held      token, and a line of requests, the first of which hold it, as many as it has permits
 *   released  token, while it is among the IDLE_MAX that were released last
 *   else      nothing: the next holder's token is above the floor, which is above all that were forgotten
 *
 * Every operation is O(1), and undoing it costs as much as it has changed.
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
  /** Counted by each thread for itself. */
  readonly number: number;
  readonly lock: string;
  /** How many may hold the lock at once. All requests in a line say the same. */
  readonly permits: number;
}

export type Holder = Request & { readonly token: number };

/** Released locks that go on counting from their own token. */
const IDLE_MAX = 100;

/** A request in a line, and its neighbours there. */
interface Place {
  readonly request: Request;
  readonly before: string | undefined;
  readonly next: string | undefined;
  /** undefined: it waits. */
  readonly token: number | undefined;
}

/** The queue of one lock. `first`, `last` and `newest` are request keys. */
interface Line {
  readonly permits: number;
  /** The last one that was given, to the request that became a holder last. */
  readonly token: number;
  readonly newest: string;
  readonly first: string;
  readonly last: string;
  readonly length: number;
}

/** What a checkpoint has in front of the requests. */
interface Released {
  readonly floor: number;
  readonly idle: readonly (readonly [lock: string, token: number])[];
}

/**
 * In the order in which they were made. `token`: the last one of the lock. With one permit that is all;
 * `own`: the token of the request, 0 if it waits.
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
  /** How many places each session has. There are few sessions, so a trial copies this. */
  #sessions = new Map<SessionId, number>();
  /** Tokens of released locks, the last one at the end. */
  #idle = new Map<string, number>();
  #floor = 0;

  /** The names of the locks that are held. */
  held(): Iterable<string> {
    return allOf(this.#lines.cursor(), ({ key }) => key);
  }

  /** Those that hold the lock, and have a token above `above`; the newest first. */
  *holders(lock: string, above = 0): Iterable<Holder> {
    for (let key = this.#lines.get(lock)?.newest; key !== undefined; ) {
      const { request, token, before } = this.#places.get(key) as Place;
      if (token === undefined || token <= above) return;
      yield { ...request, token };
      key = before;
    }
  }

  /** The one that has held the lock longest. */
  holder(lock: string): Holder | undefined {
    const line = this.#lines.get(lock);
    if (line === undefined) return undefined;
    const { request, token } = this.#places.get(line.first) as Place;
    return { ...request, token: token as number };
  }

  /** The last one that was given, while the lock is held. */
  lastToken(lock: string): number {
    return this.#lines.get(lock)?.token ?? 0;
  }

  /** How many requests wait for the lock. */
  waiting(lock: string): number {
    const line = this.#lines.get(lock);
    return line === undefined ? 0 : Math.max(0, line.length - line.permits);
  }

  isFree(lock: string): boolean {
    const line = this.#lines.get(lock);
    return line === undefined || line.length < line.permits;
  }

  /** False: the lock is in use with another number of permits. */
  mayHave(lock: string, permits: number): boolean {
    return (this.#lines.get(lock)?.permits ?? permits) === permits;
  }

  has(request: Request): boolean {
    return this.#places.has(keyOf(request));
  }

  /** The token of a request that holds its lock. */
  tokenOf(request: Request): number | undefined {
    return this.#places.get(keyOf(request))?.token;
  }

  sessions(): Iterable<SessionId> {
    return this.#sessions.keys();
  }

  hasSession(session: SessionId): boolean {
    return this.#sessions.has(session);
  }

  /** The first `most` locks that the session holds or waits for. O(n) in all requests. */
  locksOf(session: SessionId, most: number): string[] {
    const locks = new Set<string>();
    for (const request of allOf(this.#places.cursor(), ({ value }) => value.request)) {
      if (request.session === session) locks.add(request.lock);
      if (locks.size === most) break;
    }
    return [...locks];
  }

  /** Puts the request at the end of the line, unless it is already there. */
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

  /** Takes the request out of the line; if it held the lock, the next one does. False: it was not there. */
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

  /** `left`: it held the lock, and has left the line. */
  #passOn(line: Line, left: Place): Line {
    const isNewest = keyOf(left.request) === line.newest;
    const next = isNewest ? left.next : this.#places.get(line.newest)?.next;
    if (next === undefined) return isNewest ? { ...line, newest: left.before as string } : line;
    const token = line.token + 1;
    this.#link(next, { token });
    return { ...line, token, newest: next };
  }

  /** Ends the session's hold on these locks, and its places in their lines. O(n) in these. */
  end(session: SessionId, locks: readonly string[]): void {
    for (const lock of locks) {
      const own: Request[] = [];
      for (let key = this.#lines.get(lock)?.first; key !== undefined; ) {
        const { request, next } = this.#places.get(key) as Place;
        if (request.session === session) own.push(request);
        key = next;
      }
      // From the back, so that none of them is given the lock by the one before it.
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

  /** The whole view as it is now, behind the sessions that have `ended`. */
  freeze(ended: readonly SessionId[]): FrozenState {
    const released: Released = { floor: this.#floor, idle: [...this.#idle] };
    return frozenState(
      [ended, released],
      savedRequests(this.#places.cursor(), this.#lines.cursor()),
    );
  }

  /** Takes the slices of freeze(); the view has to be a fresh one. */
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

/** A request is looked up several times in a row, and a new string would be hashed each time. */
let latest = { session: 0, number: 0, key: '0 0' };

/** Different for any two requests, of whatever threads. */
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
    // Lines are roughly in the order of their requests, so this is usually one step or none.
    while (!tokens.has(lock) && lines.advance(TIMELESS)) tokens.set(lines.key, lines.value.token);
    const saved = [lock, tokens.get(lock) as number, session, number] as const;
    yield permits === 1 ? saved : [...saved, permits, own];
  }
}
