/**
 * Reconfiguration (protocol.md#reconfigure) has three steps: seal the components that change, wait until no
 * thread is in flight under the old epoch, and propose the next projection. Any number of threads may do
 * this at any time. The first proposal for an epoch wins, and the other threads start again from that
 * projection.
 *
 * The caller performs every step itself on shared memory, so no other thread has to be alive. The caller
 * may die at any point: any thread that finds a seal without a next projection finishes the
 * reconfiguration, and a spare that the caller had claimed is claimed and wiped again.
 */

import {
  hostIndexOf,
  sequencerActor,
  type UnitId,
  unitActor,
  unitId,
  unitIndex,
} from '../../actors/actor-ids.ts';
import { DRAIN_CHECK_MS, DRAIN_CHECK_MS_MAX } from '../../actors/config.ts';
import { slowTailOf, tailOf } from '../../actors/log-memory.ts';
import { type ActorId, MessageType } from '../../actors/message.ts';
import {
  cloned,
  forgetRanges,
  joined,
  type Rebuild,
  withAddedChains,
  withoutUnits,
  withRefilledChains,
  withSequencer,
} from '../../actors/next-projection.ts';
import { NO_SEQUENCER, type Projection, type ProjectionMap } from '../../actors/projection.ts';
import { REPLACED } from '../../actors/sequencer.ts';
import { Counter } from '../../actors/thread-counters.ts';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { Quiescence } from '../../shared-memory/quiescence.ts';
import { Deadline, timeoutError } from '../log/deadline.ts';
import type { LogAccess } from '../log/log-access.ts';
import { call, type Procedure, pause } from '../log/procedure.ts';
import { pickHostThread } from './placement.ts';
import { buildSequencer } from './sequencer-build.ts';

/**
 * What a reconfiguration changes. An empty object installs the same projection in the next epoch, which makes
 * the log usable again after an abandoned seal.
 */
export interface Change {
  /** The units to remove from every chain. */
  readonly lost?: ReadonlySet<UnitId>;
  /**
   * The units whose thread has died or stalled, and which move to another thread with their memory intact.
   */
  readonly revived?: ReadonlySet<UnitId>;
  /** Whether to add spares to the chains of the active range that have too few replicas. */
  readonly refill?: boolean;
  /** The number of units to add. */
  readonly add?: number;
  /** A completed rebuild, whose unit joins its chain. */
  readonly joined?: Rebuild;
  readonly sequencer?: 'replace' | 'none';
  /** Set if the application requested the change, as opposed to a repair. */
  readonly isRequested?: true;
}

/** Returns the change that is still needed, or undefined if there is none. It is called for each attempt. */
export type Plan = (client: LogAccess) => Change | undefined;

/** A thread that loses the race for an epoch waits for a random time up to this long before it retries. */
const BACK_OFF_MS = 1;

/**
 * Reconfigures the log according to `plan`, builds the sequencer if necessary, and returns the resulting
 * projection. Throws ERR_TIMEOUT if other threads keep winning the race, a flight does not end, or the
 * sequencer is not built in time. Throws ERR_LOG_FULL if there are too few spares to add, or no epochs left.
 */
export function* reconfigure(client: LogAccess, plan: Plan): Procedure<Projection> {
  const deadline = new Deadline(client);
  for (;;) {
    client.refreshProjection();
    const change = plan(client);
    if (change === undefined) break;
    if (yield* attempt(client, change, deadline)) {
      if (change.joined === undefined) client.counters.add(Counter.RECONFIGURATIONS);
      break;
    }
    if (deadline.passed)
      throw timeoutError('a reconfiguration', 'other threads kept reconfiguring first');
    yield* pause(BACK_OFF_MS * client.context.random());
  }
  yield* buildSequencer(client, deadline);
  return client.map.projection;
}

/** Makes one attempt. Returns true if its projection was installed. */
function* attempt(client: LogAccess, change: Change, deadline: Deadline): Procedure<boolean> {
  const { map, memory, incarnation } = client;
  const spares = claimSpares(client, sparesWanted(client, change));
  try {
    // Check BEFORE sealing anything, so that a rejected change leaves the log as it is.
    if (client.map !== map) return false;
    checkCapacity(client, change, spares.length);
    yield* seal(client, map, change);
    if (!(yield* drainFlights(client, map, deadline))) return false;
    // Nothing yields from here to the proposal, so all of it happens in one flight. Other threads still run.
    if (removesLastIntactReplica(client, change)) return false;
    breakOrphanedLock(client, change);
    retainTail(client);
    const { projection, taken } = nextProjection(client, map, change, spares);
    const next = withoutTrimmed(client, withSequencerOf(projection, change));
    for (const spare of spares) {
      if (taken.includes(spare.unit)) wipeSpare(client, spare, next);
    }
    assignHostThreads(client, next, change, taken);
    const outcome = propose(client, next, change);
    if (outcome === 'full') {
      throw new TangoError(
        'ERR_LOG_FULL',
        `the log has reached its maximum number of reconfigurations: epoch=${next.epoch}`,
      );
    }
    client.refreshProjection();
    // A position is now decided if the only replica that lacked its entry has been removed.
    memory.views.wakeReaders();
    return outcome === 'written';
  } finally {
    for (const { unit } of spares) memory.unit(unit).unclaim(incarnation);
  }
}

