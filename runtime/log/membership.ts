/** Reads from shared memory which thread hosts an actor, and which threads are alive. */
import type { LogMemory } from '../../actors/log-memory.ts';
import { hostLookupOf, ioThread, journalThread } from '../../actors/placement.ts';
import { NO_THREAD } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { Membership } from './client-options.ts';

export function membershipOf({ hosts, threads }: LogMemory): Membership {
  const threadOfActor = hostLookupOf(hosts);
  return {
    receiverOf: (actor) => {
      const host = threadOfActor(actor);
      return host < 0 ? 0 : threads.tenant(host);
    },
    lives: (incarnation) => threads.isAlive(incarnation),
  };
}

/** Returns whether any thread that can host the sequencer or a storage unit is alive. */
export function hasActorThreads({ sizes, threads }: LogMemory): boolean {
  for (let thread = 0; thread < sizes.actorThreads; thread++) {
    if (thread !== ioThread(sizes) && threads.state(thread) === ThreadState.ALIVE) return true;
  }
  return false;
}

/**
 * Returns whether the journal's thread (in a shared store, the maintainer's) has died, and the owner has not
 * replaced it yet.
 */
export function isJournalMissing({ sizes, threads }: LogMemory): boolean {
  const thread = journalThread(sizes);
  return thread !== NO_THREAD && threads.state(thread) !== ThreadState.ALIVE;
}
