/** Appends records by themselves: checkpoints, what is put into the log again, and changes in parts. */
import { TangoError } from '../../../common/tango-error.ts';
import { ENTRY_ALIGNMENT, EntryKind, entryFootprint } from '../../../shared-memory/entry-layout.ts';
import type { Section } from '../base/checkpoint-index.ts';
import type { EncodedState } from '../base/object-state.ts';
import { dependsOn, recut } from '../records/large-record.ts';
import {
  EntryAppends,
  type LogClient,
  type Position,
  type Procedure,
  type StreamId,
  Turns,
} from '../records/log.ts';
import {
  BATCH_HEADER_BYTES,
  type BatchRecord,
  type Large,
  type ObjectId,
  PART_OVERHEAD_BYTES,
  RecordKind,
  recordBytes,
} from '../records/record.ts';
import { encodeBatch, encodeRecord } from '../records/record-writer.ts';
import { CHANGE_BYTES_MAX } from '../values/value-limits.ts';

const PART_BYTES_MIN = 16;
/** About what a state takes in the index of a checkpoint, without the positions of its parts. */
const SECTION_BYTES = 32;
/** This many entries fill a chunk and leave little of it unused. */
const ENTRIES_PER_CHUNK = 8;
/** The most that an entry without streams takes beside its payload. */
const ENTRY_BYTES = entryFootprint(0, 0, 0) + ENTRY_ALIGNMENT;
/** What a part takes in the record that names it. */
const POSITION_BYTES = 8;
/** An entry whose record names parts, without their positions. */
const LARGE_BYTES = BATCH_HEADER_BYTES + 1 + 8 + 4 + 4;

export class RecordAppender {
  readonly #client: LogClient;
  /** For the part that is being made: it is copied before the thread does anything else. */
  #part = new Uint8Array(0);

  constructor(client: LogClient) {
    this.#client = client;
  }

  /** The payload of the largest entry that leaves little of a chunk unused. */
  get bytesMax(): number {
    const { map, memory } = this.#client;
    const { chunkBytes } = memory.unit(map.units()[0]).chunks;
    const whole = Math.floor(chunkBytes / ENTRIES_PER_CHUNK) - ENTRY_BYTES;
    return Math.min(memory.sizes.entryBytesMax, whole);
  }

  /** The size of the largest change: one entry has to name all of its parts. */
  get changeBytesMax(): number {
    const { entryBytesMax } = this.#client.memory.sizes;
    const inParts = Math.floor((entryBytesMax - LARGE_BYTES) / POSITION_BYTES) * this.#partBytes;
    return Math.max(entryBytesMax - BATCH_HEADER_BYTES, Math.min(CHANGE_BYTES_MAX, inParts));
  }

  /** About the space in the log that states of these sizes take. */
  footprintOf(states: Iterable<number>): number {
    const perPart = this.#client.space.footprint(PART_OVERHEAD_BYTES + POSITION_BYTES, 0);
    const partBytes = Math.max(1, this.#partBytes);
    let sum = 0;
    for (const bytes of states)
      sum += bytes + Math.ceil(bytes / partBytes) * perPart + SECTION_BYTES;
    return sum;
  }

  get #partBytes(): number {
    return Math.max(0, this.bytesMax - PART_OVERHEAD_BYTES);
  }

  /** Appends one entry. Throws ERR_ENTRY_TOO_LARGE. */
  *append(records: readonly BatchRecord[], streams: readonly StreamId[]): Procedure<Position> {
    const appends = new EntryAppends(this.#client);
    const positions: Position[] = [];
    yield* this.#add(appends, records, streams, positions);
    yield* appends.end();
    return positions[0];
  }

  /** Appends bytes, in pieces, that a record will name; returns where they are. The first is the lowest. */
  *parts(pieces: Iterable<Uint8Array>, urgent = true): Procedure<Position[]> {
    const parts: Position[] = [];
    const appends = new EntryAppends(this.#client, urgent);
    const turns = new Turns(this.#client.context);
    for (const part of this.#cut(pieces)) {
      yield* this.#add(appends, [part], [], parts);
      if (parts.length === 1) yield* appends.end();
      if (turns.isOver()) yield* turns.next();
    }
    yield* appends.end();
    return parts;
  }

  /** Appends states of objects in parts, which may lie in any order; returns where they are. */
  *states(states: ReadonlyMap<ObjectId, EncodedState>): Procedure<Section[]> {
    const appends = new EntryAppends(this.#client);
    const turns = new Turns(this.#client.context);
    const sections: Section[] = [];
    for (const [object, { length: bytes, digest, lowest, pieces }] of states) {
      const parts: Position[] = [];
      for (const part of this.#cut(pieces)) {
        yield* this.#add(appends, [part], [], parts);
        if (turns.isOver()) yield* turns.next();
      }
      const refers = lowest < Number.POSITIVE_INFINITY && { lowest };
      sections.push({ object, bytes, digest, ...refers, parts });
    }
    yield* appends.end();
    return sections;
  }

  /** Appends one record, in parts if it does not fit in an entry. */
  *record(record: BatchRecord, streams: readonly StreamId[]): Procedure<Position> {
    const { entryBytesMax } = this.#client.memory.sizes;
    const isSmall = recordBytes(record) + BATCH_HEADER_BYTES <= entryBytesMax;
    // If parts are as short as their positions, the record that names them would not get any shorter.
    if (isSmall || this.bytesMax - PART_OVERHEAD_BYTES <= PART_BYTES_MIN) {
      return yield* this.append([record], streams);
    }
    // The record that names the parts may itself be too large.
    return yield* this.record(yield* this.inParts(record), streams);
  }

  /** As parts(), for a record; returns one that names them. By themselves they have no effect. */
  *inParts(record: BatchRecord, urgent?: boolean): Procedure<Large> {
    const bytes = encodeRecord(record);
    const parts = yield* this.parts([bytes], urgent);
    // What it depends on, or else its parts alone: then no thread asks whether it took effect.
    const snapshot = Math.min(dependsOn(record), parts[0]);
    return { kind: RecordKind.LARGE, snapshot, bytes: bytes.length, parts };
  }

  /** Each part is valid until the next one. */
  *#cut(pieces: Iterable<Uint8Array>): Iterable<BatchRecord> {
    const most = this.bytesMax - PART_OVERHEAD_BYTES;
    if (this.#part.length !== most) this.#part = new Uint8Array(most);
    for (const bytes of recut(pieces, this.#part)) yield { kind: RecordKind.PART, bytes };
  }

  /** Puts the position into `positions`, at the latest when `appends` has ended; until then it is -1. */
  *#add(
    appends: EntryAppends,
    records: readonly BatchRecord[],
    streams: readonly StreamId[],
    positions: Position[],
  ): Procedure<void> {
    const payload = encodeBatch(this.#client.incarnation, 0, records);
    const { entryBytesMax } = this.#client.memory.sizes;
    if (payload.length > entryBytesMax) {
      const text = `a checkpoint cannot be written in entries of at most ${entryBytesMax} bytes`;
      throw new TangoError('ERR_ENTRY_TOO_LARGE', text);
    }
    const index = positions.push(-1) - 1;
    const { memory, space } = this.#client;
    // Checkpoints and relocated values add no data.
    if (appends.urgent) memory.usage.track(0, space.footprint(payload.length, streams.length));
    yield* appends.add(payload, streams, EntryKind.OBJECTS, (position) => {
      positions[index] = position;
    });
  }
}
