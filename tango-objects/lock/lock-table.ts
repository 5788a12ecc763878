/**
 * The single object that stores all locks of a log. A change of a lock is a change of this object, with the
 * lock's name as the conflict key.
 *
 * With one object per lock, dropping an unused lock would race with requests for it. A single object also
 * lets a session lose all its locks at one log position. The cost is that a thread that uses any lock plays
 * the changes of all locks.
 */

import { abortedError } from '../../common/arguments.ts';
import { TangoError, withUnknownOutcome } from '../../common/tango-error.ts';
import { unlessAborted } from '../../runtime/log/abort.ts';
import type { Durability } from '../../runtime/log/durability.ts';
import { beginWait } from '../../runtime/log/endless-waits.ts';
import { SKIPPED_MIN } from '../../runtime/log/skipped-positions.ts';
import { timeSliced } from '../../runtime/log/time-slices.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import type { ObjectType } from '../../runtime/objects/base/object-type.ts';
import { OperationTable } from '../../runtime/objects/base/operation-table.ts';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { SlicedObject } from '../../runtime/objects/base/sliced-object.ts';
import {
  ALWAYS_ALLOWED,
  FORGET_NAMES,
  GROWTH_OF,
  SESSION_ENDS,
} from '../../runtime/objects/base/state-growth.ts';
import type { Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { isCorrupt, isFull } from '../../runtime/objects/records/change-errors.ts';
import { SPECULATIVE_POSITION } from '../../runtime/objects/records/log-reference.ts';
import {
  ANY_GENERATION,
  incarnationOf,
  SessionHold,
  type SessionId,
} from '../../runtime/objects/sessions/own-session.ts';
import type { SessionHolder, Sessions } from '../../runtime/objects/sessions/sessions.ts';
import { EndedSessions, RELEASE_BATCH_MAX } from '../base/ended-sessions.ts';
import { PlaybackWaiters } from '../base/playback-waiters.ts';
import { LockHold, type LockHolder } from './lock-hold.ts';
import { type Holder, LockQueues, type Request } from './lock-queues.ts';

/**
 * Operation codes, as stored in the log. REQUEST joins a lock's queue, and TRY joins it only if the lock is
 * free. GIVE_UP releases a lock or withdraws a waiting request. A vacuum writes FORGET_RELEASED.
 */
export const REQUEST = 0;
const TRY = 1;
const GIVE_UP = 2;
export const END_SESSION = 3;
const FORGET_RELEASED = 4;
const OPERATIONS = new OperationTable('locks', {
  [REQUEST]: 6,
  [TRY]: 6,
  [GIVE_UP]: 5,
  [END_SESSION]: 4,
  [FORGET_RELEASED]: 1,
});

type RequestKind = typeof REQUEST | typeof TRY | typeof GIVE_UP;

type Operation =
  /** `permits` may be omitted if it is 1. `tail` is present in the first requests of a restored store. */
  | readonly [
      kind: RequestKind,
      session: SessionId,
      request: number,
      lock: string,
      permits?: number,
      tail?: number,
    ]
  /** Removes an ended session's requests for these locks. `isDead` means that its thread has exited. */
  | readonly [typeof END_SESSION, session: SessionId, isDead: boolean, locks: readonly string[]]
  | readonly [typeof FORGET_RELEASED];

/** The options with which a thread has opened a lock. */
export interface LockSettings {
  readonly permits: number;
  readonly durability: Durability | undefined;
}

type OwnRequest = Request & LockSettings;

/** Converts a stored operation into the form that change feeds report. */
export function describeOperation(operation: unknown): unknown {
  OPERATIONS.check(operation);
  const [kind, session] = operation as [RequestKind, SessionId];
  const what = ['request', 'try', 'giveUp', 'endSession'][kind];
  return { [what]: incarnationOf(session) };
}

/** The results of a request that gets no token (tokens are positive). EXPIRED means its session ended. */
const NOT_GRANTED = 0;
const EXPIRED = -1;
const PERMITS_MISMATCH = -2;

/**
 * A signal that is never aborted. Passing it keeps the playback loop from being reported as an endless
 * wait, since LockWaiters already reports the callers' waits.
 */
const NEVER_ABORTED = new AbortController().signal;

export class LockTable extends SlicedObject<Operation> implements SessionHolder {
  static readonly typeName: string = 'locks';

  /** Splits an operation by lock, so that change feeds can present each lock as a separate object. */
  static parts(operation: unknown): [lock: string, operation: unknown][] {
    OPERATIONS.check(operation);
    const [, , , locks = []] = operation as Operation;
    return [locks].flat().map((lock) => [lock as string, describeOperation(operation)]);
  }

  readonly #binding: ObjectBinding;
  readonly #sessions: Sessions | undefined;
  readonly #ended: EndedSessions;
  readonly #waits: LockWaiters;
  #queues = new LockQueues();
  /** The number of requests that this thread has made. */
  #requests = 0;
  /** Requests that no caller wants any more, by number. They may be queued, or may still reach the log. */
  readonly #abandoned = new Map<number, OwnRequest>();
  /** The holds that transaction functions have acquired, oldest first. A hold counts once it is committed. */
  readonly #uncommitted: SessionHold[] = [];
  /** This thread's open TangoLock objects, by name. */
  readonly #openLocks = new Map<string, WeakRef<object>>();
  readonly #finalizer = new FinalizationRegistry((name: string) => {
    if (this.#openLocks.get(name)?.deref() === undefined) this.#openLocks.delete(name);
  });

  constructor(binding: ObjectBinding) {
    super(binding);
    this.#binding = binding;
    this.#sessions = binding.sessions;
    this.#ended = new EndedSessions(binding.sessions?.own);
    this.#waits = new LockWaiters((check) => this.until(() => this.query(check), NEVER_ABORTED));
  }

  /** Returns the TangoLock with this name, and creates it if necessary. See ObjectContainer. */
  part<O extends object>(type: ObjectType<O>, name: string): O {
    const known = this.#openLocks.get(name)?.deref();
    if (known !== undefined) return known as O;
    const part = new type({ ...this.#binding, name, keeper: this });
    this.#openLocks.set(name, new WeakRef(part));
    this.#finalizer.register(part, name);
    return part;
  }

  highestToken(): number {
    return this.query(() => this.#queues.highestToken());
  }

  /** Returns the names of the locks that are held. */
  held(): Iterable<string> {
    this.ready();
    return this.#queues.held();
  }

  holder(lock: string): LockHolder | undefined {
    this.ready(lock);
    const holder = this.#queues.holder(lock);
    return holder && toLockHolder(holder);
  }

  holders(lock: string): LockHolder[] {
    this.ready(lock);
    return Array.from(this.#queues.holders(lock), toLockHolder).reverse();
  }

  waiting(lock: string): number {
    this.ready(lock);
    return this.#queues.waiting(lock);
  }

  async acquire(
    lock: string,
    settings: LockSettings,
    signal: AbortSignal | undefined,
  ): Promise<LockHold> {
    for (;;) {
      if (signal?.aborted) throw abortedError(signal);
      const request = this.#newRequest(lock, settings);
      let isQueued = false;
      try {
        let token = await this.#send<number>(REQUEST, request);
        if (token === NOT_GRANTED) {
          isQueued = true;
          const granted = this.#waitForGrant(request, signal);
          const whenDurable = () => this.#binding.told?.(granted) ?? granted;
          token = await this.#binding.withDurability(settings.durability, whenDurable);
        }
        const hold = this.#holdOf(request, token);
        if (hold !== undefined) return hold;
      } catch (error) {
        const isWithdrawn = await this.#abandon(request, error);
        throw isQueued && !isWithdrawn ? withUnknownOutcome(error) : error;
      }
    }
  }

  tryAcquire(lock: string, settings: LockSettings): Promise<LockHold | undefined> {
    if (this.#binding.isInBody()) return Promise.resolve(this.tryAcquireSync(lock, settings));
    return timeSliced(this.#tryAcquire(lock, settings));
  }

  tryAcquireSync(lock: string, settings: LockSettings): LockHold | undefined {
    const dead = this.#endDeadHolderOperation(lock);
    if (dead !== undefined) this.changeSync(dead, [lock], ANY_GENERATION);
    const request = this.#newRequest(lock, settings);
    try {
      const token = this.#sendSync<number>(TRY, request);
      if (token === NOT_GRANTED) return undefined;
      return this.#holdOf(request, token) ?? this.tryAcquireSync(lock, settings);
    } catch (error) {
      if (!this.#binding.isInBody()) void this.#abandon(request, error);
      throw error;
    }
  }

  sessions(): Iterable<SessionId> {
    return this.#queues.sessions();
  }

  endedSessions(): Iterable<SessionId> {
    return this.#ended.values();
  }

  async endSession(session: SessionId, isDead: boolean): Promise<void> {
    while (this.#queues.hasSession(session) || (isDead && this.#ended.has(session))) {
      const locks = this.#queues.locksOf(session, RELEASE_BATCH_MAX);
      await this.change([END_SESSION, session, isDead, locks], locks, ANY_GENERATION);
    }
  }

  /** Retries the withdrawal of abandoned requests that are still queued. */
  giveBack(): void {
    for (const request of this.#abandoned.values()) {
      if (this.#queues.has(request)) void this.#giveUp(request).catch(() => {});
    }
  }

  /**
   * Returns false if the operation need not be appended. Some operations are appended although they may
   * change nothing. A request that will be rejected, for an ended session or for different permits, is
   * appended so that apply() reports the reason. The GIVE_UP of an abandoned request is appended because
   * that request may still reach the log.
   */
  protected override hasEffect(operation: Operation): boolean {
    if (operation[0] === END_SESSION || operation[0] === FORGET_RELEASED) return true;
    const [kind, session, number, lock, permits = 1] = operation;
    const queues = this.#queues;
    if (kind === TRY) {
      return (
        queues.isFree(lock) || !queues.allowsPermits(lock, permits) || this.#ended.has(session)
      );
    }
    const mustAppend = kind === REQUEST || this.#abandoned.has(number);
    return mustAppend || queues.has({ session, number, lock, permits });
  }

  protected apply(operation: Operation, { position }: ApplyContext): number | boolean {
    OPERATIONS.check(operation);
    if (operation[0] === FORGET_RELEASED) return this.#queues.forgetReleased();
    if (operation[0] === END_SESSION) {
      const [, session, isDead, locks] = operation;
      this.#ended.end(session, isDead);
      this.#queues.end(session, locks);
      if (this.#sessions?.own.isOwn(session)) this.#waits.wakeAll();
      else for (const lock of locks) this.#wakeHolders(lock);
      return true;
    }
    const [kind, session, number, lock, permits = 1, tail = 0] = operation;
    const request = { session, number, lock, permits };
    if (position !== SPECULATIVE_POSITION) this.#committed(kind, request);
    if (kind === GIVE_UP) {
      const before = this.#queues.lastToken(lock);
      const wasQueued = this.#queues.remove(request);
      this.#wakeHolders(lock, before);
      return wasQueued;
    }
    if (this.#ended.has(session)) return EXPIRED;
    if (!this.#queues.allowsPermits(lock, permits)) return PERMITS_MISMATCH;
    if (kind === TRY && !this.#queues.isFree(lock)) return NOT_GRANTED;
    if (this.#mustRaise(tail)) this.#queues.raise(tail);
    this.#queues.add(request);
    this.#sessions?.watch(this);
    return this.#queues.tokenOf(request) ?? NOT_GRANTED;
  }

  /** @internal Requests are small and end with their sessions, so they do not count as growth. */
  protected [GROWTH_OF](operation: Operation): number {
    OPERATIONS.check(operation);
    return operation[0] === REQUEST || operation[0] === TRY ? 0 : ALWAYS_ALLOWED;
  }

  /** @internal */
  protected [SESSION_ENDS](): [SessionId, Operation][] {
    const ends: [SessionId, Operation][] = [];
    for (const session of this.#queues.sessions()) {
      const locks = this.#queues.locksOf(session, Infinity);
      for (let i = 0; i < locks.length; i += RELEASE_BATCH_MAX)
        ends.push([session, [END_SESSION, session, true, locks.slice(i, i + RELEASE_BATCH_MAX)]]);
    }
    return ends;
  }

  /** @internal The view may not have played the operations of SESSION_ENDS yet, which release locks. */
  protected [FORGET_NAMES](): Operation {
    return [FORGET_RELEASED];
  }

  protected freeze(): FrozenState {
    return this.#queues.freeze([...this.#ended.values()]);
  }

  protected restoring(): Restoring {
    const queues = new LockQueues();
    return queues.restoring((ended) => {
      this.#queues = queues;
      this.#ended.restore(ended);
      this.#sessions?.watch(this);
      this.#waits.wakeAll();
    });
  }

  protected override tryOut(): Undo {
    return this.#queues.tryOut();
  }

  /**
   * Updates this thread's holds from its own operations in the log. That is the only place where the outcome
   * of a transaction that acquires or releases a lock is certain.
   */
  #committed(kind: RequestKind, { session, number }: Request): void {
    const own = this.#sessions?.own;
    if (!own?.isOwn(session)) return;
    if (kind === GIVE_UP) return void own.removeHold(number);
    // Transactions commit in order, so the earlier holds belong to attempts that have failed.
    while (this.#uncommitted[0]?.id <= number) {
      const hold = this.#uncommitted.shift()!;
      if (hold.id === number) own.addHold(hold);
    }
  }

  /** Whether the log may have skipped positions since the tokens were last raised. */
  #mustRaise(tail: number): boolean {
    return tail - this.#queues.raisedAt >= SKIPPED_MIN;
  }

  /** Returns an operation and its keys. An operation that raises the tokens changes every lock. */
  #changeOf(kind: RequestKind, { session, number, lock, permits }: Request): [Operation, string[]] {
    const tail = kind === GIVE_UP ? 0 : (this.#binding.tail?.() ?? 0);
    if (this.#mustRaise(tail)) return [[kind, session, number, lock, permits, tail], []];
    return [
      permits === 1 ? [kind, session, number, lock] : [kind, session, number, lock, permits],
      [lock],
    ];
  }

  /** Appends a request's operation. The default is the session's current generation. */
  #send<R>(kind: RequestKind, request: OwnRequest, generation?: number): Promise<R> {
    const change = () => this.change<R>(...this.#changeOf(kind, request), generation);
    return this.#binding.withDurability(request.durability, change);
  }

  #sendSync<R>(kind: RequestKind, request: OwnRequest, generation?: number): R {
    const change = () => this.changeSync<R>(...this.#changeOf(kind, request), generation);
    return this.#binding.withDurability(request.durability, change);
  }

  async #tryAcquire(lock: string, settings: LockSettings): Promise<LockHold | undefined> {
    const dead = this.#endDeadHolderOperation(lock);
    if (dead !== undefined) await this.change(dead, [lock], ANY_GENERATION);
    const request = this.#newRequest(lock, settings);
    try {
      const token = await this.#send<number>(TRY, request);
      if (token === NOT_GRANTED) return undefined;
      return this.#holdOf(request, token) ?? (await this.#tryAcquire(lock, settings));
    } catch (error) {
      await this.#abandon(request, error);
      throw error;
    }
  }

  /** Waits until a queued request holds the lock. Resolves to its token, or to EXPIRED if it was removed. */
  async #waitForGrant(request: OwnRequest, signal: AbortSignal | undefined): Promise<number> {
    for (;;) {
      if (signal?.aborted) throw abortedError(signal);
      this.ready(request.lock);
      const token = this.#queues.has(request) ? this.#queues.tokenOf(request) : EXPIRED;
      if (token !== undefined) return token;
      await this.#waits.next(request.number, signal);
    }
  }

  /** Wakes this thread's requests that now hold the lock. `above` is the last token before the change. */
  #wakeHolders(lock: string, above?: number): void {
    for (const { session, number } of this.#queues.holders(lock, above)) {
      if (this.#sessions?.own.isOwn(session)) this.#waits.wake(number);
    }
  }

  /**
   * Withdraws a request after an error. The request may be queued or may even hold the lock, unless `error`
   * shows that the request was rejected. Resolves to true if the withdrawal is in the log.
   */
  async #abandon(request: OwnRequest, error: unknown): Promise<boolean> {
    const { code } = error as TangoError;
    if (isFull(error) || code === 'ERR_INVALID_ARGUMENT' || code === 'ERR_READ_ONLY') return false;
    this.#abandoned.set(request.number, request);
    return this.#giveUp(request).then(
      () => true,
      () => false,
    );
  }

  async #giveUp(request: OwnRequest): Promise<boolean> {
    try {
      const wasQueued = await this.#send<boolean>(GIVE_UP, request, ANY_GENERATION);
      this.#abandoned.delete(request.number);
      return wasQueued;
    } catch (error) {
      this.#giveUpLater(request, error);
      throw releaseError(error);
    }
  }

  #giveUpSync(request: OwnRequest): boolean {
    try {
      return this.#sendSync<boolean>(GIVE_UP, request, ANY_GENERATION);
    } catch (error) {
      if (this.#binding.isInBody()) throw error;
      this.#giveUpLater(request, error);
      throw releaseError(error);
    }
  }

  /** Handles a failed GIVE_UP by leaving the request for giveBack() to retry, unless the view is corrupt. */
  #giveUpLater(request: OwnRequest, error: unknown): void {
    if (isCorrupt(error)) this.#abandoned.delete(request.number);
    else this.#abandoned.set(request.number, request);
  }

  /**
   * Creates the hold for a granted request. Returns undefined if the request's session has ended, even if
   * the log does not show that yet.
   */
  #holdOf(request: OwnRequest, token: number): LockHold | undefined {
    if (token === PERMITS_MISMATCH)
      throw permitsError(request, this.#queues.permitsOf(request.lock));
    const own = this.#sessions?.own;
    if (token === EXPIRED || own?.isLive(request.session) !== true) return undefined;
    const isHeld = (): boolean => {
      this.ready(request.lock);
      return own.isLive(request.session) && this.#queues.tokenOf(request) === token;
    };
    const session = new SessionHold(own, request.session, request.number);
    if (this.#binding.isInBody()) this.#uncommitted.push(session);
    else own.addHold(session);
    return new LockHold(token, session, {
      isHeld,
      isInBody: () => this.#binding.isInBody(),
      release: () => this.#giveUp(request),
      releaseSync: () => this.#giveUpSync(request),
    });
  }

  #newRequest(lock: string, settings: LockSettings): OwnRequest {
    // A read-only view has no sessions. It rejects the change later.
    return { session: this.#sessions?.take() ?? 0, number: ++this.#requests, lock, ...settings };
  }

  /**
   * Returns the operation that ends a dead holder's session, if the lock is taken and has such a holder.
   * Without it, tryAcquire() would keep failing until the periodic session check noticed the death.
   */
  #endDeadHolderOperation(lock: string): Operation | undefined {
    this.ready(lock);
    if (this.#queues.isFree(lock)) return undefined;
    for (const { session } of this.#queues.holders(lock)) {
      if (this.#sessions?.isDead(session)) return [END_SESSION, session, true, [lock]];
    }
    return undefined;
  }
}

/** A failed release may still take effect, because giveBack() retries it while the log is open. */
function releaseError(error: unknown): unknown {
  return (error as TangoError).code === 'ERR_CLOSED' ? error : withUnknownOutcome(error);
}

function toLockHolder({ token, session }: Holder): LockHolder {
  return { token, writer: incarnationOf(session) };
}

/** @param inUse The holders' number of permits, or undefined if the lock has been released since. */
function permitsError({ lock, permits }: Request, inUse: number | undefined): TangoError {
  const values = `lock=${lock} permits=${permits}${inUse ? ` permitsInUse=${inUse}` : ''}`;
  const text =
    `the lock is in use with a different number of permits: ${values}; ` +
    'pass the same permits to every tango.lock() call for this name';
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}

interface Waiter {
  readonly wake: () => void;
  readonly fail: (error: unknown) => void;
}

/**
 * This thread's requests that wait for a lock. There may be thousands, so a release wakes only the new
 * holder. All are woken only if the thread's session ends or the view is restored from a checkpoint.
 */
class LockWaiters extends PlaybackWaiters {
  /** The waiters, by request number. */
  readonly #waiting = new Map<number, Waiter>();
  /**
   * Resolves when the request's state may have changed. The caller then checks it, and waits again if
   * necessary. Rejects with ERR_ABORTED if `signal` is aborted.
   */
  async next(request: number, signal: AbortSignal | undefined): Promise<void> {
    const endWait = beginWait(signal);
    const woken = new Promise<void>((wake, fail) => {
      this.#waiting.set(request, { wake, fail });
    });
    this.play();
    try {
      await unlessAborted(woken, signal);
    } finally {
      this.#waiting.delete(request);
      endWait();
    }
  }

  wake(request: number): void {
    this.#waiting.get(request)?.wake();
  }

  wakeAll(): void {
    for (const { wake } of this.#waiting.values()) wake();
  }

  protected hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  protected fail(error: unknown): void {
    for (const { fail } of this.#waiting.values()) fail(error);
    this.#waiting.clear();
  }
}
