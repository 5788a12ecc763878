/** Reads the first block of a damaged store, or infers the store's shape from its batches. */
import { TangoError } from '../../../common/tango-error.ts';
import { checkOpenOptions } from '../../../runtime/options/open-options.ts';
import { STORE_NAME } from '../../../runtime/store/files/file-system.ts';
import type { TolerantFile } from '../../../runtime/store/files/tolerant-file.ts';
import {
  BATCH_HEADER_BYTES,
  BatchReader,
  type FoundBatch,
} from '../../../runtime/store/format/batch.ts';
import type { FileShape } from '../../../runtime/store/format/segment-index.ts';
import {
  readHeader,
  SHAPE_BYTES,
  type StoreShape,
  shapeOf,
} from '../../../runtime/store/format/store-shape.ts';
import { BACKPOINTERS_MAX } from '../../../shared-memory/sequencer-layout.ts';
import { alignUp, LONG_BYTES, WORD_BYTES } from '../../../shared-memory/words.ts';
import { findBatches, mayBeHeader } from './find-batches.ts';
import { tryEachBit } from './flipped-bit.ts';
import { StoredEntry } from './stored-entry.ts';

const READ_BYTES = 2 ** 20;
const PADDING = 0x0a;
/** The number of backpointers is a multiple of this value. */
const BACKPOINTERS_STEP = 4;

export interface FoundShape {
  /** The layout of the damaged file. */
  readonly layout: FileShape;
  /** The shape for a new store. */
  readonly shape: StoreShape;
  /** Whether the shape is inferred. It then has no size limit, and the default number of storage units. */
  readonly isLost: boolean;
  /** The offset of a corrected bit. */
  readonly correctedAt?: number;
}

interface Sighting {
  readonly offset: number;
  readonly header: FoundBatch;
}

/** Throws ERR_UNSUPPORTED for a later format, and ERR_CORRUPT if the file has neither header nor batches. */
export function findShape(file: TolerantFile, correctsBits: boolean): FoundShape {
  const block = new Uint8Array(SHAPE_BYTES);
  const count = file.read(block, 0);
  let shape = tryReadShape(block, count);
  if (shape !== undefined) return { layout: shape, shape, isLost: false };
  const hasPadding = block.filter((byte) => byte === PADDING).length > SHAPE_BYTES / 2;
  if (correctsBits && hasPadding) {
    const correctedAt = tryEachBit(block, () => (shape = tryReadShape(block, count)) !== undefined);
    if (shape !== undefined && correctedAt !== undefined)
      return { layout: shape, shape, isLost: false, correctedAt };
  }
  const layout = inferLayout(file);
  if (layout !== undefined) return { ...inferEntrySizes(file, layout), isLost: true };
  const text =
    'the file has neither the header nor any batch of a store, so nothing can be recovered';
  throw new TangoError('ERR_CORRUPT', `${text}: file=${STORE_NAME}`);
}

function tryReadShape(block: Uint8Array, count: number): StoreShape | undefined {
  const read = (bytes: Uint8Array): number => {
    bytes.set(block);
    return count;
  };
  try {
    return readHeader({ read }, STORE_NAME).shape;
  } catch (error) {
    if (error instanceof TangoError && error.code === 'ERR_CORRUPT') return undefined;
    throw error;
  }
}

/**
 * Each header yields the store id that makes its checksum valid. Moved segments yield other ids, but the
 * newest segment is never moved. Two headers must agree, because any bytes yield some id.
 */
