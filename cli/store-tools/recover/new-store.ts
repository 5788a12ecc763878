/** Writes the new store of a recovery. Every entry retains its position, and lost positions are junk. */

import { TangoError } from '../../../common/tango-error.ts';
import { SKIPPED_MIN } from '../../../runtime/log/skipped-positions.ts';
import {
  CHECKPOINTS_ID,
  DIRECTORY_ID,
  encodeIndex,
  type Section,
} from '../../../runtime/objects/base/checkpoint-index.ts';
import { rechunk } from '../../../runtime/objects/records/large-record.ts';
import {
  BATCH_HEADER_BYTES,
  type BatchRecord,
  OtherMark,
  PART_OVERHEAD_BYTES,
  RecordKind,
  recordBytes,
} from '../../../runtime/objects/records/record.ts';
import { encodeBatch, encodeRecord } from '../../../runtime/objects/records/record-writer.ts';
import { Absent } from '../../../runtime/store/format/batch.ts';
import { EMPTY } from '../../../runtime/store/format/segment-writer.ts';
import type { StoreFile } from '../../../runtime/store/format/store-file.ts';
import { StoreRewriter } from '../../../runtime/store/store-rewriter.ts';
import * as layout from '../../../shared-memory/entry-layout.ts';
import { stageHeader } from '../../../shared-memory/entry-writer.ts';
import { linkIntoStream } from '../../../shared-memory/stream-header.ts';
import { endPositionOf } from './find-batches.ts';
import { emptyLedgerEntry } from './lost-values.ts';
import type { RebuiltObjects } from './rebuild-objects.ts';
import { StoredEntry } from './stored-entry.ts';
import type { SurvivingLog } from './surviving-log.ts';

const PART_BYTES_MAX = 64 * 1024;
/** With smaller parts, the list of the parts of a record might not be shorter than the record. */
const PART_BYTES_MIN = 32;

/** A stream and its latest positions, which an appended entry updates. */
interface Link {
  readonly stream: number;
  readonly earlier: Float64Array;
}

export class NewStore {
  /** The next position to write. */
  next: number;
  readonly #store: StoreFile;
  readonly #rewriter: StoreRewriter;
  readonly #trimMark: number;

  /** @param store A file that has only its first block. */
  constructor(store: StoreFile, trimMark: number) {
    this.#store = store;
    this.#rewriter = new StoreRewriter(store);
    this.#rewriter.begin(trimMark);
    this.next = this.#trimMark = trimMark;
  }

