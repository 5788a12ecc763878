/**
 * Checks for auditing a whole log, used by `tangolog run`, the simulation, the explorer and stress tests.
 * They read the replicas, verify that the replicas agree, and compare a stream with a scan of the log
 * (protocol.md#chain-order, #backpointers). Each check throws a VerificationError at the first difference.
 */
import { setImmediate } from 'node:timers/promises';
import type { UnitId } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { ProjectionMap } from '../../actors/projection.ts';
import { assert } from '../../shared-memory/assert.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import {
  copyEntry,
  type DataEntry,
  type LogEntry,
  type Position,
  type StreamId,
} from '../log/log-entry.ts';
import type { SharedLog } from '../shared-log.ts';

interface Place {
  readonly position?: number;
  readonly unit?: number;
  readonly stream?: number;
}

/** What differs, and where. */
export interface Difference extends Place {
  readonly expected: string;
  readonly found: string;
}

export class VerificationError extends Error {
  override readonly name = 'VerificationError';
  readonly difference: Difference;

  constructor(place: Place, expected: string, found: string) {
    const where = Object.entries(place).map(([name, value]) => `${name}=${value}`);
    super(`${where.join(', ')}: expected ${expected}, found ${found}`);
    this.difference = { ...place, expected, found };
  }
}

/** The outcomes allowed on every replica of a position, and their description for error messages. */
export interface Wanted {
  readonly outcomes: readonly SlotOutcome[];
  readonly words: string;
}

/** How many entries a check processes before it yields to the event loop. */
export const ENTRIES_PER_TICK = 4096;

const OUTCOMES: Readonly<Partial<Record<SlotOutcome, string>>> = {
  [SlotOutcome.UNWRITTEN]: 'an undecided position',
  [SlotOutcome.WRITTEN]: 'an entry',
  [SlotOutcome.JUNK]: 'junk',
  [SlotOutcome.TRIMMED]: 'a trimmed position',
};

export type SlotContent = DataEntry | 'unwritten' | 'junk' | 'trimmed';

/** The log's entries by position. An element is undefined if the position is unreadable. */
export type Scan = readonly (LogEntry | undefined)[];

/** Returns the slot's state, and points the unit's reader at the entry if there is one. */
export function locate(
  memory: LogMemory,
  unit: UnitId,
  address: number,
  position: Position,
): SlotOutcome {
  const { reader, slots } = memory.unit(unit);
  const outcome = slots.stateOf(address);
  try {
    return outcome === SlotOutcome.WRITTEN ? reader.locate(address, position) : outcome;
  } catch {
    const found = 'bytes that are no entry of this position';
    throw new VerificationError({ position, unit }, 'an intact entry', found);
  }
}

export function contentAt(
  memory: LogMemory,
  unit: UnitId,
  address: number,
  position: Position,
): SlotContent {
  const outcome = locate(memory, unit, address, position);
  if (outcome === SlotOutcome.UNWRITTEN) return 'unwritten';
  if (outcome === SlotOutcome.JUNK) return 'junk';
  if (outcome === SlotOutcome.TRIMMED) return 'trimmed';
  const { reader } = memory.unit(unit);
  const entry = copyEntry(reader, position);
  assert(reader.confirm(address), 'no thread may trim during a scan');
  return entry;
}

/**
 * Describes what is wrong with a chain (head first), or returns undefined. A valid chain has one value
 * followed by unwritten replicas.
 */
export function chainViolation(
  position: Position,
  replicas: readonly string[],
): string | undefined {
  if (replicas.every((held, i) => i === 0 || held === 'unwritten' || held === replicas[i - 1]))
    return undefined;
  return `replicas disagree: position=${position}, head first: ${replicas.join(' | ')}`;
}

/**
 * Checks that every replica has a wanted outcome, and that an entry's header and payload match the head's.
 */
export function checkDecided(
  memory: LogMemory,
  map: ProjectionMap,
  position: Position,
  { outcomes, words }: Wanted,
): void {
  let head: Uint8Array | undefined;
  for (const unit of map.chainOf(position)) {
    const outcome = locate(memory, unit, map.addressOf(position), position);
    if (!outcomes.includes(outcome)) {
      throw new VerificationError({ position, unit }, words, OUTCOMES[outcome] ?? `${outcome}`);
    }
    if (outcome !== SlotOutcome.WRITTEN) continue;
    const { reader, bytes } = memory.unit(unit);
    const entry = bytes.subarray(reader.entryOffset, reader.payloadOffset + reader.payloadBytes);
    head ??= entry;
    if (head === entry || Buffer.compare(head, entry) === 0) continue;
    const at = head.findIndex((byte, i) => byte !== entry[i]);
    const expected = `byte ${at} of the entry to be ${head[at]}, as at the head`;
    throw new VerificationError({ position, unit }, expected, `${entry[at]}`);
  }
}

/** Returns the positions of a stream's entries in ascending order. */
export function scannedPositions(scan: Scan, stream: StreamId): Position[] {
  return scan.flatMap((one) =>
    one?.kind === 'data' && one.streams.includes(stream) ? [one.position] : [],
  );
}

/** Checks that a reader started after the scan played exactly the scanned positions, in order. */
export function checkPlayback(
  stream: StreamId,
  scanned: readonly Position[],
  played: readonly Position[],
): void {
  const at = [...scanned, undefined].findIndex((position, i) => played[i] !== position);
  if (at < 0) return;
  const count = scanned.length;
  const step = `position ${scanned[at]} as entry ${at + 1} of ${count}`;
  const expected = at < count ? step : `its end after ${count} entries`;
  const found = `${played[at] ?? 'its end'} when played by backpointers`;
  throw new VerificationError({ stream }, expected, found);
}

/** Plays a stream with a new cursor and checks it with checkPlayback(). */
export async function checkStream(
  log: SharedLog,
  stream: StreamId,
  from: Position,
  scanned: readonly Position[],
): Promise<void> {
  const cursor = log.stream(stream, from);
  await cursor.sync();
  const played: Position[] = [];
  for (let entry = cursor.readnextSync(); entry !== undefined; entry = cursor.readnextSync()) {
    if (played.push(entry.position) % ENTRIES_PER_TICK === 0) await setImmediate();
  }
  checkPlayback(stream, scanned, played);
}

/** Returns the latest positions of a stream according to the sequencer, in descending order. */
export function knownPositions({ sequencer }: LogMemory, stream: StreamId): Position[] {
  const record = sequencer.findStream(stream, false);
  const length = record < 0 ? 0 : sequencer.backpointers;
  return Array.from({ length }, (_, i) => sequencer.streamPosition(record, i)).filter(
    (position) => position >= 0,
  );
}
