/** What remains of the log in a damaged file: the entries that can be verified, and the gaps between them. */
import { crc32 } from 'node:zlib';
import { isCheckpointPart } from '../../../actors/stream-checkpoint.ts';
import { countOf } from '../../../common/binary-search.ts';
import { TangoError } from '../../../common/tango-error.ts';
import {
  CHECKPOINTS_ID,
  DIRECTORY_ID,
  INTERIMS_ID,
} from '../../../runtime/objects/base/checkpoint-index.ts';
import {
  type BatchRecord,
  decodeRecord,
  type Large,
  RecordKind,
  streamsOf,
} from '../../../runtime/objects/records/record.ts';
import type { TolerantFile } from '../../../runtime/store/files/tolerant-file.ts';
import {
  Absent,
  BATCH_HEADER_BYTES,
  BatchReader,
  type RecordVisitor,
  RUN_BYTES,
} from '../../../runtime/store/format/batch.ts';
import type { FileShape } from '../../../runtime/store/format/segment-index.ts';
import { SHAPE_BYTES } from '../../../runtime/store/format/store-shape.ts';
import { ENTRY_HEADER_BYTES, EntryKind } from '../../../shared-memory/entry-layout.ts';
import { LONG_BYTES, WORD_BYTES } from '../../../shared-memory/words.ts';
import { endPositionOf, type LocatedBatch } from './find-batches.ts';
import { merged, type Range } from './ranges.ts';
import { StoredEntry } from './stored-entry.ts';

/** Consecutive batches that are damaged or missing. */
export interface Gap {
  readonly positions: Range;
  /** Where the batches were, as far as the adjacent batches show it. */
  readonly bytes: readonly Range[];
  /** False if the batches are too small for an entry. */
  readonly mayHaveEntries: boolean;
}

export class SurvivingLog {
  readonly shape: FileShape;
  /** The intact batches in order, including trimmed batches. */
  readonly batches: readonly LocatedBatch[];
  /** The gaps in order, including the gaps below the trim mark, where reused segments are no damage. */
  readonly gaps: Gap[] = [];
  /** The positions whose entries are not in an intact batch. */
  readonly lost: readonly Range[];
  /** The entries that were found in the gaps, by position. */
  readonly unverified = new Map<number, StoredEntry>();
  /** The file offsets of the damage in the parts that salvage.ts has isolated, by position. */
  readonly damagedParts: ReadonlyMap<number, number>;
  readonly trimMark: number;
  /** The position after the last batch with a valid header. */
  readonly end: number;
  readonly #file: TolerantFile;
  #cached: { readonly batch: LocatedBatch; readonly entries: StoredEntry[] } | undefined;

  /** @param chain The result of findBatches(). */
  constructor(
    file: TolerantFile,
    shape: FileShape,
    chain: readonly LocatedBatch[],
    damagedParts = new Map<number, number>(),
  ) {
    this.damagedParts = damagedParts;
    this.#file = file;
    this.shape = shape;
    this.batches = chain.filter(({ isIntact }) => isIntact);
    this.trimMark = chain.at(-1)?.header.trimMark ?? 0;
    this.end = chain.length === 0 ? 0 : endPositionOf(chain[chain.length - 1]);
    for (const [i, batch] of chain.entries()) {
      const { header, offset, isIntact } = batch;
      const before: LocatedBatch | undefined = chain[i - 1];
      const start = before ? endPositionOf(before) : 0;
      if (header.number > (before?.header.number ?? 0) + 1)
        this.#addGap({ start, end: header.first }, this.#bytesBetween(before, batch), true);
      if (isIntact) continue;
      const bytes = [{ start: offset, end: offset + header.bytes }];
      const mayHaveEntries = header.bytes >= BATCH_HEADER_BYTES + ENTRY_HEADER_BYTES;
      this.#addGap({ start: header.first, end: endPositionOf(batch) }, bytes, mayHaveEntries);
    }
    this.lost = merged([
      // A backup begins at its trim mark.
      { start: 0, end: chain[0]?.header.first ?? 0 },
      ...this.gaps.filter((gap) => gap.mayHaveEntries).map((gap) => gap.positions),
      ...this.#trimmedRuns(),
    ]);
  }

