/**
 * Spare storage units: unit memory that is not in the projection. A spare is wiped before every attempt to
 * use it (protocol.md#fresh-spare).
 */
import { type UnitId, unitId, unitIndex } from '../../actors/actor-ids.ts';
import type { Projection } from '../../actors/projection.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { LogAccess } from '../log/log-access.ts';

export interface Spare {
  readonly index: number;
  /** The id that the unit will have once it is wiped. */
  readonly unit: UnitId;
}

/** Claims up to `count` spares for the calling thread. The caller must unclaim them afterwards. */
export function claimSpares(client: LogAccess, count: number): Spare[] {
  const { memory, incarnation } = client;
  const spares: Spare[] = [];
  for (let index = 0; index < memory.unitCount && spares.length < count; index++) {
    if (isInProjection(client, index)) continue;
    const unit = memory.unit(index);
    const claimant = unit.claimant();
    if (claimant !== 0 && client.membership.lives(claimant)) continue;
    if (!unit.claim(claimant, incarnation)) continue;
    // Check again AFTER the claim: the previous claimant may have just added the unit to the projection.
    client.refreshProjection();
    if (isInProjection(client, index)) unit.unclaim(incarnation);
    else spares.push({ index, unit: unitId(index, unit.tenancy() + 1) });
  }
  return spares;
}

/** Returns whether there is a spare that no live thread has claimed. */
export function hasSpare(client: LogAccess): boolean {
  const { memory, membership } = client;
  return [...Array(memory.unitCount).keys()].some((index) => {
    const claimant = memory.unit(index).claimant();
    return (claimant === 0 || !membership.lives(claimant)) && !isInProjection(client, index);
  });
}

function isInProjection({ map }: LogAccess, index: number): boolean {
  return map.units().some((unit) => unitIndex(unit) === index);
}

/**
 * Wipes a spare and gives it the watermark of its new chain. Call it only after waiting for quiescence, so
 * that no thread is still using the spare's memory under an earlier projection.
 */
export function wipeSpare({ memory }: LogAccess, spare: Spare, next: Projection): void {
  const { extents } = next.ranges[next.ranges.length - 1];
  const extent = extents.find(({ chain }) => chain.includes(spare.unit));
  assert(extent !== undefined, 'a spare that is used must be in the active range');
  const others = extent.chain.filter((unit) => unit !== spare.unit);
  const survivor = others.find((unit) => memory.unitAt(unitIndex(unit)) === unit);
  const watermark = survivor === undefined ? extent.start : memory.unit(survivor).slots.watermark();
  const tenancy = memory.unit(spare.index).wipe(watermark, next.epoch - 1);
  assert(
    unitId(spare.index, tenancy) === spare.unit,
    'a claimed spare must have only one claimant',
  );
}
