/**
 * The sequencer grants positions, and returns the previous positions of each stream with the grant. A grant
 * is only permission to try a position; the first write to the head of the position's chain decides what it
 * holds.
 *
 * The state is in shared memory, under a lock that records its holder. A request can therefore be executed
 * either by the sequencer's actor or by the client itself. Invariant: neither the epoch nor the tail ever
 * decreases.
 */

import { grantBatch, type SequencerMemory } from '../shared-memory/sequencer-memory.ts';
import { SlotOutcome } from '../shared-memory/slots-layout.ts';
import { linkIntoStream } from '../shared-memory/stream-header.ts';
import type { Actor, ActorContext } from './actor.ts';
import { BATCH_ENTRIES_MAX, STREAMS_PER_ENTRY_MAX, tokensPerMessage } from './config.ts';
import { Message, MessageType } from './message.ts';

/**
 * The entry or the log would have too many streams. The codes from here to STORE_REPLACED are outcomes of
 * SEQUENCER_NEXT, in addition to SlotOutcome.OK, SEALED and FULL.
 */
export const TOO_MANY_STREAMS = 32;
/**
 * Retry later: the lock is held (perhaps by a dead thread), the state is not built, or the disk is lagging.
 */
export const SEQUENCER_BUSY = 33;

/** The disk of an on-disk log is full (DISK_FULL) or has failed (DISK_FAILED). */
export const DISK_FULL = 34;
export const DISK_FAILED = 35;
/** The log is closed, and the journal has written its last entries. */
export const JOURNAL_ENDED = 36;
/** The store was deleted or replaced while it was open. */
export const STORE_REPLACED = 37;

/**
 * The `value` of a SEQUENCER_NEXT message whose entry is needed to free space. It is accepted even if the
 * disk is full.
 */
export const URGENT = 1;

/**
 * The `value` of a SEQUENCER_SEAL message if the sequencer is being replaced. Requests in later epochs then
 * get SEQUENCER_BUSY until the new state has been built.
 */
export const REPLACED = 1;

/**
 * The number of attempts to acquire the lock before replying SEQUENCER_BUSY. Together they last about ten
 * times as long as a request for one token holds the lock.
 */
const LOCK_ATTEMPTS_MAX = 200;

/** `limit()` returns the first position for which the storage units have no slot. */
export interface LogCapacity {
  limit(): number;
}

/** Executes sequencer requests on shared memory. Both the Sequencer actor and OneSided use it. */
export class SequencerHandler {
  readonly #memory: SequencerMemory;
  readonly #capacity: LogCapacity;
  readonly #incarnation: number;
  /** A reusable buffer for the latest positions of a stream. */
  readonly #earlier: Float64Array;
  readonly #isDurable: boolean;
  /** A cached limit for grants. It is safe to reuse, because the limit never decreases within an epoch. */
  #limitSeen = 0;
  #limitEpoch = 0;

  constructor(memory: SequencerMemory, capacity: LogCapacity, incarnation: number) {
    this.#memory = memory;
    this.#capacity = capacity;
    this.#incarnation = incarnation;
    this.#earlier = new Float64Array(memory.backpointers);
    this.#isDurable = memory.isDurable;
  }

  /** Executes `request` and writes the result to `reply`. The caller must be in flight. Never blocks. */
  serve(request: Message, reply: Message): void {
    reply.replyTo(request, request.type + 1, SlotOutcome.OK);
    if (request.type === MessageType.SEQUENCER_SEAL) return this.#seal(request);
    if (!this.#lock()) {
      this.#memory.recover(this.#incarnation);
      reply.outcome = SEQUENCER_BUSY;
      return;
    }
    this.#memory.holdsLock = true;
    reply.outcome = this.#checkRequest(request);
    if (reply.outcome === SlotOutcome.OK) {
      if (request.type === MessageType.SEQUENCER_NEXT) this.#next(request, reply);
      else this.#tails(request, reply);
    }
    this.#memory.unlock();
    this.#memory.holdsLock = false;
  }