function inferLayout(file: TolerantFile): FileShape | undefined {
  let best: { id: number; newest: FoundBatch; sightings: Sighting[] } | undefined;
  for (const [id, sightings] of sightingsById(file)) {
    const newest = sightings.reduce((a, b) => (b.header.number > a.header.number ? b : a)).header;
    const isConfirmed = sightings.length > 1 || sightings[0].offset === SHAPE_BYTES;
    if (isConfirmed && newest.number > (best?.newest.number ?? 0)) best = { id, newest, sightings };
  }
  if (best === undefined) return undefined;
  const { id, newest, sightings } = best;
  const ends = new Map(
    sightings.map(({ offset, header }) => [header.checksum, offset + header.bytes]),
  );
  const bytes = file.size() - SHAPE_BYTES;
  // The file has a whole number of segments, and a batch that does not adjoin its predecessor begins one.
  let segmentBytes = bytes % (newest.segments * SHAPE_BYTES) === 0 ? bytes / newest.segments : 0;
  const crosses = ({ offset, header }: Sighting): boolean =>
    ((offset - SHAPE_BYTES) % segmentBytes) + header.bytes > segmentBytes;
  if (sightings.some(crosses)) segmentBytes = 0;
  for (const { offset, header } of sightings) {
    if ((ends.get(header.before) ?? offset) !== offset)
      segmentBytes = greatestCommonDivisor(segmentBytes, offset - SHAPE_BYTES);
  }
  segmentBytes ||= alignUp(bytes, SHAPE_BYTES);
  return { id, segmentBytes, backpointers: BACKPOINTERS_STEP };
}

function sightingsById(file: TolerantFile): Map<number, Sighting[]> {
  const byId = new Map<number, Sighting[]>();
  const bytes = new Uint8Array(READ_BYTES + BATCH_HEADER_BYTES);
  const words = new Int32Array(bytes.buffer);
  // With the id 0, the file offset that a header claims is the seed of its checksum.
  const reader = new BatchReader(bytes, 0, BACKPOINTERS_STEP);
  for (let start = SHAPE_BYTES, size = file.size(); start < size; start += READ_BYTES) {
    const end = Math.min(READ_BYTES, file.read(bytes, start) - BATCH_HEADER_BYTES + 1);
    for (let at = 0; at < end; at += LONG_BYTES) {
      const claimed = mayBeHeader(words, at / WORD_BYTES) ? reader.claimedOriginAt(at) : undefined;
      if (claimed === undefined) continue;
      reader.fileOffset = claimed.fileOffset - at;
      const header = reader.headerAt(at, size);
      const offset = start + at;
      const id = ((claimed.fileOffset / LONG_BYTES) ^ (offset / LONG_BYTES)) >>> 0;
      if (header === undefined) continue;
      byId.getOrInsert(id, []).push({ offset, header });
    }
  }
  return byId;
}

/** Finds the number of backpointers with which the most entries have their own position. */
function inferEntrySizes(file: TolerantFile, layout: FileShape): Omit<FoundShape, 'isLost'> {
  const candidates = Array.from({ length: BACKPOINTERS_MAX / BACKPOINTERS_STEP }, (_, i) => ({
    backpointers: (i + 1) * BACKPOINTERS_STEP,
    bytes: 0,
    payloadBytes: 0,
  }));
  for (const { header, offset, isIntact } of findBatches(file, layout, false)) {
    if (!isIntact) continue;
    const records = new Uint8Array(header.bytes - BATCH_HEADER_BYTES);
    file.read(records, offset + BATCH_HEADER_BYTES);
    for (const candidate of candidates) {
      const payloadBytes = largestPayload(records, header, candidate.backpointers);
      if (payloadBytes === undefined) continue;
      candidate.bytes += header.bytes;
      candidate.payloadBytes = Math.max(candidate.payloadBytes, payloadBytes);
    }
  }
  const { backpointers, payloadBytes } = candidates.reduce((a, b) => (b.bytes > a.bytes ? b : a));
  const entryBytesMax = Math.max(checkOpenOptions({}).entryBytesMax, payloadBytes);
  const shape = shapeOf(checkOpenOptions({ backpointers, entryBytesMax }), layout.id);
  return { layout: { ...layout, backpointers }, shape };
}

/** Returns undefined if the records do not fit this number of backpointers. */
function largestPayload(
  records: Uint8Array,
  { first, positions }: FoundBatch,
  backpointers: number,
): number | undefined {
  const words = new Int32Array(records.buffer);
  let [largest, lowest] = [0, first];
  for (let at = 0; at < records.length;) {
    if (words[at / WORD_BYTES + 1] < 0) {
      at += LONG_BYTES;
      continue;
    }
    const entry = StoredEntry.at(records, at, backpointers);
    if (entry === undefined || entry.position < lowest || entry.position >= first + positions)
      return undefined;
    largest = Math.max(largest, entry.payload.length);
    lowest = entry.position + 1;
    at += entry.bytes.length;
  }
  return largest;
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b);
}
