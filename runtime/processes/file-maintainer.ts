/**
 * The *maintainer* is the actor on the backend thread of a process that shares a store. It takes the place of
 * the journal, but no change passes through it. It syncs the file for threads that continue with other work
 * meanwhile, and does the upkeep that no caller should wait for:
 *
 *   follow    applies other processes' batches and trims, syncs, and evicts positions from memory
 *   maintain  grows and shrinks the file, repairs the end mark, and checkpoints the stream state
 *
 * It keeps no state that matters, so a replacement simply starts again.
 */
import type { Actor, ActorContext } from '../../actors/actor.ts';
import { Message, MessageType, type RequestHead } from '../../actors/message.ts';
import { DISK_FAILED, JOURNAL_ENDED } from '../../actors/sequencer.ts';
import { TangoError } from '../../common/tango-error.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { dropFromUnits } from '../log/chain.ts';
import type { LogClient } from '../log/log-client.ts';
import { type Procedure, pause } from '../log/procedure.ts';
import { OVERSHOOT } from '../objects/checkpoints/backpressure.ts';
import { PendingTrims } from '../recovery/pending-trims.ts';
import { checkpointStreams } from '../recovery/stream-checkpointer.ts';
import { evict } from '../store/window.ts';
import type { SharedFileClient } from './shared-file-client.ts';
import type { StoreAccess } from './store-access.ts';
import { StoreSpace } from './store-space.ts';

/** Negative, to distinguish it from the log client's timers. */
const TIMER_SYNC = -1;
/** The interval between two rounds. It is short enough to flush every change within 100 ms. */
const ROUND_MS = 50;

export class FileMaintainer implements Actor {
  readonly role = 'journal';
  readonly #client: LogClient;
  readonly #file: SharedFileClient;
  readonly #trims: PendingTrims;
  readonly #space: StoreSpace;
  readonly #requests: RequestHead[] = [];
  readonly #reply = new Message();
  /** The storage units have dropped every position below this mark. */
  #dropped = 0;
  #isCheckpointing = false;

  constructor(client: LogClient, file: SharedFileClient, access: StoreAccess) {
    this.#client = client;
    this.#file = file;
    this.#trims = new PendingTrims(client);
    this.#space = new StoreSpace(client, file, access);
  }

  start(context: ActorContext): void {
    this.#client.start(context);
    this.#client.run(this.#runRounds(), { done: () => {}, failed: throwUnlessTangoError });
  }

  receive(message: Message): void {
    const { type, from, to, operation, tenant, epoch, position } = message;
    if (type !== MessageType.JOURNAL_SYNC) return this.#client.receive(message);
    const count = this.#requests.push({ from, to, operation, tenant, epoch, position });
    // Sync after the messages that are already queued, so that they share the sync.
    if (count === 1) this.#client.context.after(0, TIMER_SYNC);
  }

  onTimer(timer: number): void {
    const { memory, context } = this.#client;
    if (timer >= 0) return this.#client.onTimer(timer);
    let outcome: number = SlotOutcome.OK;
    try {
      // Follow FIRST: a request may be for a batch that only records a trim.
      this.#file.trySync();
      this.#file.tryWrite();
    } catch (error) {
      throwUnlessTangoError(error);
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
    this.#file.close();
  }

  *#runRounds(): Procedure<void> {
    for (; !this.#file.isClosed; yield* pause(ROUND_MS)) {
      try {
        if (this.#file.hasJoined) yield* this.#round();
      } catch (error) {
        // The next round tries again. The application's own calls report a lasting failure.
        this.#file.failure(error, 'the upkeep of the store has failed');
      }
    }
  }

  *#round(): Procedure<void> {
    const client = this.#client;
    const file = this.#file;
    const { sequencer } = client.memory;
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
    if (client.memory.storeProgress?.holding() !== 0) file.tryWithLock(() => {});
    if (sequencer.rejectReason() === 0) client.outsideFlight(() => this.#space.maintain());
    this.#checkpointStreams();
    const mark = sequencer.memoryMark();
    if (mark > this.#dropped) yield* dropFromUnits(client, mark);
    this.#dropped = mark;
  }

  /** Applies the store's trims. Holds and pins of this process defer them, unless the log is too large. */
  #applyTrims(): void {
    const { memory, space } = this.#client;
    this.#trims.add(Math.min(memory.storeProgress?.trimMark() ?? 0, memory.sequencer.tail()));
    // Ignore holds once the log is far above its size limit, or the file could grow without bound. A
    // transaction that loses its hold is retried.
    const isStuck = space.used() > OVERSHOOT * space.limit;
    const hold = isStuck ? Number.POSITIVE_INFINITY : this.#trims.lowestHold();
    const end = Math.min(this.#trims.unpinnedEnd(), hold);
    if (end > memory.sequencer.trimMark()) memory.sequencer.raiseTrimMark(end);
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
