/**
 * Hosts the log client in an application thread, on either kind of link. It delivers the client's messages
 * and timers, from the event loop for async calls and from a blocking loop for `Sync` calls. It runs, and
 * keeps the thread alive, only while operations are in progress.
 */

import { ActorHost } from '../../actors/actor-host.ts';
import { clientActor } from '../../actors/actor-ids.ts';
import { directoryOf } from '../../actors/placement.ts';
import { TangoError } from '../../common/tango-error.ts';
import { type Duty, Idle } from '../../shared-memory/idle.ts';
import { Figure } from '../../shared-memory/journal-figures.ts';
import {
  clearInterval,
  clearTimeout,
  performance,
  queueMicrotask,
  setImmediate,
  setInterval,
  setTimeout,
  type Timer,
} from '../../shared-memory/real-time.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import type { LinkKind, Membership } from './client-options.ts';
import { isRefusedByDisk, journalAwayError } from './disk-error.ts';
import type { Durability } from './durability.ts';
import { KeptResults, type KeptThread, type OwnStep } from './durable-results.ts';
import { LogClient, type LogClientOptions } from './log-client.ts';
import { isJournalMissing, membershipOf } from './membership.ts';
import { closePins, openPins } from './pins.ts';
import type { Procedure } from './procedure.ts';
import { Settled } from './settled.ts';
import { inNextTurn, isTurnOver } from './turns.ts';

const WORK_MS = 2;
const FOR_EVER_MS = 0x7fff_ffff;
const DRAIN_POLL_MS = 1;
const REST_AFTER_MS = 100;
/** A blocked thread checks whether the owner has exited once per this many loop iterations. */
const TURNS_PER_POLL = 32;

export interface MailboxLinkOptions extends Omit<LogClientOptions, 'link' | 'membership'> {
  readonly kind: LinkKind;
  readonly thread: ThreadIndex;
  readonly repair: NonNullable<LogClientOptions['repair']>;
  /** Whether results wait, by default, until they are durable. */
  readonly waitsForDisk?: boolean | undefined;
  /** Lets this thread write the store's file. If it is undefined, only the journal writes the file. */
  readonly ownStep?: ((client: LogClient) => OwnStep) | undefined;
}

export class MailboxLink {
  readonly client: LogClient;
  readonly thread: ThreadIndex;
  /** Delays results for calls with the default durability. Undefined if they do not wait for the disk. */
  readonly kept: KeptResults | undefined;
  /** Delays results until they are durable. Undefined if the log is not on disk. */
  readonly #disk: KeptResults | undefined;
  readonly #ownStep: OwnStep | undefined;
  readonly #host: ActorHost;
  readonly #idle: Idle;
  readonly #duty: Duty;
  /**
   * Referenced while operations are in progress: a pending Atomics.waitAsync does not keep a thread alive.
   */
  readonly #keepAlive = setInterval(() => {}, FOR_EVER_MS).unref();
  /** Set by leave(). The thread's index may then belong to another thread, and must not be used. */
  #left = false;
  #restTimer: Timer | undefined;
  #turnScheduled = false;
  #blockedTurns = 0;
  /** Whether this thread may acknowledge changes before they are durable. */
  acknowledgesEarly = false;

