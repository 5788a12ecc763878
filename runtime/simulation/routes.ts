/**
 * Actor ids in the simulator. In production, a message goes to the thread that hosts its receiver at send
 * time, and several threads may briefly serve the same actor. The simulator therefore has a separate id for
 * each pair of actor and host thread.
 */
import {
  clientActor,
  clientThreadOf,
  isUnitActor,
  SEQUENCERS_MAX,
  UNIT_MEMORIES_MAX,
} from '../../actors/actor-ids.ts';
import type { ActorId } from '../../actors/message.ts';
import { NO_THREAD, type ThreadIndex } from '../../shared-memory/thread-table.ts';

export const HOUSEKEEPER = clientActor(0x100);
export const JOURNAL = clientActor(0x101);
/** The id of a receiver that never exists. */
export const ABSENT: ActorId = 0xffff;

/** Returns the simulator's id for `actor` on `thread`. A client has only one id. */
export function simulationId(actor: ActorId, thread: ThreadIndex): ActorId {
  if (clientThreadOf(actor) !== NO_THREAD) return actor;
  return actor + thread * (isUnitActor(actor) ? UNIT_MEMORIES_MAX : SEQUENCERS_MAX);
}
