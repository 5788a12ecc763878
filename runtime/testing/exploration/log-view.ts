/** Decodes the parts of a memory state that the invariants need. */
import type { LogMemory } from '../../../actors/log-memory.ts';
import type { ProjectionMap } from '../../../actors/projection.ts';
import { contentAt, knownPositions } from '../../simulation/log-scan.ts';
import type { TestLog } from '../../simulation/test-log.ts';

/** The number of addresses per storage unit. No configuration grants this many positions. */
export const SLOTS = 16;
export const UNWRITTEN = 'unwritten';
export const JUNK = 'junk';

/** A position, resolved through the latest projection. */
export interface PositionView {
  /** What each replica of the chain holds: a writer's entry, JUNK, 'trimmed' or UNWRITTEN. */
  readonly replicas: readonly string[];
  readonly streams: readonly number[];
}

export interface LogView {
  readonly epoch: number;
  readonly tail: number;
  readonly sealed: readonly number[];
  readonly positions: readonly PositionView[];
  readonly lockOwner: number;
  /** Whether the sequencer serves the latest epoch. */
  readonly serves: boolean;
  /** The latest positions of stream 1 according to the sequencer. */
  readonly stream: readonly number[];
}

export function identityOf(thread: number, sequence: number): string {
  return `${thread}.${sequence}`;
}

export function viewOf(log: TestLog): LogView {
  const { memory, tail } = log;
  const map = log.map();
  const { sequencer } = memory;
  const sealed = Array.from({ length: memory.unitCount }, (_, i) =>
    memory.unit(i).slots.sealedEpoch(),
  );
  return {
    epoch: map.epoch,
    tail,
    sealed: [...sealed, sequencer.sealedEpoch()],
    positions: Array.from({ length: SLOTS }, (_, position) => positionOf(memory, map, position)),
    lockOwner: sequencer.lockOwner(),
    serves: sequencer.serves(map.epoch),
    stream: knownPositions(memory, 1),
  };
}

function positionOf(memory: LogMemory, map: ProjectionMap, position: number): PositionView {
  const address = map.addressOf(position);
  let streams: readonly number[] = [];
  const replicas = map.chainOf(position).map((unit) => {
    const held = contentAt(memory, unit, address, position);
    if (typeof held === 'string') return held;
    streams = held.streams;
    return identityOf(held.writer.thread, held.writer.sequence);
  });
  return { replicas, streams };
}

/** Returns what a read of the position returns now, or UNWRITTEN if the position is undecided. */
export function completeAt(view: LogView, position: number): string {
  const { replicas } = view.positions[position];
  return replicas.length === 0 ? 'lost' : replicas[replicas.length - 1];
}
