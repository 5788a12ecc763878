/**
 * The state of one append on the slow path. An append takes this path if it uses messages, or if the Lane
 * (the fast path) has declined it. Appends to etcd or to a shared store go to the client's Upstream instead.
 *
 *   prepare   stage the payload (or copy it, if the chain depends on the position)
 *   grant     accept a token, and write the entry's header
 *   done      every replica holds the entry
 *
 * append-batch.ts sends the messages in the normal case. finishAppend() in append-procedure.ts takes over at
 * the first reply that is not OK, and from the start on the direct link or without a sequencer. The objects
 * are pooled, and are not generators, because a generator for each append would take twice as long.
 */

import type { UnitId } from '../../actors/actor-ids.ts';
import { REPLICAS_MAX, STREAMS_PER_ENTRY_MAX } from '../../actors/config.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { Message } from '../../actors/message.ts';
import { MESSAGE_HEADER_WORDS } from '../../actors/message-codec.ts';
import type { Extent } from '../../actors/projection.ts';
import { APPENDS_PER_TIMED, Counter } from '../../actors/thread-counters.ts';
import { TangoError, withUnknownOutcome } from '../../common/tango-error.ts';
import { ENTRY_ALIGNMENT, EntryKind, payloadOffset } from '../../shared-memory/entry-layout.ts';
import {
  type EntryHeader,
  SMALL_BYTES_MAX,
  stageHeader,
} from '../../shared-memory/entry-writer.ts';
import { REFERENCE_SHIFT, SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { alignUp } from '../../shared-memory/words.ts';
import type { Completion } from './deferred.ts';
import type { AppendRequest, LogAccess } from './log-access.ts';
import { NO_ANSWER } from './procedure.ts';
import type { RequestHandler } from './request-table.ts';

/** Describes the reply that interrupted an append. */
export interface Interruption {
  readonly outcome: number;
  /** The epoch in which the request was sent. */
  readonly epoch: number;
  /** A granted position that cannot be used, because the token arrived after its epoch had ended. */
  readonly unused?: number | undefined;
}

export interface AppendClient extends LogAccess {
  /** Sends `message` and passes the reply to `handler`. The caller has set `to`, `type` and the arguments. */
  request(message: Message, handler: RequestHandler): void;
  /** Continues an interrupted append with finishAppend(). */
  finish(append: AppendOperation): void;
  /** Returns a completed append to the pool. */
  recycle(append: AppendOperation): void;
}

const NO_EXTENT: Extent = { chain: [], start: 0 };

/** One append in progress. It is also the Completion of the procedure that finishes an interrupted append. */
export class AppendOperation implements Completion<void> {
  /** The header of the entry. Its `epoch` is the epoch of the latest request. */
  readonly header: EntryHeader = {
    position: 0,
    writerThread: 0,
    writerSequence: 0,
    payloadBytes: 0,
    streamCount: 0,
    epoch: 0,
    kind: EntryKind.APPLICATION,
  };
  readonly streams: Int32Array = new Int32Array(STREAMS_PER_ENTRY_MAX);
  urgent = false;
  hasToken = false;
  /** The reply that interrupted the append, or undefined if the append can take its next step. */
  interruption: Interruption | undefined;
  /** The index in the chain of the replica to write next. 0 is the head. */
  index = 0;
  /** The address of the granted position in the units of `extent`. */
  address = 0;
  extent: Extent = NO_EXTENT;
  /** Set if the payload is lost, because every storage unit that held a staged copy has been removed. */
  isStagingGone = false;
  /** Whether the append counts against the client's flow-control window (procedure-runs.ts). */
  inWindow = false;
  /** The size in words of the largest request or reply of this append. */
  size = 0;
  /** The size in words of the entry's stream headers. */
  headersWords = 0;
  readonly #client: AppendClient;
  /** The byte offset of the staged entry in each replica of `extent`. A plain array uses less memory. */
  readonly #offsets: number[] = new Array(REPLICAS_MAX).fill(0);
  /** The number of replicas in which the entry is staged. */
  #staged = 0;
  /** A private copy of the payload. It is set if the payload is not staged yet, or has to be staged again. */
  #copy: Uint8Array | undefined;
  #completion: Completion<number> | undefined;
  /** The start time, or undefined if this append is not sampled for the latency statistics. */
  #startMs: number | undefined;

  constructor(client: AppendClient) {
    this.#client = client;
  }

  /**
   * Initializes the append and copies the payload, or leaves the copy to `run`. Returns false if the log has
   * no space for it.
   */
  prepare(
    { payload, streams, urgent, kind }: AppendRequest,
    completion: Completion<number>,
    run?: PayloadRun,
  ): boolean {
    const { memory, map, space } = this.#client;
    this.#completion = completion;
    this.urgent = urgent;
    this.hasToken = false;
    this.interruption = undefined;
    this.header.position = -1;
    this.isStagingGone = false;
    this.header.kind = kind;
    this.header.writerThread = this.#client.incarnation;
    this.header.writerSequence = ++this.#client.sequence;
    const isTimed = this.header.writerSequence % APPENDS_PER_TIMED === 0;
    this.#startMs = isTimed ? this.#client.context.now() : undefined;
    this.header.payloadBytes = payload.length;
    this.header.streamCount = streams.length;
    space.inFlight += space.footprint(payload.length, streams.length);
    for (let i = 0; i < streams.length; i++) this.streams[i] = streams[i];
    this.headersWords = streams.length * (1 + memory.sizes.backpointers / 2);
    this.size = MESSAGE_HEADER_WORDS + this.headersWords;
    if (map.active.extents.length === 1) return this.#stage(map.active.extents[0], payload, run);
    // With several chains, the granted position decides which chain gets the entry. Copy the payload, because
    // the caller may change it before then. slice() would not copy a Buffer.
    this.#copy = new Uint8Array(payload);
    return true;
  }

  /** Returns whether one request for tokens can serve both appends. */
  canShareRequestWith(other: AppendOperation): boolean {
    const { streamCount } = this.header;
    if (other.urgent !== this.urgent || other.header.streamCount !== streamCount) return false;
    for (let i = 0; i < streamCount; i++) if (other.streams[i] !== this.streams[i]) return false;
    return true;
  }

  /** Calls grant(), and interrupts the append if its entry cannot be written at `position`. */
  acceptToken(position: number, headers: Int32Array, headersAt: number): void {
    const { epoch } = this.#client.map;
    if (!this.grant(position, headers, headersAt))
      this.interrupt({ outcome: SlotOutcome.FULL, epoch });
    // An empty chain means that every replica of the position is lost.
    else if (this.extent.chain.length === 0) this.interrupt({ outcome: SlotOutcome.SEALED, epoch });
  }

  interrupt(interruption: Interruption): void {
    this.#client.counters.add(Counter.DISTURBED_APPENDS);
    this.interruption = interruption;
  }

  /** Whether the head of the chain may hold the entry, according to the replies that its batch has had. */
  get mayBeAtHead(): boolean {
    const isUnanswered = this.interruption !== undefined && this.interruption.outcome >= NO_ANSWER;
    return this.hasToken && (this.index > 0 || isUnanswered);
  }

  /**
   * Accepts a token, and writes the header to the staged entry in each replica. Returns false if the entry
   * cannot be staged in the position's chain.
   */
  grant(position: number, headers: Int32Array, headersAt = 0): boolean {
    const { map, memory } = this.#client;
    const extent = map.extentOf(position);
    if (extent !== this.extent && !this.#moveTo(extent)) return false;
    const { header } = this;
    header.position = position;
    header.epoch = map.epoch;
    this.hasToken = true;
    this.address = map.addressOf(position);
    this.index = 0;
    const { chain } = extent;
    for (let i = 0; i < chain.length; i++) {
      const { words } = memory.unit(chain[i]);
      stageHeader(words, this.#offsets[i], header, headers, this.headersWords, headersAt);
      this.#client.staging(chain[i]).willPublish(this.#offsets[i], this.address);
    }
    return true;
  }

  /** The reference to the staged entry in the replica that is written next. */
  get reference(): number {
    return this.referenceIn(this.index);
  }

  referenceIn(replica: number): number {
    return this.#offsets[replica] >>> REFERENCE_SHIFT;
  }

  done(): void {
    this.#client.memory.views.wakeWaiters();
    this.complete();
  }

  /** Like done(), for a caller that has woken the waiting readers once for a whole batch. */
  complete(): void {
    const { position } = this.header;
    const { counters, context } = this.#client;
    counters.add(Counter.APPENDS);
    counters.add(Counter.APPENDED_BYTES, this.header.payloadBytes);
    this.#client.space.add(this.header.payloadBytes, this.header.streamCount);
    if (this.#startMs !== undefined) counters.recordAppendTime(context.now() - this.#startMs);
    this.#end()?.done(position);
  }

  failed(error: unknown): void {
    const reported = this.#mayBeInLogAfter(error) ? withUnknownOutcome(error) : error;
    this.#end()?.failed(reported);
  }

  /** An entry with a token may have been written, unless the head of its chain had no slot for it. */
  #mayBeInLogAfter(error: unknown): boolean {
    if (!(error instanceof TangoError)) return true;
    return error.position !== undefined || (this.hasToken && error.code !== 'ERR_LOG_FULL');
  }

  #end(): Completion<number> | undefined {
    const completion = this.#completion;
    this.#completion = this.#copy = undefined;
    const { space } = this.#client;
    if (completion)
      space.inFlight -= space.footprint(this.header.payloadBytes, this.header.streamCount);
    this.#unstage();
    this.#client.recycle(this);
    return completion;
  }

  /** Stages the payload in every replica of `extent`. Stages nothing and returns false if one is full. */
  #stage(extent: Extent, payload: Uint8Array, run?: PayloadRun): boolean {
    const client = this.#client;
    const payloadAt = payloadOffset(this.headersWords);
    const bytes = alignUp(payloadAt + payload.length, ENTRY_ALIGNMENT);
    this.extent = extent;
    for (const unit of extent.chain) {
      const offset = client.staging(unit).take(bytes);
      if (offset === 0) {
        this.#unstage();
        for (const replica of extent.chain) client.staging(replica).yield();
        return false;
      }
      this.#offsets[this.#staged++] = offset;
    }
    if (run !== undefined && payload.length <= SMALL_BYTES_MAX) {
      run.add(extent.chain, this.#offsets, bytes, payloadAt, payload);
      return true;
    }
    const aligned = client.scratch.align(payload);
    for (let i = 0; i < extent.chain.length; i++) {
      client.memory.unit(extent.chain[i]).bytes.set(aligned, this.#offsets[i] + payloadAt);
    }
    return true;
  }

  /** Stages the payload in another chain. Returns false if there is no space, or the payload is lost. */
  #moveTo(extent: Extent): boolean {
    this.#copy ??= this.#stagedPayload();
    this.#unstage();
    this.isStagingGone = this.#copy === undefined;
    return this.#copy !== undefined && this.#stage(extent, this.#copy);
  }

  /** Copies the staged payload from a unit that is still in the log. A removed unit may already be wiped. */
  #stagedPayload(): Uint8Array | undefined {
    const { map, memory } = this.#client;
    const replica = this.extent.chain.findIndex((unit) => map.has(unit));
    if (replica < 0 || replica >= this.#staged) return undefined;
    const { bytes } = memory.unit(this.extent.chain[replica]);
    const start = this.#offsets[replica] + payloadOffset(this.headersWords);
    return bytes.slice(start, start + this.header.payloadBytes);
  }

  #unstage(): void {
    const { chain } = this.extent;
    for (let i = 0; i < this.#staged; i++) {
      this.#client.staging(chain[i]).settle(this.#offsets[i]);
    }
    this.#staged = 0;
    this.extent = NO_EXTENT;
  }
}

const RUN_BYTES_MAX = 32 * 1024;

/**
 * Copies the small payloads of adjacent staged entries into shared memory together. One long copy per replica
 * is several times faster than one copy per entry. The bytes between the payloads are headers, which are
 * written afterwards.
 */
export class PayloadRun {
  readonly #memory: LogMemory;
  #image: Uint8Array | undefined;
  #chain: readonly UnitId[] = [];
  /** The offset of the run's first entry in each replica. */
  #starts: number[] = [];
  #bytes = 0;

  constructor(memory: LogMemory) {
    this.#memory = memory;
  }

  /**
   * Adds an entry of `bytes` at `offsets` in the replicas of `chain`. All entries up to the next flush() must
   * have the same chain. The caller must call flush() in this flight, BEFORE it writes a header.
   */
  add(
    chain: readonly UnitId[],
    offsets: readonly number[],
    bytes: number,
    payloadAt: number,
    payload: Uint8Array,
  ): void {
    let isAdjacent = this.#bytes > 0 && this.#bytes + bytes <= RUN_BYTES_MAX;
    for (let i = 0; i < chain.length; i++)
      isAdjacent &&= offsets[i] === this.#starts[i] + this.#bytes;
    if (!isAdjacent) {
      this.flush();
      this.#chain = chain;
      this.#starts = offsets.slice(0, chain.length);
    }
    (this.#image ??= new Uint8Array(RUN_BYTES_MAX)).set(payload, this.#bytes + payloadAt);
    this.#bytes += bytes;
  }

  flush(): void {
    if (this.#image === undefined || this.#bytes === 0) return;
    const image = this.#image.subarray(0, this.#bytes);
    this.#bytes = 0;
    for (const [i, unit] of this.#chain.entries())
      this.#memory.unit(unit).bytes.set(image, this.#starts[i]);
  }
}
