/** Skips over records without decoding them. All functions throw ERR_CORRUPT for invalid bytes. */
import type { Position } from './log.ts';
import {
  BATCH_HEADER_BYTES,
  RecordKind,
  readObject,
  readRecord,
  readUpdate,
  type Update,
} from './record.ts';
import { RecordReader } from './record-bytes.ts';

/** Returns a reader positioned at the first record of an entry's payload. */
export function recordsIn(payload: Uint8Array, position: Position): RecordReader {
  const from = RecordReader.over(payload, position);
  from.at = BATCH_HEADER_BYTES;
  return from;
}

/**
 * Skips `index` records and returns update number `update` of the next record, or undefined if it is missing.
 */
export function changeAt(from: RecordReader, index: number, update: number): Update | undefined {
  for (; index > 0; index--) skipRecord(from);
  return update < skipToUpdates(from) ? updateAt(from, update) : undefined;
}

/** Skips `update` updates and returns a copy of the next one, so that the reader's buffer can be reused. */
export function updateAt(from: RecordReader, update: number): Update {
  for (; update > 0; update--) skipUpdate(from);
  const start = from.at;
  skipUpdate(from);
  const copy = new Uint8Array(from.bytes.subarray(start, from.at));
  return readUpdate(RecordReader.over(copy, from.position));
}

export function skipRecord(from: RecordReader): void {
  for (let updates = skipToUpdates(from); updates > 0; updates--) skipUpdate(from);
}

/** Advances to a record's first update and returns the number of updates. Skips a record that has none. */
export function skipToUpdates(from: RecordReader): number {
  const kind = from.byte();
  if (kind === RecordKind.UPDATE) return 1;
  if (kind !== RecordKind.COMMIT && kind !== RecordKind.LINKED) {
    readRecord(from, kind);
    return 0;
  }
  from.long();
  for (let reads = from.listLength(); reads > 0; reads--) {
    readObject(from);
    from.key();
  }
  return from.listLength();
}

export function skipUpdate(from: RecordReader): void {
  readObject(from);
  for (let keys = from.listLength(); keys > 0; keys--) from.key();
  from.skipCounted();
}
