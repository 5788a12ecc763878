/** Assigns actors to threads when a log is opened. Afterwards the HostTable in shared memory tracks them. */
import type { HostTable } from '../shared-memory/host-table.ts';
import { NO_THREAD, type ThreadIndex } from '../shared-memory/thread-table.ts';
import type { HostLookup } from './actor-host.ts';
import { clientThreadOf, hostIndexOf, sequencerActor, unitActor } from './actor-ids.ts';
import type { ActorId } from './message.ts';

interface ActorThreads {
  readonly actorThreads: number;
  readonly isKept?: boolean;
  readonly isClustered?: boolean;
}

export interface Placement {
  readonly actorThreads: number;
  readonly sequencer: ThreadIndex;
  readonly units: readonly ThreadIndex[];
}

/** The maximum number of threads for the sequencer and the storage units. */
export const ACTOR_THREADS_MAX = 64;

/**
 * Returns the default number of threads for the sequencer and the units: a quarter of the cores, and at least
 * one.
 */
export function actorThreadsFor(cores: number): number {
  return Math.min(ACTOR_THREADS_MAX, Math.max(1, Math.floor(cores / 4)));
}

/**
 * Returns the thread of the journal (in a shared store, the maintainer), or NO_THREAD for a log not on disk.
 */
export function journalThread(threads: ActorThreads): ThreadIndex {
  return threads.isKept === true ? ioThread(threads) : NO_THREAD;
}

/** Returns the thread of the gateway to etcd, or NO_THREAD if the log is not in etcd. */
export function gatewayThread(threads: ActorThreads): ThreadIndex {
  return threads.isClustered === true ? ioThread(threads) : NO_THREAD;
}

/**
 * Returns the thread of the journal, the maintainer or the gateway to etcd. It waits for I/O, so it hosts no
 * other actor. Returns NO_THREAD for a log in memory.
 */
export function ioThread({ actorThreads, isKept, isClustered }: ActorThreads): ThreadIndex {
  return isKept === true || isClustered === true ? actorThreads - 2 : NO_THREAD;
}

/** Returns the number of actor threads other than the housekeeper's thread and ioThread(). */
export function hostingThreads(threads: ActorThreads): number {
  return threads.actorThreads - (ioThread(threads) === NO_THREAD ? 1 : 2);
}

/**
 * Places the sequencer on the first thread, and the units round robin on the others. A single thread hosts
 * them all. With enough threads, the replicas of a chain are on different threads. `actorThreads` is the
 * result of hostingThreads().
 */
export function placeActors(actorThreads: number, units: number): Placement {
  const unitThreads = Array.from({ length: units }, (_, unit) =>
    actorThreads === 1 ? 0 : 1 + (unit % (actorThreads - 1)),
  );
  return { actorThreads, sequencer: 0, units: unitThreads };
}

/** Writes the initial placement to the HostTable. */
export function applyPlacement(hosts: HostTable, placement: Placement): void {
  hosts.move(hostIndexOf(sequencerActor(0)), placement.sequencer);
  placement.units.forEach((thread, unit) => {
    hosts.move(hostIndexOf(unitActor(unit)), thread);
  });
}

export function hostLookupOf(hosts: HostTable): HostLookup {
  return (actor: ActorId): ThreadIndex => {
    const client = clientThreadOf(actor);
    return client === NO_THREAD ? hosts.hostOf(hostIndexOf(actor)) : client;
  };
}
