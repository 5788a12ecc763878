/**
 * Detects ended sessions and releases their locks and ephemeral nodes. A session ends when its thread
 * closes the log, exits, or blocks its event loop for too long. Views track which session holds what. The
 * first thread to detect an end appends it to the log, so it takes effect at the same position in all
 * threads.
 *
 *   thread A ──heartbeats──▶ view table ◀──polls, ends── thread B ──"A's session ended"──▶ log
 *
 * Thread B first ends the session in shared memory (shared-memory/view-table.ts), which succeeds only if A
 * has sent no heartbeat since the check. From then on A can detect the loss (own-session.ts), and any thread
 * that finds the session in an object appends the end, even if B has died. An end that is recorded in the log
 * is final.
 *
 * If several processes share the log, each process detects the stalls of its own threads and reports its live
 * sessions, and this class reads those reports from the process table. In a shared store, the housekeeper's
 * thread reports them (runtime/store/processes/process-watch.ts). With etcd, the gateway does, because only
 * it knows when all of a thread's appends are in the log (runtime/cluster/gateway.ts).
 */

import type { SessionState } from '../../../shared-memory/process-table.ts';
import { firstIncarnation, processOf } from '../../../shared-memory/process-table.ts';
import { clearTimeout, setTimeout, type Timer } from '../../../shared-memory/real-time.ts';
import {
  type StallDetector,
  sessionBeatMs,
  sessionPollMs,
  sessionStallDetector,
} from '../../../shared-memory/stalls.ts';
import type { ThreadIndex } from '../../../shared-memory/thread-table.ts';
import { ThreadState } from '../../../shared-memory/thread-table-layout.ts';
import { isCorrupt } from '../records/change-errors.ts';
import type { LogClient } from '../records/log.ts';
import { incarnationOf, numberOf, OwnSession, type SessionId } from './own-session.ts';

/** An object in which sessions can hold resources. */
export interface SessionHolder {
  /** Returns the sessions that currently hold something. */
  sessions(): Iterable<SessionId>;
  /** Returns the sessions that expired while their thread was alive. They are retained until it exits. */
  endedSessions(): Iterable<SessionId>;
  /** Appends and plays the end of a session. `isDead` is true if its thread will append nothing more. */
  endSession(session: SessionId, isDead: boolean): Promise<void>;
  /** Called periodically. Releases resources that this thread holds in the view but no caller is using. */
  giveBack?(): void;
  /** Releases whatever is not tied to a session. Called BEFORE close(), or after the log has ended. */
  leave?(): void;
  /** True while the holder needs leave() even though its view shows no session. */
  isBusy?(): boolean;
}

/** 'ended' means ended in the view table, but perhaps not in all objects. 'stalled' means no heartbeats. */
type SessionStatus = SessionState | 'stalled';

export class Sessions {
  readonly own: OwnSession;
  /** The option `sessionTimeoutMs`. */
  readonly timeoutMs: number;
  readonly #memory: LogClient['memory'];
  /** Plays this thread's views up to the tail, without blocking. */
  readonly follow: () => Promise<unknown>;
  readonly #holders = new Set<SessionHolder>();
  /** The session ends that are being appended, by holder. */
  readonly #ending = new WeakMap<SessionHolder, Map<SessionId, Promise<void>>>();
  readonly #stalls: StallDetector;
  readonly #pollMs: number;
  /** The interval while no session of another thread holds anything. */
  readonly #beatMs: number;
  readonly #client: Pick<LogClient, 'sessionState'>;
  #timer: Timer | undefined;
  #timerMs = Infinity;
  #isClosed = false;

  constructor(client: LogClient, thread: ThreadIndex, follow: () => Promise<unknown>) {
    const { memory, incarnation, times } = client;
    this.follow = follow;
    this.timeoutMs = times.sessionTimeoutMs;
    this.#memory = memory;
    this.own = new OwnSession(memory.views, thread, incarnation, memory.processes);
    this.#pollMs = sessionPollMs(times.sessionTimeoutMs);
    // With etcd, a thread must notice promptly that it is cut off.
    this.#beatMs = memory.capabilities.isRemote
      ? this.#pollMs
      : sessionBeatMs(times.sessionTimeoutMs);
    this.#client = client;
    this.#stalls = sessionStallDetector(memory.views, times.sessionTimeoutMs);
  }