  /** Passes the records of an intact batch to `visitor`. The bytes of the entries are never overwritten. */
  visit(batch: LocatedBatch, visitor: RecordVisitor): void {
    const { header, offset, flipped, recordsChecksum } = batch;
    const bytes = new Uint8Array(header.bytes - BATCH_HEADER_BYTES);
    this.#file.read(bytes, offset + BATCH_HEADER_BYTES);
    if (flipped !== undefined) bytes[flipped.at] ^= flipped.mask;
    if ((crc32(bytes) | 0) !== recordsChecksum) {
      const text = `a part of the store changed or became unreadable while it was read: offset=${offset}`;
      const remedy = 'stop every process that uses the store, and try again';
      throw new TangoError('ERR_DISK_FAILED', `${text}; ${remedy}`);
    }
    const range = { start: 0, end: bytes.length, first: header.first, nextHeader: -1 };
    new BatchReader(bytes, this.shape.id, this.shape.backpointers).recordsIn(range, visitor);
  }

  entriesOf(batch: LocatedBatch): readonly StoredEntry[] {
    if (this.#cached?.batch === batch) return this.#cached.entries;
    const entries: StoredEntry[] = [];
    this.visit(batch, {
      entry: (_position, from, at) => {
        const entry = StoredEntry.at(from, at, this.shape.backpointers);
        if (entry !== undefined) entries.push(entry);
      },
      absent: () => {},
      trimmed: () => {},
    });
    this.#cached = { batch, entries };
    return entries;
  }

  /** Yields the verified entries in order. */
  *entries(): Iterable<StoredEntry> {
    for (const batch of this.batches) yield* this.entriesOf(batch);
  }

  /** Returns the verified entry at `position`, or undefined if there is none. */
  entryAt(position: number): StoredEntry | undefined {
    const batch = this.batches[countOf(this.batches, (one) => endPositionOf(one) <= position)];
    if (batch === undefined || batch.header.first > position) return undefined;
    const entries = this.entriesOf(batch);
    const entry = entries[countOf(entries, (one) => one.position < position)];
    return entry?.position === position ? entry : undefined;
  }

  /** Returns the bytes of the PART record at `position`, or undefined if they are lost. */
  partAt(position: number, mayBeUnverified = false): Uint8Array | undefined {
    if (this.damagedParts.has(position)) return undefined;
    const unverified = mayBeUnverified ? this.unverified.get(position) : undefined;
    const record = (this.entryAt(position) ?? unverified)?.records[0];
    return record?.kind === RecordKind.PART ? record.bytes : undefined;
  }

  /** Returns the record that a LARGE record stands for, or undefined if a part is lost. */
  reassemble({ parts, bytes }: Large, mayBeUnverified = false): BatchRecord | undefined {
    const pieces = parts.flatMap((position) => this.partAt(position, mayBeUnverified) ?? []);
    const whole = Buffer.concat(pieces);
    if (pieces.length < parts.length || whole.length !== bytes) return undefined;
    const record = decodeRecord(whole, parts[0]);
    if (record.kind === RecordKind.LARGE) return this.reassemble(record, mayBeUnverified);
    const isChange = record.kind === RecordKind.UPDATE || record.kind === RecordKind.COMMIT;
    return isChange ? { ...record, from: parts[0] } : record;
  }

  /** Returns the contents of the damaged batches in which the entry at `position` was lost. */
  damagedBytesAround(position: number): Uint8Array[] {
    const gap = this.gaps.find(
      ({ positions: { start, end } }) => start <= position && position < end,
    );
    return (gap?.bytes ?? []).map((range) => this.#read(range));
  }

  #read({ start, end }: Range): Uint8Array {
    const bytes = new Uint8Array(end - start);
    this.#file.read(bytes, start);
    return bytes;
  }

  #addGap(positions: Range, bytes: readonly Range[], mayHaveEntries: boolean): void {
    this.gaps.push({ positions, bytes, mayHaveEntries });
    for (const range of bytes) {
      for (const entry of unverifiedEntries(this.#read(range), positions, this.shape.backpointers))
        this.unverified.set(entry.position, entry);
    }
  }

  #bytesBetween(before: LocatedBatch | undefined, after: LocatedBatch): Range[] {
    const { segmentBytes } = this.shape;
    const segmentOf = (offset: number): number => offset - ((offset - SHAPE_BYTES) % segmentBytes);
    const head = { start: segmentOf(after.offset), end: after.offset };
    if (before === undefined) return merged([head]);
    const start = before.offset + before.header.bytes;
    if (segmentOf(before.offset) === head.start && start <= head.end) return [{ ...head, start }];
    const rest = { start, end: segmentOf(before.offset) + segmentBytes };
    const isOnlyHead = head.start < head.end && after.header.number === before.header.number + 2;
    const hasSpace = rest.end - rest.start >= BATCH_HEADER_BYTES + RUN_BYTES;
    return merged(isOnlyHead || !hasSpace ? [head] : [rest, head]);
  }

  /** Returns the positions that were trimmed before they could be written to the file. */
  #trimmedRuns(): Range[] {
    const runs: Range[] = [];
    const absent = (start: number, count: number, what: Absent): void => {
      if (what === Absent.TRIMMED)
        runs.push({ start, end: Math.min(this.trimMark, start + count) });
    };
    for (const batch of this.batches) {
      if (batch.header.first >= this.trimMark) break;
      this.visit(batch, { entry: () => {}, absent, trimmed: () => {} });
    }
    return runs;
  }
}

