/**
 * Chooses a new host thread for an actor. Each candidate costs 1 for every actor that it already hosts, plus
 * the penalties below. The thread with the lowest cost wins.
 */
import { hostIndexOf, unitActor } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { ActorId } from '../../actors/message.ts';
import { ioThread } from '../../actors/placement.ts';
import { NO_SEQUENCER, type ProjectionMap } from '../../actors/projection.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';

/** The housekeeper's thread hosts other actors only while no other thread can. */
const HOUSEKEEPER_COST = 1000;
/** An actor that moves to a thread which is still starting has to wait for it. */
const STARTING_COST = 10_000;
/** Added for each other replica of the chain on the thread, because replicas should not die together. */
const PEER_COST = 100;

/** Returns the actors of the projection that `thread` hosts. */
export function actorsAt(memory: LogMemory, map: ProjectionMap, thread: ThreadIndex): ActorId[] {
  const actors = map.units().map(unitActor);
  if (map.sequencer !== NO_SEQUENCER) actors.push(map.sequencer);
  return actors.filter((actor) => memory.hosts.hostOf(hostIndexOf(actor)) === thread);
}

/**
 * Returns the best live actor thread for an actor, or undefined if there is none. The I/O thread is excluded.
 * @param suspects The threads that are presumed dead although they have not exited. They are never chosen.
 * @param peers The other replicas of the actor's chains. A thread that hosts none of them is preferred.
 */
export function pickHostThread(
  memory: LogMemory,
  map: ProjectionMap,
  suspects: ReadonlySet<ThreadIndex>,
  peers: readonly ActorId[],
): ThreadIndex | undefined {
  const housekeeperThread = memory.sizes.actorThreads - 1;
  const peerThreads = peers.map((peer) => memory.hosts.hostOf(hostIndexOf(peer)));
  let best: ThreadIndex | undefined;
  let lowestCost = Number.POSITIVE_INFINITY;
  for (let thread = 0; thread <= housekeeperThread; thread++) {
    if (thread === ioThread(memory.sizes)) continue;
    if (memory.threads.state(thread) !== ThreadState.ALIVE || suspects.has(thread)) continue;
    let cost = actorsAt(memory, map, thread).length;
    if (thread === housekeeperThread) cost += HOUSEKEEPER_COST;
    if (!memory.threads.isServing(thread)) cost += STARTING_COST;
    cost += PEER_COST * peerThreads.filter((host) => host === thread).length;
    if (cost >= lowestCost) continue;
    lowestCost = cost;
    best = thread;
  }
  return best;
}
