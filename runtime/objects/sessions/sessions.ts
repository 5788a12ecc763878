/**
 * Sessions: what a thread holds for as long as it lives, in locks and as ephemeral nodes. A session ends with
 * its thread (closed, dead), or when the thread's event loop was blocked for too long. Views know which
 * session holds what; the first thread to notice an end appends it to the log, at one place for all threads.
 *
 *   thread A ──beats──▶ view table ◀──looks, ends── thread B ──"A's session has ended"──▶ log
 *
 * One thread ends the session in the table first, and only if A has not beaten meanwhile. From then on A
 * learns of it (own-session.ts), and every thread that finds something of the session in an object says so in
 * the log, even if thread B has died. What was ended in the log stays ended, whatever its thread believes.
 *
 * Where processes share the log, the gateway of each looks instead, and tells all threads everywhere
 * (runtime/cluster/ended-threads.ts): only it knows when all that a thread had sent is in the log.
 */

import type { SessionLife } from '../../../shared-memory/process-table.ts';
import { firstIncarnation, processOf } from '../../../shared-memory/process-table.ts';
import { clearInterval, setInterval, type Timer } from '../../../shared-memory/real-time.ts';
import { type Stalls, sessionLookMs, sessionStalls } from '../../../shared-memory/stalls.ts';
import type { ThreadIndex } from '../../../shared-memory/thread-table.ts';
import { ThreadState } from '../../../shared-memory/thread-table-layout.ts';
import { isCorrupt } from '../records/change-errors.ts';
import type { LogClient } from '../records/log.ts';
import { incarnationOf, numberOf, OwnSession, type SessionId } from './own-session.ts';

/** An object in which sessions hold something. */
export interface SessionHolder {
  /** Sessions that hold something. */
  sessions(): Iterable<SessionId>;
  /** Sessions that ended while their thread was alive: remembered for as long as it lives. */
  endedSessions(): Iterable<SessionId>;
  /** Appends that the session has ended, and plays it. `isDead`: its thread will append nothing more. */
  endSession(session: SessionId, isDead: boolean): Promise<void>;
  /** Called now and then: gives back what this thread holds, but no code in it knows of. */
  giveBack?(): void;
  /** Called BEFORE the thread closes the log, or after the log has ended: releases what no session holds. */
  leave?(): void;
  /** True while the holder needs leave() even though its view shows no session. */
  isBusy?(): boolean;
}

/** 'ended': in the table, but not yet in all objects. */
type Life = SessionLife | 'stalled';

