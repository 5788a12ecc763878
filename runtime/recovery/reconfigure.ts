/**
 * Reconfiguration (protocol.md#reconfigure): seal what changes, wait until no thread is in flight under the
 * old epoch, propose the next projection. Any thread may do it, at any time, any number at once; the first
 * proposal for an epoch wins, and the others begin anew from it.
 *
 * The caller does everything itself, on shared memory, so no other thread needs to be alive. Dying at any
 * point is harmless: a seal without a successor is rolled forward by any thread that meets it, a claimed
 * spare is claimed again and wiped again.
 */
import { homeIndexOf, sequencerActor, type UnitId, unitActor } from '../../actors/actor-ids.ts';
import { DRAIN_CHECK_MS, DRAIN_CHECK_MS_MAX } from '../../actors/config.ts';
import { slowTailOf, tailOf } from '../../actors/log-memory.ts';
import { type ActorId, MessageType } from '../../actors/message.ts';
import {
  cloned,
  forgetRanges,
  grown,
  joined,
  type Rebuild,
  refilled,
  withoutUnits,
  withSequencer,
} from '../../actors/next-projection.ts';
import { NO_SEQUENCER, type Projection, type ProjectionMap } from '../../actors/projection.ts';
import { REPLACED } from '../../actors/sequencer.ts';
import { TangoError } from '../../common/tango-error.ts';
import { Quiescence } from '../../shared-memory/quiescence.ts';
import { Deadline, lateError } from '../log/deadline.ts';
import type { LogAccess } from '../log/log-access.ts';
import { call, type Procedure, pause } from '../log/procedure.ts';
import { pickHome } from './homes.ts';
import { buildSequencer } from './sequencer-build.ts';
import { claimSpares, type Spare, wipeSpare } from './spares.ts';

/** What a reconfiguration is to change; nothing: roll a seal forward (a clone). */
export interface Change {
  readonly lost?: ReadonlySet<UnitId>;
  /** Units whose thread has exited and whose memory goes on with another thread. */
  readonly revived?: ReadonlySet<UnitId>;
  /** Fills up short chains of the active range with spares. */
  readonly refill?: boolean;
  readonly add?: number;
  readonly joined?: Rebuild;
  readonly sequencer?: 'replace' | 'none';
  /** Requested by an application, not needed for a repair. */
  readonly asked?: true;
}

/** What to change now, if anything is left to change; called for each attempt. */
export type Plan = (client: LogAccess) => Change | undefined;

/** The loser of the race for an epoch waits for up to this long before it starts over. */
const BACK_OFF_MS = 1;

/** Returns the projection in which `plan` holds. ERR_TIMEOUT: others were faster. ERR_LOG_FULL. */
export function* reconfigure(client: LogAccess, plan: Plan): Procedure<Projection> {
  const deadline = new Deadline(client);
  for (;;) {
    client.refreshProjection();
    const change = plan(client);
    if (change === undefined) break;
    if (yield* attempt(client, change, deadline)) {
      if (change.joined === undefined) client.counters.reconfigurations++;
      break;
    }
    if (deadline.passed) throw lateError('a reconfiguration', 'others kept being faster');
    yield* pause(BACK_OFF_MS * client.context.random());
  }
  yield* buildSequencer(client, deadline);
  return client.map.projection;
}

/** True when this attempt's projection was installed. */
function* attempt(client: LogAccess, change: Change, deadline: Deadline): Procedure<boolean> {
  const { map, memory, incarnation } = client;
  const spares = claimSpares(client, sparesWanted(client, change));
  try {
    // Before anything is sealed: a refused change leaves the log as it is.
    if (client.map !== map) return false;
    checkRoom(client, change, spares.length);
    yield* seal(client, map, change);
    if (!(yield* drained(client, map, deadline))) return false;
    // From here to the proposal nothing is awaited: one flight.
    breakDeadLock(client, change);
    const { projection, taken } = nextProjection(client, map, change, spares);
    const named = withoutTrimmed(client, withSequencerOf(projection, change));
    for (const spare of spares) {
      if (taken.includes(spare.unit)) wipeSpare(client, spare, named);
    }
    moveHomes(client, named, change, taken);
    const outcome = propose(client, named, change);
    if (outcome === 'full') {
      throw new TangoError('ERR_LOG_FULL', `the layout store is full: epoch=${named.epoch}`);
    }
    client.refreshProjection();
    return outcome === 'written';
  } finally {
    for (const { unit } of spares) memory.unit(unit).unclaim(incarnation);
  }
}

/** Only the lock's owner takes the sequencer away: a move to a cluster keeps others from appending by it. */
function propose({ memory, incarnation }: LogAccess, next: Projection, { sequencer }: Change) {
  if (sequencer !== 'none') return memory.layoutStore.propose(next);
  if (!memory.sequencer.tryLock(incarnation)) return 'locked';
  const outcome = memory.layoutStore.propose(next);
  memory.sequencer.unlock();
  return outcome;
}

/** The last epochs are for repairs alone: a log that cannot change its projection is lost with a thread. */
function checkRoom({ map, memory }: LogAccess, change: Change, spares: number): void {
  if (change.add !== undefined && spares < change.add) {
    const text = `no memory is left for further storage units: add=${change.add}, spare=${spares}`;
    throw new TangoError('ERR_LOG_FULL', text);
  }
  if (change.asked && memory.layoutStore.isNearlyFull()) {
    const text = `the layout store is nearly full: epoch=${map.epoch}`;
    throw new TangoError('ERR_LOG_FULL', text);
  }
}

