/**
 * Selects the actor for the backend thread: the journal for a store that one process has locked, the
 * maintainer for a shared store, or the gateway for a log in etcd. The thread hosts no other actor, because
 * it waits for I/O.
 *
 * Every actor thread loads this module, so it must import other modules only on demand.
 */

import type { ActorThread } from '../log/log-client.ts';
import type { BackendTask } from '../recovery/housekeeper.ts';
import type { ActorFactory, BackendThreadData } from './backend.ts';

/** Loads the code of the backend's actor, and returns the function that creates the actor. */
export async function loadBackendActor(backend: BackendThreadData): Promise<ActorFactory> {
  switch (backend.kind) {
    case 'disk': {
      const { journalOn } = await import('../store/journal/journal.ts');
      return (on) => journalOn(on, backend.store);
    }
    case 'shared': {
      const { loadMaintainer } = await import('../store/processes/file-maintainer.ts');
      return loadMaintainer(backend.store);
    }
    case 'etcd': {
      const { gatewayOn } = await import('../cluster/gateway.ts');
      return (on) => gatewayOn(on, backend.cluster);
    }
  }
}

/** Loads the periodic task that the backend adds to the housekeeper, if there is one. */
export async function loadBackendTask(
  backend: BackendThreadData | undefined,
): Promise<((on: ActorThread) => BackendTask) | undefined> {
  if (backend?.kind !== 'shared') return undefined;
  const { processWatchTask } = await import('../store/processes/process-watch.ts');
  return (on) => processWatchTask(on, backend.store);
}
