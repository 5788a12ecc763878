/** Validates and performs the reconfigurations that an application requests with `log.reconfigure()`. */

import type { UnitId } from '../../actors/actor-ids.ts';
import { STORAGE_UNITS_MAX } from '../../actors/config.ts';
import { NO_SEQUENCER, type Projection } from '../../actors/projection.ts';
import { checkInteger, checkKeys, invalid } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { LogAccess } from '../log/log-access.ts';
import type { Procedure } from '../log/procedure.ts';
import { reconfigure } from './reconfigure.ts';

/**
 * The change that {@link SharedLog.reconfigure} makes. Set at least one field. The fields are applied in
 * the order `remove`, `add`, `sequencer`. If one of them fails, the earlier ones remain in effect.
 */
export interface ProjectionChange {
  /**
   * The storage unit to remove. It leaves all of its chains, and a spare replaces it if one is available. A
   * unit that holds the only replica of a position cannot be removed.
   */
  readonly remove?: UnitId | undefined;
  /**
   * The number of storage units to add: a multiple of `replicas`. The log uses them for positions from the
   * current tail on. They are taken from the `spareUnits`. A log in etcd or with `processes: true` does not
   * support this.
   */
  readonly add?: number | undefined;
  /**
   * `'replace'` starts a new sequencer, even if the log has none. `'none'` removes the sequencer: appends
   * then probe for the next free position, which is slower, and there are no streams and no objects. A log
   * on disk or in etcd does not support `'none'`.
   */
  readonly sequencer?: 'replace' | 'none' | undefined;
}

const KEYS = ['remove', 'add', 'sequencer'];

/** Validates a requested change before anything is sealed. Throws ERR_INVALID_ARGUMENT or ERR_UNSUPPORTED. */
export function checkChange(client: LogAccess, change: ProjectionChange): void {
  checkKeys('reconfigure', change, KEYS);
  const { remove, add, sequencer } = change;
  if (remove === undefined && add === undefined && sequencer === undefined) {
    throw invalid('change', change, `an object with at least one of ${KEYS.join(', ')}`);
  }
  if (sequencer !== undefined && sequencer !== 'replace' && sequencer !== 'none') {
    throw invalid('sequencer', sequencer, "'replace' or 'none'");
  }
  const { outlivesProcess, hasOtherProcesses } = client.memory.capabilities;
  // Only the sequencer can limit how far the tail runs ahead of the disk (protocol.md#durable), and a gateway
  // needs the sequencer to place entries.
  if (sequencer === 'none' && outlivesProcess) {
    throw invalid('sequencer', sequencer, "'replace' for a log on disk or in etcd");
  }
  if (add !== undefined) {
    const { replicas } = client.memory.sizes;
    if (hasOtherProcesses) {
      const text = 'cannot add storage units to a log that several processes can share';
      throw new TangoError('ERR_UNSUPPORTED', text);
    }
    checkInteger('add', add, 1, STORAGE_UNITS_MAX);
    if (add % replicas !== 0) throw invalid('add', add, `a multiple of replicas=${replicas}`);
  }
  client.refreshProjection();
  if (remove !== undefined) checkRemovable(client, remove);
}

/** Throws unless `unit` is in the projection, and every position on it has another intact replica. */
function checkRemovable({ map, memory }: LogAccess, unit: UnitId): void {
  if (!map.has(unit)) {
    throw invalid('remove', unit, `a storage unit of the projection (${map.units().join(', ')})`);
  }
  const isLastReplica = (chain: readonly UnitId[]): boolean =>
    chain.includes(unit) && chain.every((other) => other === unit || memory.unit(other).lost());
  for (const { from, to, extents } of map.projection.ranges) {
    if (!extents.some(({ chain }) => isLastReplica(chain))) continue;
    const text = `the unit holds the last replica of positions [${from}, ${to ?? 'the tail'})`;
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: remove=${unit}`, { position: from });
  }
}

/**
 * Performs a validated change, with one reconfiguration for each field that is set. If a later
 * reconfiguration fails, the earlier ones remain in effect.
 */
export function* applyProjectionChange(
  client: LogAccess,
  change: ProjectionChange,
): Procedure<Projection> {
  const { remove, add, sequencer } = change;
  const isRequested = true;
  if (remove !== undefined) {
    const lost = new Set([remove]);
    yield* reconfigure(client, ({ map }) => {
      if (!map.has(remove)) return undefined;
      checkRemovable(client, remove);
      return { lost, isRequested };
    });
  }
  if (add !== undefined) yield* reconfigure(client, () => ({ add, isRequested }));
  if (sequencer !== undefined) {
    yield* reconfigure(client, ({ map }) => {
      const isAlreadyDone = sequencer === 'none' && map.sequencer === NO_SEQUENCER;
      return isAlreadyDone ? undefined : { sequencer, isRequested };
    });
  }
  return client.map.projection;
}