export class Sessions {
  readonly own: OwnSession;
  readonly #memory: LogClient['memory'];
  /** Plays this thread's views up to the tail, without blocking. */
  readonly follow: () => Promise<unknown>;
  readonly #holders = new Set<SessionHolder>();
  /** Ends that are on their way to the log. */
  readonly #ending = new WeakMap<SessionHolder, Map<SessionId, Promise<void>>>();
  readonly #stalls: Stalls;
  readonly #lookMs: number;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(client: LogClient, thread: ThreadIndex, follow: () => Promise<unknown>) {
    const { memory, incarnation, times } = client;
    this.follow = follow;
    this.#memory = memory;
    this.own = new OwnSession(memory.views, thread, incarnation, memory.processes);
    this.#lookMs = sessionLookMs(times.sessionTimeoutMs);
    this.#stalls = sessionStalls(memory.views, times.sessionTimeoutMs);
  }

  /** Whether this thread or the owner has closed the log. Unlike a read, this never lags behind. */
  get isLogClosed(): boolean {
    return this.#isClosed || this.#memory.threads.closed();
  }

  /** Whether other processes may already have taken over what this process holds. */
  get isCutOff(): boolean {
    return this.#memory.processes?.isCutOff() ?? false;
  }

  /** The session under which this thread requests something; once that has ended, the next one. */
  take(): SessionId {
    this.#begin();
    return this.own.take();
  }

  /** The object has something that sessions hold: from here on it learns when they end. */
  watch(holder: SessionHolder): void {
    if (this.#isClosed) return;
    this.#holders.add(holder);
    this.#begin();
  }

  /**
   * AFTER an object was opened, and BEFORE its first read: ends what dead threads hold in it, for example
   * those of a killed process. Never rejects: what fails is tried again later.
   */
  async endDead(object: unknown): Promise<void> {
    const holder = object as SessionHolder;
    if (!this.#holders.has(holder)) return;
    const dead = [...new Set(holder.sessions())].filter((session) => this.isDead(session));
    await Promise.all(dead.map((session) => this.#end(holder, session)));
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

  /** The log has ended without a close() in this thread. Holders abort their work. */
  logEnded(): void {
    for (const holder of this.#holders) holder.leave?.();
    this.own.logEnded();
  }

  unwatch(holder: unknown): void {
    this.#holders.delete(holder as SessionHolder);
  }

  /** Whether the session's thread will append nothing more: it has exited, or closed the log. */
  isDead(session: SessionId): boolean {
    const told = this.#toldOf(session);
    if (told !== undefined) return told === 'dead';
    return this.#threadOf(incarnationOf(session)) === undefined;
  }

  /** BEFORE the thread leaves the log: gives up what it holds, so that no other thread waits for it. */
  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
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

  /** The incarnations of all threads that this process has had so far. */
  ofProcess(): readonly [first: number, last: number] {
    const last = this.#memory.threads.numbered();
    return [
      this.#memory.capabilities.hasOtherProcesses ? firstIncarnation(processOf(last)) : 0,
      last,
    ];
  }

  #begin(): void {
    // What is still played has holders, too, and this place in the table soon belongs to another thread.
    if (this.#timer !== undefined || this.#isClosed) return;
    this.own.beat();
    this.#timer = setInterval(() => this.#look(), this.#lookMs).unref();
  }

  #look(): void {
    this.own.beat();
    this.#endAll();
    if (this.own.isUsed || this.#holders.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #endAll(): void {
    const threads = new Map<number, ThreadIndex | undefined>();
    for (const holder of this.#holders) {
      let isEmpty = holder.isBusy?.() !== true;
      holder.giveBack?.();
      for (const session of holder.sessions()) {
        isEmpty = false;
        if (this.#lifeOf(session, threads) !== 'alive') void this.#end(holder, session);
      }
      for (const session of holder.endedSessions()) {
        isEmpty = false;
        if (this.#lifeOf(session, threads) === 'dead') void this.#end(holder, session);
      }
      if (isEmpty) this.#holders.delete(holder);
    }
  }

  /** Never rejects. */
  #end(holder: SessionHolder, session: SessionId): Promise<void> {
    const ending = this.#ending.get(holder) ?? new Map<SessionId, Promise<void>>();
    const before = ending.get(session);
    if (before !== undefined) return before;
    // It may have ended already, and this thread has not read that.
    const end = this.follow()
      .then(() => this.#endNow(holder, session))
      .catch((error: unknown) => {
        // A view that is not to be trusted is given up; any other failure is tried again at the next look.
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

  /** Ends the session in the table, if its thread stands still. */
  #hasEnded(session: SessionId): boolean {
    const told = this.#toldOf(session);
    if (told !== undefined) return told !== 'alive';
    const thread = this.#threadOf(incarnationOf(session));
    if (thread === undefined) return true;
    const beats = this.#stalls.stalledAt(thread, incarnationOf(session));
    if (beats !== undefined && this.#isLive(thread, session))
      this.#memory.views.endSession(thread, beats);
    if (this.#isLive(thread, session)) return false;
    // Another thread may have been faster, and have died before its notice.
    this.#memory.threads.notice();
    return true;
  }

  /** `threads`: those whose beats were looked at, once for all objects, since looks are counted. */
  #lifeOf(session: SessionId, threads: Map<number, ThreadIndex | undefined>): Life {
    const told = this.#toldOf(session);
    if (told !== undefined) return told;
    const incarnation = incarnationOf(session);
    if (!threads.has(incarnation)) {
      const found = this.#threadOf(incarnation);
      if (found !== undefined) this.#stalls.look(found, incarnation);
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

  /** What gateways have told; undefined: there are none. */
  #toldOf(session: SessionId): SessionLife | undefined {
    return this.#memory.processes?.lifeOf(incarnationOf(session), numberOf(session));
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
