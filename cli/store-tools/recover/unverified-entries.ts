/**
 * Finds the entries in the bytes of damaged batches. No checksum verifies them, so their changes are never
 * applied. They show what a lost position contained: for example, only a part of a checkpoint.
 */
import { isCheckpointPart } from '../../../actors/stream-checkpoint.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { CHECKPOINTS_ID, DIRECTORY_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import {
  type BatchRecord,
  RecordKind,
  streamsOf,
} from '../../../runtime/objects/records/record.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { LONG_BYTES, WORD_BYTES } from '../../../shared-memory/words.ts';
import type { Range } from './ranges.ts';
import { StoredEntry } from './stored-entry.ts';

/** Returns the entries in `bytes` whose position is in `positions`, and whose header and payload agree. */
export function unverifiedEntries(
  bytes: Uint8Array,
  positions: Range,
  backpointers: number,
): StoredEntry[] {
  const found: StoredEntry[] = [];
  const words = new Uint32Array(bytes.buffer, bytes.byteOffset, bytes.length / WORD_BYTES);
  const positionAt = (at: number): number =>
    words[at / WORD_BYTES] + 2 ** 32 * words[at / WORD_BYTES + 1];
  for (let at = 0, lowest = positions.start; at < bytes.length; ) {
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
      return [];
    case RecordKind.LARGE:
      return ofEntry;
    default:
      return [CHECKPOINTS_ID];
  }
}
