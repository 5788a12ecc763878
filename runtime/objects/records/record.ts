/**
 * What an entry of the objects holds: records, in the order in which they take effect.
 *
 *   entry       version · writer (incarnation, batch number) · number of records · records
 *   record      UPDATE      update
 *               COMMIT      snapshot · reads · updates
 *               PART        bytes of a larger record
 *               LARGE       snapshot · bytes · positions of its parts: an update or a commit
 *               MARK        number: here a checkpoint is taken (checkpoint.ts)
 *               CHECKPOINT  its index, a value
 *   update      object · keys · operation
 *   read        object · key, or the whole object
 *
 * Little-endian; operations are values (value-codec.ts). Reading never goes beyond the payload.
 *
 * What does not fit in an entry is sent ahead in parts, which mean nothing by themselves: only the record
 * that names them takes effect. If their writer dies before, they stay without effect.
 */

import { joinWords } from '../../../shared-memory/words.ts';
import { decodeFlat } from '../values/flat-value.ts';
import type { ObjectKey } from '../values/object-key.ts';
import type { Position, StreamId } from './log.ts';
import { keyBytes, RecordReader } from './record-bytes.ts';

/** The stream of the object, and how many objects had that stream before: usually none. */
export type ObjectId = number;

export const GENERATION = 2 ** 31;
const GENERATIONS_MAX = 2 ** 21;
/** Flag in an object's first word: its generation follows. */
export const IS_LATER = 0x8000_0000;

export function streamOf(object: ObjectId): StreamId {
  return object < GENERATION ? object : object % GENERATION;
}

/** The id of the next object in the same stream; undefined: the stream cannot take any more. */
export function nextIn(object: ObjectId): ObjectId | undefined {
  return object < GENERATION * GENERATIONS_MAX ? object + GENERATION : undefined;
}

export const RecordKind = {
  UPDATE: 1,
  COMMIT: 2,
  PART: 3,
  LARGE: 4,
  MARK: 5,
  CHECKPOINT: 6,
} as const;

/** One change of one object. */
export interface Update {
  readonly kind: typeof RecordKind.UPDATE;
  readonly object: ObjectId;
  /** The keys that it changes; none: the whole object. */
  readonly keys: readonly ObjectKey[];
  /** The encoded operation: [start, end) of `bytes`, which never change. NO_BYTES: only lengths count. */
  readonly bytes: Uint8Array;
  /** [head, end) is all of the update, as a commit has it. */
  readonly head: number;
  readonly start: number;
  readonly end: number;
  /** The operation itself, if it is flat and was made here or read in place. An application gets copies. */
  readonly operation: unknown;
  /** For a record that was joined from parts: the position of the first one. */
  readonly from?: Position;
}

export interface Read {
  readonly object: ObjectId;
  /** undefined: the whole object. */
  readonly key: ObjectKey | undefined;
}

/** Changes that take effect together, or not at all. */
export interface Commit {
  readonly kind: typeof RecordKind.COMMIT;
  /** Every read saw the effect of all entries below it, and of none from it on. */
  readonly snapshot: Position;
  readonly reads: readonly Read[];
  readonly updates: readonly Update[];
  /** As in Update. */
  readonly from?: Position;
}

/** The keys of an update that relocates a value, which changes no key of the application. */
export const RELOCATION_KEYS: readonly ObjectKey[] = ['r'];

export function isRelocation({ keys }: Update): boolean {
  return keys.length === 1 && keys[0] === RELOCATION_KEYS[0];
}

/** A change made by an application. */
export type ObjectRecord = Update | Commit;

/** The streams of the objects that it changes. */
export function streamsOf(record: ObjectRecord): StreamId[] {
  if (record.kind === RecordKind.COMMIT && record.updates.length !== 1) {
    return [...new Set(record.updates.map(({ object }) => streamOf(object)))];
  }
  const { object } = record.kind === RecordKind.UPDATE ? record : record.updates[0];
  return [object < GENERATION ? object : streamOf(object)];
}

/** A drop changes the whole object. Every other operation has bytes. */
export function isDrop({ start, end }: Update): boolean {
  return start === end;
}

export interface Part {
  readonly kind: typeof RecordKind.PART;
  readonly bytes: Uint8Array;
}

/** A record that is in parts. */
export interface Large {
  readonly kind: typeof RecordKind.LARGE;
  /** The snapshot of the commit; for an update, the position of its first part. */
  readonly snapshot: Position;
  readonly bytes: number;
  /** The positions of the parts, in order and ascending. */
  readonly parts: readonly Position[];
}

/** At such a mark no checkpoint is taken. */
export const OtherMark = {
  // 0 was written by earlier versions, which asked for states without a checkpoint.
  /** The writer's process still writes the checkpoint of its last mark. */
  STILL_WRITING: 1,
} as const;

export interface Mark {
  readonly kind: typeof RecordKind.MARK;
  /** An OtherMark, or above them the writer's own number. */
  readonly number: number;
}

export function isOfCheckpoint({ number }: Mark): boolean {
  return number > OtherMark.STILL_WRITING;
}

export interface CheckpointRecord {
  readonly kind: typeof RecordKind.CHECKPOINT;
  /** Encoded. */
  readonly index: Uint8Array;
}

export type BatchRecord = ObjectRecord | Part | Large | Mark | CheckpointRecord;

