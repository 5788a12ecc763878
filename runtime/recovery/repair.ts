/**
 * Diagnoses and repairs the log. The monitor does so as soon as a thread dies. Any other client does so if it
 * has waited `takeoverMs` for the repair, and so does the owner (supervision.ts).
 */
import { hostIndexOf, type UnitId, unitActor } from '../../actors/actor-ids.ts';
import type { ActorId } from '../../actors/message.ts';
import { NO_SEQUENCER } from '../../actors/projection.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import { hasActorThreads } from '../log/client-options.ts';
import type { LogAccess } from '../log/log-access.ts';
import type { Procedure } from '../log/procedure.ts';
import { type Change, reconfigure } from './reconfigure.ts';

type IsDead = (actor: ActorId) => boolean;

/** Repairs every fault that diagnose() finds, and finishes any abandoned reconfiguration. */
export function* repair(client: LogAccess): Procedure<void> {
  yield* reconfigure(client, (one) => diagnose(one) ?? (isSealed(one) ? {} : undefined));
}

/** Returns the change that dead threads and lost units require, or undefined if none is needed. */
export function diagnose(client: LogAccess): Change | undefined {
  const { memory, suspects } = client;
  const isDead: IsDead = (actor) => {
    const host = memory.hosts.hostOf(hostIndexOf(actor));
    return host < 0 || memory.threads.state(host) !== ThreadState.ALIVE || suspects.has(host);
  };
  const { lost, revived } = classifyFailedUnits(client, isDead);
  const needsSequencer = isSequencerLost(client, isDead);
  if (lost.size === 0 && revived.size === 0 && !needsSequencer) return undefined;
  return {
    ...(lost.size > 0 && { lost }),
    ...(revived.size > 0 && { revived }),
    ...(needsSequencer && { sequencer: 'replace' as const }),
  };
}

/**
 * Divides the failed units into those to remove (`lost`) and those to move to another thread (`revived`). A
 * unit has failed if its thread is dead, or if its contents are marked as lost. A unit whose contents are
 * intact is revived if one of its chains has no working replica. All other failed units are removed.
 */
function classifyFailedUnits({ map, memory }: LogAccess, isDead: IsDead) {
  const lost = new Set<UnitId>();
  const revived = new Set<UnitId>();
  const dead = new Set(map.units().filter((unit) => isDead(unitActor(unit))));
  const corrupt = new Set(map.units().filter((unit) => memory.unit(unit).lost()));
  for (const { extents } of map.projection.ranges) {
    for (const { chain } of extents) {
      if (chain.some((unit) => !dead.has(unit) && !corrupt.has(unit))) continue;
      for (const unit of chain) if (!corrupt.has(unit)) revived.add(unit);
    }
  }
  for (const unit of [...dead, ...corrupt]) if (!revived.has(unit)) lost.add(unit);
  // If no thread can host the revived units, they stay where they are until one has started.
  return { lost, revived: hasActorThreads(memory) ? revived : new Set<UnitId>() };
}

function isSequencerLost({ map, memory, membership }: LogAccess, isDead: IsDead): boolean {
  if (map.sequencer === NO_SEQUENCER) return false;
  const { sequencer } = memory;
  const holder = sequencer.lockOwner();
  if (holder !== 0 && !membership.lives(holder)) return true;
  // A thread sealed the sequencer to replace it, but never installed the next projection.
  if (sequencer.requiredBuildEpoch() > map.projection.sequencerSince) return true;
  return isDead(map.sequencer) && hasActorThreads(memory);
}

/** Returns whether the current epoch is sealed anywhere: a reconfiguration is in progress or abandoned. */
export function isSealed({ map, memory }: Pick<LogAccess, 'map' | 'memory'>): boolean {
  const { epoch, sequencer } = map;
  if (sequencer !== NO_SEQUENCER && memory.sequencer.sealedEpoch() >= epoch) return true;
  return map.units().some((unit) => memory.unit(unit).slots.sealedEpoch() >= epoch);
}