/**
 * Proposes the next projection. Removing the sequencer requires the sequencer's lock: a migration to etcd
 * holds that lock to stop all appends, and appends without a sequencer would bypass it.
 */
function propose({ memory, incarnation }: LogAccess, next: Projection, { sequencer }: Change) {
  if (sequencer !== 'none') return memory.layoutStore.propose(next);
  if (!memory.sequencer.tryLock(incarnation)) return 'locked';
  const outcome = memory.layoutStore.propose(next);
  memory.sequencer.unlock();
  return outcome;
}

/**
 * Throws ERR_LOG_FULL if there are too few spares, or too few epochs left for a requested change. The last
 * epochs are reserved for repairs: a log that cannot be reconfigured would not survive the exit of a
 * thread.
 */
function checkCapacity({ map, memory }: LogAccess, change: Change, spares: number): void {
  if (change.add !== undefined && spares < change.add) {
    const text = `too few spare storage units: add=${change.add}, spare=${spares}; raise spareUnits`;
    throw new TangoError('ERR_LOG_FULL', text);
  }
  if (change.isRequested && memory.layoutStore.isNearlyFull()) {
    const text = `the log has been reconfigured too many times: epoch=${map.epoch}`;
    throw new TangoError('ERR_LOG_FULL', `${text}; the count starts again when the log is opened`);
  }
}

/** Returns how many spares the change may use, including spares for replicas that were lost earlier. */
function sparesWanted({ map, memory }: LogAccess, change: Change): number {
  const missing = map.active.extents.reduce(
    (sum, { chain }) => sum + Math.max(0, memory.sizes.replicas - chain.length),
    0,
  );
  const { lost, refill, add = 0 } = change;
  return add + (refill || lost !== undefined ? missing + (lost?.size ?? 0) : 0);
}

/** Seals the current epoch in the units that the change affects, and in the sequencer if it is affected. */
function* seal(client: LogAccess, map: ProjectionMap, change: Change): Procedure<void> {
  const { epoch } = map;
  const oneSided = true;
  for (const unit of unitsToSeal(client, map, change)) {
    yield* call({ oneSided, to: unitActor(unit), type: MessageType.UNIT_SEAL, epoch });
  }
  // Only the sequencer can grant the positions that added units will store, so adding units seals it too.
  if (change.sequencer === undefined && change.add === undefined) return;
  const value = change.sequencer === 'replace' ? REPLACED : 0;
  const to = sequencerActor(0);
  yield* call({ oneSided, to, type: MessageType.SEQUENCER_SEAL, epoch, value });
}

/** Returns the units to seal, according to the table in protocol.md#reconfigure. */
function unitsToSeal({ memory }: LogAccess, map: ProjectionMap, change: Change): Set<UnitId> {
  const { lost, revived, refill, add, joined: rebuilt, sequencer } = change;
  const isLost = (unit: UnitId): boolean => lost?.has(unit) === true;
  const active = map.active.extents.map(({ chain }) => chain);
  const all = map.projection.ranges.flatMap(({ extents }) => extents.map(({ chain }) => chain));
  const changing = all.filter((chain) => chain.some(isLost));
  if (refill) changing.push(...active.filter(({ length }) => length < memory.sizes.replicas));
  const losesActiveChain = lost !== undefined && active.some((chain) => chain.every(isLost));
  const changesNoUnit = !lost && !revived && !refill && !add && !rebuilt;
  const addsWithoutSequencer = map.sequencer === NO_SEQUENCER && add !== undefined;
  if (sequencer !== undefined || losesActiveChain || changesNoUnit || addsWithoutSequencer)
    changing.push(...active);
  return new Set([...(revived ?? []), ...changing.flat()]);
}

/** Waits until every flight in progress has ended. Returns false if another projection is installed. */
function* drainFlights(
  client: LogAccess,
  map: ProjectionMap,
  deadline: Deadline,
): Procedure<boolean> {
  const quiescence = new Quiescence(client.memory.threads);
  quiescence.begin();
  // This thread is in flight too. The pause ends its flight.
  yield* pause(0);
  // A flight takes microseconds, unless its thread is waiting for a core or has died unnoticed.
  for (let pauseMs = DRAIN_CHECK_MS; !quiescence.passed() && client.isCurrent;) {
    if (deadline.passed)
      throw timeoutError('a reconfiguration', 'a thread has not finished its current step');
    yield* pause(pauseMs);
    pauseMs = Math.min(2 * pauseMs, DRAIN_CHECK_MS_MAX);
  }
  return client.map === map && client.isCurrent;
}

/**
 * Returns true if the change would remove an intact unit from a chain, and leave only units whose contents
 * are lost. Call it AFTER the seal: contents may have been lost since the change was planned.
 */
