/**
 * The *maintainer* is the actor on the backend thread of a process that shares a store. It takes the place of
 * the journal, but no change passes through it. It syncs the file for threads that continue with other work
 * meanwhile, and does the upkeep that no caller should wait for:
 *
 *   follow    applies other processes' batches and trims, syncs, and evicts positions from memory
 *   maintain  grows and shrinks the file, makes the lock page exempt, repairs the end mark, and checkpoints
 *             the stream state
 *
 * It keeps no state that matters, so a replacement simply starts again.
 */

import type { Actor, ActorContext } from '../../../actors/actor.ts';
import { clientActor } from '../../../actors/actor-ids.ts';
import type { HostedActors } from '../../../actors/actor-thread.ts';
import { Message, MessageType, type RequestHead } from '../../../actors/message.ts';
import { DISK_FAILED, DISK_FULL, JOURNAL_ENDED } from '../../../actors/sequencer.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import { Dormancy } from '../../log/arrivals.ts';
import { dropFromUnits } from '../../log/chain.ts';
import { type ActorThread, clientOn, type LogClient } from '../../log/log-client.ts';
import { OVERSHOOT } from '../../log/log-space.ts';
import type { Procedure } from '../../log/procedure.ts';
import { PendingTrims } from '../../log/trims.ts';
import { repair } from '../../recovery/repair.ts';
import { checkpointStreams } from '../../recovery/stream-checkpointer.ts';
import { FileUpkeep } from '../file-upkeep.ts';
import { FileVacuum } from '../file-vacuum.ts';
import { isFull } from '../files/file-system.ts';
import { type SegmentWriter, StoreReplaced } from '../format/segment-writer.ts';
import { evict } from '../window.ts';
import type { PageLock } from './page-lock.ts';
import { SharedFileClient } from './shared-file-client.ts';
import { openStoreAccess, type SharedStoreLocation, type StoreAccess } from './store-access.ts';

/** Negative, to distinguish it from the log client's timers. */
const [TIMER_SYNC, TIMER_ROUND, TIMER_VACUUM, TIMER_GROW] = [-1, -2, -3, -4];
/** The pause between two steps of a vacuum, in which other processes get the write lock. */
const VACUUM_PAUSE_MS = 2;
/** The interval between two rounds. It is short enough to flush every change within 100 ms. */
const ROUND_MS = 50;
/** The interval while the file does not change. Any write to it ends that state at once. */
const DORMANT_ROUND_MS = 1000;

export class FileMaintainer implements Actor {
  readonly role = 'journal';
  readonly #client: LogClient;
  readonly #file: SharedFileClient;
  readonly #lock: PageLock;
  readonly #trims: PendingTrims;
  readonly #space: StoreSpace;
  readonly #requests: RequestHead[] = [];
  readonly #growthRequests: RequestHead[] = [];
  #isGrowthScheduled = false;
  readonly #vacuum = new FileVacuum();
  readonly #reply = new Message();
  /** The storage units have dropped every position below this mark. */
  #dropped = 0;
  /** The tail at the start of the previous round. */
  #seenTail = Number.POSITIVE_INFINITY;
  #isCheckpointing = false;
  readonly #dormancy: Dormancy;
  #stopWatching: (() => void) | undefined;
  #roundMs = Infinity;
  #isInRound = false;

