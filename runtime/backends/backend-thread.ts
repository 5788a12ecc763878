/**
 * Selects the actor for the backend thread: the journal for a store that one process has locked, the
 * maintainer for a shared store, or the gateway for a log in etcd. The thread hosts no other actor, because
 * it waits for I/O.
 *
 * Every actor thread loads this module, so it must import other modules only on demand.
 */

import type { HostedActors } from '../../actors/actor-thread.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { ClientTimes } from '../log/client-options.ts';
import type { ActorThread } from '../log/log-client.ts';
import type { BackendThreadData } from './backend.ts';

/** Loads the code of the backend's actor, and returns the function that creates the actor. */
export async function loadBackendActor(
  backend: BackendThreadData,
): Promise<(on: ActorThread) => HostedActors> {
  switch (backend.kind) {
    case 'disk': {
      const { journalOn } = await import('../journal/journal.ts');
      return (on) => journalOn(on, backend.store);
    }
    case 'shared': {
      const { loadMaintainer } = await import('../processes/file-maintainer.ts');
      return loadMaintainer(backend.store);
    }
    case 'etcd': {
      const { gatewayOn } = await import('../cluster/gateway.ts');
      return (on) => gatewayOn(on, backend.cluster);
    }
  }
}

/** Starts what the backend runs on the event loop of the housekeeper's thread, if anything. */
export async function startBackendWatch(
  backend: BackendThreadData | undefined,
  memory: LogMemory,
  times: ClientTimes,
): Promise<void> {
  if (backend?.kind !== 'shared') return;
  const { watchProcesses } = await import('../processes/process-watch.ts');
  watchProcesses({ memory, times }, backend.store);
}
