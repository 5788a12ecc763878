/** Describes projection changes and thread roles in words. */
import type { UnitId } from '../../actors/actor-ids.ts';
import type { LayoutStore } from '../../actors/layout-store.ts';
import { NO_SEQUENCER, type Projection } from '../../actors/projection.ts';

export interface ThreadRoles {
  /**
   * Any of `sequencer`, `housekeeper`, `journal`, `gateway`, `owner` and `attached`. The maintainer of a
   * shared store is listed as `journal`.
   */
  readonly roles: readonly string[];
  readonly units: readonly UnitId[];
}

/** The number of rows in the Events panel. */
export const CHANGES_MAX = 12;

/**
 * Describes the projection changes after epoch `known`, up to `epoch`. Returns at most the last
 * CHANGES_MAX, oldest first.
 */
export function changesSince(store: LayoutStore, known: number, epoch: number): string[] {
  const changes: string[] = [];
  let before = store.read(Math.max(known, epoch - CHANGES_MAX));
  for (let next = (before?.epoch ?? epoch) + 1; next <= epoch; next++) {
    const projection = store.read(next);
    // An epoch is skipped if its proposal failed.
    if (projection === undefined) continue;
    if (before !== undefined) changes.push(describeChange(before, projection));
    before = projection;
  }
  return changes;
}

export function describeChange(before: Projection, after: Projection): string {
  const [old, now] = [before, after].map(unitsOf);
  const gone = [...old].filter((unit) => !now.has(unit));
  const added = [...now].filter((unit) => !old.has(unit));
  const parts = [
    ...(gone.length > 0 ? [`${formatUnits(gone)} removed`] : []),
    ...(added.length > 0 ? [`${formatUnits(added)} added`] : []),
  ];
  if (after.sequencer !== before.sequencer || after.sequencerSince !== before.sequencerSince) {
    parts.push(after.sequencer === NO_SEQUENCER ? 'sequencer removed' : 'a new sequencer');
  }
  const [oldFrom, from] = [before, after].map(({ ranges }) => ranges[ranges.length - 1].from);
  if (from > oldFrom) parts.push(`a new range from position ${from.toLocaleString('en')}`);
  // After a rebuild, the new unit joins the chain of the older positions, which adds a replica. If the older
  // range then equals the last range, the two are merged, so that the last range starts earlier.
  const isCopied =
    from === oldFrom && added.length === 0 && countReplicas(after) > countReplicas(before);
  if (from < oldFrom || isCopied) {
    parts.push('older positions copied to a new unit');
  }
  if (parts.length === 0) parts.push('the same units and sequencer');
  return `epoch ${after.epoch}: ${parts.join(', ')}`;
}

/** Describes a thread's roles, such as `sequencer, units 0, 1`. */
export function describeRoles({ roles, units: served }: ThreadRoles): string {
  return [...roles, ...(served.length > 0 ? [formatUnits(served)] : [])].join(', ') || 'idle';
}

export function formatUnits(list: readonly number[]): string {
  return `${list.length === 1 ? 'unit' : 'units'} ${list.join(', ')}`;
}

/** Counts the replicas in all chains of all ranges. */
function countReplicas({ ranges }: Projection): number {
  const chains = ranges.flatMap(({ extents }) => extents.map(({ chain }) => chain));
  return chains.reduce((sum, { length }) => sum + length, 0);
}

function unitsOf({ ranges }: Projection): Set<number> {
  return new Set(ranges.flatMap(({ extents }) => extents.flatMap(({ chain }) => chain)));
}
