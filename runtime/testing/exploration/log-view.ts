/** What a memory holds, decoded: as much as the invariants are about. */
import type { LogMemory } from '../../../actors/log-memory.ts';
import type { ProjectionMap } from '../../../actors/projection.ts';
import { heldAt, knownPositions } from '../simulation/log-scan.ts';
import type { TestLog } from '../simulation/test-log.ts';

/** Addresses of a storage unit: more than any configuration grants. */
export const SLOTS = 16;
export const UNWRITTEN = 'unwritten';
export const JUNK = 'junk';

/** A position as the latest projection says. */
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
  /** Latest positions of stream 1, as the sequencer has them. */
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
    const held = heldAt(memory, unit, address, position);
    if (typeof held === 'string') return held;
    streams = held.streams;
    return identityOf(held.writer.thread, held.writer.sequence);
  });
  return { replicas, streams };
}

/** What every reader gets at a position now; UNWRITTEN while that is not decided. */
export function completeAt(view: LogView, position: number): string {
  const { replicas } = view.positions[position];
  return replicas.length === 0 ? 'lost' : replicas[replicas.length - 1];
}
