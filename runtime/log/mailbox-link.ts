/** A user's thread: hosts its log client. Runs, and keeps the thread alive, only during operations. */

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
import type { LinkKind } from './client-options.ts';
import { isRefusedByDisk, journalAwayError } from './disk-error.ts';
import type { Durability } from './durability.ts';
import { KeptResults, type OwnStep } from './durable-results.ts';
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
/** How often a blocked thread checks whether the owner is still there. */
const TURNS_PER_POLL = 32;

export interface MailboxLinkOptions extends Omit<LogClientOptions, 'link' | 'membership'> {
  readonly kind: LinkKind;
  readonly thread: ThreadIndex;
  readonly repair: NonNullable<LogClientOptions['repair']>;
  /** What callers are told is on the disk. */
  readonly waitsForDisk?: boolean | undefined;
  /** undefined: the journal takes all of its steps itself. */
  readonly ownStep?: ((client: LogClient) => OwnStep) | undefined;
}

export class MailboxLink {
  readonly client: LogClient;
  readonly thread: ThreadIndex;
  /** What callers wait with unless they ask otherwise; undefined: they do not wait for a disk. */
  readonly kept: KeptResults | undefined;
  /** undefined: the log has no disk. */
  readonly #disk: KeptResults | undefined;
  readonly #ownStep: OwnStep | undefined;
  readonly #host: ActorHost;
  readonly #idle: Idle;
  readonly #duty: Duty;
  /** Referenced while operations are under way: a pending waitAsync keeps no thread alive. */
  readonly #keepAlive = setInterval(() => {}, FOR_EVER_MS).unref();
  /** The index may have another tenant: nothing more is done on its behalf. */
  #left = false;
  #restTimer: Timer | undefined;
  #turnScheduled = false;
  #blockedTurns = 0;
  /** Whether this thread may acknowledge changes before they are durable. */
  acknowledgesEarly = false;

  constructor(options: MailboxLinkOptions) {
    const { memory, kind, flight, thread } = options;
    this.thread = thread;
    const membership = { ...membershipOf(memory), keepsJournalAway: this.#keepsJournalAway };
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
      // The journal can serve the request while this thread goes on.
      this.#host.flush();
      this.kick();
    };
    this.#ownStep = options.ownStep?.(this.client);
    const soon = (task: () => void, isAtOnce: boolean): void =>
      isAtOnce ? this.atTurnEnd(task) : setImmediate(task);
    const waiting = { kick: kickNow, own: this.#ownStep, soon };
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
      // A cluster answers after milliseconds.
      isForIo: !memory.capabilities.appendsLocally,
      resting: (isAsleep) => {
        if (isAsleep) this.client.counters.sleeps++;
      },
    };
  }

  /** Called after each rest: from then on restLater() has to be called again. */
  rested = (): void => {};

  /** Checks whether the owner has ended, and calls leave() if so. A blocked thread gets no event for that. */
  pollOwner = (): void => {};

  /** Keeps the thread alive while `what` is pending. Only BEFORE the first operation. */
  async holding(what: Promise<void>): Promise<void> {
    this.#keepAlive.ref();
    await what;
    this.#keepAlive.unref();
  }

