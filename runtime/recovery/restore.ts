/**
 * Restores full redundancy after a failure: moves actors off the housekeeper's thread, adds spares to the
 * chains that have too few replicas (a refill), and copies the earlier entries to those spares.
 */
import { hostIndexOf } from '../../actors/actor-ids.ts';
import { ioThread } from '../../actors/placement.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { LogAccess } from '../log/log-access.ts';
import type { Procedure } from '../log/procedure.ts';
import { actorsAt, pickHostThread } from './placement.ts';
import { rebuildOne } from './rebuild.ts';
import { hasSpare, reconfigure } from './reconfigure.ts';
import { diagnose } from './repair.ts';

export function* restore(client: LogAccess): Procedure<void> {
  client.refreshProjection();
  // Repairs come first, and they are the monitor's job.
  if (diagnose(client) !== undefined) return;
  relieveHousekeeper(client);
  if (canRefill(client)) {
    yield* reconfigure(client, (access) => (canRefill(access) ? { refill: true } : undefined));
  }
  while (yield* rebuildOne(client));
}

function canRefill(client: LogAccess): boolean {
  // A refill seals the log, which would prevent the journal from writing the last entries during close().
  if (client.memory.threads.closed()) return false;
  const { replicas } = client.memory.sizes;
  const isShort = client.map.active.extents.some(({ chain }) => chain.length < replicas);
  return isShort && hasSpare(client);
}

/**
 * Moves actors off the housekeeper's thread once another thread is idle. A move needs no seal, and may be
 * based on stale information: actors have no state outside shared memory, so it is harmless if two threads
 * briefly host the same actor.
 */
function relieveHousekeeper({ memory, map, suspects }: LogAccess): void {
  const housekeeperThread = memory.sizes.actorThreads - 1;
  const actors = actorsAt(memory, map, housekeeperThread);
  if (actors.length === 0) return;
  const isIdle = (thread: number): boolean =>
    thread !== ioThread(memory.sizes) &&
    memory.threads.state(thread) === ThreadState.ALIVE &&
    memory.threads.isServing(thread) &&
    !suspects.has(thread) &&
    actorsAt(memory, map, thread).length === 0;
  if (![...Array(housekeeperThread).keys()].some(isIdle)) return;
  for (const actor of actors) {
    const host = pickHostThread(memory, map, suspects, []);
    if (host !== undefined && host !== housekeeperThread)
      memory.hosts.move(hostIndexOf(actor), host);
  }
}
