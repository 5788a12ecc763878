/**
 * Writes records in the format of record.ts, one entry at a time. There are few calls, and none of Buffer's
 * for short fields: in code that has just been loaded, each takes as long as a whole key.
 */
import { TWO_TO_32 } from '../../../shared-memory/words.ts';
import type { ObjectKey } from '../values/object-key.ts';
import {
  BATCH_HEADER_BYTES,
  type BatchRecord,
  GENERATION,
  IS_LATER,
  type ObjectRecord,
  RECORD_VERSION,
  RecordKind,
  recordBytes,
  type Update,
} from './record.ts';
import { WHOLE_OBJECT, WIDE } from './record-bytes.ts';

const BYTES = 4096;
/** More room than this is not kept for the next time. */
const KEPT_BYTES_MAX = 256 * 1024;
/** The most that is written between two looks at the room. */
const FIXED_BYTES = 64;
/** To copy more bytes than this, the runtime's own call is faster. */
const SHORT = 64;

let bytes = Buffer.allocUnsafeSlow(BYTES);
let fields = new DataView(bytes.buffer);
/** Where the next byte goes. */
let at = 0;
/** Views of the beginning of `bytes`, by length: to create one takes as long as to write a short entry. */
let views: Uint8Array[] = [];
const VIEW_BYTES_MAX = 512;

/** The payload of an entry; overwritten by the next call. `size`: its length, if that is known. */
export function encodeBatch(
  writer: number,
  number: number,
  records: readonly BatchRecord[],
  size = 0,
): Uint8Array {
  if (bytes.length > KEPT_BYTES_MAX && 2 * size <= KEPT_BYTES_MAX) renew(BYTES);
  at = 0;
  if (size + FIXED_BYTES > bytes.length) grow(size);
  bytes[0] = RECORD_VERSION;
  fields.setUint32(1, writer, true);
  fields.setUint32(5, number, true);
  fields.setUint32(9, number / TWO_TO_32, true);
  fields.setUint16(13, records.length, true);
  at = BATCH_HEADER_BYTES;
  for (let i = 0; i < records.length; i++) {
    const record = records[i];
    if (at + FIXED_BYTES > bytes.length) grow(0);
    bytes[at++] = record.kind;
    if (record.kind === RecordKind.UPDATE) putUpdate(record);
    else if (record.kind === RecordKind.COMMIT) {
      const { snapshot, reads, updates } = record;
      fields.setUint32(at, snapshot, true);
      fields.setUint32(at + 4, snapshot / TWO_TO_32, true);
      fields.setUint32(at + 8, reads.length, true);
      at += 12;
      for (let j = 0; j < reads.length; j++) {
        putObject(reads[j].object);
        putKey(reads[j].key);
      }
      fields.setUint32(at, updates.length, true);
      at += 4;
      for (let j = 0; j < updates.length; j++) putUpdate(updates[j]);
    } else putOther(record);
  }
  return at <= VIEW_BYTES_MAX ? (views[at] ??= bytes.subarray(0, at)) : bytes.subarray(0, at);
}

/** A record by itself, to be cut into parts. The bytes are the caller's own. */
export function encodeRecord(record: BatchRecord): Uint8Array {
  const batch = encodeBatch(0, 0, [record], BATCH_HEADER_BYTES + recordBytes(record));
  renew(BYTES);
  return batch.subarray(BATCH_HEADER_BYTES);
}

function renew(size: number): void {
  bytes = Buffer.allocUnsafeSlow(size);
  fields = new DataView(bytes.buffer);
  views = [];
}

function grow(more: number): void {
  const before = bytes;
  renew(Math.max(at + more + FIXED_BYTES, 2 * at));
  bytes.set(before.subarray(0, at));
}

function putOther(record: Exclude<BatchRecord, ObjectRecord>): void {
  switch (record.kind) {
    case RecordKind.PART:
      return putBytes(record.bytes);
    case RecordKind.LARGE:
      grow(8 * record.parts.length);
      putLong(record.snapshot);
      putWord(record.bytes);
      putWord(record.parts.length);
      for (const position of record.parts) putLong(position);
      return;
    case RecordKind.MARK:
      return putLong(record.number);
    case RecordKind.CHECKPOINT:
      return putBytes(record.index);
  }
}

function putUpdate({ object, keys, bytes: from, start, end }: Update): void {
  if (object < GENERATION) {
    fields.setUint32(at, object, true);
    at += 4;
  } else putObject(object);
  fields.setUint32(at, keys.length, true);
  at += 4;
  for (let i = 0; i < keys.length; i++) putKey(keys[i]);
  const length = end - start;
  if (length > SHORT) return putBytes(from.subarray(start, end));
  if (at + length + FIXED_BYTES > bytes.length) grow(length);
  fields.setUint32(at, length, true);
  at += 4;
  // Here and in putKey(): a variable of the module would be loaded and checked for each byte.
  const to = bytes;
  for (let i = start, next = at; i < end; i++) to[next++] = from[i];
  at += length;
}

function putObject(object: number): void {
  fields.setUint32(at, object < GENERATION ? object : (object % GENERATION) + IS_LATER, true);
  at += 4;
  if (object >= GENERATION) putWord(object / GENERATION);
}

/** undefined: the whole object. */
function putKey(key: ObjectKey | undefined): void {
  const length = key?.length ?? 0;
  if (at + 2 * length + FIXED_BYTES > bytes.length) grow(2 * length);
  let head = WHOLE_OBJECT;
  let end = at + 4;
  if (key !== undefined) {
    const to = bytes;
    let bits = 0;
    for (let i = 0; i < length; i++) {
      const code = key.charCodeAt(i);
      bits |= code;
      to[end + i] = code;
    }
    const isWide = bits > 0xff;
    head = isWide ? WIDE + length : length;
    end += isWide ? bytes.write(key, end, 'utf16le') : length;
  }
  fields.setUint32(at, head, true);
  at = end;
}

/** Their length, then the bytes. */
function putBytes(from: Uint8Array): void {
  const { length } = from;
  if (at + length + FIXED_BYTES > bytes.length) grow(length);
  putWord(length);
  bytes.set(from, at);
  at += length;
}

function putWord(value: number): void {
  fields.setUint32(at, value, true);
  at += 4;
}

/** A safe integer, 0 or above. */
function putLong(value: number): void {
  fields.setUint32(at, value, true);
  fields.setUint32(at + 4, value / TWO_TO_32, true);
  at += 8;
}
