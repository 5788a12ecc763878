/**
 * Measures the unused ends of complete segments, so that a reopened log is as full as it was before. An entry
 * does not span segments, so up to half of a file with large entries is unused.
 */
import { WORD_BYTES } from '../../../shared-memory/words.ts';
import type { ReadableFile } from '../files/file-system.ts';
import { BATCH_HEADER_BYTES, BYTES } from './batch.ts';
import type { StartedSegment } from './segment-list.ts';
import { segmentOffset } from './segments.ts';
import type { StoreShape } from './store-shape.ts';

/** An end below this share of a segment counts as used. With the default sizes, nothing is read therefore. */
const NEGLIGIBLE_SHARE = 1 / 32;
const READ_BYTES = 4096;

/** Subtracts the unused end of each of `segments` from its `recordBytes`. */
export function withoutUnusedEnds(
  file: ReadableFile,
  { segmentBytes, entryBytesMax }: StoreShape,
  segments: readonly StartedSegment[],
  recordBytes: readonly number[],
): number[] {
  return recordBytes.map((bytes, i) => {
    const next = segments.at(i + 1);
    // The end was too small for the first entry of the next segment.
    const unusedMax = Math.min(entryBytesMax, next?.batch.bytes ?? 0);
    if (next === undefined || unusedMax <= NEGLIGIBLE_SHARE * segmentBytes) return bytes;
    const { index, number } = segments[i];
    return Math.max(0, bytes - unusedEnd(file, index, segmentBytes, next.number - number));
  });
}

/** Follows the unverified sizes of a segment's batches. Returns 0 if they are damaged or overwritten. */
function unusedEnd(
  file: ReadableFile,
  index: number,
  segmentBytes: number,
  batches: number,
): number {
  const words = new Int32Array(READ_BYTES / WORD_BYTES);
  let [at, readAt] = [0, -READ_BYTES];
  for (let i = 0; i < batches; i++) {
    if (at + BATCH_HEADER_BYTES > readAt + READ_BYTES) {
      readAt = at;
      file.read(new Uint8Array(words.buffer), segmentOffset(index, segmentBytes) + at);
    }
    const bytes = words[(at - readAt) / WORD_BYTES + BYTES];
    at += bytes;
    if (bytes < BATCH_HEADER_BYTES || bytes % WORD_BYTES !== 0 || at > segmentBytes) return 0;
  }
  return segmentBytes - at;
}
