/**
 * Reads many entries of the active range within one flight, from the last replica (the "tail") of each chain.
 * A wipe or reclaim waits for the flights that could still use the memory (quiescence.ts). It is therefore
 * enough to load each unit's watermark and address limit once per flight, and the reads need no
 * EntryReader.confirm().
 */
import type { UnitMemory } from './unit-memory.ts';

export interface TailReplica {
  readonly unit: UnitMemory;
  /** The same memory as `unit.bytes`. */
  bytes: Buffer;
  fields: DataView;
  /** The address of the replica's first position in the range. */
  readonly start: number;
  /** Addresses in [lowest, end) are not trimmed, and their slots belong to the current lap. */
  lowest: number;
  end: number;
}

export class TailReplicas {
  readonly #from: number;
  readonly #replicas: readonly TailReplica[];

  /** `from` is the first position of the range. `replicas` has the last replica of each chain. */
  constructor(from: number, replicas: readonly Pick<TailReplica, 'unit' | 'start'>[]) {
    this.#from = from;
    this.#replicas = replicas.map((replica) => ({
      ...replica,
      ...viewsOf(replica.unit),
      lowest: 0,
      end: 0,
    }));
  }

  /** Loads the limits. Call it in a flight, after checking in that flight that the projection is current. */
  loadLimits(): void {
    for (const replica of this.#replicas) {
      replica.lowest = replica.unit.slots.watermark();
      replica.end = replica.unit.slots.addressLimit();
    }
  }

  /**
   * Locates the entry at `position`, and returns the replica whose reader now describes it. Returns
   * undefined if the entry is not available. Call it in the same flight as loadLimits().
   */
  find(position: number): TailReplica | undefined {
    const relative = position - this.#from;
    const count = this.#replicas.length;
    if (relative < 0 || count === 0) return undefined;
    const round = count === 1 ? relative : Math.floor(relative / count);
    const replica = this.#replicas[relative - round * count];
    const address = replica.start + round;
    if (address < replica.lowest || address >= replica.end) return undefined;
    const { unit } = replica;
    if (!unit.reader.find(address, position)) return undefined;
    return replica.bytes.length === unit.bytes.length
      ? replica
      : Object.assign(replica, viewsOf(unit));
  }
}

function viewsOf({ bytes: { buffer, length } }: UnitMemory): Pick<TailReplica, 'bytes' | 'fields'> {
  return { bytes: Buffer.from(buffer, 0, length), fields: new DataView(buffer, 0, length) };
}