  constructor(client: LogClient, file: SharedFileClient, access: StoreAccess) {
    this.#client = client;
    this.#file = file;
    this.#lock = file.pageLock;
    this.#trims = new PendingTrims(client);
    this.#space = new StoreSpace(client, file, access);
    const listen = (onChange: () => void): boolean => {
      this.#unwatchFile();
      // Windows may not report writes to an open file.
      if (process.platform === 'win32' || file.isClosed) return false;
      this.#stopWatching = access.watch(() => {
        this.#unwatchFile();
        onChange();
      });
      // The 100 ms for this process's own changes must not depend on the file system's events.
      return this.#stopWatching !== undefined && client.arrivals.listen(onChange);
    };
    this.#dormancy = new Dormancy(listen, () => {
      this.#schedule(0);
      // This runs outside a poll of the host, which must learn of the timer.
      client.memory.threads.wake(client.flight.thread);
    });
  }

  start(context: ActorContext): void {
    this.#client.start(context);
    this.#startRound();
  }

  receive(message: Message): void {
    const { type, from, to, operation, tenant, epoch, position } = message;
    const isVacuuming = this.#vacuum.hasRequests;
    if (this.#vacuum.tryAdd(message))
      return isVacuuming ? undefined : this.#client.context.after(0, TIMER_VACUUM);
    if (type === MessageType.JOURNAL_GROW) {
      this.#growthRequests.push({ from, to, operation, tenant, epoch, position });
      return this.#growSoon();
    }
    if (type !== MessageType.JOURNAL_SYNC) return this.#client.receive(message);
    const count = this.#requests.push({ from, to, operation, tenant, epoch, position });
    // Sync after the messages that are already queued, so that they share the sync.
    if (count === 1) this.#client.context.after(0, TIMER_SYNC);
  }

  onTimer(timer: number): void {
    const { memory, context } = this.#client;
    if (timer >= 0) return this.#client.onTimer(timer);
    if (timer === TIMER_VACUUM) return this.#continueVacuum();
    if (timer === TIMER_GROW) return this.#grow();
    if (timer === TIMER_ROUND)
      return context.now() < this.#roundMs ? undefined : this.#startRound();
    let outcome: number = SlotOutcome.OK;
    try {
      // Follow FIRST: a request may be for a batch that only records a trim.
      this.#file.trySync();
      this.#file.tryWrite();
    } catch (error) {
      throwUnlessTangoError(error);
      this.#file.failIfUnsynced(error);
      outcome = DISK_FAILED;
    }
    const reason = memory.sequencer.rejectReason();
    if (reason !== 0 && reason !== JOURNAL_ENDED) outcome = reason;
    for (const request of this.#requests.splice(0))
      context.send(this.#reply.replyTo(request, MessageType.JOURNAL_SYNC + 1, outcome));
  }

  onMembership(): void {
    this.#client.onMembership();
  }

  /** Called when the log is closed. The owner makes the last sync. */
  finish(): void {
    this.release();
    this.#file.close();
  }

  /** Stops watching the file and the log for good. */
  release(): void {
    this.#unwatchFile();
    this.#client.arrivals.end();
  }

  #growSoon(): void {
    if (!this.#isGrowthScheduled) this.#client.context.after(0, TIMER_GROW);
    this.#isGrowthScheduled = true;
  }

  /**
   * Adds one segment if a request or FileSpace.unrequestedBytes() needs it. Answers all requests: a thread
   * repeats its request after OK, and otherwise measures and grows the file itself.
   */
  #grow(): void {
    const { context, fileSpace, flight, memory } = this.#client;
    const requests = this.#growthRequests.splice(0);
    const bytes = Math.max(fileSpace.unrequestedBytes(), ...requests.map((one) => one.position));
    this.#isGrowthScheduled = false;
    let hasGrown = false;
    try {
      const mayGrow = !memory.threads.hasStandIn(flight.thread) && !this.#vacuum.hasRequests;
      if (mayGrow && !this.#file.isClosed && memory.sequencer.rejectReason() === 0)
        hasGrown =
          this.#file.trySync() && this.#client.outsideFlight(() => this.#space.tryAdd(bytes));
    } catch (error) {
      this.#file.failure(error, 'the upkeep of the store has failed');
    }
    const outcome = hasGrown ? SlotOutcome.OK : DISK_FULL;
    for (const request of requests)
      context.send(this.#reply.replyTo(request, MessageType.JOURNAL_GROW + 1, outcome));
    if (hasGrown) this.#growSoon();
  }

  #continueVacuum(): void {
    const { memory, context } = this.#client;
    const [file, vacuum] = [this.#file, this.#vacuum];
    const reason = file.isClosed ? JOURNAL_ENDED : memory.sequencer.rejectReason();
    if (reason !== 0) return vacuum.fail(context, reason);
    const step = (): void => {
      this.#applyTrims();
      this.#space.forgetSegments();
      try {
        file.writer.rearrange((writer, calls) => vacuum.step(context, writer, calls));
      } catch (error) {
        vacuum.fail(context, isFull(error as Error) ? DISK_FULL : DISK_FAILED);
        throw error;
      }
    };
    file.tryWithLock(step, true);
    if (vacuum.hasRequests) context.after(VACUUM_PAUSE_MS, TIMER_VACUUM);
  }

  #unwatchFile(): void {
    this.#stopWatching?.();
    this.#stopWatching = undefined;
  }

  #schedule(ms: number): void {
    const { context } = this.#client;
    if (this.#isInRound || context.now() + ms >= this.#roundMs) return;
    this.#roundMs = context.now() + ms;
    context.after(ms, TIMER_ROUND);
  }

  #startRound(): void {
    this.#roundMs = Infinity;
    if (this.#file.isClosed) return;
    this.#isInRound = true;
    const ended = (state: string | undefined): void => {
      this.#isInRound = false;
      this.#schedule(this.#dormancy.onRound(state) ? DORMANT_ROUND_MS : ROUND_MS);
    };
    this.#client.run(this.#tryRound(), { done: ended, failed: throwUnlessTangoError });
  }

  /** Runs a round. Returns a description of the store, or undefined if there is unfinished work. */
  *#tryRound(): Procedure<string | undefined> {
    const { sequencer, storeProgress } = this.#client.memory;
    const { cursor, hasJoined } = this.#file;
    try {
      if (hasJoined) yield* this.#round();
    } catch (error) {
      this.#file.failIfUnsynced(error);
      // The next round tries again. The application's own calls report a lasting failure.
      return void this.#file.failure(error, 'the upkeep of the store has failed');
    }
    const trimMark = storeProgress?.trimMark() ?? 0;
    const isTrimPending =
      Math.min(sequencer.trimMark(), storeProgress?.retainedFrom() ?? 0) < trimMark;
    if (!hasJoined || isTrimPending || sequencer.durableMark() < cursor.mark) return undefined;
    return this.#lock.mayBeExempt ? undefined : `${cursor.last.number}`;
  }

  *#round(): Procedure<void> {
    const client = this.#client;
    const file = this.#file;
    const { sequencer, storeProgress, usage } = client.memory;
    this.#updateExemption();
    // Look at the file itself, so that damage is noticed.
    this.#lock.forgetCounter();
    yield* file.sync();
    if (file.isClosed) return;
    this.#applyTrims();
    file.tryWrite();
    file.markDurable();
    client.space.flush();
    // There are no holes, so spare the housekeeper the search for them.
    sequencer.raiseDecidedMark(file.cursor.mark);
    // Retain the junk that is not in the file yet (store-member.ts).
    if (!file.isUnrecorded || file.cursor.mark >= sequencer.tail()) evict(client);
    // Without an end mark, every read has to list the segments.
    if (file.cursor.reservedMs === undefined && file.cursor.bytesLeft > 0)
      file.tryWithLock(() => file.writer.writeEndMark());
    // A thread that died with the write lock has left holding() set. Taking and releasing the lock clears it.
    if (storeProgress?.holding() !== 0) file.tryWithLock(() => {});
    if (sequencer.rejectReason() === 0) client.outsideFlight(() => this.#space.maintain());
    if (this.#space.lacksSpace) this.#growSoon();
    this.#checkpointStreams();
    const mark = sequencer.memoryMark();
    const droppedTotal = usage.total() - usage.bytesSince(mark);
    if (mark > this.#dropped) yield* dropFromUnits(client, mark);
    storeProgress?.raiseDroppedTotal(droppedTotal);
    this.#dropped = mark;
  }

  /**
   * Makes the lock page exempt while the store is being written. In an idle store no page is exempt, so that
   * a process with another page can join even if all running processes are frozen.
   */
  #updateExemption(): void {
    const { memory, flight } = this.#client;
    const { sequencer, threads } = memory;
    const isBusy = sequencer.tail() > this.#seenTail && sequencer.rejectReason() === 0;
    const isWanted = isBusy && this.#lock.isAlone;
    this.#seenTail = sequencer.tail();
    // A stand-in could not end the exemption while its owner blocks.
    if (isWanted && threads.hasStandIn(flight.thread)) return;
    this.#client.outsideFlight(() => this.#lock.trySetExempt(isWanted));
  }

  /** Applies the store's trims. Holds and pins of this process defer them, unless the log is too large. */
  #applyTrims(): void {
    const { space } = this.#client;
    // Ignore holds once the log is far above its size limit, or the file could grow without bound. A
    // transaction that loses its hold is retried.
    this.#trims.applyStored(space.used() > OVERSHOOT * space.limit);
  }

  /** Runs beside the rounds, because an append may have to wait for a frozen process. */
  #checkpointStreams(): void {
    if (this.#isCheckpointing) return;
    this.#isCheckpointing = true;
    const ended = (error?: unknown): void => {
      this.#isCheckpointing = false;
      if (error !== undefined) throwUnlessTangoError(error);
    };
    this.#client.run(checkpointStreams(this.#client), { done: () => ended(), failed: ended });
  }
}

function throwUnlessTangoError(error: unknown): void {
  if (!(error instanceof TangoError)) throw error;
}

/** Opens the store, and returns the function that creates the maintainer on the backend thread. */
export async function loadMaintainer(
  location: SharedStoreLocation,
): Promise<{ (on: ActorThread): HostedActors; discard(): void }> {
  const access = await openStoreAccess(location, true);
  return Object.assign(maintainerWith(access), { discard: () => void access.close() });
}

/** Returns the function that creates the maintainer. It closes `access` when it finishes. */
export function maintainerWith(access: StoreAccess): (on: ActorThread) => HostedActors {
  return (on) => {
    const client = clientOn({
      ...on,
      repair,
      upstream: (own) => new SharedFileClient(own, access),
    });
    const actor = new FileMaintainer(client, client.upstream as SharedFileClient, access);
    return {
      specs: [{ id: clientActor(on.thread), actor }],
      adopt: () => undefined,
      finish: () => actor.finish(),
      release: () => actor.release(),
      // The thread must not spin: it cannot see how busy the other processes keep the cores.
      servesIo: true,
    };
  };
}

/** How often the free space of the disk is measured while no process writes. */
const IDLE_MEASURE_MS = 500;
/** The most steps of shrinking in one round. Each of them holds the write lock for a few syncs. */
const SHRINK_STEPS_MAX = 2;

/** Runs the upkeep of the file without the write lock, except for shrinking. */
class StoreSpace {
  readonly #client: LogClient;
  readonly #file: SharedFileClient;
  readonly #access: StoreAccess;
  readonly #upkeep: FileUpkeep;
  /** The segments in use, and a description of the state of the store for which they were listed. */
  #listed: { readonly writer: SegmentWriter; readonly state: string } | undefined;
  /** The last batch and the time at the last measurement of the free space. */
  #measured = { number: -1, ms: 0 };

  constructor(client: LogClient, file: SharedFileClient, access: StoreAccess) {
    this.#client = client;
    this.#file = file;
    this.#access = access;
    this.#upkeep = new FileUpkeep(client);
  }

  /** Call it AFTER following the file. Throws system errors, except for a full disk. */
  maintain(): void {
    const { cursor } = this.#file;
    const nowMs = this.#client.context.now();
    const before = this.#listed;
    const reclaimedTo = this.#reclaimedTo();
    const writer = this.#segments();
    if (writer === undefined) return;
    const isIdle = cursor.last.number === this.#measured.number && this.#listed === before;
    if (!isIdle || nowMs >= this.#measured.ms + IDLE_MEASURE_MS) {
      this.#measured = { number: cursor.last.number, ms: nowMs };
      this.#upkeep.publish(this.#grow(writer, this.#keptBytes()), reclaimedTo);
    }
    if (this.#upkeep.isShrinkDue(writer)) this.#shrink(this.#upkeep.keptSegments(writer));
  }

  get lacksSpace(): boolean {
    return this.#upkeep.lacksSpace;
  }

  /** Like maintain(), but only adds a segment if fewer than `bytes` are free. Returns whether it did. */
  tryAdd(bytes: number): boolean {
    const reclaimedTo = this.#reclaimedTo();
    const writer = this.#segments();
    if (writer === undefined) return false;
    const grown = this.#grow(writer, bytes);
    // Sync now, so that the next sync of a writer does not have to flush all new segments.
    if (grown !== writer) this.#file.writer.health.sync();
    this.#upkeep.publish(grown, reclaimedTo);
    return grown !== writer;
  }

  /** Call before the segments are rearranged. */
  forgetSegments(): void {
    this.#listed = undefined;
  }

  /** Call it BEFORE the listing, which counts the segments below both marks as free. */
  #reclaimedTo(): number {
    const retainedFrom = this.#client.memory.storeProgress?.retainedFrom() ?? 0;
    return Math.min(this.#file.cursor.last.trimMark, retainedFrom);
  }

  /** Returns a writer that lists the segments in use, or undefined if they changed during the listing. */
  #segments(): SegmentWriter | undefined {
    const { cursor, writer } = this.#file;
    const retainedFrom = this.#client.memory.storeProgress?.retainedFrom();
    // Writers grow the file long before a batch records its size.
    const size = `${cursor.last.segments} ${this.#access.store.file.size()}`;
    const state = `${cursor.segmentIndex} ${size} ${cursor.last.trimMark} ${retainedFrom}`;
    try {
      const isSameSegment =
        this.#listed !== undefined && cursor.bytesLeft <= this.#listed.writer.unwritten;
      if (this.#listed?.state !== state || !isSameSegment)
        this.#listed = { writer: writer.listSegments(true), state };
    } catch (error) {
      if (error instanceof StoreReplaced) return undefined;
      throw error;
    }
    return writer.continued(this.#listed.writer);
  }

  /**
   * Keeps the reserve allocated. While this process delays a trim, it also finds out whether the writers
   * have met a quota, at which its pins have to give way (PendingTrims).
   */
  #keptBytes(): number {
    const { memory, space, fileSpace } = this.#client;
    const delaysTrim = memory.sequencer.trimMark() < this.#file.cursor.last.trimMark;
    return delaysTrim ? fileSpace.nearlyFullBytes() : space.reserveBytes;
  }

  /** Adds a segment if fewer than `wanted` bytes are free. Returns `writer`, or a newer listing. */
  #grow(writer: SegmentWriter, wanted: number): SegmentWriter {
    const grow = (): void => this.#access.growTo(writer.bytes + writer.segmentBytes);
    if (!this.#upkeep.tryGrow(writer, wanted, grow)) return writer;
    this.#listed = undefined;
    return this.#segments() ?? writer;
  }

  #shrink(kept: number): void {
    const { writer } = this.#file;
    const step = () => {
      this.forgetSegments();
      return writer.shrink(kept) ? writer.listSegments().segments : undefined;
    };
    for (let steps = 0; steps < SHRINK_STEPS_MAX && this.#upkeep.isShrinking; steps++)
      this.#file.tryWithLock(() => this.#upkeep.shrink(step), true);
  }
}
