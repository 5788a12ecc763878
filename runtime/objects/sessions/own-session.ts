/**
 * The session of this thread, under which it holds its locks and ephemeral nodes. Other threads end it when
 * this thread's event loop was blocked for too long: they move its word in shared memory BEFORE they say so
 * in the log. The thread looks at the word BEFORE each entry that it appends, so it learns of the loss before
 * it does anything that relies on what it held:
 *
 *   others   its word is moved ──▶ "the session has ended" in the log, object by object
 *   thread   was blocked ─────────▶ looks at the word ──▶ what it was about to change is refused, once
 *
 * Nothing is refused if the thread lost only what it did not know it had, such as a place in a waiting line.
 */

import { AsyncResource } from 'node:async_hooks';
import { TangoError } from '../../../common/tango-error.ts';
import type { ProcessTable } from '../../../shared-memory/process-table.ts';
import type { ThreadIndex } from '../../../shared-memory/thread-table.ts';
import type { ViewTable } from '../../../shared-memory/view-table.ts';
import { publish } from '../records/log.ts';

/** Names a session of one thread, which may have had others before. */
export type SessionId = number;

/** Of one thread, one after the other. */
const SESSIONS_MAX = 2 ** 20;

/** The term of a change that is never refused: it is made for all threads, or gives something back. */
export const ANY_TERM = Number.POSITIVE_INFINITY;

export class OwnSession {
  readonly #table: ViewTable;
  readonly #thread: ThreadIndex;
  readonly incarnation: number;
  readonly #processes: ProcessTable | undefined;
  #number: number;
  /** Other processes may have taken this one for dead: nothing is held until it has proved that it lives. */
  #isCutOff = false;
  /** Something was requested under this session. Set here only. */
  isUsed = false;
  #hasLeft = false;
  /** How many holds were granted under the session and not given back. */
  #held = 0;
  /** How many of the lost holds the thread has not heard about yet. */
  #unheard = 0;
  /** How many sessions with holds this thread knows to be lost: changes of earlier terms are refused. */
  losses = 0;
  /** The term under which a change is made now: how many of the losses the thread has heard about. */
  term = 0;
  /** Holds whose signal was asked for: told when they are lost. */
  readonly signalled = new Set<SessionHold>();

  /** `processes`: if several share the log. */
  constructor(
    table: ViewTable,
    thread: ThreadIndex,
    incarnation: number,
    processes?: ProcessTable,
  ) {
    this.#processes = processes;
    this.#table = table;
    this.#thread = thread;
    this.incarnation = incarnation;
    this.#number = table.beginSession(thread);
  }

