/**
 * This thread's session, under which it holds locks and ephemeral nodes. Other threads end the session if
 * this thread's event loop is blocked for too long. They advance its session word in shared memory BEFORE
 * they record the end in the log. This thread checks the word BEFORE each append (on the fast path, only
 * after a notice), so it detects the loss before it writes anything that relies on what it held:
 *
 *   other threads   advance the session word ──▶ append "session ended" for each object
 *   this thread     was blocked ───────────────▶ checks the word ──▶ changes are rejected
 *
 * The session word holds the number of the thread's current session, and its heartbeat (view-table.ts).
 *
 * Changes are rejected until the application has been notified of the loss. None is rejected if the session
 * held nothing, for example if the thread was only waiting for a lock.
 */

import { TangoError } from '../../../common/tango-error.ts';
import type { ProcessTable } from '../../../shared-memory/process-table.ts';
import { SavedContext } from '../../../shared-memory/real-time.ts';
import type { ThreadIndex } from '../../../shared-memory/thread-table.ts';
import type { ViewTable } from '../../../shared-memory/view-table.ts';
import { publish, whenReported } from '../records/log.ts';

/**
 * Identifies a session, under which a thread holds locks and ephemeral nodes. A thread whose session
 * expires gets a new session with a different id. See docs/guides/sessions.md.
 */
export type SessionId = number;

/** The maximum number of successive sessions of one thread. */
const SESSIONS_MAX = 2 ** 20;

/** The session generation for changes that a lost session must not prevent, such as releases. */
export const ANY_GENERATION = Number.POSITIVE_INFINITY;

export class OwnSession {
  readonly #table: ViewTable;
  readonly #thread: ThreadIndex;
  readonly incarnation: number;
  readonly #processes: ProcessTable | undefined;
  /** The number of the current session among this thread's sessions. */
  #number: number;
  /** True while other processes may consider this process dead. It holds nothing until it reconnects. */
  #isCutOff = false;
  /** True once something was requested under this session. Only this class assigns the field. */
  isUsed = false;
  #hasLeft = false;
  /** The number of resources granted under the current session and not yet released. */
  #held = 0;
  /** The number of lost resources that the application has neither been notified of nor released. */
  #unreported = 0;
  /** The number of sessions lost while they had resources. A change of a lower generation is rejected. */
  losses = 0;
  /**
   * The session generation: the number of losses that the application has been notified of. A call reads it
   * on entry, and its change is rejected if `losses` is greater by the time of the append.
   */
  term = 0;
  /** The resources whose `signal` is in use. They are aborted when the session is lost. */
  readonly signalled = new Set<SessionHold>();

  /** @param processes The process table, if several processes share the log. */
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

