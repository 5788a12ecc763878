/** The queue of changes that wait to be sent. It packs them, in order, into batches of one entry each. */
import { STREAMS_PER_ENTRY_MAX } from '../../../actors/config.ts';
import type { RecordOutcome } from '../base/playback-listener.ts';
import { type Position, Queue, type StreamId } from '../records/log.ts';
import {
  BATCH_HEADER_BYTES,
  BATCH_RECORDS_MAX,
  type ObjectRecord,
  RecordKind,
  streamsOf,
} from '../records/record.ts';

/** The outcome of a change, which is the same in every thread. Undefined if the change did not ask for it. */
export type Outcome = RecordOutcome | undefined;

/** Receives the outcome of a change. Several changes may share a completion, so it gets their `index`. */
export interface ChangeCompletion {
  /** @param position The position of the entry, at least if the change has asked for its outcome. */
  done(outcome: Outcome, index?: number, position?: Position): void;
  failed(error: unknown, index?: number): void;
}

export interface Change {
  readonly record: ObjectRecord;
  /** The encoded size of the record. */
  readonly bytes: number;
  /** Whether the caller needs the outcome, which is known only after the entry has been played. */
  readonly asksOutcome: boolean;
  readonly completion: ChangeCompletion;
  /** Identifies the change among the changes that share `completion`. */
  readonly index: number;
  /** The value of OwnSession.generation when the change was made. */
  readonly generation: number;
}

/** Changes that are appended in one entry. */
export interface ChangeBatch {
  readonly changes: Change[];
  /** The record of each change. */
  readonly records: ObjectRecord[];
  readonly streams: StreamId[];
  /** Whether any of the changes asks for its outcome. */
  asksOutcome: boolean;
  /** The size of the entry's payload or, if `isLarge`, of the record. */
  bytes: number;
  /** Whether the batch is a single change that does not fit in an entry, and is appended in parts. */
  readonly isLarge: boolean;
  /** Whether no further change may be added. */
  isClosed: boolean;
  /** The lowest session generation of any of the changes. */
  generation: number;
}

export class ChangeQueue extends Queue<ChangeBatch> {
  readonly #entryBytesMax: number;

  constructor(entryBytesMax: number) {
    super();
    this.#entryBytesMax = entryBytesMax;
  }

  /** Adds a change to the last batch, or starts a new batch if the change does not fit. */
  pack(change: Change): void {
    const { last } = this;
    if (last === undefined || !this.#tryPack(last, change)) this.add(this.batchOf(change));
  }

  /** Returns changes to the front of the queue. */
  putBack(changes: readonly Change[]): void {
    const front = new ChangeQueue(this.#entryBytesMax);
    for (const change of changes) front.pack(change);
    for (const batch of front.takeAll().reverse()) this.addFirst(batch);
  }

  /** Makes a new batch from some of the changes of one batch. Returns undefined if `changes` is empty. */
  repack(changes: readonly Change[]): ChangeBatch | undefined {
    const queue = new ChangeQueue(this.#entryBytesMax);
    for (const change of changes) queue.pack(change);
    return queue.first;
  }

  /** Makes a batch of a single change, without adding the batch to the queue. */
  batchOf(change: Change): ChangeBatch {
    const { record, asksOutcome, generation } = change;
    const isLarge = change.bytes + BATCH_HEADER_BYTES > this.#entryBytesMax;
    const bytes = change.bytes + (isLarge ? 0 : BATCH_HEADER_BYTES);
    const streams = streamsOf(record);
    return {
      changes: [change],
      records: [record],
      streams,
      asksOutcome,
      bytes,
      isLarge,
      isClosed: isLarge,
      generation,
    };
  }

  #tryPack(batch: ChangeBatch, change: Change): boolean {
    const { changes, streams } = batch;
    const { record, bytes } = change;
    if (batch.isClosed || batch.bytes + bytes > this.#entryBytesMax) return false;
    if (changes.length === BATCH_RECORDS_MAX) return false;
    // A change usually belongs to the same stream as the previous change.
    if (record.kind !== RecordKind.UPDATE || record.object !== streams[streams.length - 1]) {
      const others = streamsOf(record).filter((stream) => !streams.includes(stream));
      if (streams.length + others.length > STREAMS_PER_ENTRY_MAX) return false;
      streams.push(...others);
    }
    changes.push(change);
    batch.records.push(record);
    batch.bytes += bytes;
    batch.asksOutcome ||= change.asksOutcome;
    if (change.generation < batch.generation) batch.generation = change.generation;
    return true;
  }
}