function removesLastIntactReplica({ map, memory }: LogAccess, { lost }: Change): boolean {
  if (lost === undefined) return false;
  const isIntact = (unit: UnitId): boolean => !memory.unit(unit).lost();
  return map.projection.ranges.some(({ extents }) =>
    extents.some(({ chain }) => {
      const remaining = chain.filter((unit) => !lost.has(unit));
      return remaining.length > 0 && !remaining.some(isIntact) && chain.some(isIntact);
    }),
  );
}

/**
 * Breaks the sequencer's lock if its holder has died. This is safe because the log is sealed and drained,
 * and the next sequencer's state is built from the log.
 */
function breakOrphanedLock(client: LogAccess, change: Change): void {
  const { sequencer } = client.memory;
  const owner = sequencer.lockOwner();
  if (change.sequencer === undefined || owner === 0) return;
  if (!client.membership.lives(owner)) sequencer.breakLock(owner);
}

/**
 * Keeps the next projection from lowering the tail of a log without a sequencer. It may merge the active
 * range with the previous one, or remove the only unit that has the last entry. The condition depends only
 * on the projection, because other threads may seal or build the sequencer before the proposal.
 */
function retainTail({ map, memory }: LogAccess): void {
  if (map.sequencer === NO_SEQUENCER) memory.sequencer.raiseTailFloor(slowTailOf(memory, map));
}

/** Returns the next projection, still with the old sequencer, and the spares that it uses (`taken`). */
function nextProjection(
  client: LogAccess,
  map: ProjectionMap,
  change: Change,
  spares: readonly Spare[],
): { projection: Projection; taken: readonly UnitId[] } {
  const { memory } = client;
  const { replicas } = memory.sizes;
  const current = map.projection;
  const units = spares.map(({ unit }) => unit);
  const refill = {
    spares: units,
    replicas,
    writtenLimitOf: (unit: UnitId) => memory.unit(unit).slots.writtenLimit(),
    tail: tailOf(memory, map),
  };
  if (change.lost !== undefined) return withoutUnits(current, { ...refill, lost: change.lost });
  if (change.refill) return withRefilledChains(current, refill) ?? unchanged(current);
  if (change.joined !== undefined) {
    return { projection: joined(current, change.joined), taken: [] };
  }
  if (change.add === undefined) return unchanged(current);
  const chains: UnitId[][] = [];
  for (let i = 0; i < change.add; i += replicas) chains.push(units.slice(i, i + replicas));
  // Also check the units, because a sequencer that is not built yet may not know what has been written.
  const at = Math.max(tailOf(memory, map), slowTailOf(memory, map), map.active.from);
  return { projection: withAddedChains(current, chains, at), taken: units.slice(0, change.add) };
}

function unchanged(current: Projection): { projection: Projection; taken: readonly UnitId[] } {
  return { projection: cloned(current), taken: [] };
}

/**
 * Sets the projection's sequencer. Its id is derived from the epoch modulo SEQUENCERS_MAX, so it may equal
 * its predecessor's id. That is harmless, because the id only routes messages: the state is in shared memory,
 * requests are checked by epoch, and `sequencerSince` distinguishes one sequencer from the next.
 */
function withSequencerOf(projection: Projection, change: Change): Projection {
  if (change.sequencer === undefined) return projection;
  const isNone = change.sequencer === 'none';
  return withSequencer(projection, isNone ? NO_SEQUENCER : sequencerActor(projection.epoch));
}

/**
 * Drops the ranges whose positions are all trimmed or evicted to the file. This keeps projections short. A
 * unit that only those ranges used becomes a spare.
 */
function withoutTrimmed({ memory }: LogAccess, projection: Projection): Projection {
  return { ...projection, ranges: forgetRanges(projection.ranges, memory.sequencer.memoryMark()) };
}

/**
 * Assigns host threads to new and revived actors. Call it BEFORE installing the projection that uses them.
 */
function assignHostThreads(
  client: LogAccess,
  next: Projection,
  change: Change,
  taken: readonly UnitId[],
) {
  const moving = new Set<UnitId>([...taken, ...(change.revived ?? [])]);
  for (const unit of moving) {
    const peers = next.ranges.flatMap(({ extents }) =>
      extents.flatMap(({ chain }) => (chain.includes(unit) ? chain : [])),
    );
    move(client, unitActor(unit), peers.filter((peer) => !moving.has(peer)).map(unitActor));
  }
  if (change.sequencer === 'replace') move(client, next.sequencer, []);
}

function move(client: LogAccess, actor: ActorId, peers: readonly ActorId[]): void {
  const host = pickHostThread(client.memory, client.map, client.suspects, peers);
  if (host !== undefined) client.memory.hosts.move(hostIndexOf(actor), host);
}

/** Unit memory that is not in the projection. It is wiped before every use (protocol.md#fresh-spare). */
interface Spare {
  readonly index: number;
  /** The id that the unit will have once it is wiped. */
  readonly unit: UnitId;
}

/** Claims up to `count` spares for the calling thread. The caller must unclaim them afterwards. */
function claimSpares(client: LogAccess, count: number): Spare[] {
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
function wipeSpare({ memory }: LogAccess, spare: Spare, next: Projection): void {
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
