/** Which thread serves what, and which threads live, from the tables in shared memory. */
import type { LogMemory } from '../../actors/log-memory.ts';
import { directoryOf, journalThread, outsideThread } from '../../actors/placement.ts';
import { NO_THREAD } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { Membership } from './client-options.ts';

export function membershipOf({ homes, threads }: LogMemory): Membership {
  const directory = directoryOf(homes);
  return {
    receiverOf: (actor) => {
      const home = directory(actor);
      return home < 0 ? 0 : threads.tenant(home);
    },
    lives: (incarnation) => threads.lives(incarnation),
  };
}

/** Whether any actor thread lives: only those can take in actors. */
export function hasThreads({ sizes, threads }: LogMemory): boolean {
  for (let thread = 0; thread < sizes.actorThreads; thread++) {
    if (thread !== outsideThread(sizes) && threads.state(thread) === ThreadState.ALIVE) return true;
  }
  return false;
}

/** Whether the journal's thread has died, and the owner has not replaced it yet. */
export function isJournalMissing({ sizes, threads }: LogMemory): boolean {
  const thread = journalThread(sizes);
  return thread !== NO_THREAD && threads.state(thread) !== ThreadState.ALIVE;
}
