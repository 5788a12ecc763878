/** Splits records that do not fit in one entry into parts, and reassembles them. */
import { TangoError } from '../../../common/tango-error.ts';
import type { EntryLoader } from './entry-loader.ts';
import type { Position, Procedure } from './log.ts';
import { type BatchRecord, decodeRecord, type Large, RecordKind } from './record.ts';

/**
 * Regroups `pieces` into chunks of `full.length` bytes; the last chunk may be shorter. Every chunk uses
 * `full` as its buffer and is valid only until the next chunk is requested. Empty pieces are passed on.
 */
export function* rechunk(pieces: Iterable<Uint8Array>, full: Uint8Array): Iterable<Uint8Array> {
  let filled = 0;
  for (const piece of pieces) {
    if (piece.length === 0) yield piece;
    for (let at = 0; at < piece.length;) {
      const next = piece.subarray(at, at + full.length - filled);
      full.set(next, filled);
      filled += next.length;
      at += next.length;
      if (filled < full.length) continue;
      yield full;
      filled = 0;
    }
  }
  if (filled > 0) yield full.subarray(0, filled);
}

/**
 * Reads the parts at the given positions and concatenates them. Throws ERR_TRIMMED or ERR_CORRUPT.
 * @param starts Receives the byte offset of each part.
 */
export function* readParts(
  loader: EntryLoader,
  parts: readonly Position[],
  bytes: number,
  starts: number[] = [],
): Procedure<Uint8Array> {
  const reassembled = new Uint8Array(bytes);
  let at = 0;
  for (const position of parts) {
    const part = yield* partAt(loader, position);
    if (at + part.length > bytes) throw corruptPartError(position);
    reassembled.set(part, at);
    starts.push(at);
    at += part.length;
  }
  if (at !== bytes) throw corruptPartError(parts[0]);
  return reassembled;
}

/** Reads the bytes of one part. Throws ERR_TRIMMED or ERR_CORRUPT. */
export function* partAt(loader: EntryLoader, position: Position): Procedure<Uint8Array> {
  const batch = yield* loader.load(position);
  const part = typeof batch === 'string' ? undefined : batch.records[0];
  if (part?.kind !== RecordKind.PART) throw corruptPartError(position);
  return part.bytes;
}

/**
 * Replaces each LARGE record with the reassembled record. Records that depend on a position below
 * `lowestSnapshot`, or are known to have aborted, stay LARGE records: they have no effect, and their parts
 * may be trimmed.
 */
export function* reassembleRecords(
  loader: EntryLoader,
  records: readonly BatchRecord[],
  lowestSnapshot: Position,
  hasAborted: (index: number) => boolean = () => false,
): Procedure<readonly BatchRecord[]> {
  if (!records.some(({ kind }) => kind === RecordKind.LARGE)) return records;
  const reassembled: BatchRecord[] = [];
  for (const [index, record] of records.entries()) {
    const isRetained = record.kind === RecordKind.LARGE && lowestOf(record) >= lowestSnapshot;
    if (!isRetained || hasAborted(index)) reassembled.push(record);
    else reassembled.push(yield* reassembleRecord(loader, record));
  }
  return reassembled;
}

function* reassembleRecord(loader: EntryLoader, { parts, bytes }: Large): Procedure<BatchRecord> {
  const [from] = parts;
  const found = decodeRecord(yield* readParts(loader, parts, bytes), from);
  // If the list of parts was too long for one entry, it was itself split into parts.
  if (found.kind === RecordKind.LARGE) return yield* reassembleRecord(loader, found);
  const isChange = found.kind === RecordKind.UPDATE || found.kind === RecordKind.COMMIT;
  return isChange ? { ...found, from } : found;
}

/** Returns the lowest position that a LARGE record depends on. */
export function lowestOf({ snapshot, parts }: Large): Position {
  return Math.min(snapshot, parts[0]);
}

export function corruptPartError(position: Position): TangoError {
  const text = `a part of a large record is missing or has the wrong size: position=${position}`;
  return new TangoError('ERR_CORRUPT', text, { position });
}

/**
 * Returns the lowest position that must still be in the log to decide whether the record takes effect, or
 * Infinity if the record needs no earlier entry.
 */
export function lowestRequiredPosition(record: BatchRecord): Position {
  if (record.kind === RecordKind.COMMIT && record.reads.length > 0) return record.snapshot;
  return record.kind === RecordKind.LARGE ? lowestOf(record) : Number.POSITIVE_INFINITY;
}
