/**
 * The journal: follows the log and keeps it on disk. It has a thread of its own, which waits for the disk.
 * It looks at the log like any reader, in flight; for the disk it waits outside of flights. While no thread
 * waits for it, it leaves the pen to callers (caller-step.ts). All that a successor needs is in the file.
 */

import type { Actor, ActorContext } from '../../actors/actor.ts';
import { Message, MessageType, type RequestHead } from '../../actors/message.ts';
import { DISK_FAILED, DISK_FULL, JOURNAL_ENDED, STORE_REPLACED } from '../../actors/sequencer.ts';
import { Figure } from '../../shared-memory/journal-figures.ts';
import { Pen } from '../../shared-memory/journal-lock.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { fillPosition } from '../log/chain.ts';
import type { LogClient } from '../log/log-client.ts';
import { Settled } from '../log/settled.ts';
import type { PlaceCheck } from './disk-folder.ts';
import { isFailedSync, isFull, type JournalFolder } from './journal-folder.ts';
import { JournalReader } from './journal-reader.ts';
import { JournalStep } from './journal-step.ts';
import { JournalWriter, StoreReplaced } from './journal-writer.ts';
import { LogBatches } from './log-batches.ts';
import { isWorthShrinking, ShrinkSchedule } from './shrinking.ts';
import { openStore, STORE_NAME, type StoreFile } from './store-file.ts';
import { evict } from './window.ts';

/** Below zero, unlike those of the client. */
const TIMER_STEP = -1;
const TIMER_LOOK = -2;
/** Until the next look: longer and longer while nothing is to be written. */
const LOOK_MS_MAX = 80;
/** At first, if a thread waits for a position that is being written, */
const HOLE_MS = 0.02;
/** and if none waits. */
const LOOK_MS = 1;
/** While callers write, each of them takes along what has not waited for the disk. */
const CALLERS_MS = 10;
const FULL_PAUSE_MS = 100;
/** A grant takes less than a microsecond, and longer if its thread has to wait for a core. */
const GRANT_MS_MAX = 100;

/** How often a client asks again before its first request counts for nothing, at least. */
const REPEATS = 3;

/** Answered once the disk has what was asked for, and the trim mark of that time. */
interface Request extends RequestHead {
  readonly type: number;
  readonly trimMark: number;
  /** From then on no thread waits for this answer: it has asked again. */
  readonly staleMs: number;
}

export class Journal implements Actor {
  readonly role = 'journal';
  readonly #client: LogClient;
  readonly #folder: JournalFolder;
  readonly #isInPlace: PlaceCheck;
  readonly #reply = new Message();
  #requests: Request[] = [];
  /** Positions trimmed by themselves that the disk has otherwise. */
  readonly #trimmed = new Set<number>();
  readonly #shrinking = new ShrinkSchedule();
  #pauseMs = HOLE_MS;
  /** A timer cannot be taken back: one at a time, */
  #stepsSoon = false;
  /** or the earliest that was set counts, which fires then. */
  #nextLookMs = Number.POSITIVE_INFINITY;
  /** Why nothing more is written; 0: it is. */
  #failure = 0;
  #store: StoreFile | undefined;
  /** undefined: the file has to be read first. */
  #steps: JournalStep | undefined;
  /** The durable mark after the last step. */
  #seenMark = 0;
  /** Until then, callers are expected to go on writing. */
  #carriedMs = 0;

  constructor(client: LogClient, folder: JournalFolder, isInPlace: PlaceCheck) {
    this.#client = client;
    this.#folder = folder;
    this.#isInPlace = isInPlace;
  }

