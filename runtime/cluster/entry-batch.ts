/**
 * Entries as they are in the cluster, one after the other: what every process puts into its own log. A format
 * that stays (README.md). Little-endian, without padding:
 *
 *    0 +---------------------------------------------------------------+
 *      | payload bytes (32 bit) · streams (16 bit) · kind (8 bit) · 0  |
 *    8 | writer: incarnation (32 bit), sequence number (double)        |
 *   20 +---------------------------------------------------------------+
 *      | streams, 32 bit each · payload                                |
 *      +---------------------------------------------------------------+
 */
import { TRIM_BYTES } from '../../actors/known-entries.ts';
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import type { PlacedEntry } from '../../shared-memory/lane.ts';
import type { Position } from '../log/log-entry.ts';

export type ClusterEntry = PlacedEntry;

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

/** The entries of a batch; their payloads are parts of `bytes`. Throws a RangeError for other bytes. */
export function* decodeEntries(bytes: Uint8Array): Generator<ClusterEntry, void> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at < bytes.length; ) {
    const payloadBytes = view.getUint32(at, true);
    const streamCount = view.getUint16(at + 4, true);
    // With the reserved byte: a flag in it makes the kind an unknown one.
    const kind = view.getUint16(at + 6, true) as EntryKind;
    const writer = view.getUint32(at + 8, true);
    const sequence = view.getFloat64(at + 12, true);
    const streams: number[] = [];
    for (let i = 0; i < streamCount; i++) {
      streams.push(view.getUint32(at + HEADER_BYTES + i * STREAM_BYTES, true));
    }
    const start = at + clusterEntryBytes(0, streamCount);
    at = start + payloadBytes;
    if (at > bytes.length) throw new RangeError('the batch ends within an entry');
    yield { kind, writer, sequence, streams, payload: bytes.subarray(start, at) };
  }
}

/** Trims one position in every process that gets to this entry, also in those that join later. */
export function trimEntryOf(position: Position): Uint8Array {
  const payload = new Uint8Array(TRIM_BYTES);
  new DataView(payload.buffer).setFloat64(0, position, true);
  return payload;
}

/** The position that the entry trims; undefined for any other entry. */
export function trimmedBy({ kind, payload }: ClusterEntry): Position | undefined {
  if (kind !== EntryKind.SYSTEM || payload.length !== TRIM_BYTES) return undefined;
  return new DataView(payload.buffer, payload.byteOffset, TRIM_BYTES).getFloat64(0, true);
}
