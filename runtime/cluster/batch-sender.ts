/**
 * What the threads of this process append, on its way to the cluster:
 *
 *   request ──▶ waits ──▶ a batch of many ──▶ cluster ──▶ the log of this process ──▶ answer
 *
 * Several batches are under way at once, but never two with entries of one thread: those keep their order.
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

/** Each takes as long as the cluster's disks. */
const BATCHES_MAX = 8;
/** Of the log's memory. With more under way, no process could play the checkpoint that makes room. */
const BATCH_PART = 1 / 256;
const SEQUENCES = 2 ** 21;
/** The cluster's own answer, which says more, comes before an entry is given up. */
const ANSWER_MS = 100;

interface Waiting {
  readonly entry: ClusterEntry;
  /** The latest request for it: a thread that waits for long asks again. */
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
  /** All that is not answered, by writer and sequence number. */
  readonly #open = new Map<number, Waiting>();
  readonly #endsByWriter = new Map<number, LastEnds>();
  /** On their way to the cluster, with their writers. */
  readonly #underWay = new Map<Batch, ReadonlySet<number>>();
  readonly #busyWriters = new Set<number>();
  #log: BatchLog | undefined;
  #failure: { readonly error: unknown } | undefined;
  /** The cluster has refused larger batches. */
  #bytesMax = Number.POSITIVE_INFINITY;

  /** `answered` is called when there are answers that no turn has sent. */
  constructor(client: LogClient, answers: Answers, answered: () => void) {
    this.#client = client;
    this.#answers = answers;
    this.#answered = answered;
  }

  /** Nothing is on its way to the cluster: what comes next need not wait for more. */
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

  /** Since when the oldest request waits that may not be in the cluster yet; Infinity: there is none. */
  openSinceMs(): number {
    const oldest = [...this.#underWay.keys()].map(([first]) => first);
    const [first] = this.#open.values();
    if (first !== undefined) oldest.push(first);
    return Math.min(...oldest.map(({ sinceMs }) => sinceMs));
  }

  /** Ends what has waited for too long: for the cluster, for an entry of the same thread, or to begin. */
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
    this.#fail([...unsent], new TangoError('ERR_TIMEOUT', 'etcd was not there in time'));
    const text = 'etcd has not answered in time, and may have done it, or still do';
    this.#fail(late, this.#told(new TangoError('ERR_TIMEOUT', text)));
  }

  /** Takes the request of a thread. The batches that go are made by send(). */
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

  /** The batch has its place in the cluster: the next one of its writers may go. */
  landed(batch: OwnBatch): void {
    const writers = this.#underWay.get(batch as Batch);
    if (writers === undefined) return;
    this.#underWay.delete(batch as Batch);
    for (const writer of writers) this.#busyWriters.delete(writer);
    this.send();
  }

  /** The batch is in the log of this process, from `position` on. */
  arrived(batch: OwnBatch, position: Position): void {
    for (const [i, one] of (batch as Batch).entries()) this.#end(one, position + i);
  }

  /** In one flight with the looks at its thread: once that has gone, another may use the memory. */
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
      // AFTER the copy: until then it was the thread's.
      if (!chunks.isLeasedBy(chunks.chunkOf(start), tenant)) return 'dead';
      const streams = Array.from(extra.subarray(0, streamCount));
      return { kind: kind as EntryKind, writer: tenant, sequence, streams, payload };
    } finally {
      client.exit();
    }
  }

  /** The first that wait, and whose writers have nothing under way; of one entry, if that is too large. */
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
    // Answered by arrived() once this process has it in its log.
    log.append(batch.length, bytes, batch).catch((error: unknown) => {
      const isTooLarge = error instanceof TangoError && error.code === 'ERR_ENTRY_TOO_LARGE';
      if (isTooLarge && batch.length > 1) {
        this.#bytesMax = Math.min(this.#bytesMax, bytes.length / 2);
        // Their writers have nothing under way that would come first.
        this.#waiting.unshift(...batch);
      } else this.#fail(batch, this.#told(error));
      this.landed(batch);
    });
  }

  /** What may be in the log, or still come, has a position: it cannot be below the tail. */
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
    // It may have been given up before.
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
 * What one thread was told last. A thread that waits for long asks again, and the answer may be on its way
 * when that is read: the entry must not be appended twice. Messages keep their order, so all that was
 * answered since was under way when the thread asked: at most PROCEDURES_MAX appends.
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

  /** It is the latest from now on: the thread may have asked once more. */
  find(sequence: number): End | undefined {
    const end = this.#latest.get(sequence) ?? this.#earlier.get(sequence);
    if (end !== undefined) this.add(sequence, end);
    return end;
  }
}

/** Of an append that is under way, or was until just now: a thread has far fewer of these at a time. */
function keyOf(writer: number, sequence: number): number {
  return writer * SEQUENCES + (sequence % SEQUENCES);
}
