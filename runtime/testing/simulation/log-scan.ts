/**
 * What every audit of a whole log asks, in simulation, exploration and stress: what the replicas hold,
 * whether they agree, and whether a stream is what a scan finds (protocol.md#chain-order, #backpointers).
 */
import type { UnitId } from '../../../actors/actor-ids.ts';
import type { LogMemory } from '../../../actors/log-memory.ts';
import { assert } from '../../../shared-memory/assert.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import {
  copyEntry,
  type DataEntry,
  type LogEntry,
  type Position,
  type StreamId,
} from '../../log/log-entry.ts';

export type Held = DataEntry | 'unwritten' | 'junk' | 'trimmed';

/** By position; undefined where nothing can be read. */
export type Scan = readonly (LogEntry | undefined)[];

export function heldAt(memory: LogMemory, unit: UnitId, address: number, position: Position): Held {
  const { reader, slots } = memory.unit(unit);
  const outcome = slots.look(address);
  if (outcome === SlotOutcome.UNWRITTEN) return 'unwritten';
  if (outcome === SlotOutcome.JUNK) return 'junk';
  if (outcome === SlotOutcome.TRIMMED) return 'trimmed';
  reader.locate(address, position);
  const entry = copyEntry(reader, position);
  assert(reader.confirm(address), 'no thread trims while a test looks');
  return entry;
}

/** What is wrong with a chain, head first: it has to be one value, and then replicas that are unwritten. */
export function wrongChain(position: Position, replicas: readonly string[]): string | undefined {
  if (replicas.every((held, i) => i === 0 || held === 'unwritten' || held === replicas[i - 1]))
    return undefined;
  return `replicas disagree: position=${position}, head first: ${replicas.join(' | ')}`;
}

/** The entries of a stream, ascending. */
export function scannedPositions(scan: Scan, stream: StreamId): Position[] {
  return scan.flatMap((one) =>
    one?.kind === 'data' && one.streams.includes(stream) ? [one.position] : [],
  );
}

/** What is wrong with `played`, which a reader that began after the scan was given. */
export function wrongPlayback(
  scan: Scan,
  stream: StreamId,
  played: readonly Position[],
): string | undefined {
  const scanned = scannedPositions(scan, stream);
  const at = [...scanned, undefined].findIndex((position, i) => played[i] !== position);
  return at < 0
    ? undefined
    : `entry ${at} of stream ${stream}: played=${played[at]}, scanned=${scanned[at]}`;
}

/** The latest positions of a stream as the sequencer knows them, descending. */
export function knownPositions({ sequencer }: LogMemory, stream: StreamId): Position[] {
  const record = sequencer.findStream(stream, false);
  const length = record < 0 ? 0 : sequencer.backpointers;
  return Array.from({ length }, (_, i) => sequencer.streamPosition(record, i)).filter(
    (position) => position >= 0,
  );
}
