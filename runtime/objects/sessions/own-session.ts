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
 * Changes are rejected until the application has released every hold that it lost. An error alone would not
 * stop the former holder, because any call of the thread may receive it. An ephemeral node has no hold to
 * release, so its loss rejects changes only until one error has been reported. No change is rejected if the
 * session held nothing, for example if the thread was only waiting for a lock.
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
  /** The holds that the application has not released, by id. The lost holds are among them. */
  readonly #holds = new Map<number, SessionHold>();
  #lostHolds = 0;
  /** Whether the current session may own ephemeral nodes. */
  #hasNodes = false;
  /** Whether ephemeral nodes were lost, and no error has reported that yet. */
  #hasUnreportedNodes = false;
  /** The number of times that holds or nodes were lost. A change of a lower generation is rejected. */
  losses = 0;
  /**
   * The session generation: the number of losses that the application has dealt with. A call reads it on
   * entry, and its change is rejected if `losses` is greater by the time of the append.
   */
  term = 0;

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

  /** Like take(), for the creation of an ephemeral node. */
  takeForNode(): SessionId {
    const session = this.take();
    this.#hasNodes = true;
    return session;
  }

  /** Records that the application has a hold. If a transaction acquired it, it may already be lost. */
  addHold(hold: SessionHold): void {
    this.#holds.set(hold.id, hold);
    if (hold.session === this.#id) return;
    this.losses++;
    this.#loseHolds([hold]);
  }

  /** Records the release of a hold. Returns false if there is none with this id. */
  removeHold(id: number): boolean {
    // Record a loss BEFORE the release, so that the hold's signal shows it.
    this.#checkLiveness();
    const hold = this.#holds.get(id);
    if (hold?.isLost) {
      this.#lostHolds--;
      this.#resume();
    }
    return this.#holds.delete(id);
  }

  /**
   * Returns true if a change of this session generation predates a loss and must be rejected. Call it
   * BEFORE appending.
   */
  isOver(generation: number): boolean {
    this.#checkLiveness();
    return generation < this.losses;
  }

  /** Whether the application has a lost hold that it has not released. */
  get hasLostHolds(): boolean {
    if (this.#holds.size > 0) this.#checkLiveness();
    return this.#lostHolds > 0;
  }

  /**
   * Returns the error for a rejected change. Lost nodes count as reported only once the error reaches the
   * caller. An async caller gets it later, and changes that are made until then must be rejected too.
   */
  refusal(): TangoError {
    const error = expiredError(this.#lostHolds);
    const { losses } = this;
    whenReported(error, () => {
      // If another session has been lost in the meantime, that loss needs its own error.
      if (this.losses === losses) this.nodesReported();
    });
    return error;
  }

  /** Records that an error has reported the lost ephemeral nodes to the application. */
  nodesReported(): void {
    this.#hasUnreportedNodes = false;
    this.#resume();
  }

  /** Accepts new changes again if the application has dealt with every loss. */
  #resume(): void {
    if (this.#lostHolds === 0 && !this.#hasUnreportedNodes) this.term = this.losses;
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
    const holds = [...this.#holds.values()].filter((hold) => !hold.isLost);
    if (holds.length > 0 || this.#hasNodes) this.losses++;
    this.#hasUnreportedNodes ||= this.#hasNodes;
    this.#hasNodes = false;
    if (holds.length > 0) this.#loseHolds(holds);
  }

  #loseHolds(holds: readonly SessionHold[]): void {
    this.#lostHolds += holds.length;
    for (const hold of holds) hold.isLost = true;
    // Defer the listeners. They may start changes, which must not nest in a change or a playback pass.
    void Promise.resolve().then(() => {
      for (const hold of holds) hold.abort();
    });
  }
}

/** A lock that a thread holds under its session until it releases it. */
export class SessionHold {
  readonly #own: OwnSession;
  readonly session: SessionId;
  /** Unique among the holds of this thread. */
  readonly id: number;
  /** Whether the session was lost before the release. Only OwnSession assigns the field. */
  isLost = false;
  #controller: AbortController | undefined;
  /** The async context that first accessed `signal`. Abort listeners run in this context. */
  #context: SavedContext | undefined;

  constructor(own: OwnSession, session: SessionId, id: number) {
    this.#own = own;
    this.session = session;
    this.id = id;
  }

  /** Whether the session is live. If the session has just been lost, reading this records the loss. */
  get isLive(): boolean {
    return this.#own.isLive(this.session);
  }

  /** Aborted with ERR_SESSION_EXPIRED if the session is lost before the hold is released. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    this.#context ??= new SavedContext('LockHold.signal');
    // Check on every access, because no timer runs during a long computation.
    if (!this.isLive && this.isLost) this.abort();
    return this.#controller.signal;
  }

  /** Records the release. Calling it again has no effect. */
  giveBack(): void {
    this.#own.removeHold(this.id);
  }

  /**
   * Records a release in a transaction, which may still abort, so the commit gives up the hold. A lost hold
   * prevents the commit, and is given up at once. A retry would then make its changes without the lock, so it
   * throws ERR_SESSION_EXPIRED.
   */
  giveBackInTransaction(): void {
    if (!this.isLive && this.isLost && !this.#own.removeHold(this.id)) throw expiredError();
  }

  abort(): void {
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

/** Does not name the locks, because the error may reach a request of another user. */
function expiredError(lostHolds = 0): TangoError {
  const text =
    "this thread's locks and ephemeral nodes are lost: its event loop was blocked or its process was " +
    'disconnected for longer than sessionTimeoutMs, or the log was closed';
  const remedy =
    `: lostHolds=${lostHolds}; the thread can make changes again after it has released them, so declare ` +
    'each hold with `await using`, or call hold.release() in a finally block';
  return new TangoError('ERR_SESSION_EXPIRED', lostHolds === 0 ? text : text + remedy);
}
