/** Finds and counts the entries of a set of streams, for a playback that may be far behind. */

import { damagedPosition } from '../records/entry-loader.ts';
import {
  type LogClient,
  type Position,
  type Procedure,
  type StreamId,
  StreamReader,
} from '../records/log.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';

/**
 * If the streams occupy more than this share of the positions, scanning is faster than following
 * backpointers.
 */
const DENSE_SHARE = 0.3;
/** With this many entries to play, it is worth searching for a closer checkpoint. */
const CHECKPOINT_SEARCH_ENTRIES_MIN = 1024;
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
 * undefined if there are more than `countMax`, or if the backpointers lead through a damaged part of the file
 * above `limit`.
 */
export function* positionsOf(
  client: LogClient,
  streams: ObjectStreams,
  { from, limit }: PositionRange,
  countMax = DENSE_SHARE * (limit - from),
): Procedure<Position[] | undefined> {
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

/**
 * Returns whether a checkpoint may save time when playing from `from`: `streams` have about
 * CHECKPOINT_SEARCH_ENTRIES_MIN entries or more from there on, or that part of the log is trimmed or is
 * history that would have to be read from the file.
 */
export function* hasManyEntries(
  client: LogClient,
  streams: ObjectStreams,
  from: Position,
): Procedure<boolean> {
  const { sequencer, usage } = client.memory;
  const tail = client.tail();
  // Counting would read the history, which a checkpoint replaces.
  if (from < usage.stateStart() && client.isEvicted(from)) return true;
  if (tail - from < CHECKPOINT_SEARCH_ENTRIES_MIN) return false;
  if (sequencer.grantRingCovers(from) && from >= sequencer.trimMark()) {
    return isLongPlayback(client, streams, { from, limit: tail }, CHECKPOINT_SEARCH_ENTRIES_MIN);
  }
  return (
    (yield* unlessTrimmed(
      positionsOf(client, streams, { from, limit: tail }, CHECKPOINT_SEARCH_ENTRIES_MIN),
    )) === undefined
  );
}

/** Whether reading `bytes` of states takes no longer than playing `entries` entries. */
export function isRestoreWorthwhile(bytes: number, entries: number): boolean {
  return bytes <= entries * BYTES_PER_ENTRY;
}

/** Whether at least `countMin` positions in the range may belong to `streams`, according to the sequencer. */
export function isLongPlayback(
  { memory }: LogClient,
  streams: ObjectStreams,
  { from, limit }: PositionRange,
  countMin = LONG_PLAYBACK_ENTRIES,
): boolean {
  let at = from;
  for (let left = countMin; left > 0; left--) {
    at = memory.sequencer.nextCandidate(streams, at, limit) + 1;
    if (at > limit) return false;
  }
  return true;
}
