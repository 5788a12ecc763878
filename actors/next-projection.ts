/**
 * Pure functions that compute the next projection from the current one (protocol.md#projection). The caller
 * first seals the units that a function queries, and then proposes the result to the layout store.
 *
 *   [from ──────────────────────────── ∞)   A, B      B is lost, X is a spare
 *   [from ────────── s)                     A         withoutUnits, at once
 *                    [s ────────────── ∞)   A, X
 *   [from ──────────────────────────── ∞)   A, X      joined, when X holds the rows below s, too
 *
 * Each line of the diagram shows a range and its chain. A "row" is one position in each extent of a range,
 * and corresponds to one address in each unit.
 *
 * Invariant: no step changes the address of a position that may have been granted. `s` is a whole number of
 * rows above `from`, so extents that lost no unit retain their mapping, and their units need no seal.
 */
import { assert } from '../shared-memory/assert.ts';
import type { UnitId } from './actor-ids.ts';
import type { ActorId } from './message.ts';
import {
  checkProjection,
  type Projection,
  ProjectionMap,
  type Range,
  rowsBefore,
  rowsOf,
} from './projection.ts';

/** Returns 1 + the highest address ever claimed in a unit, or 0 if the unit cannot be read. */
export type WrittenLimitOf = (unit: UnitId) => number;

/** The inputs for adding spares to chains that have fewer than `replicas` units. */
interface Refill {
  /** Wiped, unused units, in the order in which they are to be assigned. */
  readonly spares: readonly UnitId[];
  readonly replicas: number;
  /** Called for the (sealed) units of the affected extents, or of all extents if one has no survivor. */
  readonly writtenLimitOf: WrittenLimitOf;
  /** An upper bound for the positions that may have been written, or 0 if it is unknown. */
  readonly tail?: number;
}

interface Refilled {
  readonly projection: Projection;
  /** The spares that the projection uses. */
  readonly taken: UnitId[];
}

/** A pending rebuild: the rows of an extent that are missing from a unit that later joined the same chain. */
export interface Rebuild {
  readonly unit: UnitId;
  /** The index of the range in the projection; `extent` is the index of the extent in that range. */
  readonly range: number;
  readonly extent: number;
  /** The addresses to copy are [from, to). They are the same in `source` and `unit`. */
  readonly from: number;
  readonly to: number;
  /** The last unit of the extent's chain, which holds only complete writes. */
  readonly source: UnitId;
}

/** Returns the same mapping in the next epoch. Installing it ends a seal without changing any chain. */
export function cloned(current: Projection): Projection {
  return withRanges(current, current.ranges);
}

/** Returns `next` with a new sequencer, or NO_SEQUENCER. All units of the active range must be sealed. */
export function withSequencer(next: Projection, sequencer: ActorId): Projection {
  return { ...next, sequencer, sequencerSince: next.epoch };
}

/**
 * Removes the `lost` units. Spares join at the END of the affected chains, starting at position `s` (see
 * the diagram above). rebuildOf() then finds the earlier rows that must be copied to them.
 */
export function withoutUnits(
  current: Projection,
  { lost, ...refill }: Refill & { readonly lost: ReadonlySet<UnitId> },
): Refilled {
  const survives = (unit: UnitId): boolean => !lost.has(unit);
  const ranges = current.ranges.map((range) => ({
    ...range,
    extents: range.extents.map(({ chain, start }) => ({ chain: chain.filter(survives), start })),
  }));
  const affected = activeOf(current.ranges).extents.map(({ chain }) => !chain.every(survives));
  return refilledRanges(current, ranges, affected, refill);
}

/** Adds spares to the short chains of the active range. Returns undefined if there is nothing to do. */
export function withRefilledChains(current: Projection, refill: Refill): Refilled | undefined {
  const short = activeOf(current.ranges).extents.map(({ chain }) => chain.length < refill.replicas);
  if (refill.spares.length === 0 || !short.includes(true)) return undefined;
  return refilledRanges(current, current.ranges, short, refill);
}