  start(context: ActorContext): void {
    this.#client.start(context);
    // Some positions may be junk on disk that a thread is still about to write.
    if (this.#client.memory.sequencer.refused() === JOURNAL_ENDED) this.#failure = JOURNAL_ENDED;
    this.#step();
  }

  receive(message: Message): void {
    const { type, from, to, operation, tenant, epoch, position } = message;
    const isTrim = type === MessageType.JOURNAL_TRIM;
    if (!isTrim && type !== MessageType.JOURNAL_SYNC) return this.#client.receive(message);
    if (isTrim) this.#trimmed.add(position);
    const { memory, context, times } = this.#client;
    const trimMark = memory.sequencer.trimMark();
    const staleMs = context.now() + REPEATS * times.requestMs;
    this.#requests.push({ type, from, to, operation, tenant, epoch, position, trimMark, staleMs });
    this.#pauseMs = HOLE_MS;
    this.#stepSoon();
  }

  onTimer(timer: number): void {
    if (timer >= 0) return this.#client.onTimer(timer);
    if (timer === TIMER_STEP) this.#stepsSoon = false;
    else if (this.#client.context.now() < this.#nextLookMs) return;
    else this.#nextLookMs = Number.POSITIVE_INFINITY;
    this.#step();
  }

  onMembership(): void {
    this.#client.onMembership();
  }

  /**
   * Writes the rest of a closed log, however long the disk takes. No caller writes the file any more. Further
   * appends are refused, and unfinished ones are completed or become junk.
   */
  finish(): void {
    // FIRST: threads that are still at it are granted nothing more.
    const { sequencer, journalFigures } = this.#client.memory;
    sequencer.refuse(JOURNAL_ENDED);
    try {
      if (this.#failure === 0) this.#writeEnd();
      else if (this.#failure !== JOURNAL_ENDED) journalFigures[Figure.LACKS_END] = this.#failure;
    } catch (error) {
      // The next life finds what was synced.
      journalFigures[Figure.LACKS_END] = isFull(error as Error) ? DISK_FULL : failureOf(error);
    }
    this.#failure = JOURNAL_ENDED;
    this.#store?.file.close();
  }

  #writeEnd(): void {
    const isClosed = this.#grantsHaveEnded();
    let steps: JournalStep | undefined;
    // A caller has the pen only until it has seen that the log is closed.
    while (steps === undefined) steps = this.#tryTake(() => false);
    const { batches, writer } = steps;
    do {
      while (this.#writeNext(steps, false)) steps.tell();
    } while (writer.mark < this.#client.tail() && this.#tryFill(writer.mark));
    // A thread that is still about to write one of these must not be told that the disk has it.
    while (writer.mark < this.#client.tail()) this.#writeNext(steps, true);
    batches.collect(writer, writer.mark);
    steps.write(isClosed);
    try {
      steps.keepReserve();
      if (isWorthShrinking(writer.segments)) while (!steps.shrink(isClosed));
    } catch {
      // The file has the whole log, whatever its size.
    }
  }

  /**
   * Decides a hole in memory BEFORE the file records it. Otherwise its writer could still succeed with an
   * entry that is junk on disk. Returns false if that would mean waiting, as in a reconfiguration.
   */
  #tryFill(position: number): boolean {
    const filled = new Settled<unknown>();
    this.#client.run(fillPosition(this.#client, position), filled);
    return filled.isSettled() && filled.error === undefined;
  }

  /** Whether no thread is still within a grant that began before the refusal; one may have died there. */
  #grantsHaveEnded(): boolean {
    const { memory, context } = this.#client;
    const endMs = context.now() + GRANT_MS_MAX;
    while (memory.sequencer.lockOwner() !== 0) if (context.now() >= endMs) return false;
    return true;
  }

  /** After the messages that have come meanwhile. */
  #stepSoon(): void {
    if (this.#stepsSoon) return;
    this.#stepsSoon = true;
    this.#client.context.after(0, TIMER_STEP);
  }

  #lookIn(ms: number): void {
    const atMs = this.#client.context.now() + ms;
    if (atMs >= this.#nextLookMs) return;
    this.#nextLookMs = atMs;
    this.#client.context.after(ms, TIMER_LOOK);
  }

  #step(): void {
    if (this.#failure !== 0) return this.#answer(this.#failure);
    const { sequencer, journalPen } = this.#client.memory;
    const mark = sequencer.durableMark();
    const isCarried = this.#steps !== undefined && mark > this.#seenMark && !this.#isAsked;
    this.#seenMark = mark;
    const nowMs = this.#client.context.now();
    if (this.#steps !== undefined) evict(this.#client);
    if (isCarried && !this.#shrinking.isUnderWay) {
      this.#carriedMs = nowMs + LOOK_MS_MAX;
      return this.#lookIn(CALLERS_MS);
    }
    try {
      const steps = this.#tryTake(this.#client.membership.lives);
      journalPen.want(steps === undefined && this.#isAsked);
      const isIdle = steps === undefined || !this.#serve(steps);
      this.#pauseMs = isIdle ? Math.min(2 * this.#pauseMs, LOOK_MS_MAX) : HOLE_MS;
      const isBehind = !isIdle && this.#seenMark < this.#client.tail();
      if (!isIdle && !isBehind && this.#shrinking.isUnderWay) this.#lookIn(LOOK_MS);
      else if (nowMs < this.#carriedMs && !this.#isAsked) this.#lookIn(CALLERS_MS);
      else if (isBehind) this.#stepSoon();
      else this.#lookIn(Math.max(this.#pauseMs, this.#isAsked ? HOLE_MS : LOOK_MS));
    } catch (error) {
      this.#failed(error);
    }
  }

  get #isAsked(): boolean {
    return this.#requests.length > 0 || this.#trimmed.size > 0;
  }

  /** With the pen. False: there was nothing to write. */
  #serve(steps: JournalStep): boolean {
    const { sequencer, journalPen } = this.#client.memory;
    const hasWritten = this.#writeNext(steps, false);
    // BEFORE threads learn of the batch, or get an answer: they decide by it what the disk can take.
    steps.publishFreeSpace();
    if (hasWritten) steps.tell();
    this.#seenMark = steps.writer.mark;
    sequencer.refuse(0);
    this.#answer(SlotOutcome.OK);
    if (hasWritten) steps.keepReserve();
    const shrinks = this.#shrinking.isDue(steps.writer.segments, this.#client.context.now());
    if (shrinks && !this.#tryShrink(steps)) return true;
    const { index, count } = steps.writer.segments;
    // Callers do not know of the reserve that a file without a spare segment keeps.
    if (!this.#isAsked && index !== undefined && steps.writer.hasSpare) {
      journalPen.setSegment(index, count);
      steps.handOver();
      journalPen.pass(Pen.JOURNAL, Pen.FREE);
    }
    return hasWritten || shrinks;
  }

  /** Takes one step of shrinking. False: the disk was too full for it, and the file has to be read again. */
  #tryShrink(steps: JournalStep): boolean {
    try {
      if (steps.shrink()) this.#shrinking.finished(steps.writer.segments);
      steps.publishFreeSpace();
      steps.tell();
      return true;
    } catch (error) {
      if (!isFull(error as Error) || isFailedSync(error)) throw error;
      this.#shrinking.failed();
      this.#steps = undefined;
      return false;
    }
  }

  /** Takes the pen; undefined: a caller has it that `mayWrite`. */
  #tryTake(mayWrite: (caller: number) => boolean): JournalStep | undefined {
    const { journalPen } = this.#client.memory;
    const holder = journalPen.holder();
    if (holder === Pen.REPLACED) throw new StoreReplaced();
    if (holder === Pen.SYNC_FAILED) throw new Error('the sync of a caller has failed');
    if ((holder > 0 && mayWrite(holder)) || !journalPen.pass(holder, Pen.JOURNAL)) return undefined;
    if (holder === Pen.FREE) this.#steps?.takeOver();
    else if (holder !== Pen.JOURNAL) this.#steps = undefined;
    this.#steps ??= this.#client.outside(() => this.#read());
    return this.#steps;
  }

  /** Goes on where the store's file ends, as after a crash. */
  #read(): JournalStep {
    const client = this.#client;
    // Opened once: the process may have given up its rights since.
    const store = (this.#store ??= openStore(this.#folder));
    if (store === undefined || !this.#isInPlace(store.file)) throw new StoreReplaced();
    const { file, shape } = store;
    const { end, window, mayHaveTrims } = new JournalReader(file, STORE_NAME, shape).read();
    if (mayHaveTrims) client.memory.sharedFile.noteTrims(end.number, end.mark);
    if (end.mark < client.memory.sequencer.durableMark()) throw new StoreReplaced();
    const batches = new LogBatches(client, shape.segmentBytes);
    const writer = new JournalWriter(file, shape, end);
    const steps = new JournalStep(client, writer, batches, this.#isInPlace);
    steps.window = window;
    // The thread before this one may have written a batch without announcing it. If all threads wait for
    // positions, no further batch would.
    steps.tell();
    return steps;
  }

  /** False: there was nothing to write. */
  #writeNext(steps: JournalStep, isLast: boolean): boolean {
    const { batches, writer } = steps;
    batches.collect(writer, this.#client.tail(), isLast, this.#trimmed);
    if (batches.batch.positions === 0 && !this.#owesTrims(writer)) return false;
    steps.write();
    let left = batches.trimmed;
    for (const position of this.#trimmed) {
      if (left-- === 0) break;
      this.#trimmed.delete(position);
    }
    return true;
  }

  /** Whether a thread waits for the disk to learn of a trim, or recording the trim mark frees a segment. */
  #owesTrims({ trimMark, segments }: JournalWriter): boolean {
    if (segments.isFreedBy(this.#client.memory.sequencer.trimMark())) return true;
    return this.#trimmed.size > 0 || this.#requests.some((request) => request.trimMark > trimMark);
  }

  /** Answers the requests that are done, or all of them with a refusal. */
  #answer(outcome: number): void {
    const nowMs = this.#client.context.now();
    this.#requests = this.#requests.filter((request) => {
      if (!this.#isDone(request) && outcome === SlotOutcome.OK) return nowMs < request.staleMs;
      this.#client.context.send(this.#reply.replyTo(request, request.type + 1, outcome));
      return false;
    });
  }

  #isDone({ type, position, trimMark }: Request): boolean {
    const writer = this.#steps?.writer;
    if (writer === undefined || trimMark > writer.trimMark) return false;
    const isTrim = type === MessageType.JOURNAL_TRIM;
    return isTrim ? !this.#trimmed.has(position) : position <= writer.mark;
  }

  #failed(error: unknown): void {
    const { sequencer } = this.#client.memory;
    if (isFull(error as Error) && !isFailedSync(error)) {
      // Threads go on waiting: what they have changed is written once there is room.
      this.#steps?.publishFreeSpace();
      sequencer.refuse(DISK_FULL);
      return this.#lookIn(FULL_PAUSE_MS);
    }
    // It is unknown what of it is on the disk, and a second sync would say that all is.
    this.#failure = failureOf(error);
    sequencer.refuse(this.#failure);
    this.#answer(this.#failure);
  }
}

/** The reason for which changes are refused from then on. */
function failureOf(error: unknown): number {
  return error instanceof StoreReplaced ? STORE_REPLACED : DISK_FAILED;
}