  /** Writes the header that `stream` would get at the tail to `words`, from index `at`. Needs the lock. */
  nextHeader(stream: number, words: Int32Array, at: number): void {
    const memory = this.#memory;
    const earlier = this.#earlier;
    const record = memory.findStream(stream, false);
    for (let j = 0; j < earlier.length; j++) {
      earlier[j] = record < 0 ? -1 : memory.streamPosition(record, j);
    }
    if (record < 0) earlier[0] = memory.initialBackpointer();
    // The argument has the same fields as in grantNext(), because a second shape would deoptimize appends.
    const link = { stream, position: memory.tail(), earlier, first: 0, k: earlier.length };
    linkIntoStream(words, at, link);
  }

  #lock(): boolean {
    for (let i = 0; i < LOCK_ATTEMPTS_MAX; i++) {
      if (this.#memory.tryLock(this.#incarnation)) return true;
    }
    return false;
  }

  #seal(request: Message): void {
    this.#memory.seal(request.epoch);
    if (request.value === REPLACED) this.#memory.requireBuild(request.epoch + 1);
  }

  #checkRequest(request: Message): number {
    const { epoch, extraCount } = request;
    if (!this.#memory.serves(epoch)) {
      return epoch > this.#memory.sealedEpoch() ? SEQUENCER_BUSY : SlotOutcome.SEALED;
    }
    if (request.type !== MessageType.SEQUENCER_NEXT) return SlotOutcome.OK;
    const outcome = this.#checkCapacity(this.#memory.tail(), epoch, request.value === URGENT);
    if (outcome !== SlotOutcome.OK) return outcome;
    return extraCount > STREAMS_PER_ENTRY_MAX ? TOO_MANY_STREAMS : SlotOutcome.OK;
  }

  /** Returns OK if memory and disk have capacity for another position, and otherwise the reason to reject. */
  #checkCapacity(tail: number, epoch: number, urgent: boolean): number {
    const reason = this.#rejectReason();
    // Accept urgent entries on a full disk, because they must be written before space can be freed.
    if (reason !== 0 && !(urgent && reason === DISK_FULL)) return reason;
    if (this.#isDurable && this.#memory.isPaused()) return SEQUENCER_BUSY;
    if (epoch === this.#limitEpoch && tail < this.#limitSeen) return SlotOutcome.OK;
    const limit = this.#capacity.limit();
    const grantLimit = this.#memory.grantLimit();
    this.#limitSeen = Math.min(limit, grantLimit);
    this.#limitEpoch = epoch;
    if (tail >= limit) return SlotOutcome.FULL;
    return tail < grantLimit ? SlotOutcome.OK : SEQUENCER_BUSY;
  }

  #rejectReason(): number {
    return this.#isDurable ? this.#memory.rejectReason() : 0;
  }

  /** Grants the tail position, and up to `further` positions after it (protocol.md#batch). */
  #next({ extra, extraCount, position: further }: Message, reply: Message): void {
    const memory = this.#memory;
    const words = extraCount * memory.headerWords;
    const fitting = Math.min(BATCH_ENTRIES_MAX, tokensPerMessage(words));
    const count =
      further === 0 ? 1 : Math.min(1 + further, fitting, this.#limitSeen - memory.tail());
    // The tail advances BEFORE the reply is sent, so a thread that reads the tail after the append has
    // returned finds it above the entry.
    const position = grantBatch(memory, extra, extraCount, reply.extra, count);
    if (position < 0) {
      reply.outcome = TOO_MANY_STREAMS;
      return;
    }
    reply.value = count - 1;
    reply.extraCount = count * words;
    reply.position = position;
  }

  /**
   * Replies with the tail, and the backpointers that an entry of stream `extra[0]` would get there
   * (protocol.md#sync-first).
   */
  #tails(request: Message, reply: Message): void {
    const memory = this.#memory;
    reply.position = memory.tail();
    this.nextHeader(request.extra[0], reply.extra, 0);
    reply.extraCount = memory.headerWords;
  }
}

/** The sequencer's actor, which serves clients on the mailbox link. */
export class Sequencer implements Actor {
  readonly role = 'sequencer';
  readonly #handler: SequencerHandler;
  readonly #reply = new Message();

  constructor(handler: SequencerHandler) {
    this.#handler = handler;
  }

  receive(message: Message, context: ActorContext): void {
    this.#handler.serve(message, this.#reply);
    context.send(this.#reply);
  }
}
