/**
 * Collects the entries that the threads of this process append, and sends them to the cluster in batches.
 *
 *   request ──▶ queue ──▶ batch ──▶ cluster ──▶ this process's copy of the log ──▶ reply
 *
 * Several batches can be in flight at once, but at most one of them contains entries of a given thread.
 * That preserves the order of each thread's entries.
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
import { type Answers, type Asked, askedBy } from './answers.ts';
import type { ClusterLog, OwnBatch } from './cluster-log.ts';
import { type ClusterEntry, clusterEntryBytes, encodeEntries } from './entry-batch.ts';
import { APPEND_WORDS, PAYLOAD_GONE } from './gateway-calls.ts';

/** The maximum number of batches in flight. Each batch has to wait for the cluster's disks. */
const BATCHES_MAX = 8;
/**
 * The maximum size of a batch, as a fraction of the log's size. With more data in flight, the log could
 * fill up before any process had played the checkpoint that frees space.
 */
const BATCH_PART = 1 / 256;
const SEQUENCES = 2 ** 21;
/** An entry times out this much later than the call to the cluster, whose error is more informative. */
const ANSWER_MS = 100;

interface Waiting {
  readonly entry: ClusterEntry;
  /** The latest request for the entry. A thread repeats its request if the reply takes long. */
  asked: Asked;
  readonly sinceMs: number;
}

type End = Position | { readonly error: unknown };

type Batch = readonly Waiting[];

type BatchLog = Pick<ClusterLog, 'append' | 'batchBytesMax'>;

export class BatchSender {
  readonly #client: LogClient;
  readonly #answers: Answers;
  readonly #answered: () => void;
  #waiting: Waiting[] = [];
  /** All entries that have no reply yet, by keyOf(writer, sequence). */
  readonly #open = new Map<number, Waiting>();
  readonly #endsByWriter = new Map<number, LastEnds>();
  /** The batches in flight, each with the writers of its entries. */
  readonly #underWay = new Map<Batch, ReadonlySet<number>>();
  readonly #busyWriters = new Set<number>();
  #log: BatchLog | undefined;
  #failure: { readonly error: unknown } | undefined;
  /**
   * An additional limit on the size of a batch. It is lowered when the cluster rejects a batch as too
   * large.
   */
  #bytesMax = Number.POSITIVE_INFINITY;

  /** @param answered Called when replies are waiting to be flushed outside the actor's own step. */
  constructor(client: LogClient, answers: Answers, answered: () => void) {
    this.#client = client;
    this.#answers = answers;
    this.#answered = answered;
  }

  /** True if no batch is in flight. The next entry is then sent at once instead of waiting for more. */
  get isIdle(): boolean {
    return this.#underWay.size === 0;
  }

  begin(log: BatchLog): void {
    this.#log = log;
    this.send();
  }

  end(error: unknown): void {
    this.#failure = { error };
    this.#fail(this.#waiting, error);
    this.#waiting = [];
  }