// Finds the entries in the bytes of damaged batches. No checksum verifies them, so their changes are never
// applied. They show what a lost position contained: for example, only a part of a checkpoint.

/** Returns the entries in `bytes` whose position is in `positions`, and whose header and payload agree. */
function unverifiedEntries(
  bytes: Uint8Array,
  positions: Range,
  backpointers: number,
): StoredEntry[] {
  const found: StoredEntry[] = [];
  const words = new Uint32Array(bytes.buffer, bytes.byteOffset, bytes.length / WORD_BYTES);
  const positionAt = (at: number): number =>
    words[at / WORD_BYTES] + 2 ** 32 * words[at / WORD_BYTES + 1];
  for (let at = 0, lowest = positions.start; at < bytes.length;) {
    const position = positionAt(at);
    const isInRange = position >= lowest && position < positions.end;
    const entry = isInRange ? StoredEntry.at(bytes, at, backpointers) : undefined;
    const end = at + (entry?.bytes.length ?? 0);
    const isFollowed = positionAt(end) === position + 1 || (end === bytes.length && position > 0);
    if (entry === undefined || !isConsistent(entry, isFollowed)) {
      at += LONG_BYTES;
      continue;
    }
    found.push(entry);
    lowest = position + 1;
    at = end;
  }
  return found;
}

/** @param isFollowed Whether the next entry begins where this entry's header says that it ends. */
function isConsistent(entry: StoredEntry, isFollowed: boolean): boolean {
  const { kind, streams, payload } = entry;
  if (kind === EntryKind.SYSTEM) return streams.length === 0 && isCheckpointPart(payload);
  if (kind === EntryKind.APPLICATION) {
    // An entry of objects that has lost its kind must not pass as an entry of the application.
    return isFollowed && payload.length > 0 && streams.every((stream) => stream < DIRECTORY_ID);
  }
  try {
    const { records } = entry;
    const expected = new Set(records.flatMap((record) => streamsOfRecord(record, streams)));
    const isSame = expected.size === streams.length && streams.every((one) => expected.has(one));
    return records.length > 0 && isSame && streams.every((stream) => stream >= DIRECTORY_ID);
  } catch (error) {
    if (error instanceof TangoError) return false;
    throw error;
  }
}

/** A LARGE record does not name its objects, so the streams of its entry cannot be confirmed. */
function streamsOfRecord(record: BatchRecord, ofEntry: readonly number[]): readonly number[] {
  switch (record.kind) {
    case RecordKind.UPDATE:
    case RecordKind.COMMIT:
      return streamsOf(record);
    case RecordKind.PART:
      return ofEntry.includes(INTERIMS_ID) ? [INTERIMS_ID] : [];
    case RecordKind.LARGE:
      return ofEntry;
    default:
      return [CHECKPOINTS_ID];
  }
}
