/** Grants consecutive positions to a batch of entries (protocol.md#batch). */
import type { SequencerMemory } from './sequencer-memory.ts';

/**
 * Grants `length` positions to the first `streamCount` of `streams`, and returns the first position. Writes
 * the stream headers of all entries to `headers`, in order. Returns -1 and changes nothing if the stream
 * state has no capacity for a new stream. The caller must hold the lock, and have checked the grant limit.
 */
export function grantBatch(
  sequencer: SequencerMemory,
  streams: ArrayLike<number>,
  streamCount: number,
  headers: Int32Array,
  length: number,
): number {
  const words = streamCount * sequencer.headerWords;
  const first = sequencer.grantNext(streams, streamCount, headers);
  // The other grants cannot fail, because the first grant has added the streams.
  for (let i = 1; i < length && first >= 0; i++) {
    sequencer.grantNext(streams, streamCount, headers, 0, Number.POSITIVE_INFINITY, i * words);
  }
  return first;
}
