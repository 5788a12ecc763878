/** What is at the log's positions: all of it in samples, the last ones one by one. Takes no lock. */
import { unitTenancy } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { ProjectionMap } from '../../actors/projection.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';

/** `open`: granted, and not written on the whole chain yet. `lost`: no replica is left. */
export const PLACES = ['entry', 'junk', 'open', 'trimmed', 'lost'] as const;
export type Place = (typeof PLACES)[number];
type Cell = Readonly<Partial<Record<Place, number>>>;

const CELLS_MAX = 120;
const SAMPLES_PER_CELL = 8;
const LAST_MAX = 96;
/** Of the golden ratio: samples that no stride of the chains can meet in step. */
const SPREAD = 0.618_033_988_749_895;

export interface Tape {
  readonly from: number;
  /** Exclusive. */
  readonly to: number;
  /** From left to right, each an equal part of the tape: how many of its samples were what. */
  readonly cells: readonly Cell[];
  /** What is at the last positions, one by one, up to `to`. */
  readonly last: readonly Place[];
}

export function readTape(memory: LogMemory, map: ProjectionMap, tail: number): Tape {
  const from = Math.min(tail, memory.sequencer.trimMark());
  const length = tail - from;
  const count = Math.min(CELLS_MAX, length);
  const cells = Array.from({ length: count }, (_, i) => {
    const start = from + Math.floor((i * length) / count);
    const end = from + Math.floor(((i + 1) * length) / count);
    return sampled(memory, map, start, end);
  });
  const lastFrom = tail - Math.min(LAST_MAX, length);
  const last: Place[] = [];
  for (let at = lastFrom; at < tail; at++) last.push(placeAt(memory, map, at));
  return { from, to: tail, cells, last };
}

function sampled(memory: LogMemory, map: ProjectionMap, start: number, end: number): Cell {
  const found: Partial<Record<Place, number>> = {};
  const width = end - start;
  const samples = Math.min(SAMPLES_PER_CELL, width);
  for (let i = 0; i < samples; i++) {
    const offset = samples === width ? i : Math.floor(((i * SPREAD) % 1) * width);
    const place = placeAt(memory, map, start + offset);
    found[place] = (found[place] ?? 0) + 1;
  }
  return found;
}

/** As a reader sees it: at the last replica of the chain. */
function placeAt(memory: LogMemory, map: ProjectionMap, position: number): Place {
  // Positions that are only in the store's file count as entries: the dashboard does not read the file.
  if (position < memory.sequencer.windowMark()) return 'entry';
  const chain = map.chainOf(position);
  if (chain.length === 0) return 'lost';
  const unit = chain[chain.length - 1];
  const there = memory.unit(unit).slots.look(map.addressOf(position));
  // AFTER the look: a memory that was wiped since says nothing of this unit.
  if (memory.unit(unit).tenancy() !== unitTenancy(unit)) return 'open';
  if (there === SlotOutcome.WRITTEN) return 'entry';
  if (there === SlotOutcome.JUNK) return 'junk';
  return there === SlotOutcome.TRIMMED ? 'trimmed' : 'open';
}
