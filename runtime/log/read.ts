/**
 * Reads positions from the last replica of their chain (protocol.md#read-at-tail). A read sends no request
 * unless it has to fill a hole.
 */
import type { Condition } from '../../actors/actor.ts';
import { Counter } from '../../actors/thread-counters.ts';
import { TangoError } from '../../common/tango-error.ts';
import { fillPosition } from './chain.ts';
import type { LogAccess } from './log-access.ts';
import { copyEntry, type LogEntry, type Position } from './log-entry.ts';
import { PositionReader } from './position-reader.ts';
import type { Procedure } from './procedure.ts';

/** Returns what `position` holds (an entry, junk or trimmed), or undefined if it is still undecided. */
export function readComplete(client: LogAccess, position: Position): LogEntry | undefined {
  const found = new PositionReader(client).read(position, copyEntry);
  if (found === 'undecided') return undefined;
  if (typeof found === 'string') return { kind: found, position };
  client.counters.add(Counter.FETCHES);
  return found;
}

/**
 * Reads `position`. If it is undecided, waits up to `holeFillMs` for the writer, and then fills it. Throws
 * ERR_UNWRITTEN at or beyond the tail, without filling.
 */
export function* readPosition(client: LogAccess, position: Position): Procedure<LogEntry> {
  client.counters.add(Counter.READS);
  const complete = readComplete(client, position);
  if (complete !== undefined) return complete;
  if (position >= client.tail()) throw unwrittenError(position);
  const fillAt = client.context.now() + client.times.holeFillMs;
  const until = decisionOf(client, position);
  for (;;) {
    const left = fillAt - client.context.now();
    if (left <= 0) return yield* decidePosition(client, position);
    yield { pauseMs: left, until };
    const entry = readComplete(client, position);
    if (entry !== undefined) return entry;
  }
}

/** Returns the condition that `position` is decided. The thread that decides it wakes this thread. */
function decisionOf(client: LogAccess, position: Position): Condition {
  const reader = new PositionReader(client);
  const isDecided = (): boolean => {
    try {
      return reader.at(position) !== 'undecided';
    } catch {
      // The read that follows the wait reports the error.
      return true;
    }
  };
  return () => client.memory.views.checkOrAwait(client.flight.thread, position, isDecided);
}

/** Fills the position, and returns what it holds from now on. */
export function* decidePosition(client: LogAccess, position: Position): Procedure<LogEntry> {
  const entry = yield* fillPosition(client, position);
  // A prefix trim may have passed the position without having reached every unit yet.
  const isTrimmed = position < client.memory.sequencer.trimMark();
  return isTrimmed ? { kind: 'trimmed', position } : entry;
}

export function unwrittenError(position: Position): TangoError {
  const text = `nothing is written at or beyond the tail: position=${position}; read below log.tail()`;
  return new TangoError('ERR_UNWRITTEN', text, { position });
}

/**
 * Returns true if `position` is below the trim mark, or if it and every position below it have been trimmed
 * individually. The second case is not detected for a log on disk. It requires checking every chain, because
 * one chain may be trimmed up to `position` while other chains still hold earlier entries.
 */
export function isPrefixTrimmed(client: LogAccess, position: Position): boolean {
  for (;;) {
    const { map, memory } = client;
    const mark = memory.sequencer.trimMark();
    if (position < mark) return true;
    // For a log on disk, the watermarks only show which positions are in memory.
    if (memory.file !== undefined) return false;
    // Lost positions do not count as trimmed, since it is unknown which of them had been trimmed.
    const isLost = map.projection.ranges.some(
      ({ from, to = Number.POSITIVE_INFINITY, extents }) =>
        from <= position && to > mark && extents.some(({ chain }) => chain.length === 0),
    );
    if (isLost) return false;
    const isTrimmed = map
      .prefixAddresses(position + 1)
      .every(({ unit, address }) => memory.unit(unit).slots.watermark() >= address);
    // Check the projection AFTER the watermarks, to know that they belonged to these units.
    if (client.isCurrent) return isTrimmed;
    client.refreshProjection();
  }
}

/**
 * Returns the first undecided position in [from, to), or `to` if there is none. A lost position counts as
 * decided, because no thread can ever decide it.
 */
export function decidedRunEnd(client: LogAccess, from: Position, to: Position): Position {
  const range = client.map.rangeOf(from);
  const n = range.extents.length;
  const end = Math.min(to, range.to ?? to);
  let first = end;
  for (const [i, { chain, start }] of range.extents.entries()) {
    if (chain.length === 0) continue;
    const { slots } = client.memory.unit(chain[chain.length - 1]);
    const rowFrom = Math.ceil((from - range.from - i) / n);
    const rowTo = Math.ceil((first - range.from - i) / n);
    if (rowTo <= rowFrom) continue;
    const row = slots.decidedRunEnd(start + rowFrom, start + rowTo) - start;
    if (row < rowTo) first = Math.min(first, range.from + row * n + i);
  }
  return first < end || end === to ? first : decidedRunEnd(client, end, to);
}
