/** The configuration of a log client: its timeouts, its link, and its knowledge of other threads. */

import type { LogMemory } from '../../actors/log-memory.ts';
import type { ActorId } from '../../actors/message.ts';
import { hostLookupOf, ioThread, journalThread } from '../../actors/placement.ts';
import { NO_THREAD } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';

/** The timeouts of a log client, all in milliseconds. */
export interface ClientTimes {
  /** How long a reader waits for an unwritten position below the tail before filling it. */
  readonly holeFillMs: number;
  /**
   * How long a request waits for a reply before it is retried. The actual wait can be up to twice as long.
   */
  readonly requestMs: number;
  /** How long an operation may retry before it fails. Waiting for the disk has no time limit. */
  readonly operationMs: number;
  /** How long an operation waits for etcd before it fails. Defaults to `operationMs`. */
  readonly clusterMs?: number | undefined;
  /** How long a client waits for a new epoch before it reconfigures the log itself. */
  readonly takeoverMs: number;
  /** How long a thread's event loop may be blocked before its session expires. */
  readonly sessionTimeoutMs: number;
}

export const DEFAULT_TIMES: ClientTimes = {
  holeFillMs: 100,
  requestMs: 500,
  operationMs: 10_000,
  takeoverMs: 100,
  sessionTimeoutMs: 10_000,
};

/**
 * How a thread reaches the sequencer and the storage units.
 *
 * - `'direct'`: the thread executes its own requests on shared memory, without waiting for any actor.
 * - `'mailbox'`: the thread sends messages to their actors and waits for the replies. Only the log's own
 *   appends, such as checkpoints, bypass the actors. `stats().all.sparedAppends` counts them.
 *
 * Threads with different links can use the same log at the same time. With etcd, appends go through the
 * process's connection to etcd on either link. With `processes: true`, a thread writes its appends to the
 * store's file itself on either link.
 */
export type LinkKind = 'mailbox' | 'direct';

/** Reports which thread hosts an actor, and which threads are alive. Threads are named by incarnation. */
export interface Membership {
  /** Returns the incarnation of the thread that hosts `actor`, or 0 if no thread hosts it. */
  receiverOf(actor: ActorId): number;
  /** Returns false once the thread has exited. */
  lives(incarnation: number): boolean;
  /** Returns true if the journal's thread has died and cannot be restarted while this thread blocks. */
  readonly blocksJournalRestart?: () => boolean;
}

/** Reads from shared memory which thread hosts an actor, and which threads are alive. */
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
