/**
 * The encoding of a batch in the cluster: a sequence of entries, which every process places in its own copy
 * of the log. This is a stored format and must not change (see README.md). Each entry is little-endian,
 * without padding:
 *
 *    0 +---------------------------------------------------------------+
 *      | payload length (32 bit) · stream count (16) · kind (8) · 0    |
 *    8 | writer: incarnation (32 bit), sequence number (double)        |
 *   20 +---------------------------------------------------------------+
 *      | stream ids, 32 bit each · payload                             |
 *      +---------------------------------------------------------------+
 */
import { TRIM_BYTES } from '../../actors/known-entries.ts';
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import type { PlacedEntry } from '../../shared-memory/lane.ts';
import type { Position } from '../log/log-entry.ts';

export interface ClusterEntry extends PlacedEntry {
  readonly streams: readonly number[];
}

const HEADER_BYTES = 20;
const STREAM_BYTES = 4;

export function clusterEntryBytes(payloadBytes: number, streams: number): number {
  return HEADER_BYTES + streams * STREAM_BYTES + payloadBytes;
}

export function encodeEntries(entries: readonly ClusterEntry[]): Uint8Array {
  let length = 0;
  for (const { payload, streams } of entries) {
    length += clusterEntryBytes(payload.length, streams.length);
  }
  const bytes = new Uint8Array(length);
  const view = new DataView(bytes.buffer);
  let at = 0;
  for (const { kind, writer, sequence, streams, payload } of entries) {
    view.setUint32(at, payload.length, true);
    view.setUint16(at + 4, streams.length, true);
    view.setUint8(at + 6, kind);
    view.setUint32(at + 8, writer, true);
    view.setFloat64(at + 12, sequence, true);
    at += HEADER_BYTES;
    for (const stream of streams) {
      view.setUint32(at, stream, true);
      at += STREAM_BYTES;
    }
    bytes.set(payload, at);
    at += payload.length;
  }
  return bytes;
}

/**
 * Yields the entries of a batch. Their payloads are views on `bytes`. Throws a RangeError if the batch is
 * truncated.
 */
export function* decodeEntries(bytes: Uint8Array): Generator<ClusterEntry, void> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at < bytes.length;) {
    const payloadBytes = view.getUint32(at, true);
    const streamCount = view.getUint16(at + 4, true);
    // This includes the reserved byte, so that a flag from a later format results in an unknown kind.
    const kind = view.getUint16(at + 6, true) as EntryKind;
    const writer = view.getUint32(at + 8, true);
    const sequence = view.getFloat64(at + 12, true);
    const streams: number[] = [];
    for (let i = 0; i < streamCount; i++) {
      streams.push(view.getUint32(at + HEADER_BYTES + i * STREAM_BYTES, true));
    }
    const start = at + clusterEntryBytes(0, streamCount);
    at = start + payloadBytes;
    if (at > bytes.length) throw new RangeError('the batch ends in the middle of an entry');
    yield { kind, writer, sequence, streams, payload: bytes.subarray(start, at) };
  }
}

/**
 * Returns the payload of a system entry that trims one position. Every process applies the trim when it
 * reaches the entry, including processes that join later.
 */
export function trimEntryOf(position: Position): Uint8Array {
  const payload = new Uint8Array(TRIM_BYTES);
  new DataView(payload.buffer).setFloat64(0, position, true);
  return payload;
}

/** Returns the position that the entry trims, or undefined if it is not a trim entry. */
export function trimmedBy({ kind, payload }: ClusterEntry): Position | undefined {
  if (kind !== EntryKind.SYSTEM || payload.length !== TRIM_BYTES) return undefined;
  return new DataView(payload.buffer, payload.byteOffset, TRIM_BYTES).getFloat64(0, true);
}
