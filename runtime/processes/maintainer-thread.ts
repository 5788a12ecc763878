/** Creates the maintainer of a shared store. Only the backend thread loads this module. */
import { clientActor } from '../../actors/actor-ids.ts';
import type { HostedActors } from '../../actors/actor-thread.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { Flight } from '../../shared-memory/flight.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import type { ClientTimes } from '../log/client-options.ts';
import { clientOn } from '../log/thread-client.ts';
import { repair } from '../recovery/repair.ts';
import { FileMaintainer } from './file-maintainer.ts';
import { SharedFileClient } from './shared-file-client.ts';
import { openStoreAccess, type SharedStoreLocation } from './store-access.ts';

/** Opens the store, and returns the function that creates the maintainer on the backend thread. */
export async function loadMaintainer(
  location: SharedStoreLocation,
  { thread, times }: { readonly thread: ThreadIndex; readonly times: ClientTimes },
): Promise<(memory: LogMemory, flight: Flight) => HostedActors> {
  const access = await openStoreAccess(location, true);
  return (memory, flight) => {
    const client = clientOn({
      memory,
      flight,
      thread,
      times,
      repair,
      gateway: (own) => new SharedFileClient(own, access),
    });
    const actor = new FileMaintainer(client, client.gateway as SharedFileClient, access);
    return {
      specs: [{ id: clientActor(thread), actor }],
      adopt: () => undefined,
      finish: () => actor.finish(),
      // The thread must not spin: it cannot see how busy the other processes keep the cores.
      servesIo: true,
    };
  };
}