  /** The session under which to request something. Counts as a beat. */
  take(): SessionId {
    if (this.#hasLeft) return this.#id;
    if (!this.isUsed) this.#table.raiseUsers(this.incarnation);
    this.isUsed = true;
    this.beat();
    return this.#id;
  }

  /** Keeps the session going if it is used. If it has ended, the thread learns so, and has the next one. */
  beat(): void {
    if (!this.isUsed) return;
    while (!this.#table.beat(this.#thread, this.#number)) this.#lose();
  }

  /** The thread's word will soon belong to another thread. */
  leave(): void {
    this.#hasLeft = true;
    this.isUsed = false;
  }

  /** The log has ended without a close() in this thread: everything that the thread holds is lost. */
  logEnded(): void {
    if (this.#hasLeft) return;
    this.leave();
    this.#lose();
  }

  /** Whether it is a session of this thread, present or past. */
  isOwn(session: SessionId): boolean {
    return incarnationOf(session) === this.incarnation;
  }

  isLive(session: SessionId): boolean {
    this.#look();
    return session === this.#id && !this.#isCutOff;
  }

  /** Called when the log says that the session has ended. */
  lost(session: SessionId): void {
    if (this.isLive(session)) this.#end();
  }

  /** Records a grant. `isGone`: whether the log says that it was given back, as in a transaction. */
  hold(session: SessionId, isGone = () => false): SessionHold {
    if (session === this.#id) this.#held++;
    return new SessionHold(this, session, isGone);
  }

  givenBack(hold: SessionHold): void {
    this.signalled.delete(hold);
    if (hold.session === this.#id) this.#held--;
    else if (this.#unheard > 0 && --this.#unheard === 0) this.term = this.losses;
  }

  /** BEFORE a change is appended: whether it was made in ignorance of a loss, and has to be refused. */
  isOver(term: number): boolean {
    this.#look();
    return term < this.losses;
  }

  /** Why a change is refused. From here on the thread has heard of the loss. */
  refusal(): TangoError {
    this.hear();
    return expiredError();
  }

  /** Called when the thread learns in some other way that its session has ended. */
  hear(): void {
    this.term = this.losses;
    this.#unheard = 0;
  }

  get #id(): SessionId {
    return this.incarnation * SESSIONS_MAX + this.#number;
  }

  /** For a thread that finds out itself, before another one has moved its word. */
  #end(): void {
    this.#table.endSession(this.#thread, this.#table.beats(this.#thread));
    this.#lose();
  }

  #look(): void {
    if (this.#processes !== undefined) {
      const isCutOff = this.isUsed && this.#processes.isCutOff();
      if (isCutOff && !this.#isCutOff) this.#end();
      this.#isCutOff = isCutOff;
    }
    if (this.isUsed && !this.#table.isLive(this.#thread, this.#number)) this.#lose();
  }

  #lose(): void {
    this.#number++;
    if (!this.#hasLeft) publish('session-expired', () => ({ writer: this.incarnation }));
    if (this.#held > 0) this.losses++;
    this.#unheard += this.#held;
    this.#held = 0;
    const holds = [...this.signalled].filter((hold) => !hold.isGone);
    this.signalled.clear();
    if (holds.length === 0) return;
    // Not from within a change or a pass over the log: a listener may begin others.
    void Promise.resolve().then(() => {
      for (const hold of holds) hold.lost();
    });
  }
}

/** Something that a thread holds under its session until it gives it back. */
export class SessionHold {
  readonly #own: OwnSession;
  readonly session: SessionId;
  /** See OwnSession.hold. */
  readonly #isGone: () => boolean;
  #isGivenBack = false;
  #controller: AbortController | undefined;
  /** Of the code that has asked for the signal: its listeners are called there. */
  #context: AsyncResource | undefined;

  constructor(own: OwnSession, session: SessionId, isGone: () => boolean) {
    this.#own = own;
    this.session = session;
    this.#isGone = isGone;
  }

  /** Whether the session is live. Processes a pending loss, but stays a getter: released types have it. */
  get isLive(): boolean {
    return this.#own.isLive(this.session);
  }

  get isGone(): boolean {
    return this.#isGone();
  }

  /** Aborted with ERR_SESSION_EXPIRED if it is lost with the session, but not when it is given back. */
  get signal(): AbortSignal {
    const isAsked = this.#controller !== undefined;
    this.#controller ??= new AbortController();
    this.#context ??= new AsyncResource('LockHold.signal');
    // Checked each time: during a long computation nothing else had a chance to.
    if (!this.#isGivenBack && !this.isLive) this.lost();
    else if (!this.#isGivenBack && !isAsked) this.#own.signalled.add(this);
    return this.#controller.signal;
  }

  /** May be called more than once. */
  giveBack(): void {
    if (this.#isGivenBack) return;
    // It was lost before that: a signal that is asked for later has to say so.
    if (!this.isLive) void this.signal;
    this.#isGivenBack = true;
    this.#own.givenBack(this);
  }

  lost(): void {
    this.#context?.runInAsyncScope(() => this.#controller?.abort(expiredError()));
  }
}

/** The thread whose session it is. */
export function incarnationOf(session: SessionId): number {
  return Math.floor(session / SESSIONS_MAX);
}

/** A session id that stands for the thread, for a holder that only needs to learn of the thread's death. */
export function firstSessionOf(incarnation: number): SessionId {
  return incarnation * SESSIONS_MAX;
}

/** The session's number, as stored in the thread's word. */
export function numberOf(session: SessionId): number {
  return session % SESSIONS_MAX;
}

function expiredError(): TangoError {
  const text =
    "this thread's locks and ephemeral nodes are lost: the log has ended, or the thread's event loop was " +
    'blocked, or its process cut off from the cluster, for longer than sessionTimeoutMs';
  return new TangoError('ERR_SESSION_EXPIRED', text);
}