  constructor(options: MailboxLinkOptions) {
    const { memory, kind, flight, thread } = options;
    this.thread = thread;
    const membership: Membership = {
      ...membershipOf(memory),
      keepsJournalAway: this.#keepsJournalAway,
    };
    this.client = new LogClient({ ...options, link: kind, membership });
    openPins(this.client, thread);
    this.#host = new ActorHost({
      thread,
      threads: memory.threads,
      grid: memory.grid(),
      directory: directoryOf(memory.homes),
      flight,
      onMembership: () => this.client.onMembership(),
    });
    this.#host.add(clientActor(thread), this.client);
    const kickNow = (): void => {
      // Send the request now, so that the journal serves it while this thread continues.
      this.#host.flush();
      this.kick();
    };
    this.#ownStep = options.ownStep?.(this.client);
    const soon = (task: () => void, isAtOnce: boolean): void =>
      isAtOnce ? this.atTurnEnd(task) : setImmediate(task);
    const waiting: KeptThread = { kick: kickNow, own: this.#ownStep, soon };
    this.#disk = memory.capabilities.hasDurableMark
      ? new KeptResults(this.client, waiting)
      : undefined;
    this.kept = this.keptFor(options.waitsForDisk ? 'commit' : 'later');
    this.#idle = new Idle(memory.threads, thread);
    let settled = 0;
    this.#duty = {
      turn: () => {
        settled = this.client.settled;
        return this.#turn();
      },
      wanted: () => this.#isBusy(),
      untilTimer: () => this.#host.untilTimer(),
      yieldsAfterWork: () => this.client.settled !== settled,
      // Replies from etcd take milliseconds, so the event loop must not block to wait for them.
      isForIo: !memory.capabilities.appendsLocally,
      resting: (isAsleep) => {
        if (isAsleep) this.client.counters.sleeps++;
      },
    };
  }

  /** Called each time the idle timer fires. The timer runs again only after another restLater(). */
  rested = (): void => {};

  /**
   * Checks whether the owner has exited, and leaves the log if so. A blocked thread gets no event for that.
   */
  pollOwner = (): void => {};

  /** Keeps the thread alive while `what` is pending. Use it only BEFORE the first operation. */
  async holding(what: Promise<void>): Promise<void> {
    this.#keepAlive.ref();
    await what;
    this.#keepAlive.unref();
  }

  /** Call after starting an operation. Sends its messages, and makes sure that its replies are processed. */
  kick(): void {
    // Send now, so that the gateway starts while this thread continues.
    if (!this.client.memory.capabilities.appendsLocally) this.#host.flush();
    if (this.client.busy === 0) {
      // The operation has already completed, but may have queued a message for a storage unit.
      if (!this.#left) this.#host.flush();
      this.restLater();
    } else if (!this.#idle.running) {
      this.#keepAlive.ref();
      this.#idle.run(this.#duty);
    } else if (this.#idle.asleep && !this.#turnScheduled) {
      this.#turnScheduled = true;
      setImmediate(() => {
        this.#turnScheduled = false;
        this.#turn();
        // Wake the idle loop: its timeout was computed before this operation set its timers.
        if (!this.#left) this.client.memory.threads.ring(this.thread);
      });
    }
  }

  /** Like inTurns() in turns.ts, and also starts the idle timer. */
  inTurns<T>(result: Promise<T>): Promise<T> {
    this.restLater();
    return isTurnOver() ? inNextTurn(result) : result;
  }

  /** Calls `task` at the end of this event-loop tick, or in the next tick if the time slice is used up. */
  atTurnEnd(task: () => void): void {
    if (isTurnOver()) setImmediate(task);
    else queueMicrotask(task);
  }

  run<T>(procedure: Procedure<T>): Promise<T> {
    const result = new Promise<T>((done, failed) => this.client.run(procedure, { done, failed }));
    this.kick();
    return result;
  }

  /** Runs a procedure, and blocks until it has completed. */
  runSync<T>(procedure: Procedure<T>): T {
    const outcome = new Settled<T>();
    this.called();
    this.client.run(procedure, outcome);
    this.drive(outcome.isSettled);
    return outcome.take();
  }

  /** Synchronously processes the messages and timers that are due, for at most WORK_MS. */
  work(): void {
    this.#host.flush();
    const end = performance.now() + WORK_MS;
    while (this.#turn() && performance.now() < end);
  }

  /** Blocks until `done()` returns true. Throws ERR_CLOSED if the thread leaves the log before that. */
  drive(done: () => boolean): void {
    this.client.flight.ground();
    // This is needed even on the direct link: a step may have queued a message for a storage unit.
    this.#host.flush();
    if (done()) return;
    // Blocking calls can be nested.
    const wasBlocked = this.client.isBlocked;
    this.client.isBlocked = true;
    try {
      this.#idle.drive(this.#duty, () => done() || this.#hasLeft());
    } finally {
      this.client.isBlocked = wasBlocked;
    }
    if (this.#left && !done()) throw new TangoError('ERR_CLOSED', 'the log is closed');
    this.restLater();
  }

  /** Called in every iteration of the blocking loop. */
  #hasLeft(): boolean {
    if (++this.#blockedTurns % TURNS_PER_POLL === 0) this.pollOwner();
    return this.#left;
  }

  /** Like `kept`, for a call that may specify its own durability. Records any use of 'later' for close(). */
  keptFor(durability: Durability | undefined): KeptResults | undefined {
    if (durability !== 'later') return durability === undefined ? this.kept : this.#disk;
    this.acknowledgesEarly = this.#disk !== undefined;
    if (this.acknowledgesEarly) this.client.memory.journalFigures[Figure.TOLD_EARLY] = 1;
    return undefined;
  }

  /** Returns the value of a blocking call, or throws its error. With `kept`, first waits for durability. */
  takeKept<T>(outcome: Settled<T>, kept: KeptResults | undefined): T {
    this.called();
    if (kept !== undefined && !isRefusedByDisk(outcome.error)) this.awaitKept();
    return outcome.take();
  }

  /** Blocks until the log is durable up to its current tail. Throws ERR_DISK_FAILED or ERR_ACTOR_EXITED. */
  readonly awaitKept = (): void => {
    if (this.#disk === undefined || this.#disk.tryKeep()) return;
    const ended = new Settled<void>();
    this.#disk.after(ended).done();
    this.#disk.ask();
    this.drive(() => ended.isSettled() || this.#keepsJournalAway());
    if (!ended.isSettled()) throw journalAwayError('the latest changes may be lost');
    ended.take();
  };

  /** Call for each blocking call. Starts the idle timer unless it is already running. */
  called(): void {
    if (this.#restTimer === undefined) this.restLater();
  }

  /** Returns whether this thread is the owner and is blocked, so that it cannot replace a dead journal. */
  readonly #keepsJournalAway = (): boolean => {
    const { isBlocked, memory } = this.client;
    return isBlocked && this.thread === memory.sizes.actorThreads && isJournalMissing(memory);
  };

  /** Resolves once no operation is in progress and `isDone()` returns true, or after `timeoutMs`. */
  async drained(timeoutMs: number, isDone: () => boolean = () => true): Promise<void> {
    const end = performance.now() + timeoutMs;
    const isBusy = () => this.client.busy > 0 || this.#disk?.isWaitedFor || !isDone();
    while (isBusy() && performance.now() < end) {
      await new Promise((resolve) => setTimeout(resolve, DRAIN_POLL_MS));
    }
  }

  /** Fails all pending operations with ERR_ACTOR_EXITED. Call it BEFORE releasing the thread's index. */
  leave(): void {
    if (this.#left) return;
    this.#ownStep?.close();
    this.#disk?.ask();
    this.#host.turn();
    this.client.leave();
    closePins(this.client);
    this.client.counters.detach();
    this.#left = true;
    this.client.flight.end();
    this.#idle.leave();
    clearInterval(this.#keepAlive);
    clearTimeout(this.#restTimer);
  }

  #turn(): boolean {
    if (this.#left) return false;
    const hasWorked = this.#host.turn();
    if (hasWorked) this.client.counters.received = this.#host.received;
    return hasWorked;
  }

  /** Starts the idle timer. When it fires, an idle thread releases its chunks for other threads to use. */
  restLater(): void {
    if (this.#left || this.#restTimer !== undefined) return;
    this.#restTimer = setTimeout(() => {
      this.#restTimer = undefined;
      if (!this.#left) this.client.flight.ground();
      if (this.client.busy === 0 && !this.#left) this.client.rest();
      this.rested();
    }, REST_AFTER_MS).unref();
  }

  /** Returns whether operations are in progress. If there are none, it allows the thread to exit. */
  #isBusy(): boolean {
    if (this.client.busy > 0 && !this.#left) return true;
    if (!this.#left) this.#host.flush();
    this.#keepAlive.unref();
    this.restLater();
    return false;
  }
}
