/**
 * Encodes a checkpoint of the sequencer's stream state as payloads of log entries, so that a new sequencer
 * need not scan the whole log. A checkpoint consists of parts that share the same base position.
 *
 *   part    magic · part · parts · records      4 × 32 bit
 *           base                                1 × 64 bit
 *           records: stream, K positions        (1 + K) × 64 bit each, -1 if absent
 *
 * K is the number of backpointers per stream. The records are captured one by one while grants continue, so
 * each is exact for some moment at or after the base. A new sequencer therefore also scans the log from the
 * base, which finds every position granted since then unless it became junk. If a position appears both in a
 * record and in the scan, both refer to the same grant, so the two lists can be merged.
 */

/** Identifies a payload as a part of a checkpoint. */
const MAGIC = 0x7061_7274;
const HEADER_BYTES = 24;

export interface StreamRecord {
  readonly stream: number;
  /** The stream's most recent positions, latest first. Absent positions are -1. */
  readonly positions: readonly number[];
}

export interface CheckpointPart {
  /** The tail before the first record was captured. */
  readonly base: number;
  readonly part: number;
  readonly parts: number;
  readonly records: readonly StreamRecord[];
}

/** Encodes a checkpoint as one or more payloads of at most `bytesMax` bytes each. */
export function encodeCheckpoint(
  base: number,
  records: readonly StreamRecord[],
  backpointers: number,
  bytesMax: number,
): Uint8Array[] {
  const recordBytes = 8 * (1 + backpointers);
  const perPart = Math.max(1, Math.floor((bytesMax - HEADER_BYTES) / recordBytes));
  const parts = Math.max(1, Math.ceil(records.length / perPart));
  return Array.from({ length: parts }, (_, part) => {
    const own = records.slice(part * perPart, (part + 1) * perPart);
    const payload = new Uint8Array(HEADER_BYTES + own.length * recordBytes);
    const view = new DataView(payload.buffer);
    const head = [MAGIC, part, parts, own.length];
    for (const [i, word] of head.entries()) view.setUint32(4 * i, word, true);
    view.setFloat64(16, base, true);
    let at = HEADER_BYTES;
    for (const { stream, positions } of own) {
      for (const value of [stream, ...positions]) {
        view.setFloat64(at, value, true);
        at += 8;
      }
    }
    return payload;
  });
}

export function isCheckpointPart(payload: Uint8Array): boolean {
  if (payload.length < HEADER_BYTES) return false;
  return new DataView(payload.buffer, payload.byteOffset).getUint32(0, true) === MAGIC;
}

/**
 * Decodes a part. Returns undefined if `payload` is not a checkpoint part with `k` backpointers per stream.
 */
export function decodeCheckpoint(payload: Uint8Array, k: number): CheckpointPart | undefined {
  if (!isCheckpointPart(payload)) return undefined;
  const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
  const [part, parts, count] = [1, 2, 3].map((i) => view.getUint32(4 * i, true));
  const recordBytes = 8 * (1 + k);
  if (part >= parts) return undefined;
  if (payload.length !== HEADER_BYTES + count * recordBytes) return undefined;
  const records: StreamRecord[] = [];
  for (let i = 0; i < count; i++) {
    const at = HEADER_BYTES + i * recordBytes;
    const positions = Array.from({ length: k }, (_, j) => view.getFloat64(at + 8 * (1 + j), true));
    records.push({ stream: view.getFloat64(at, true), positions });
  }
  return { base: view.getFloat64(16, true), part, parts, records };
}