  /** Call after an operation has begun: its messages leave and its replies are taken. */
  kick(): void {
    // The gateway may begin while this thread goes on.
    if (!this.client.memory.capabilities.appendsLocally) this.#host.flush();
    if (this.client.busy === 0) {
      // It has ended already, and may have left a message for a storage unit.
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
        // Ends the sleep: it was measured before this operation had timers of its own.
        if (!this.#left) this.client.memory.threads.ring(this.thread);
      });
    }
  }

  /** See turns.ts. */
  inTurns<T>(result: Promise<T>): Promise<T> {
    this.restLater();
    return isTurnOver() ? inNextTurn(result) : result;
  }

  /** Calls `task` at the end of this turn of the event loop, or in the next one if it is over. */
  atTurnEnd(task: () => void): void {
    if (isTurnOver()) setImmediate(task);
    else queueMicrotask(task);
  }

  run<T>(procedure: Procedure<T>): Promise<T> {
    const result = new Promise<T>((done, failed) => this.client.run(procedure, { done, failed }));
    this.kick();
    return result;
  }

  /** As run(); blocks. */
  runSync<T>(procedure: Procedure<T>): T {
    const outcome = new Settled<T>();
    this.called();
    this.client.run(procedure, outcome);
    this.drive(outcome.isSettled);
    return outcome.take();
  }

  /** Does what is due now, for a short while; blocks. */
  work(): void {
    this.#host.flush();
    const end = performance.now() + WORK_MS;
    while (this.#turn() && performance.now() < end);
  }

  /** Blocks until `done()`. Throws ERR_CLOSED if the log ends without that. */
  drive(done: () => boolean): void {
    this.client.flight.ground();
    // Even on the direct link: a step may have left a message for a storage unit.
    this.#host.flush();
    if (done()) return;
    // One blocking call may begin within another.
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

  /** Called in every turn of a blocked thread. */
  #hasLeft(): boolean {
    if (++this.#blockedTurns % TURNS_PER_POLL === 0) this.pollOwner();
    return this.#left;
  }

  /** As `kept`, for a caller that may have asked for a durability of its own. */
  keptFor(durability: Durability | undefined): KeptResults | undefined {
    if (durability !== 'later') return durability === undefined ? this.kept : this.#disk;
    this.acknowledgesEarly = this.#disk !== undefined;
    if (this.acknowledgesEarly) this.client.memory.journalFigures[Figure.TOLD_EARLY] = 1;
    return undefined;
  }

  /** What a blocking call has ended with: its value, or throws its error. With `kept`, awaitKept() first. */
  takeKept<T>(outcome: Settled<T>, kept: KeptResults | undefined): T {
    this.called();
    if (kept !== undefined && !isRefusedByDisk(outcome.error)) this.awaitKept();
    return outcome.take();
  }

  /** Blocks until the disk has all that this thread's callers are told. ERR_DISK_FAILED, ERR_ACTOR_EXITED. */
  readonly awaitKept = (): void => {
    if (this.#disk === undefined || this.#disk.tryKeep()) return;
    const ended = new Settled<void>();
    this.#disk.after(ended).done();
    this.#disk.ask();
    this.drive(() => ended.isSettled() || this.#keepsJournalAway());
    if (!ended.isSettled()) throw journalAwayError('what was changed may be lost');
    ended.take();
  };

  /** For each blocking call. */
  called(): void {
    if (this.#restTimer === undefined) this.restLater();
  }

  /** The owner's event loop starts threads, and it waits for one that has ended. */
  readonly #keepsJournalAway = (): boolean => {
    const { isBlocked, memory } = this.client;
    return isBlocked && this.thread === memory.sizes.actorThreads && isJournalMissing(memory);
  };

  /** Settles once no operation is under way and `isDone()`, or after `timeoutMs`. */
  async drained(timeoutMs: number, isDone: () => boolean = () => true): Promise<void> {
    const end = performance.now() + timeoutMs;
    const isBusy = () => this.client.busy > 0 || this.#disk?.isWaitedFor || !isDone();
    while (isBusy() && performance.now() < end) {
      await new Promise((resolve) => setTimeout(resolve, DRAIN_POLL_MS));
    }
  }

  /** Ends what is under way with ERR_ACTOR_EXITED. BEFORE the thread's index is given back. */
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

  /** A thread that is idle for a while holds no chunk that another may need. */
  restLater(): void {
    if (this.#left || this.#restTimer !== undefined) return;
    this.#restTimer = setTimeout(() => {
      this.#restTimer = undefined;
      if (!this.#left) this.client.flight.ground();
      if (this.client.busy === 0 && !this.#left) this.client.rest();
      this.rested();
    }, REST_AFTER_MS).unref();
  }

  /** If not, the thread may end. */
  #isBusy(): boolean {
    if (this.client.busy > 0 && !this.#left) return true;
    if (!this.#left) this.#host.flush();
    this.#keepAlive.unref();
    this.restLater();
    return false;
  }
}