/**
 * Adds one extent for each of `chains`, starting at position `at`. The caller must ensure that no position
 * from `at` on has been granted. Chains that have lost all their units end at `at`.
 */
export function withAddedChains(
  current: Projection,
  chains: readonly UnitId[][],
  at: number,
): Projection {
  const active = activeOf(current.ranges);
  const { from, extents } = active;
  assert(at >= from, 'a new range must not begin below the active range');
  checkUnused(current, chains.flat());
  const continued = extents.map(({ chain, start }, i) => ({
    chain,
    start: start + rowsBefore(at - from, i, extents.length),
  }));
  const alive = continued.filter(({ chain }) => chain.length > 0);
  const added = chains.map((chain) => ({ chain, start: 0 }));
  const ended = at === from ? [] : [{ from, to: at, extents }];
  const earlier = current.ranges.slice(0, -1);
  return withRanges(current, [...earlier, ...ended, { from: at, extents: [...alive, ...added] }]);
}

/** Returns the first pending rebuild, ordered by range and then by chain, or undefined if there is none. */
export function rebuildOf({ ranges }: Projection): Rebuild | undefined {
  for (const [r, range] of ranges.entries()) {
    for (const [e, { chain, start }] of range.extents.entries()) {
      if (chain.length === 0) continue;
      const to = start + rowsOf(range, e);
      const unit = missingFrom(ranges, r, chain, { start, to });
      if (unit === undefined) continue;
      return { unit, range: r, extent: e, from: start, to, source: chain[chain.length - 1] };
    }
  }
  return undefined;
}

/**
 * Adds the rebuilt unit to the END of its extent's chain. `rebuild` must be the result of
 * `rebuildOf(current)`, and all its rows must have been copied.
 */
export function joined(current: Projection, rebuild: Rebuild): Projection {
  const { unit, range: r, extent: e } = rebuild;
  const range = current.ranges[r];
  const extent = range?.extents[e];
  assert(
    extent?.start === rebuild.from &&
      extent.start + rowsOf(range, e) === rebuild.to &&
      extent.chain[extent.chain.length - 1] === rebuild.source,
    'a rebuild must belong to this projection',
  );
  const extents = range.extents.with(e, { ...extent, chain: [...extent.chain, unit] });
  return withRanges(current, current.ranges.with(r, { ...range, extents }));
}

/**
 * Replaces the ranges that end at or below `position` with a single range without replicas. Everything below
 * `position` must have been trimmed, or evicted to the store's file.
 */
export function forgetRanges(ranges: readonly Range[], position: number): readonly Range[] {
  const retained = ranges.filter(({ to }) => to === undefined || to > position);
  const to = retained[0].from;
  return to === 0 ? ranges : [{ from: 0, to, extents: [{ chain: [], start: 0 }] }, ...retained];
}

function withRanges(current: Projection, ranges: readonly Range[]): Projection {
  const projection = { ...current, epoch: current.epoch + 1, ranges: coalesced(ranges) };
  checkProjection(projection);
  return projection;
}

function activeOf(ranges: readonly Range[]): Range {
  return ranges[ranges.length - 1];
}

function checkUnused(current: Projection, units: readonly UnitId[]): void {
  const serving = new Set(new ProjectionMap(current).units());
  assert(
    !units.some((unit) => serving.has(unit)),
    'an added unit must not already be in the projection',
  );
}

