/**
 * A projection maps each position to a chain and to a local address, for one epoch
 * (protocol.md#projection).
 *
 *   position ──▶ range ──▶ extent (position − from) mod n ──▶ address start + (position − from) ÷ n
 *
 * All replicas of an extent store a position at the same address. A "row" is one position in each extent of
 * a range, and corresponds to one address in each unit.
 */

import { assert } from '../shared-memory/assert.ts';
import { addressOf } from '../shared-memory/striping.ts';
import type { UnitId } from './actor-ids.ts';
import type { ActorId } from './message.ts';

/**
 * Marks a projection without a sequencer. Appends then try successive positions, starting at the slow tail
 * (protocol.md#no-sequencer).
 */
export const NO_SEQUENCER: ActorId = 0;

/** One chain of replicas within a {@link Range}, and the address at which the range begins in its units. */
export interface Extent {
  /** The storage units that hold the replicas, head first. It is empty if all replicas are lost. */
  readonly chain: readonly UnitId[];
  /** The address, within each unit of the chain, of the first position that this extent holds. */
  readonly start: number;
}

/**
 * The log positions [from, to), which are assigned round robin to a list of extents. With `n` extents,
 * position `p` belongs to extent `(p - from) % n`.
 */
export interface Range {
  /** The first position of the range. */
  readonly from: number;
  /** The first position after the range. It is absent for the last range, which has no end. */
  readonly to?: number;
  /** The chains that store the positions of this range. */
  readonly extents: readonly Extent[];
}

/**
 * The layout of a log during one epoch: which storage units hold each position, and which sequencer grants
 * positions. Each reconfiguration installs a new projection.
 */
export interface Projection {
  /** The version of this projection. It starts at 1 and increases by one with each reconfiguration. */
  readonly epoch: number;
  /** The id of the sequencer, or 0 if the log runs without one. */
  readonly sequencer: ActorId;
  /** The epoch in which the current sequencer was appointed and its state was built. */
  readonly sequencerSince: number;
  /** The ranges, in ascending order and without gaps from position 0. New entries go to the last range. */
  readonly ranges: readonly Range[];
}

/** Returns the projection of a new log, which divides `units` into chains of `replicas` units. */
export function firstProjection(units: number, replicas: number, sequencer: ActorId): Projection {
  const extents: Extent[] = [];
  for (let unit = 0; unit < units; unit += replicas) {
    const chain = Array.from({ length: replicas }, (_, i) => unit + i);
    extents.push({ chain, start: 0 });
  }
  return { epoch: 1, sequencer, sequencerSince: 1, ranges: [{ from: 0, extents }] };
}

/** Throws InvariantError if the projection is malformed. */
export function checkProjection(projection: Projection): void {
  const { epoch, sequencerSince, ranges } = projection;
  assert(Number.isSafeInteger(epoch) && epoch >= 1, 'an epoch must be a positive integer');
  const isValidSince = Number.isSafeInteger(sequencerSince) && sequencerSince >= 1;
  assert(
    isValidSince && sequencerSince <= epoch,
    'sequencerSince must be from 1 to the current epoch',
  );
  assert(ranges.length > 0 && ranges[0].from === 0, 'the ranges must start at position 0');
  /** For each unit, the end of the addresses that earlier ranges use. */
  const usedTo = new Map<UnitId, number>();
  for (const [i, range] of ranges.entries()) {
    assert(Number.isSafeInteger(range.from), 'a range must begin at an integer position');
    assert(range.extents.length > 0, 'a range must have at least one extent');
    checkExtents(range, usedTo);
    const next = ranges[i + 1];
    if (next === undefined) assert(range.to === undefined, 'the last range must have no end');
    else
      assert(
        range.to === next.from && range.to > range.from,
        'ranges must be contiguous and not empty',
      );
  }
}

function checkExtents(range: Range, usedTo: Map<UnitId, number>): void {
  const inRange = new Set<UnitId>();
  for (const [i, { chain, start }] of range.extents.entries()) {
    assert(Number.isSafeInteger(start) && start >= 0, 'an extent must begin at a valid address');
    const end = start + rowsOf(range, i);
    for (const unit of chain) {
      assert(!inRange.has(unit), 'a unit must appear in only one place of a range');
      assert(start >= (usedTo.get(unit) ?? 0), 'two ranges must not share an address of a unit');
      inRange.add(unit);
      usedTo.set(unit, end);
    }
  }
}