function sparesWanted({ map, memory }: LogAccess, change: Change): number {
  const short = map.active.extents.reduce(
    (sum, { chain }) => sum + Math.max(0, memory.sizes.replicas - chain.length),
    0,
  );
  const { lost, refill, add = 0 } = change;
  return add + (refill || lost !== undefined ? short + (lost?.size ?? 0) : 0);
}

/** Seals in the current epoch whatever hands out, or decides, what changes. */
function* seal(client: LogAccess, map: ProjectionMap, change: Change): Procedure<void> {
  const { epoch } = map;
  const oneSided = true;
  for (const unit of unitsToSeal(client, map, change)) {
    yield* call({ oneSided, to: unitActor(unit), type: MessageType.UNIT_SEAL, epoch });
  }
  // Added units take positions that were never granted: then the sequencer alone is sealed.
  if (change.sequencer === undefined && change.add === undefined) return;
  const value = change.sequencer === 'replace' ? REPLACED : 0;
  const to = sequencerActor(0);
  yield* call({ oneSided, to, type: MessageType.SEQUENCER_SEAL, epoch, value });
}

/** Units with a position that is mapped elsewhere in the next epoch, heads above all. */
function unitsToSeal({ memory }: LogAccess, map: ProjectionMap, change: Change): Set<UnitId> {
  const { lost, revived, refill, add, joined: rebuilt, sequencer } = change;
  const isLost = (unit: UnitId): boolean => lost?.has(unit) === true;
  const active = map.active.extents.map(({ chain }) => chain);
  const all = map.projection.ranges.flatMap(({ extents }) => extents.map(({ chain }) => chain));
  const changing = all.filter((chain) => chain.some(isLost));
  if (refill) changing.push(...active.filter(({ length }) => length < memory.sizes.replicas));
  const isNoneLeft = lost !== undefined && active.some((chain) => chain.every(isLost));
  const rollsForward = !lost && !revived && !refill && !add && !rebuilt;
  const isProbing = map.sequencer === NO_SEQUENCER && add !== undefined;
  if (sequencer !== undefined || isNoneLeft || rollsForward || isProbing) changing.push(...active);
  return new Set([...(revived ?? []), ...changing.flat()]);
}

/** Waits until every thread that was in flight has left; false when another projection has come. */
function* drained(client: LogAccess, map: ProjectionMap, deadline: Deadline): Procedure<boolean> {
  const quiescence = new Quiescence(client.memory.threads);
  quiescence.begin();
  // This thread is in flight itself: it leaves with the pause.
  yield* pause(0);
  // Flights take microseconds, unless a thread has to wait for a core, or its death was not noticed yet.
  for (let pauseMs = DRAIN_CHECK_MS; !quiescence.passed() && client.isCurrent; ) {
    if (deadline.passed) throw lateError('a reconfiguration', 'a thread stays in flight');
    yield* pause(pauseMs);
    pauseMs = Math.min(2 * pauseMs, DRAIN_CHECK_MS_MAX);
  }
  return client.map === map && client.isCurrent;
}

/** For a thread that died inside: all is sealed and drained, and the next sequencer is built. */
function breakDeadLock(client: LogAccess, change: Change): void {
  const { sequencer } = client.memory;
  const owner = sequencer.lockOwner();
  if (change.sequencer === undefined || owner === 0) return;
  if (!client.membership.lives(owner)) sequencer.breakLock(owner);
}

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
  if (change.refill) return refilled(current, refill) ?? unchanged(current);
  if (change.joined !== undefined) {
    return { projection: joined(current, change.joined), taken: [] };
  }
  if (change.add === undefined) return unchanged(current);
  const chains: UnitId[][] = [];
  for (let i = 0; i < change.add; i += replicas) chains.push(units.slice(i, i + replicas));
  // A sequencer that is not built yet may not know what is written.
  const at = Math.max(tailOf(memory, map), slowTailOf(memory, map));
  return { projection: grown(current, chains, at), taken: units.slice(0, change.add) };
}

function unchanged(current: Projection): { projection: Projection; taken: readonly UnitId[] } {
  return { projection: cloned(current), taken: [] };
}

/** Names the next sequencer, under an id that the one before does not have. */
function withSequencerOf(projection: Projection, change: Change): Projection {
  if (change.sequencer === undefined) return projection;
  const isNone = change.sequencer === 'none';
  return withSequencer(projection, isNone ? NO_SEQUENCER : sequencerActor(projection.epoch));
}

/** Keeps projections short: units that hold no position that is still in memory become free. */
function withoutTrimmed({ memory }: LogAccess, projection: Projection): Projection {
  return { ...projection, ranges: forgetRanges(projection.ranges, memory.sequencer.memoryMark()) };
}

/** BEFORE the projection that sends all threads there. */
function moveHomes(client: LogAccess, next: Projection, change: Change, taken: readonly UnitId[]) {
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
  const home = pickHome(client.memory, client.map, client.suspects, peers);
  if (home !== undefined) client.memory.homes.move(homeIndexOf(actor), home);
}
