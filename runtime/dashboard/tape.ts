/**
 * Reads the *tape*, the dashboard's picture of the log, without locking. The tape shows the state of
 * positions that are sampled from the whole untrimmed log, and of every position just below the tail.
 */
import { unitTenancy } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { ProjectionMap } from '../../actors/projection.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';

/**
 * The states of a position. `open` means granted but not yet written to the whole chain. `lost` means that
 * no replica remains.
 */
export const POSITION_STATES = ['entry', 'junk', 'open', 'trimmed', 'lost'] as const;
export type PositionState = (typeof POSITION_STATES)[number];
type Cell = Readonly<Partial<Record<PositionState, number>>>;

/** The number of equal parts (cells) into which the tape is divided, unless it has fewer positions. */
const CELLS_MAX = 120;
const SAMPLES_PER_CELL = 8;
/** The number of positions before the tail that are shown individually. */
const LAST_POSITIONS_MAX = 96;
/**
 * The fractional part of the golden ratio. It spreads the samples so that they do not align with the
 * striping across chains.
 */
const SPREAD = 0.618_033_988_749_895;

export interface Tape {
  readonly from: number;
  /** Exclusive. */
  readonly to: number;
  /** Equal parts of the tape, from left to right. Each cell counts its samples by state. */
  readonly cells: readonly Cell[];
  /** The state of each of the last positions before `to`. */
  readonly last: readonly PositionState[];
}

export function readTape(memory: LogMemory, map: ProjectionMap, tail: number): Tape {
  const from = Math.min(tail, memory.sequencer.trimMark());
  const length = tail - from;
  const count = Math.min(CELLS_MAX, length);
  const cells = Array.from({ length: count }, (_, i) => {
    const start = from + Math.floor((i * length) / count);
    const end = from + Math.floor(((i + 1) * length) / count);
    return sampleCell(memory, map, start, end);
  });
  const lastFrom = tail - Math.min(LAST_POSITIONS_MAX, length);
  const last: PositionState[] = [];
  for (let at = lastFrom; at < tail; at++) last.push(stateAt(memory, map, at));
  return { from, to: tail, cells, last };
}

function sampleCell(memory: LogMemory, map: ProjectionMap, start: number, end: number): Cell {
  const found: Partial<Record<PositionState, number>> = {};
  const width = end - start;
  const samples = Math.min(SAMPLES_PER_CELL, width);
  for (let i = 0; i < samples; i++) {
    const offset = samples === width ? i : Math.floor(((i * SPREAD) % 1) * width);
    const state = stateAt(memory, map, start + offset);
    found[state] = (found[state] ?? 0) + 1;
  }
  return found;
}

/** Returns a position's state as a reader sees it, at the last replica of the chain. */
function stateAt(memory: LogMemory, map: ProjectionMap, position: number): PositionState {
  // Positions that are only in the store's file count as entries: the dashboard does not read the file.
  if (position < memory.sequencer.windowMark()) return 'entry';
  const chain = map.chainOf(position);
  if (chain.length === 0) return 'lost';
  const unit = chain[chain.length - 1];
  const outcome = memory.unit(unit).slots.stateOf(map.addressOf(position));
  // Check the tenancy AFTER reading the slot: if the memory was wiped meanwhile, the slot did not belong to
  // this unit.
  if (memory.unit(unit).tenancy() !== unitTenancy(unit)) return 'open';
  if (outcome === SlotOutcome.WRITTEN) return 'entry';
  if (outcome === SlotOutcome.JUNK) return 'junk';
  return outcome === SlotOutcome.TRIMMED ? 'trimmed' : 'open';
}
