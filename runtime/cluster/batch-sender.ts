/**
 * Collects the entries that the threads of this process append, and sends them to the cluster in batches.
 *
 *   request ──▶ queue ──▶ batch ──▶ cluster ──▶ this process's copy of the log ──▶ reply
 *
 * Several batches can be in flight at once, but at most one of them contains entries of a given thread.
 * That preserves the order of each thread's entries. An entry's `writer` and a request's `tenant` are both
 * the incarnation of the sending thread.
 */
import { clientThreadOf } from '../../actors/actor-ids.ts';
import { nominalBytes } from '../../actors/log-memory.ts';
import type { Message } from '../../actors/message.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { EntryKind } from '../../shared-memory/entry-layout.ts';
import { REFERENCE_SHIFT } from '../../shared-memory/slots-layout.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import { PROCEDURES_MAX } from '../log/procedure-runs.ts';
import type { ClusterLog, OwnBatch } from './cluster-log.ts';
import { type ClusterEntry, clusterEntryBytes, encodeEntries } from './entry-batch.ts';
import {
  APPEND_WORDS,
  PAYLOAD_GONE,
  type PendingRequest,
  type Replies,
  requestOf,
} from './gateway-calls.ts';

/** The maximum number of batches in flight. Each batch has to wait for the cluster's disks. */
const BATCHES_MAX = 8;
/**
 * The maximum size of a batch as a fraction of the log's size limit. In a small log, the maximum is twice
 * `entryBytesMax` instead. With more data in flight, the log could fill up before any process had played the
 * checkpoint that frees space.
 */
const BATCH_SHARE = 1 / 256;
/** Sequence numbers wrap around at this value in keyOf(). */
const SEQUENCE_MODULUS = 2 ** 21;
/**
 * An entry times out this much later than the call to the cluster, so that the caller gets that call's more
 * informative error.
 */
const TIMEOUT_MARGIN_MS = 100;

interface PendingEntry {
  readonly entry: ClusterEntry;
  /** The latest request for the entry. A thread repeats its request if the reply takes long. */
  request: PendingRequest;
  readonly sinceMs: number;
}

type AppendResult = Position | { readonly error: unknown };

type Batch = readonly PendingEntry[];

type BatchLog = Pick<ClusterLog, 'append' | 'batchBytesMax'>;

export class BatchSender {
  readonly #client: LogClient;
  readonly #replies: Replies;
  readonly #flushReplies: () => void;
  #queue: PendingEntry[] = [];
  /** All entries that have no reply yet, by keyOf(writer, sequence). */
  readonly #pending = new Map<number, PendingEntry>();
  readonly #resultsByWriter = new Map<number, RecentResults>();
  /** The batches in flight, each with the writers of its entries. */
  readonly #inFlight = new Map<Batch, ReadonlySet<number>>();
  readonly #busyWriters = new Set<number>();
  #log: BatchLog | undefined;
  #failure: { readonly error: unknown } | undefined;
  /**
   * An additional limit on the size of a batch. It is lowered when the cluster rejects a batch as too
   * large.
   */
  #bytesMax = Number.POSITIVE_INFINITY;

  /**
   * @param flushReplies Delivers replies that were sent outside the gateway's message handlers, such as
   *   from a promise callback. The actor's host does not flush those by itself.
   */
  constructor(client: LogClient, replies: Replies, flushReplies: () => void) {
    this.#client = client;
    this.#replies = replies;
    this.#flushReplies = flushReplies;
  }

  /** True if no batch is in flight. The next entry is then sent at once instead of waiting for more. */
  get isIdle(): boolean {
    return this.#inFlight.size === 0;
  }

  /** Starts sending. Entries that arrive earlier wait in the queue. */
  begin(log: BatchLog): void {
    this.#log = log;
    this.send();
  }

  /** Fails the queued entries, and all later entries, with `error`. */
  end(error: unknown): void {
    this.#failure = { error };
    this.#fail(this.#queue, error);
    this.#queue = [];
  }