/** Adds spares to the affected extents only. `ranges` are the ranges of `current` without the lost units. */
function refilledRanges(
  current: Projection,
  ranges: readonly Range[],
  affected: readonly boolean[],
  { spares, replicas, writtenLimitOf, tail: knownTail = 0 }: Refill,
): Refilled {
  checkUnused(current, spares);
  const { from, extents } = activeOf(ranges);
  const chains = extents.map(({ chain }) => [...chain]);
  const short = chains.filter((_, i) => affected[i]);
  const taken = assignSpares(spares, short, replicas);
  if (taken.length === 0) return { projection: withRanges(current, ranges), taken };

  // If an extent has no survivor, what it held is unknown. It may have held any position below the log's
  // tail, and a spare must not report such a position as unwritten. So query all extents, and also use the
  // known tail: if the extent lost its units in an earlier epoch, they can no longer be queried.
  const isUnknown = extents.some(({ chain }, i) => affected[i] && chain.length === 0);
  const slowTail = affectedTail(current, affected, isUnknown, writtenLimitOf);
  const tail = isUnknown ? Math.max(slowTail, knownTail) : slowTail;
  const rows = Math.ceil((tail - from) / extents.length);
  const split = from + rows * extents.length;
  const next: Range = {
    from: split,
    extents: extents.map(({ start }, i) => ({ chain: chains[i], start: start + rows })),
  };
  const earlier = ranges.slice(0, -1);
  const ended = rows === 0 ? [] : [{ from, to: split, extents }];
  return { projection: withRanges(current, [...earlier, ...ended, next]), taken };
}

/** Appends the spares in order, each to the chain that is shortest at that point. */
function assignSpares(
  spares: readonly UnitId[],
  chains: readonly UnitId[][],
  chainLengthMax: number,
): UnitId[] {
  const taken: UnitId[] = [];
  for (const spare of spares) {
    const shortest = Math.min(chainLengthMax, ...chains.map(({ length }) => length));
    const chain = chains.find(({ length }) => length === shortest && length < chainLengthMax);
    if (chain === undefined) break;
    chain.push(spare);
    taken.push(spare);
  }
  return taken;
}

/** Computes the slow tail over the affected extents, or over all if `all` is set. Lost units are included. */
function affectedTail(
  current: Projection,
  affected: readonly boolean[],
  all: boolean,
  writtenLimitOf: WrittenLimitOf,
): number {
  const queried = new Set<UnitId>();
  for (const [i, { chain }] of activeOf(current.ranges).extents.entries()) {
    if (all || affected[i]) for (const unit of chain) queried.add(unit);
  }
  return new ProjectionMap(current).tailFrom((unit) =>
    queried.has(unit) ? writtenLimitOf(unit) : 0,
  );
}

interface Rows {
  readonly start: number;
  readonly to: number;
}

/**
 * Returns the first unit that a later range adds to `chain`, and to which no range assigns the addresses
 * `rows`. `r` is the index of the chain's range.
 */
function missingFrom(
  ranges: readonly Range[],
  r: number,
  chain: readonly UnitId[],
  rows: Rows,
): UnitId | undefined {
  const inRange = new Set(ranges[r].extents.flatMap((extent) => extent.chain));
  for (const later of ranges.slice(r + 1)) {
    for (const { chain: longer } of later.extents) {
      if (!chain.every((unit) => longer.includes(unit))) continue;
      const unit = longer.find((u) => !inRange.has(u) && !isUsed(ranges, u, rows));
      if (unit !== undefined) return unit;
    }
  }
  return undefined;
}

function isUsed(ranges: readonly Range[], unit: UnitId, rows: Rows): boolean {
  return ranges.some((range) =>
    range.extents.some(({ chain, start }, i) => {
      const overlaps = start < rows.to && rows.start < start + rowsOf(range, i);
      return overlaps && chain.includes(unit);
    }),
  );
}

/** Merges adjacent ranges that continue the same mapping. */
function coalesced(ranges: readonly Range[]): Range[] {
  const merged: Range[] = [];
  for (const range of ranges) {
    const last = merged[merged.length - 1];
    if (last !== undefined && continues(last, range)) {
      merged[merged.length - 1] = { ...range, from: last.from, extents: last.extents };
    } else merged.push(range);
  }
  return merged;
}

function continues(last: Range, { from, extents }: Range): boolean {
  const rows = (from - last.from) / last.extents.length;
  if (extents.length !== last.extents.length) return false;
  return extents.every(({ chain, start }, i) => {
    const before = last.extents[i];
    // Comparing the chains as strings is safe, because unit ids are numbers.
    return start === before.start + rows && `${chain}` === `${before.chain}`;
  });
}