/** Returns how many addresses the range uses in each unit of an extent, or Infinity for the active range. */
export function rowsOf({ from, to, extents }: Range, extent: number): number {
  return to === undefined
    ? Number.POSITIVE_INFINITY
    : rowsBefore(to - from, extent, extents.length);
}

/** Returns the position after the highest one written in a range, or 0 if none is written. */
export function writtenEndOf(range: Range, writtenLimitOf: (unit: UnitId) => number): number {
  const { from, extents } = range;
  let end = 0;
  for (const [i, { chain, start }] of extents.entries()) {
    for (const unit of chain) {
      const rows = Math.min(writtenLimitOf(unit) - start, rowsOf(range, i));
      if (rows > 0) end = Math.max(end, from + (rows - 1) * extents.length + i + 1);
    }
  }
  return end;
}

/** Returns how many of a range's first `positions` positions belong to the extent with index `extent`. */
export function rowsBefore(positions: number, extent: number, extents: number): number {
  return Math.max(0, Math.ceil((positions - extent) / extents));
}

/** A validated projection, with methods that translate between positions and unit addresses. */
export class ProjectionMap {
  readonly projection: Projection;
  readonly epoch: number;
  readonly sequencer: ActorId;
  /** The last range, to which new entries go. */
  readonly active: Range;
  readonly #ranges: readonly Range[];
  readonly #units = new Set<UnitId>();

  constructor(projection: Projection) {
    checkProjection(projection);
    this.projection = projection;
    this.epoch = projection.epoch;
    this.sequencer = projection.sequencer;
    this.#ranges = projection.ranges;
    this.active = projection.ranges[projection.ranges.length - 1];
    for (const { extents } of projection.ranges) {
      for (const { chain } of extents) for (const unit of chain) this.#units.add(unit);
    }
  }

  rangeOf(position: number): Range {
    if (position >= this.active.from) return this.active;
    let i = this.#ranges.length - 2;
    while (this.#ranges[i].from > position) i--;
    return this.#ranges[i];
  }

  extentOf(position: number): Extent {
    const range = this.rangeOf(position);
    const n = range.extents.length;
    return n === 1 ? range.extents[0] : range.extents[(position - range.from) % n];
  }

  chainOf(position: number): readonly UnitId[] {
    return this.extentOf(position).chain;
  }

  addressOf(position: number): number {
    const range = this.rangeOf(position);
    return addressOf(range.extents, position - range.from);
  }

  /**
   * Returns the position after the highest one written in the active range, or the start of that range.
   * `writtenLimitOf` returns 1 + a unit's highest written address.
   */
  tailFrom(writtenLimitOf: (unit: UnitId) => number): number {
    return Math.max(this.active.from, writtenEndOf(this.active, writtenLimitOf));
  }

  /**
   * Returns the first position for which some replica has no slot yet. `addressLimitOf` returns a unit's
   * first address without a slot. Returns the start of the active range if one of its chains is lost.
   */
  limitFrom(addressLimitOf: (unit: UnitId) => number): number {
    const { from, extents } = this.active;
    if (extents.some(({ chain }) => chain.length === 0)) return from;
    const n = extents.length;
    let limit = Number.MAX_SAFE_INTEGER;
    extents.forEach((extent, i) => {
      for (const unit of extent.chain) {
        const rows = Math.max(0, addressLimitOf(unit) - extent.start);
        limit = Math.min(limit, from + rows * n + i);
      }
    });
    return limit;
  }

  /**
   * Translates a prefix trim at `position` into the address below which each unit must be trimmed. The result
   * lists each chain head first, and a unit once for each of its ranges. `unitsOf` can add units to a chain.
   */
  prefixAddresses(position: number, unitsOf = (chain: readonly UnitId[]) => chain) {
    const addresses: { unit: UnitId; address: number }[] = [];
    for (const { from, to, extents } of this.#ranges) {
      const n = extents.length;
      const end = Math.min(position, to ?? position) - from;
      for (const [i, { chain, start }] of extents.entries()) {
        const rows = rowsBefore(end, i, n);
        if (rows === 0 || chain.length === 0) continue;
        for (const unit of unitsOf(chain)) addresses.push({ unit, address: start + rows });
      }
    }
    return addresses;
  }

  units(): UnitId[] {
    return [...this.#units];
  }

  has(unit: UnitId): boolean {
    return this.#units.has(unit);
  }
}
