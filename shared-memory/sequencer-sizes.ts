/** Allocates the sequencer's memory and computes the offsets of its variable-sized parts. */
import { assert } from './assert.ts';
import * as layout from './sequencer-layout.ts';
import { alignUp, CACHE_LINE_BYTES, ceilPowerOfTwo, LONG_BYTES, WORD_BYTES } from './words.ts';

/** The maximum share of occupied buckets in the stream index. It keeps probe sequences short. */
const LOAD_FACTOR = 0.75;

interface SequencerSizes {
  /** K, the number of backpointers in each stream header. Must be 4, 8, 12 or 16. */
  readonly backpointers: number;
  readonly streamsMax: number;
  /** The length of the grant ring (grant-ring.ts). Must be a power of two. */
  readonly grantRingLength?: number;
}

export function allocateSequencer(sizes: SequencerSizes): SharedArrayBuffer {
  const { backpointers: k, streamsMax, grantRingLength = 2 ** 16 } = sizes;
  assert(
    k >= layout.BACKPOINTERS_MIN && k <= layout.BACKPOINTERS_MAX && k % 4 === 0,
    'the number of backpointers must be 4, 8, 12 or 16',
  );
  const indexCapacity = ceilPowerOfTwo(Math.max(2, Math.ceil(streamsMax / LOAD_FACTOR)));
  const { grantsOffset } = sequencerParts(indexCapacity, streamsMax, k);
  const buffer = new SharedArrayBuffer(grantsOffset + grantRingLength * WORD_BYTES);
  const words = new Int32Array(buffer);
  words[layout.BACKPOINTERS] = k;
  words[layout.STREAM_CAPACITY] = streamsMax;
  words[layout.INDEX_CAPACITY] = indexCapacity;
  words[layout.GRANT_RING_LENGTH] = grantRingLength;
  return buffer;
}

/** `recordShift` is log2 of a stream record's size in doubles. With K = 4, a record fills one cache line. */
export function sequencerParts(indexCapacity: number, streamsMax: number, backpointers: number) {
  const recordShift = Math.log2(ceilPowerOfTwo(layout.RECORD_POSITIONS + backpointers));
  const recordsOffset = alignUp(
    layout.STREAM_INDEX_OFFSET + indexCapacity * WORD_BYTES,
    CACHE_LINE_BYTES,
  );
  const recordsBytes = streamsMax * (LONG_BYTES << recordShift);
  return { recordShift, recordsOffset, grantsOffset: recordsOffset + recordsBytes };
}