  /**
   * Returns the arrival time of the oldest request that may not be in the cluster yet, or Infinity if there
   * is no such request.
   */
  openSinceMs(): number {
    const oldest = [...this.#underWay.keys()].map(([first]) => first);
    const [first] = this.#open.values();
    if (first !== undefined) oldest.push(first);
    return Math.min(...oldest.map(({ sinceMs }) => sinceMs));
  }

  /**
   * Fails the entries that have waited too long: for the cluster's response, for an earlier entry of the
   * same thread, or for the gateway to start.
   */
  giveUp(): void {
    const { context, times } = this.#client;
    const endMs = context.now() - (times.clusterMs ?? times.operationMs) - ANSWER_MS;
    const late: Waiting[] = [];
    for (const one of this.#open.values()) {
      if (one.sinceMs > endMs) break;
      late.push(one);
    }
    if (late.length === 0) return;
    const unsent = new Set(this.#waiting.filter(({ sinceMs }) => sinceMs <= endMs));
    this.#waiting = this.#waiting.filter((one) => !unsent.has(one));
    this.#fail(
      [...unsent],
      new TangoError(
        'ERR_TIMEOUT',
        'the change could not be sent to etcd in time, and was not made',
      ),
    );
    const text =
      'etcd did not respond in time; the change may have been made, or may still be made';
    this.#fail(late, this.#told(new TangoError('ERR_TIMEOUT', text)));
  }

  /** Queues a thread's append request, unless it is a retry. Call send() to form and send the batches. */
  take(message: Message): void {
    const asked = askedBy(message);
    const key = keyOf(asked.tenant, asked.sequence);
    const known = this.#open.get(key);
    if (known !== undefined) {
      known.asked = asked;
      return;
    }
    const end = this.#endsByWriter.get(asked.tenant)?.find(asked.sequence) ?? this.#failure;
    if (end !== undefined) return this.#answer(asked, end);
    const entry = this.#entryOf(message, asked.sequence);
    if (entry === 'dead') return;
    if (entry === undefined) return this.#answers.refused(asked, PAYLOAD_GONE);
    const waiting = { entry, asked, sinceMs: this.#client.context.now() };
    this.#open.set(key, waiting);
    this.#waiting.push(waiting);
  }

  send(): void {
    while (this.#log !== undefined && this.#underWay.size < BATCHES_MAX) {
      const { sizes, usage } = this.#client.memory;
      const logBytes = nominalBytes({ logBytes: usage.limit() });
      const most = Math.max(logBytes * BATCH_PART, 2 * sizes.entryBytesMax);
      const batch = this.#next(Math.min(most, this.#log.batchBytesMax, this.#bytesMax));
      if (batch.length === 0) return;
      this.#sendBatch(this.#log, batch);
    }
  }

  /** Records that the batch is no longer in flight, so that the next entries of its writers can be sent. */
  landed(batch: OwnBatch): void {
    const writers = this.#underWay.get(batch as Batch);
    if (writers === undefined) return;
    this.#underWay.delete(batch as Batch);
    for (const writer of writers) this.#busyWriters.delete(writer);
    this.send();
  }

  /** Acknowledges the batch's entries. They are in this process's copy of the log, starting at `position`. */
  arrived(batch: OwnBatch, position: Position): void {
    for (const [i, one] of (batch as Batch).entries()) this.#end(one, position + i);
  }

  /**
   * Copies the entry out of the sending thread's staging memory. Returns 'dead' if the thread has exited,
   * or undefined if the storage unit has been replaced. The copy and the checks happen in one flight,
   * because the memory can be reused once the thread has exited.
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
  #next(bytesMax: number): Batch {
    const batch: Waiting[] = [];
    const left: Waiting[] = [];
    const passed = new Set(this.#busyWriters);
    let bytes = 0;
    for (const one of this.#waiting) {
      const { writer, payload, streams } = one.entry;
      bytes += clusterEntryBytes(payload.length, streams.length);
      const isNext = !passed.has(writer) && (bytes <= bytesMax || batch.length === 0);
      (isNext ? batch : left).push(one);
      if (isNext) continue;
      bytes -= clusterEntryBytes(payload.length, streams.length);
      passed.add(writer);
    }
    this.#waiting = left;
    return batch;
  }

  #sendBatch(log: BatchLog, batch: Batch): void {
    const writers = new Set(batch.map(({ entry }) => entry.writer));
    for (const writer of writers) this.#busyWriters.add(writer);
    this.#underWay.set(batch, writers);
    const bytes = encodeEntries(batch.map(({ entry }) => entry));
    // On success, arrived() sends the replies once the batch is in this process's copy of the log.
    log.append(batch.length, bytes, batch).catch((error: unknown) => {
      const isTooLarge = error instanceof TangoError && error.code === 'ERR_ENTRY_TOO_LARGE';
      if (isTooLarge && batch.length > 1) {
        this.#bytesMax = Math.min(this.#bytesMax, bytes.length / 2);
        // Requeueing at the front preserves the order, because these writers have no other batch in flight.
        this.#waiting.unshift(...batch);
      } else this.#fail(batch, this.#told(error));
      this.landed(batch);
    });
  }

  /**
   * Adds a position to a timeout error. The entry may be in the log or may still arrive, but not below the
   * current tail.
   */
  #told(error: unknown): unknown {
    if (!(error instanceof TangoError) || error.code !== 'ERR_TIMEOUT') return error;
    const { code, message, cause } = error;
    return new TangoError(code, message, { cause, position: this.#client.tail() });
  }

  #fail(batch: Batch, error: unknown): void {
    for (const one of batch) this.#end(one, { error });
    this.#answered();
  }

  #end({ entry, asked }: Waiting, end: End): void {
    const { writer, sequence } = entry;
    // The entry may have timed out earlier.
    if (!this.#open.delete(keyOf(writer, sequence))) return;
    this.#answer(asked, end);
    this.#endsOf(writer).add(sequence, end);
  }

  #answer(asked: Asked, end: End): void {
    if (typeof end === 'number') this.#answers.done(asked, end);
    else this.#answers.failed(asked, end.error);
  }

  #endsOf(writer: number): LastEnds {
    const known = this.#endsByWriter.get(writer);
    if (known !== undefined) return known;
    const { threads } = this.#client.memory;
    for (const one of this.#endsByWriter.keys()) {
      if (!threads.lives(one)) this.#endsByWriter.delete(one);
    }
    const made = new LastEnds();
    this.#endsByWriter.set(writer, made);
    return made;
  }
}

/**
 * The most recent results of one thread's appends. A thread repeats a request if the reply takes long, and
 * the retry may cross the reply. The stored result keeps the entry from being appended twice.
 *
 * Messages are delivered in order, so every append that was answered since the thread sent its retry was in
 * flight at that time. It is therefore enough to retain PROCEDURES_MAX results.
 */
class LastEnds {
  #latest = new Map<number, End>();
  #earlier = new Map<number, End>();

  add(sequence: number, end: End): void {
    if (this.#latest.size === PROCEDURES_MAX) {
      this.#earlier = this.#latest;
      this.#latest = new Map();
    }
    this.#latest.set(sequence, end);
  }

  /** Returns the stored result, and marks it as recent, because the thread may have sent another retry. */
  find(sequence: number): End | undefined {
    const end = this.#latest.get(sequence) ?? this.#earlier.get(sequence);
    if (end !== undefined) this.add(sequence, end);
    return end;
  }
}

/**
 * Returns the key of an append that is in flight or has just finished. The sequence number wraps, which is
 * safe because a thread has far fewer than SEQUENCES appends in flight.
 */
function keyOf(writer: number, sequence: number): number {
  return writer * SEQUENCES + (sequence % SEQUENCES);
}
