/** Finds and counts the entries of a set of streams, for a playback that may be far behind. */

import { damagedPosition } from '../records/entry-loader.ts';
import {
  type LogClient,
  type Position,
  type Procedure,
  type StreamId,
  StreamReader,
} from '../records/log.ts';

/**
 * If the streams occupy more than this share of the positions, scanning is faster than following
 * backpointers.
 */
const DENSE_SHARE = 0.3;
/**
 * With this many entries to play, a thread that opens an object asks other threads to slow down, and a
 * playback of history looks for a closer checkpoint.
 */
const LONG_PLAYBACK_ENTRIES = 256;

/** Writing and reading this many bytes of a checkpoint takes as long as playing one entry. */
const BYTES_PER_ENTRY = 64;

/** The positions from `from` up to, but not including, `limit`. */
interface PositionRange {
  readonly from: Position;
  readonly limit: Position;
}

/**
 * The streams of a set of objects, with reference counts. A new object may reuse a dropped object's stream.
 */
export class ObjectStreams extends Map<StreamId, number> {
  add(stream: StreamId): void {
    this.set(stream, (this.get(stream) ?? 0) + 1);
  }

  remove(stream: StreamId): void {
    const others = (this.get(stream) ?? 0) - 1;
    if (others > 0) this.set(stream, others);
    else this.delete(stream);
  }
}

/**
 * Returns the positions in [from, limit) at which `streams` have entries, in ascending order. Returns
 * undefined if they exceed DENSE_SHARE, or if the backpointers lead through a damaged part of the file
 * above `limit`.
 */
export function* positionsOf(
  client: LogClient,
  streams: ObjectStreams,
  { from, limit }: PositionRange,
): Procedure<Position[] | undefined> {
  const countMax = DENSE_SHARE * (limit - from);
  const positions = new Set<Position>();
  for (const stream of [...streams.keys()]) {
    const reader = new StreamReader(client, stream, from);
    try {
      if (!(yield* reader.syncUpTo(countMax - positions.size))) return undefined;
    } catch (error) {
      if ((damagedPosition(error) ?? -1) >= limit) return undefined;
      throw error;
    }
    for (const position of reader.takeKnown(limit)) positions.add(position);
  }
  return [...positions].sort((a, b) => a - b);
}

/** Whether reading `bytes` of states takes no longer than playing `entries` entries. */
export function isRestoreWorthwhile(bytes: number, entries: number): boolean {
  return bytes <= entries * BYTES_PER_ENTRY;
}

/** Whether LONG_PLAYBACK_ENTRIES positions in the range may belong to `streams`, says the sequencer. */
export function isLongPlayback(
  { memory }: LogClient,
  streams: ObjectStreams,
  { from, limit }: PositionRange,
): boolean {
  let at = from;
  for (let left = LONG_PLAYBACK_ENTRIES; left > 0; left--) {
    at = memory.sequencer.nextCandidate(streams, at, limit) + 1;
    if (at > limit) return false;
  }
  return true;
}