/** The records of an entry, and who appended them: a number that its writer used once. */
export interface RecordBatch {
  readonly writer: number;
  readonly number: number;
  readonly records: readonly BatchRecord[];
  /** The size of the entry's payload. */
  readonly bytes: number;
}

export const NO_BYTES = Buffer.alloc(0);
const NO_KEYS: readonly ObjectKey[] = [];

export const RECORD_VERSION = 1;
export const BATCH_HEADER_BYTES = 1 + 4 + 8 + 2;
export const BATCH_RECORDS_MAX = 0xffff;
/** What an entry with one part takes beside the part's bytes. */
export const PART_OVERHEAD_BYTES = BATCH_HEADER_BYTES + 1 + 4;

/** The record refers to the bytes. Throws ERR_CORRUPT if they are not a record. */
export function decodeRecord(bytes: Uint8Array, position: Position): BatchRecord {
  const from = RecordReader.over(bytes, position);
  const record = readRecord(from);
  if (from.at !== from.end) throw from.corrupt('length');
  return record;
}

/** How many bytes the record adds to an entry. */
export function recordBytes(record: BatchRecord): number {
  switch (record.kind) {
    case RecordKind.UPDATE:
      return 1 + record.end - record.head;
    case RecordKind.COMMIT:
      return commitBytes(record);
    case RecordKind.PART:
      return 1 + 4 + record.bytes.length;
    case RecordKind.LARGE:
      return 1 + 8 + 4 + 4 + 8 * record.parts.length;
    case RecordKind.MARK:
      return 1 + 8;
    case RecordKind.CHECKPOINT:
      return 1 + 4 + record.index.length;
  }
}

function commitBytes({ reads, updates }: Commit): number {
  let bytes = 1 + 8 + 4 + 4;
  for (const { object, key } of reads) bytes += (object < GENERATION ? 4 : 8) + keyBytes(key);
  for (const { head, end } of updates) bytes += end - head;
  return bytes;
}

/** Throws ERR_CORRUPT if the payload is damaged, ERR_UNSUPPORTED for an unknown version or kind of record. */
export function readBatch(from: RecordReader): RecordBatch {
  const { at: start, end, fields } = from;
  from.at = start + BATCH_HEADER_BYTES;
  if (from.at > from.end) throw from.corrupt('length');
  if (fields.getUint8(start) !== RECORD_VERSION)
    throw from.unknown('version', fields.getUint8(start));
  const writer = fields.getUint32(start + 1, true);
  const number = joinWords(fields.getUint32(start + 5, true), fields.getUint32(start + 9, true));
  const count = fields.getUint16(start + 13, true);
  const records: BatchRecord[] = count === 1 ? [readRecord(from)] : [];
  for (let i = records.length; i < count; i++) records.push(readRecord(from));
  if (from.at !== from.end) throw from.corrupt('length');
  return { writer, number, records, bytes: end - start };
}

export function readRecord(from: RecordReader, kind = from.byte()): BatchRecord {
  switch (kind) {
    case RecordKind.UPDATE:
      return readUpdate(from);
    case RecordKind.COMMIT:
      return readCommit(from);
    case RecordKind.PART:
      return { kind, bytes: readBytes(from) };
    case RecordKind.LARGE:
      return {
        kind,
        snapshot: from.long(),
        bytes: from.word(),
        parts: Array.from({ length: from.listLength() }, () => from.long()),
      };
    case RecordKind.MARK:
      return { kind, number: from.long() };
    case RecordKind.CHECKPOINT:
      return { kind, index: readBytes(from) };
    default:
      throw from.unknown('kind', kind);
  }
}

/** Lists mostly have one element; pushing to an empty array allocates room for seventeen. */
function readCommit(from: RecordReader): Commit {
  const snapshot = from.long();
  const readCount = from.listLength();
  const reads: Read[] = readCount === 1 ? [{ object: readObject(from), key: from.key() }] : [];
  while (reads.length < readCount) reads.push({ object: readObject(from), key: from.key() });
  const count = from.listLength();
  const updates: Update[] = count === 1 ? [readUpdate(from)] : [];
  while (updates.length < count) updates.push(readUpdate(from));
  return { kind: RecordKind.COMMIT, snapshot, reads, updates };
}

export function readUpdate(from: RecordReader): Update {
  let head = from.at;
  const object = readObject(from);
  const count = from.listLength();
  const keys = (count === 0 ? NO_KEYS : count === 1 ? [from.key()] : []) as ObjectKey[];
  while (keys.length < count) keys.push(from.key() as ObjectKey);
  for (let i = 0; i < count; i++) if (keys[i] === undefined) throw from.corrupt('key');
  let start = from.skipCounted();
  const operation = from.copy && decodeFlat(from.bytes, start, from.at);
  if (operation === undefined) {
    const shift = from.keep();
    head += shift;
    start += shift;
  }
  const bytes = operation === undefined ? from.bytes : NO_BYTES;
  return { kind: RecordKind.UPDATE, object, keys, bytes, head, start, end: from.at, operation };
}

function readBytes(from: RecordReader): Uint8Array {
  from.keep();
  const start = from.skipCounted();
  return from.bytes.subarray(start, from.at);
}

export function readObject(from: RecordReader): ObjectId {
  const { at } = from;
  from.at = at + 4;
  if (from.at > from.end) throw from.corrupt('length');
  const word = from.fields.getUint32(at, true);
  return word < IS_LATER ? word : from.word() * GENERATION + word - IS_LATER;
}