  /**
   * Returns the arrival time of the oldest request that may not be in the cluster yet, or Infinity if there
   * is no such request.
   */
  oldestPendingMs(): number {
    const oldest = [...this.#inFlight.keys()].map(([first]) => first);
    const [first] = this.#pending.values();
    if (first !== undefined) oldest.push(first);
    return Math.min(...oldest.map(({ sinceMs }) => sinceMs));
  }

  /**
   * Fails the entries that have waited too long: for the cluster's response, for an earlier entry of the
   * same thread, or for the gateway to start.
   */
  expireOverdue(): void {
    const { context, times } = this.#client;
    const endMs = context.now() - (times.clusterMs ?? times.operationMs) - TIMEOUT_MARGIN_MS;
    const overdue: PendingEntry[] = [];
    for (const pending of this.#pending.values()) {
      if (pending.sinceMs > endMs) break;
      overdue.push(pending);
    }
    if (overdue.length === 0) return;
    const unsent = new Set(this.#queue.filter(({ sinceMs }) => sinceMs <= endMs));
    this.#queue = this.#queue.filter((pending) => !unsent.has(pending));
    this.#fail(
      [...unsent],
      new TangoError(
        'ERR_TIMEOUT',
        'the change could not be sent to etcd in time, and was not made',
      ),
    );
    const text =
      'etcd did not respond in time; the change may have been made, or may still be made';
    this.#fail(overdue, this.#withPosition(new TangoError('ERR_TIMEOUT', text)));
  }

  /** Queues a thread's append request, unless it is a retry. Call send() to form and send the batches. */
  enqueue(message: Message): void {
    const request = requestOf(message);
    const key = keyOf(request.tenant, request.sequence);
    const known = this.#pending.get(key);
    if (known !== undefined) {
      known.request = request;
      return;
    }
    const result =
      this.#resultsByWriter.get(request.tenant)?.find(request.sequence) ?? this.#failure;
    if (result !== undefined) return this.#reply(request, result);
    const entry = this.#entryOf(message, request.sequence);
    if (entry === 'dead') return;
    if (entry === undefined) return this.#replies.rejected(request, PAYLOAD_GONE);
    const pending = { entry, request, sinceMs: this.#client.context.now() };
    this.#pending.set(key, pending);
    this.#queue.push(pending);
  }

  /** Forms batches from the queue and sends them, until BATCHES_MAX batches are in flight. */
  send(): void {
    while (this.#log !== undefined && this.#inFlight.size < BATCHES_MAX) {
      const { sizes, usage } = this.#client.memory;
      const logBytes = nominalBytes({ logBytes: usage.limit() });
      const shareBytes = Math.max(logBytes * BATCH_SHARE, 2 * sizes.entryBytesMax);
      const batch = this.#takeBatch(Math.min(shareBytes, this.#log.batchBytesMax, this.#bytesMax));
      if (batch.length === 0) return;
      this.#sendBatch(this.#log, batch);
    }
  }

  /** Records that the batch is no longer in flight, so that the next entries of its writers can be sent. */
  onCommitted(batch: OwnBatch): void {
    const writers = this.#inFlight.get(batch as Batch);
    if (writers === undefined) return;
    this.#inFlight.delete(batch as Batch);
    for (const writer of writers) this.#busyWriters.delete(writer);
    this.send();
  }

  /** Acknowledges the batch's entries. They are in this process's copy of the log, starting at `position`. */
  onPlaced(batch: OwnBatch, position: Position): void {
    for (const [i, pending] of (batch as Batch).entries()) this.#finish(pending, position + i);
  }

  /**
   * Copies the entry out of the storage unit where the sending thread has staged it. append() in
   * gateway-calls.ts describes the message's fields. Returns 'dead' if the thread has exited, or undefined
   * if the storage unit has been replaced. The copy and the checks happen in one flight
   * (protocol.md#flight), because the memory can be reused once the thread has exited.
   */
  #entryOf(message: Message, sequence: number): ClusterEntry | 'dead' | undefined {
    const { from, tenant, position, value, extra, extraCount } = message;
    const client = this.#client;
    client.enter();
    try {
      if (client.memory.threads.tenant(clientThreadOf(from)) !== tenant) return 'dead';
      const streamCount = extraCount - APPEND_WORDS;
      const [kind, unit] = extra.subarray(streamCount, extraCount);
      if (!client.map.has(unit)) return undefined;
      const start = value << REFERENCE_SHIFT;
      client.memory.unit(unit).extendViews();
      const { bytes, chunks } = client.memory.unit(unit);
      const payload = bytes.slice(start, start + position);
      // AFTER the copy: if the thread still leases the chunk, it leased the chunk throughout the copy.
      if (!chunks.isLeasedBy(chunks.chunkOf(start), tenant)) return 'dead';
      const streams = Array.from(extra.subarray(0, streamCount));
      return { kind: kind as EntryKind, writer: tenant, sequence, streams, payload };
    } finally {
      client.exit();
    }
  }

  /**
   * Removes the next batch from the queue: the oldest entries whose writers have nothing in flight, up to
   * `bytesMax`. An entry that exceeds `bytesMax` by itself forms a batch of its own.
   */
  #takeBatch(bytesMax: number): Batch {
    const batch: PendingEntry[] = [];
    const remaining: PendingEntry[] = [];
    const blockedWriters = new Set(this.#busyWriters);
    let bytes = 0;
    for (const pending of this.#queue) {
      const { writer, payload, streams } = pending.entry;
      bytes += clusterEntryBytes(payload.length, streams.length);
      const isIncluded = !blockedWriters.has(writer) && (bytes <= bytesMax || batch.length === 0);
      (isIncluded ? batch : remaining).push(pending);
      if (isIncluded) continue;
      bytes -= clusterEntryBytes(payload.length, streams.length);
      blockedWriters.add(writer);
    }
    this.#queue = remaining;
    return batch;
  }

  #sendBatch(log: BatchLog, batch: Batch): void {
    const writers = new Set(batch.map(({ entry }) => entry.writer));
    for (const writer of writers) this.#busyWriters.add(writer);
    this.#inFlight.set(batch, writers);
    const bytes = encodeEntries(batch.map(({ entry }) => entry));
    // On success, onPlaced() sends the replies once the batch is in this process's copy of the log.
    log.append(batch.length, bytes, batch).catch((error: unknown) => {
      const isTooLarge = error instanceof TangoError && error.code === 'ERR_ENTRY_TOO_LARGE';
      if (isTooLarge && batch.length > 1) {
        this.#bytesMax = Math.min(this.#bytesMax, bytes.length / 2);
        // Requeueing at the front preserves the order, because these writers have no other batch in flight.
        this.#queue.unshift(...batch);
      } else this.#fail(batch, this.#withPosition(error));
      this.onCommitted(batch);
    });
  }