  /**
   * True if this thread or the owner has closed the log. A read may notice the owner's close a little later.
   */
  get isLogClosed(): boolean {
    return this.#isClosed || this.#memory.threads.closed();
  }

  /** Whether other processes may already have taken over what this process holds. */
  get isCutOff(): boolean {
    return this.#memory.processes?.isCutOff() ?? false;
  }

  /** Returns the session to use for a request, starting a new one if the last has ended. */
  take(): SessionId {
    this.#begin();
    return this.own.take();
  }

  /** Like take(), for the creation of an ephemeral node. */
  takeForNode(): SessionId {
    this.#begin();
    return this.own.takeForNode();
  }

  /** Registers an object in which sessions hold something, so that it is notified when they end. */
  watch(holder: SessionHolder): void {
    // A read-only log shows the sessions as they are stored, because it cannot tell which of them are alive.
    if (this.#isClosed || this.#memory.capabilities.isReadOnly) return;
    this.#holders.add(holder);
    this.#begin();
  }

  /**
   * Releases what dead threads hold in an object, for example after a process was killed. It does the same
   * for sessions that a process has reported as ended, because this process may exit before its first poll.
   * Call it AFTER the object is opened and BEFORE its first read. Never rejects: failures are retried at the
   * next poll.
   */
  async endDead(object: unknown): Promise<void> {
    const holder = object as SessionHolder;
    if (!this.#holders.has(holder)) return;
    const over = [...new Set(holder.sessions())].filter(
      (session) => this.isDead(session) || this.#publishedStatusOf(session) === 'ended',
    );
    await Promise.all(over.map((session) => this.#end(holder, session)));
  }

  /**
   * Reports the dead threads among the holder's endedSessions() to it now, instead of at the next periodic
   * check. Returns undefined if there are none. Never rejects.
   */
  endDeadThreads(holder: SessionHolder): Promise<unknown> | undefined {
    const dead = [...holder.endedSessions()].filter((session) => this.isDead(session));
    if (dead.length === 0) return undefined;
    return Promise.all(dead.map((session) => this.#end(holder, session)));
  }

  /** Called when the log ends without a close() in this thread. Holders abort their work. */
  logEnded(): void {
    for (const holder of this.#holders) holder.leave?.();
    this.own.logEnded();
  }

  unwatch(holder: unknown): void {
    this.#holders.delete(holder as SessionHolder);
  }

  /** Returns true if the session's thread has exited or closed the log, and so will append nothing more. */
  isDead(session: SessionId): boolean {
    const published = this.#publishedStatusOf(session);
    if (published !== undefined) return published === 'dead';
    return this.#threadOf(incarnationOf(session)) === undefined;
  }

  /** Releases what this thread holds, so that no thread has to detect its exit. Call it BEFORE detaching. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const holder of this.#holders) {
      holder.leave?.();
      for (const session of new Set(holder.sessions())) {
        if (this.own.isOwn(session)) void holder.endSession(session, true).catch(() => {});
      }
    }
    this.#holders.clear();
    this.own.leave();
  }

  /** Returns the range of incarnations of all threads that this process has had so far. */
  ofProcess(): readonly [first: number, last: number] {
    const last = this.#memory.threads.lastIncarnation();
    return [
      this.#memory.capabilities.hasOtherProcesses ? firstIncarnation(processOf(last)) : 0,
      last,
    ];
  }

  #begin(): void {
    // After close(), playback may still register holders, but this thread's session word is no longer its
    // own.
    if (this.#timerMs <= this.#pollMs || this.#isClosed) return;
    this.own.beat();
    this.#pollIn(this.#pollMs);
  }

  #pollIn(ms: number): void {
    clearTimeout(this.#timer);
    this.#timerMs = ms;
    this.#timer = setTimeout(() => this.#poll(), ms).unref();
  }

  #poll(): void {
    this.#timerMs = Infinity;
    this.own.beat();
    if (this.#endAll()) this.#begin();
    else if (this.#timerMs === Infinity && (this.own.isUsed || this.#holders.size > 0))
      this.#pollIn(this.#beatMs);
  }

  /** Ends the sessions that are over. Returns true if one is over, or belongs to another thread. */
  #endAll(): boolean {
    let hasOthers = false;
    const threads = new Map<number, ThreadIndex | undefined>();
    for (const holder of this.#holders) {
      let isEmpty = holder.isBusy?.() !== true;
      holder.giveBack?.();
      for (const session of holder.sessions()) {
        isEmpty = false;
        const isOver = this.#statusOf(session, threads) !== 'alive';
        hasOthers ||= isOver || !this.own.isOwn(session);
        if (isOver) void this.#end(holder, session);
      }
      for (const session of holder.endedSessions()) {
        isEmpty = false;
        // Jobs are listed only here, and must be released as promptly as locks.
        hasOthers ||= incarnationOf(session) !== this.own.incarnation;
        if (this.#statusOf(session, threads) === 'dead') void this.#end(holder, session);
      }
      if (isEmpty) this.#holders.delete(holder);
    }
    return hasOthers;
  }

  /** Appends the end of a session to one holder, unless that is in progress. Never rejects. */
  #end(holder: SessionHolder, session: SessionId): Promise<void> {
    const ending = this.#ending.get(holder) ?? new Map<SessionId, Promise<void>>();
    const before = ending.get(session);
    if (before !== undefined) return before;
    // Catch up first, because another thread may have appended the end already.
    const end = this.follow()
      .then(() => this.#endNow(holder, session))
      .catch((error: unknown) => {
        // Stop watching a failed view. Any other failure is retried at the next poll.
        if (isCorrupt(error)) this.unwatch(holder);
      })
      .finally(() => ending.delete(session));
    this.#ending.set(holder, ending.set(session, end));
    return end;
  }

  async #endNow(holder: SessionHolder, session: SessionId): Promise<void> {
    if (this.isDead(session)) return holder.endSession(session, true);
    const isHolding = [...holder.sessions()].includes(session);
    if (isHolding && this.#hasEnded(session)) await holder.endSession(session, false);
  }

  /** Returns true if the session has ended. Ends it in the view table first if its thread has stalled. */
  #hasEnded(session: SessionId): boolean {
    const published = this.#publishedStatusOf(session);
    if (published !== undefined) return published !== 'alive';
    const thread = this.#threadOf(incarnationOf(session));
    if (thread === undefined) return true;
    const beats = this.#stalls.stalledAt(thread, incarnationOf(session));
    if (beats !== undefined && this.#isLive(thread, session))
      this.#memory.views.endSession(thread, beats);
    if (this.#isLive(thread, session)) return false;
    // Notify all threads, since another thread may have ended the session and died before notifying.
    this.#memory.threads.notice();
    return true;
  }

  /**
   * Returns the session's status. `threads` caches lookups within a poll: stalls are detected by counting
   * checks, so each thread must be checked only once per poll.
   */
  #statusOf(session: SessionId, threads: Map<number, ThreadIndex | undefined>): SessionStatus {
    const published = this.#publishedStatusOf(session);
    if (published !== undefined) return published;
    const incarnation = incarnationOf(session);
    if (!threads.has(incarnation)) {
      const found = this.#threadOf(incarnation);
      if (found !== undefined) this.#stalls.poll(found, incarnation);
      threads.set(incarnation, found);
    }
    const thread = threads.get(incarnation);
    if (thread === undefined) return 'dead';
    if (!this.#isLive(thread, session)) return 'ended';
    return this.#stalls.stalledAt(thread, incarnation) === undefined ? 'alive' : 'stalled';
  }

  #isLive(thread: ThreadIndex, session: SessionId): boolean {
    return this.#memory.views.isLive(thread, numberOf(session));
  }

  /** Returns the session's status, or undefined unless processes share the log. */
  #publishedStatusOf(session: SessionId): SessionState | undefined {
    return this.#client.sessionState(incarnationOf(session), numberOf(session));
  }

  #threadOf(incarnation: number): ThreadIndex | undefined {
    const threads = this.#memory.threads;
    for (let thread = 0; thread < threads.count; thread++) {
      if (threads.incarnation(thread) !== incarnation) continue;
      return threads.state(thread) === ThreadState.ALIVE ? thread : undefined;
    }
    return undefined;
  }
}
