/**
 * The entries of the range that is written, as its last replicas hold them, for a thread that reads many in
 * one flight. Memory is wiped or reclaimed only after every flight that began before (quiescence.ts), so one
 * look at the limits is enough, and nothing has to be confirmed afterwards.
 */
import type { UnitMemory } from './unit-memory.ts';

export interface TailReplica {
  readonly unit: UnitMemory;
  /** The same memory as `unit.bytes`. */
  bytes: Buffer;
  fields: DataView;
  /** Address of its first position. */
  readonly start: number;
  /** Addresses in [lowest, end) are neither trimmed nor of the lap below. */
  lowest: number;
  end: number;
}

export class TailReplicas {
  readonly #from: number;
  readonly #replicas: readonly TailReplica[];

  /** `from`: first position of the range. Positions go round the chains. */
  constructor(from: number, replicas: readonly Pick<TailReplica, 'unit' | 'start'>[]) {
    this.#from = from;
    this.#replicas = replicas.map((one) => ({ ...one, ...viewsOf(one.unit), lowest: 0, end: 0 }));
  }

  /** In flight, under a projection that was the latest one THEN. */
  look(): void {
    for (const one of this.#replicas) {
      one.lowest = one.unit.slots.watermark();
      one.end = one.unit.slots.addressLimit();
    }
  }

  /** In the same flight: the replica whose reader has located the entry; undefined: none has it yet. */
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