  /**
   * Adds `position` to a timeout error. That field signals that the entry may be in the log or may
   * still arrive. The position is the current tail, a lower bound for the entry's position.
   */
  #withPosition(error: unknown): unknown {
    if (!(error instanceof TangoError) || error.code !== 'ERR_TIMEOUT') return error;
    const { code, message, cause } = error;
    return new TangoError(code, message, {
      cause,
      position: this.#client.tail(),
      outcome: 'unknown',
    });
  }

  #fail(batch: Batch, error: unknown): void {
    for (const pending of batch) this.#finish(pending, { error });
    this.#flushReplies();
  }

  #finish({ entry, request }: PendingEntry, result: AppendResult): void {
    const { writer, sequence } = entry;
    // The entry may have timed out earlier.
    if (!this.#pending.delete(keyOf(writer, sequence))) return;
    this.#reply(request, result);
    this.#resultsOf(writer).add(sequence, result);
  }

  #reply(request: PendingRequest, result: AppendResult): void {
    if (typeof result === 'number') this.#replies.done(request, result);
    else this.#replies.failed(request, result.error);
  }

  #resultsOf(writer: number): RecentResults {
    const known = this.#resultsByWriter.get(writer);
    if (known !== undefined) return known;
    const { threads } = this.#client.memory;
    for (const other of this.#resultsByWriter.keys()) {
      if (!threads.isAlive(other)) this.#resultsByWriter.delete(other);
    }
    const created = new RecentResults();
    this.#resultsByWriter.set(writer, created);
    return created;
  }
}

/**
 * The most recent results of one thread's appends. A thread repeats a request if the reply takes long, and
 * the retry may cross the reply. The stored result keeps the entry from being appended twice.
 *
 * Messages are delivered in order, so every append that was answered since the thread sent its retry was in
 * flight at that time. A thread has at most PROCEDURES_MAX appends in flight, so that many results suffice.
 */
class RecentResults {
  #latest = new Map<number, AppendResult>();
  #earlier = new Map<number, AppendResult>();

  add(sequence: number, result: AppendResult): void {
    if (this.#latest.size === PROCEDURES_MAX) {
      this.#earlier = this.#latest;
      this.#latest = new Map();
    }
    this.#latest.set(sequence, result);
  }

  /** Returns the stored result, and marks it as recent, because the thread may have sent another retry. */
  find(sequence: number): AppendResult | undefined {
    const result = this.#latest.get(sequence) ?? this.#earlier.get(sequence);
    if (result !== undefined) this.add(sequence, result);
    return result;
  }
}

/**
 * Returns the key of an append that is in flight or has just finished. The sequence number wraps, which is
 * safe because a thread has far fewer than SEQUENCE_MODULUS appends in flight.
 */
function keyOf(writer: number, sequence: number): number {
  return writer * SEQUENCE_MODULUS + (sequence % SEQUENCE_MODULUS);
}
