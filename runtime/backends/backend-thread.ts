/**
 * Selects the actor for the backend thread: the journal for a store that one process has locked, the
 * maintainer for a shared store, or the gateway for a log in etcd. The thread hosts no other actor, because
 * it waits for I/O.
 *
 * Every actor thread loads this module, so it must import other modules only on demand.
 */

import type { HostedActors } from '../../actors/actor-thread.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { Flight } from '../../shared-memory/flight.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import type { ClientTimes } from '../log/client-options.ts';
import type { BackendThreadData } from './backend.ts';

/** Loads the code of the backend's actor, and returns the function that creates the actor. */
export async function loadBackendActor(
  backend: BackendThreadData,
  { thread, times }: { readonly thread: ThreadIndex; readonly times: ClientTimes },
): Promise<(memory: LogMemory, flight: Flight) => HostedActors> {
  switch (backend.kind) {
    case 'disk': {
      const { journalOn } = await import('../journal/journal.ts');
      const { directory, file } = backend.store;
      return (memory, flight) =>
        journalOn({ thread, times, directory, store: file }, memory, flight);
    }
    case 'shared': {
      const { loadMaintainer } = await import('../processes/file-maintainer.ts');
      return loadMaintainer(backend.store, { thread, times });
    }
    case 'etcd': {
      const { gatewayOn } = await import('../cluster/gateway.ts');
      const { cluster } = backend;
      return (memory, flight) => gatewayOn({ thread, times, cluster }, memory, flight);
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
