/** Changes that wait to be sent, in order, packed into entries as they come. */
import { STREAMS_PER_ENTRY_MAX } from '../../../actors/config.ts';
import type { RecordOutcome } from '../base/playback-listener.ts';
import { Line, type StreamId } from '../records/log.ts';
import {
  BATCH_HEADER_BYTES,
  BATCH_RECORDS_MAX,
  type ObjectRecord,
  RecordKind,
  streamsOf,
} from '../records/record.ts';

/** The same on every replica; undefined: the change did not ask for it. */
export type Outcome = RecordOutcome | undefined;

/** Gets the `index` of the change, since several may share it. */
export interface ChangeCompletion {
  done(outcome: Outcome, index?: number): void;
  failed(error: unknown, index?: number): void;
}

export interface Change {
  readonly record: ObjectRecord;
  readonly bytes: number;
  /** It asks for its outcome, which is known once its entry has been played. */
  readonly asksOutcome: boolean;
  readonly completion: ChangeCompletion;
  readonly index: number;
  /** The term of the thread's session when the change was made. */
  readonly term: number;
}

/** Changes that share an entry, or a single one that `isLarge`: it does not fit in one. */
export interface Parcel {
  changes: Change[];
  streams: StreamId[];
  asksOutcome: boolean;
  bytes: number;
  isLarge: boolean;
  /** The earliest of their terms. */
  term: number;
}

export class ChangeQueue extends Line<Parcel> {
  readonly #entryBytesMax: number;

  constructor(entryBytesMax: number) {
    super();
    this.#entryBytesMax = entryBytesMax;
  }

  pack(change: Change): void {
    const { last } = this;
    if (last === undefined || !this.#tryPack(last, change)) this.add(this.#alone(change));
  }

  /** Puts changes in front of all others. */
  putBack(changes: readonly Change[]): void {
    const front = new ChangeQueue(this.#entryBytesMax);
    for (const change of changes) front.pack(change);
    for (const parcel of front.takeAll().reverse()) this.addFirst(parcel);
  }

  /** One parcel of changes that came from the same one; undefined if there are none. */
  packed(changes: readonly Change[]): Parcel | undefined {
    const queue = new ChangeQueue(this.#entryBytesMax);
    for (const change of changes) queue.pack(change);
    return queue.first;
  }

  #alone(change: Change): Parcel {
    const { record, asksOutcome, term } = change;
    const isLarge = change.bytes + BATCH_HEADER_BYTES > this.#entryBytesMax;
    const bytes = change.bytes + (isLarge ? 0 : BATCH_HEADER_BYTES);
    const streams = streamsOf(record);
    return { changes: [change], streams, asksOutcome, bytes, isLarge, term };
  }

  #tryPack(parcel: Parcel, change: Change): boolean {
    const { changes, streams } = parcel;
    const { record, bytes } = change;
    if (parcel.isLarge || parcel.bytes + bytes > this.#entryBytesMax) return false;
    if (changes.length === BATCH_RECORDS_MAX) return false;
    // Usually it has the stream of the change before.
    if (record.kind !== RecordKind.UPDATE || record.object !== streams[streams.length - 1]) {
      const others = streamsOf(record).filter((stream) => !streams.includes(stream));
      if (streams.length + others.length > STREAMS_PER_ENTRY_MAX) return false;
      streams.push(...others);
    }
    changes.push(change);
    parcel.bytes += bytes;
    parcel.asksOutcome ||= change.asksOutcome;
    if (change.term < parcel.term) parcel.term = change.term;
    return true;
  }
}