  /** Returns the session to use for a request, and records a heartbeat. */
  take(): SessionId {
    if (this.#hasLeft) return this.#id;
    if (!this.isUsed) this.#table.raiseUsers(this.incarnation);
    this.isUsed = true;
    this.beat();
    return this.#id;
  }

  /** Records a heartbeat if the session is in use. If the session has ended, starts the next one. */
  beat(): void {
    if (!this.isUsed) return;
    while (!this.#table.beat(this.#thread, this.#number)) this.#lose();
  }

  /** Stops using the session word, because this thread's index will be given to another thread. */
  leave(): void {
    this.#hasLeft = true;
    this.isUsed = false;
  }

  /** Called when the log ends without a close() in this thread. All resources are lost. */
  logEnded(): void {
    if (this.#hasLeft) return;
    this.leave();
    this.#lose();
  }

  /** Returns true for a current or past session of this thread. */
  isOwn(session: SessionId): boolean {
    return incarnationOf(session) === this.incarnation;
  }

  /**
   * Whether `session` is this thread's current session. First checks whether the current one was lost.
   */
  isLive(session: SessionId): boolean {
    this.#checkLiveness();
    return session === this.#id && !this.#isCutOff;
  }

  /** Called when the log records that the session has ended. */
  lost(session: SessionId): void {
    if (this.isLive(session)) this.#end();
  }

  /**
   * Records that a resource was granted. `isGone` returns true if the log shows that it was released without
   * giveBack(), for example by a transaction.
   */
  hold(session: SessionId, isGone = () => false): SessionHold {
    if (session === this.#id) this.#held++;
    return new SessionHold(this, session, isGone);
  }

  /** Records a release. Once all lost resources have been released, their loss counts as reported. */
  givenBack(hold: SessionHold): void {
    this.signalled.delete(hold);
    if (hold.session === this.#id) this.#held--;
    else if (this.#unreported > 0 && --this.#unreported === 0) this.term = this.losses;
  }

  /**
   * Returns true if a change of this session generation predates a loss and must be rejected. Call it
   * BEFORE appending.
   */
  isOver(generation: number): boolean {
    this.#checkLiveness();
    return generation < this.losses;
  }

  /**
   * Returns the error for a rejected change. The loss counts as reported only once the error reaches the
   * caller. An async caller gets it later, and changes that are made until then must be rejected too.
   */
  refusal(): TangoError {
    const error = expiredError();
    const { losses } = this;
    whenReported(error, () => {
      // If another session has been lost in the meantime, that loss needs its own error.
      if (this.losses === losses) this.hear();
    });
    return error;
  }

  /** Counts all losses as reported to the application, so that new changes are accepted. */
  hear(): void {
    this.term = this.losses;
    this.#unreported = 0;
  }

  get #id(): SessionId {
    return this.incarnation * SESSIONS_MAX + this.#number;
  }

  /** Ends the session when this thread detects the loss before another thread has advanced its word. */
  #end(): void {
    this.#table.endSession(this.#thread, this.#table.beats(this.#thread));
    this.#lose();
  }

  #checkLiveness(): void {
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
    this.#unreported += this.#held;
    this.#held = 0;
    const holds = [...this.signalled].filter((hold) => !hold.isGone);
    this.signalled.clear();
    if (holds.length === 0) return;
    // Defer the listeners. They may start changes, which must not nest in a change or a playback pass.
    void Promise.resolve().then(() => {
      for (const hold of holds) hold.lost();
    });
  }
}

/** A resource, such as a lock, that a thread holds under its session until it releases it. */
export class SessionHold {
  readonly #own: OwnSession;
  readonly session: SessionId;
  /** See OwnSession.hold. */
  readonly #isGone: () => boolean;
  #isReleased = false;
  #controller: AbortController | undefined;
  /** The async context that first accessed `signal`. Abort listeners run in this context. */
  #context: SavedContext | undefined;

  constructor(own: OwnSession, session: SessionId, isGone: () => boolean) {
    this.#own = own;
    this.session = session;
    this.#isGone = isGone;
  }

  /** Whether the session is live. If the session has just been lost, reading this records the loss. */
  get isLive(): boolean {
    return this.#own.isLive(this.session);
  }

  get isGone(): boolean {
    return this.#isGone();
  }

  /** Aborted with ERR_SESSION_EXPIRED if the session is lost before the resource is released. */
  get signal(): AbortSignal {
    const hadSignal = this.#controller !== undefined;
    this.#controller ??= new AbortController();
    this.#context ??= new SavedContext('LockHold.signal');
    // Check on every access, because no timer runs during a long computation.
    if (!this.#isReleased && !this.isLive) this.lost();
    else if (!this.#isReleased && !hadSignal) this.#own.signalled.add(this);
    return this.#controller.signal;
  }

  /** Releases the resource. Calling it again has no effect. */
  giveBack(): void {
    if (this.#isReleased) return;
    // If the resource is already lost, abort the signal now, so that a later access shows the loss.
    if (!this.isLive) void this.signal;
    this.#isReleased = true;
    this.#own.givenBack(this);
  }

  lost(): void {
    this.#context?.runInAsyncScope(() => this.#controller?.abort(expiredError()));
  }
}

/** Returns the incarnation of the thread that owns the session. */
export function incarnationOf(session: SessionId): number {
  return Math.floor(session / SESSIONS_MAX);
}

/** Returns a session id that stands for the thread, for an object that only needs to know when it exits. */
export function firstSessionOf(incarnation: number): SessionId {
  return incarnation * SESSIONS_MAX;
}

/** Returns the session's number, as stored in the thread's session word. */
export function numberOf(session: SessionId): number {
  return session % SESSIONS_MAX;
}

function expiredError(): TangoError {
  const text =
    "this thread's locks and ephemeral nodes are lost: its event loop was blocked or its process was " +
    'disconnected for longer than sessionTimeoutMs, or the log was closed';
  return new TangoError('ERR_SESSION_EXPIRED', text);
}
