/**
 * The request queues of all locks of a log. Each holder of a lock gets a greater fencing token than all
 * earlier holders, yet a lock that is not in use eventually needs no memory. What is stored depends on the
 * lock's state:
 *
 *   held       its last token and its queue. The first `permits` requests in the queue hold the lock.
 *   released   its last token, while it is among the IDLE_MAX most recently released locks, until a vacuum
 *   forgotten  nothing. Its next token is above the "floor", the highest token of any forgotten lock.
 *
 * Adding or removing a request is O(1), and a rollback is proportional to the changes that it undoes.
 */
import { checkStoredArray, checkStoredFields } from '../../common/unknown-format.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { nestable, type Undo } from '../../runtime/objects/base/undo-scopes.ts';
import type { SessionId } from '../../runtime/objects/sessions/own-session.ts';
import { frozenState, stateRestorer } from '../base/state-slices.ts';
import { GrowingMap } from '../collections/growing-map.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { BEFORE_ALL_DEADLINES, type Cursor, mapCursor } from '../collections/versioned-entries.ts';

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

/**
 * The number of released locks whose last token is remembered. It is part of the stored format, because it
 * decides which token a stored request gets.
 */
const IDLE_MAX = 100;

/** A node in a lock's doubly linked queue. `before` and `next` are the keys of the adjacent requests. */
interface QueueNode {
  readonly request: Request;
  readonly before: string | undefined;
  readonly next: string | undefined;
  /** The request's fencing token, or undefined while it waits. */
  readonly token: number | undefined;
}

/** The queue of one lock. `first`, `last` and `newest` are request keys. */
interface LockQueue {
  readonly permits: number;
  /** The last token issued. It belongs to `newest`, the request that most recently became a holder. */
  readonly token: number;
  readonly newest: string;
  readonly first: string;
  readonly last: string;
  readonly length: number;
}

/** The floor and the last tokens of the released locks. A checkpoint stores them before the requests. */
interface Released {
  readonly floor: number;
  readonly idle: readonly (readonly [lock: string, token: number])[];
  /** The position of the last raise(), if any. */
  readonly raisedAt?: number;
}