  /**
   * Copies the surviving positions below `end`.
   * @param interims If given, these positions, and the marks and indexes of full checkpoints, become junk.
   */
  copy(log: SurvivingLog, end: number, interims: ReadonlySet<number> | undefined): void {
    const { backpointers } = log.shape;
    for (const batch of log.batches) {
      if (endPositionOf(batch) < this.#trimMark) continue;
      log.visit(batch, {
        entry: (position, from, at, bytes) => {
          const entry = StoredEntry.at(from, at, backpointers);
          if (entry === undefined || position < this.next) return;
          if (interims && (interims.has(position) || entry.streams.includes(CHECKPOINTS_ID)))
            return;
          this.fill(position, Absent.JUNK);
          // The new trim mark is lower if objects refer to older values. Other entries stay trimmed.
          if (position < log.trimMark && entry.kind !== layout.EntryKind.OBJECTS)
            this.fill(position + 1, Absent.TRIMMED);
          else this.#rewriter.entry(this.next++, from, at, bytes);
        },
        absent: (position, count, what) => {
          this.fill(position, Absent.JUNK);
          this.fill(position + count, what);
        },
        trimmed: (position) => {
          if (position >= this.#trimMark && position < this.next) this.#rewriter.trimmed(position);
        },
      });
    }
    this.fill(end, Absent.JUNK);
  }

  /**
   * Appends the entry that lost ledger entries refer to, the creation of the locks if there is one, and a
   * checkpoint with the states. RebuiltObjects relies on the positions of the first two.
   */
  appendCheckpoint({ states, locksCreation }: RebuiltObjects): void {
    this.#append(emptyLedgerEntry());
    if (locksCreation)
      this.#append(locksCreation.update, this.#link(DIRECTORY_ID, locksCreation.earlier));
    const checkpoints = this.#link(CHECKPOINTS_ID, []);
    const mark = { kind: RecordKind.MARK, number: OtherMark.STILL_WRITING + 1 };
    const covered = this.#append(mark, checkpoints) + 1;
    const sections = Array.from(states, ([object, state]): Section => {
      const { length: bytes, digest, lowest, pieces } = state;
      const lowestField = Number.isFinite(lowest) && { lowest };
      return { object, bytes, digest, ...lowestField, parts: this.#appendParts(pieces) };
    });
    const summary = { covered, limit: covered, limitBefore: 0, aborted: [] };
    const index = encodeIndex({ ...summary, sections });
    let record: BatchRecord = { kind: RecordKind.CHECKPOINT, index };
    while (recordBytes(record) + BATCH_HEADER_BYTES > this.#store.shape.entryBytesMax) {
      const bytes = encodeRecord(record);
      const parts = this.#appendParts([bytes]);
      record = { kind: RecordKind.LARGE, snapshot: parts[0], bytes: bytes.length, parts };
    }
    this.#append(record, checkpoints);
  }

  /** Writes the last batch, which marks the store as closed. See BatchHead for `threads`. */
  end(threads: number): void {
    const end = { ...EMPTY, mark: this.next };
    this.#rewriter.end({
      end,
      threads,
      window: 0,
      cutBytes: 0,
      recordBytes: [],
      mayHaveTrims: true,
    });
  }

  /** Writes the positions below `end`. So many lost positions must have included skipped ones. */
  fill(end: number, what: Absent): void {
    if (end <= this.next) return;
    const count = end - this.next;
    this.#rewriter.absent(this.next, count, count < SKIPPED_MIN ? what : Absent.SKIPPED);
    this.next = end;
  }

  #appendParts(pieces: Iterable<Uint8Array>): number[] {
    const { entryBytesMax } = this.#store.shape;
    const partBytes = Math.min(PART_BYTES_MAX, entryBytesMax) - PART_OVERHEAD_BYTES;
    if (partBytes < PART_BYTES_MIN) {
      const text = `a checkpoint cannot be written in entries of at most ${entryBytesMax} bytes`;
      throw new TangoError('ERR_ENTRY_TOO_LARGE', text);
    }
    const parts: number[] = [];
    for (const bytes of rechunk(pieces, new Uint8Array(partBytes)))
      if (bytes.length > 0) parts.push(this.#append({ kind: RecordKind.PART, bytes }));
    return parts;
  }

  /** The stream leads below the trim mark. A playback from position 0 must therefore use the checkpoint. */
  #link(stream: number, positions: readonly number[]): Link {
    const retained = [
      ...positions.filter((position) => position >= this.#trimMark),
      this.#trimMark - 1,
    ];
    const length = this.#store.shape.backpointers;
    return { stream, earlier: Float64Array.from({ length }, (_, i) => retained[i] ?? -1) };
  }

  #append(record: BatchRecord, link?: Link): number {
    const { backpointers } = this.#store.shape;
    const position = this.next++;
    const payload = encodeBatch(0, 0, [record]);
    const streamCount = link ? 1 : 0;
    const headers = new Int32Array(streamCount * layout.streamHeaderWords(backpointers));
    if (link) linkIntoStream(headers, 0, { ...link, position });
    const bytes = new Uint8Array(layout.entryFootprint(payload.length, streamCount, backpointers));
    const writer = { writerThread: 0, writerSequence: 0, epoch: 1 };
    const header = { ...writer, position, payloadBytes: payload.length, streamCount };
    const words = new Int32Array(bytes.buffer);
    stageHeader(words, 0, { ...header, kind: layout.EntryKind.OBJECTS }, headers, headers.length);
    bytes.set(payload, layout.payloadOffset(headers.length));
    this.#rewriter.entry(position, bytes, 0, bytes.length);
    return position;
  }
}
