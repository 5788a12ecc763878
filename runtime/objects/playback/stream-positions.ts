/** Where the log has entries of some streams, for a pass that may be far behind. */

import { damagedPosition } from '../records/entry-loader.ts';
import {
  type LogClient,
  type Position,
  type Procedure,
  type StreamId,
  StreamReader,
} from '../records/log.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';

/** If the streams have more entries per position than this, looking at every position is faster. */
const DENSE = 0.3;
/** So many entries to play are worth a look for a checkpoint that is nearer. */
const MANY = 1024;
/** So many entries take a thread that has just begun longer than to wait for the others. */
const LONG = 256;

/** Writing and reading this much of a checkpoint takes as long as playing an entry. */
const BYTES_PER_ENTRY = 64;

/** The streams of some objects, and how many have each: one object may follow another in its stream. */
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
 * Where `streams` have entries in [from, limit), ascending. Returns undefined if there are more than `most`,
 * or if the backpointers lead through a damaged part of the file above `limit`.
 */
export function* positionsOf(
  client: LogClient,
  streams: ObjectStreams,
  from: Position,
  limit: Position,
  most = DENSE * (limit - from),
): Procedure<Position[] | undefined> {
  const positions = new Set<Position>();
  for (const stream of [...streams.keys()]) {
    const reader = new StreamReader(client, stream, from);
    try {
      if (!(yield* reader.syncUpTo(most - positions.size))) return undefined;
    } catch (error) {
      if ((damagedPosition(error) ?? -1) >= limit) return undefined;
      throw error;
    }
    for (const position of reader.takeKnown(limit)) positions.add(position);
  }
  return [...positions].sort((a, b) => a - b);
}

/** Whether `streams` have more than MANY entries from `from` on, or the log is trimmed there. */
export function* hasMany(
  client: LogClient,
  streams: ObjectStreams,
  from: Position,
): Procedure<boolean> {
  const { sequencer, usage } = client.memory;
  const tail = client.tail();
  // Counting would read the history, which a checkpoint replaces.
  if (from < usage.stateStart() && client.isEvicted(from)) return true;
  if (tail - from < MANY) return false;
  if (sequencer.knowsGrants(from) && from >= sequencer.trimMark()) {
    return isLong(client, streams, from, tail, MANY);
  }
  return (yield* unlessTrimmed(positionsOf(client, streams, from, tail, MANY))) === undefined;
}

/** Whether to read `bytes` of states takes no longer than to play `entries`. */
export function isWorthStates(bytes: number, entries: number): boolean {
  return bytes <= entries * BYTES_PER_ENTRY;
}

/** Whether `streams` have at least `many` entries in [from, to). */
export function isLong(
  { memory }: LogClient,
  streams: ObjectStreams,
  from: Position,
  to: Position,
  many = LONG,
): boolean {
  let at = from;
  for (let left = many; left > 0; left--) {
    at = memory.sequencer.nextOf(streams, at, to) + 1;
    if (at > to) return false;
  }
  return true;
}