/**
 * A request in a checkpoint, which lists requests in the order in which they were made. `token` is the
 * lock's last token. `own` is the request's own token, or 0 if the request waits. `permits` and `own` are
 * omitted if there is one permit, unless the lock's token has been raised above `own`.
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
export const RELEASED_FIELDS = ['floor', 'idle', 'raisedAt'];

export class LockQueues {
  readonly #nodes = new KeyedMap<string, QueueNode>();
  readonly #queues = new KeyedMap<string, LockQueue>();
  /** The number of requests per session. There are few sessions, so tryOut() simply copies this map. */
  #sessions = new Map<SessionId, number>();
  /** The last tokens of released locks, in order of release. */
  #idle = new Map<string, number>();
  #floor = 0;
  /** The position of the last raise(). Read-only outside this class. */
  raisedAt = 0;

  /** Returns the names of the locks that are held. */
  held(): Iterable<string> {
    return mapCursor(this.#queues.cursor(), ({ key }) => key);
  }

  /** Yields the holders of a lock whose tokens are greater than `above`, newest first. */
  *holders(lock: string, above = 0): Iterable<Holder> {
    for (let key = this.#queues.get(lock)?.newest; key !== undefined;) {
      const { request, token, before } = this.#nodes.get(key) as QueueNode;
      if (token === undefined || token <= above) return;
      yield { ...request, token };
      key = before;
    }
  }

  /** Returns the holder that has held the lock longest. */
  holder(lock: string): Holder | undefined {
    const queue = this.#queues.get(lock);
    if (queue === undefined) return undefined;
    const { request, token } = this.#nodes.get(queue.first) as QueueNode;
    return { ...request, token: token as number };
  }

  /** Returns the last token issued for a held lock, or 0 if the lock is not held. */
  lastToken(lock: string): number {
    return this.#queues.get(lock)?.token ?? 0;
  }

  /** Returns the number of requests that wait for the lock. */
  waiting(lock: string): number {
    const queue = this.#queues.get(lock);
    return queue === undefined ? 0 : Math.max(0, queue.length - queue.permits);
  }

  /** Returns true if a new request would hold the lock immediately. */
  isFree(lock: string): boolean {
    const queue = this.#queues.get(lock);
    return queue === undefined || queue.length < queue.permits;
  }

  /** Returns the number of permits with which the lock is in use, or undefined if it is unused. */
  permitsOf(lock: string): number | undefined {
    return this.#queues.get(lock)?.permits;
  }

  /** Returns false if the lock is in use with a different number of permits. */
  allowsPermits(lock: string, permits: number): boolean {
    return (this.permitsOf(lock) ?? permits) === permits;
  }

  has(request: Request): boolean {
    return this.#nodes.has(keyOf(request));
  }

  /** Returns the request's token, or undefined if the request does not hold its lock. */
  tokenOf(request: Request): number | undefined {
    return this.#nodes.get(keyOf(request))?.token;
  }

  sessions(): Iterable<SessionId> {
    return this.#sessions.keys();
  }

  hasSession(session: SessionId): boolean {
    return this.#sessions.has(session);
  }

  /** Returns up to `limit` locks that the session holds or waits for. O(n) in the requests for all locks. */
  locksOf(session: SessionId, limit: number): string[] {
    const locks = new Set<string>();
    for (const request of mapCursor(this.#nodes.cursor(), ({ value }) => value.request)) {
      if (request.session === session) locks.add(request.lock);
      if (locks.size === limit) break;
    }
    return [...locks];
  }

  /** Appends a request to its lock's queue, unless it is already queued. */
  add(request: Request): void {
    const key = keyOf(request);
    if (this.#nodes.has(key)) return;
    const { lock, session, permits } = request;
    const queue = this.#queues.get(lock);
    this.#adjustSessionCount(session, 1);
    if (queue === undefined) {
      const token = (this.#idle.get(lock) ?? this.#floor) + 1;
      this.#idle.delete(lock);
      this.#nodes.set(key, { request, before: undefined, next: undefined, token });
      this.#queues.set(lock, { permits, token, newest: key, first: key, last: key, length: 1 });
      return;
    }
    const holds = queue.length < queue.permits;
    const token = holds ? queue.token + 1 : undefined;
    this.#nodes.set(key, { request, before: queue.last, next: undefined, token });
    this.#updateNode(queue.last, { next: key });
    const granted = token === undefined ? {} : { token, newest: key };
    this.#queues.set(lock, { ...queue, ...granted, last: key, length: queue.length + 1 });
  }

  /**
   * Removes a request from its queue. If it held the lock, the first waiting request becomes a holder.
   * Returns false if the request was not queued.
   */
  remove(request: Request): boolean {
    const key = keyOf(request);
    const node = this.#nodes.get(key);
    if (node === undefined) return false;
    const { before, next } = node;
    const { lock, session } = request;
    const queue = this.#queues.get(lock) as LockQueue;
    this.#nodes.delete(key);
    this.#adjustSessionCount(session, -1);
    this.#updateNode(before, { next });
    this.#updateNode(next, { before });
    if (queue.length === 1) {
      this.#queues.delete(lock);
      this.#release(lock, queue.token);
      return true;
    }
    const first = (before === undefined ? next : queue.first) as string;
    const last = next === undefined ? (before as string) : queue.last;
    const shorter = { ...queue, first, last, length: queue.length - 1 };
    this.#queues.set(lock, node.token === undefined ? shorter : this.#grantNext(shorter, node));
    return true;
  }

  /** Grants the permit of `removed`, a holder that was just removed, to the first waiting request, if any. */
  #grantNext(queue: LockQueue, removed: QueueNode): LockQueue {
    const isNewest = keyOf(removed.request) === queue.newest;
    const next = isNewest ? removed.next : this.#nodes.get(queue.newest)?.next;
    if (next === undefined)
      return isNewest ? { ...queue, newest: removed.before as string } : queue;
    const token = queue.token + 1;
    this.#updateNode(next, { token });
    return { ...queue, token, newest: next };
  }

  /** Removes all of a session's requests for these locks. O(n) in the lengths of their queues. */
  end(session: SessionId, locks: readonly string[]): void {
    for (const lock of locks) {
      const own: Request[] = [];
      for (let key = this.#queues.get(lock)?.first; key !== undefined;) {
        const { request, next } = this.#nodes.get(key) as QueueNode;
        if (request.session === session) own.push(request);
        key = next;
      }
      // Remove from the back, so that the lock is never granted to another request of this session.
      for (const request of own.reverse()) this.remove(request);
    }
  }

  /** Forgets the released locks, and returns whether there were any. Their next tokens are still higher. */
  forgetReleased(): boolean {
    const hadAny = this.#idle.size > 0;
    this.#floor = Math.max(this.#floor, ...this.#idle.values());
    this.#idle.clear();
    return hadAny;
  }

  /**
   * Raises all later tokens by the number of positions since the last call. A restored store has skipped a
   * position for each token that its source may have issued (protocol.md#skipped-positions).
   */
  raise(position: number): void {
    const distance = position - this.raisedAt;
    this.raisedAt = position;
    this.#floor += distance;
    for (const [lock, token] of this.#idle) this.#idle.set(lock, token + distance);
    for (const lock of [...this.held()]) {
      const queue = this.#queues.get(lock) as LockQueue;
      this.#queues.set(lock, { ...queue, token: queue.token + distance });
    }
  }

  /** Returns a number that no token so far exceeds. */
  highestToken(): number {
    const held = Iterator.from(this.held()).map((lock) => this.lastToken(lock));
    return held.reduce((a, b) => Math.max(a, b), Math.max(this.#floor, ...this.#idle.values()));
  }

  tryOut(): Undo {
    const undos = [this.#nodes.tryOut(), this.#queues.tryOut()];
    const [sessions, idle, floor] = [new Map(this.#sessions), new Map(this.#idle), this.#floor];
    const { raisedAt } = this;
    return nestable(
      () => {
        for (const undo of undos) undo();
        this.#sessions = sessions;
        this.#idle = idle;
        this.#floor = floor;
        this.raisedAt = raisedAt;
      },
      () => {
        for (const undo of undos) undo.keep?.();
      },
    );
  }

  /** Captures the state for a checkpoint: the `ended` sessions, the released locks, then all requests. */
  freeze(ended: readonly SessionId[]): FrozenState {
    const { raisedAt } = this;
    const released: Released = {
      floor: this.#floor,
      idle: [...this.#idle],
      ...(raisedAt > 0 && { raisedAt }),
    };
    return frozenState(
      [ended, released],
      savedRequests(this.#nodes.cursor(), this.#queues.cursor()),
    );
  }

  /** Restores the slices that freeze() produced into this empty object, and then calls `end`. */
  restoring(end: (ended: readonly SessionId[]) => void): Restoring {
    const take = (saved: SavedRequest): void => {
      checkStoredArray('state', 'locks', saved, SAVED_REQUEST_LENGTH);
      const [lock, token, session, number, permits = 1, own = token] = saved;
      const request = { session, number, lock, permits };
      this.add(request);
      if (this.tokenOf(request) !== undefined) this.#updateNode(keyOf(request), { token: own });
      this.#queues.set(lock, { ...(this.#queues.get(lock) as LockQueue), token });
    };
    return stateRestorer('locks', 2, take, (ended: SessionId[], released: Released) => {
      checkStoredArray('state', 'locks', ended);
      checkStoredFields('state', 'locks', released, RELEASED_FIELDS);
      const { floor, idle, raisedAt = 0 } = released;
      this.raisedAt = raisedAt;
      this.#floor = floor;
      this.#idle = new Map(idle);
      end(ended);
    });
  }

  /** Remembers the last token of a released lock, and forgets the oldest such lock beyond IDLE_MAX. */
  #release(lock: string, token: number): void {
    this.#idle.set(lock, token);
    if (this.#idle.size <= IDLE_MAX) return;
    const [[oldest, last]] = this.#idle;
    this.#idle.delete(oldest);
    this.#floor = Math.max(this.#floor, last);
  }

  #updateNode(key: string | undefined, to: Partial<QueueNode>): void {
    if (key === undefined) return;
    this.#nodes.set(key, { ...(this.#nodes.get(key) as QueueNode), ...to });
  }

  #adjustSessionCount(session: SessionId, delta: number): void {
    const count = (this.#sessions.get(session) ?? 0) + delta;
    if (count === 0) this.#sessions.delete(session);
    else this.#sessions.set(session, count);
  }
}

/** Returns a key that identifies a request across all threads. */
function keyOf({ session, number }: Request): string {
  return `${session} ${number}`;
}

function* savedRequests(
  nodes: Cursor<string, QueueNode>,
  queues: Cursor<string, LockQueue>,
): Iterable<SavedRequest> {
  const tokens = new GrowingMap<string, number>();
  for (const { request, token: own = 0 } of mapCursor(nodes, ({ value }) => value)) {
    const { lock, session, number, permits } = request;
    // Both cursors are in insertion order, so this loop usually advances `queues` by at most one step.
    while (!tokens.has(lock) && queues.advance(BEFORE_ALL_DEADLINES))
      tokens.set(queues.key, queues.value.token);
    const saved = [lock, tokens.get(lock) as number, session, number] as const;
    yield permits === 1 && (own === 0 || own === saved[1]) ? saved : [...saved, permits, own];
  }
}
