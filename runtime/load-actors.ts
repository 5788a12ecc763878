/** Decides which actors run at an index other than the backend thread's, in a thread or in a stand-in. */
import type { Actor } from '../actors/actor.ts';
import { clientActor, clientThreadOf } from '../actors/actor-ids.ts';
import type { HostedActors } from '../actors/actor-thread.ts';
import { adoptedActor } from '../actors/adoption.ts';
import type { LogMemory } from '../actors/log-memory.ts';
import type { ActorId } from '../actors/message.ts';
import { NO_THREAD, type ThreadIndex } from '../shared-memory/thread-table.ts';
import type { BackendThreadData } from './backends/backend.ts';
import { loadBackendTask } from './backends/backend-thread.ts';
import type { ActorThread } from './log/log-client.ts';

/**
 * Loads the code for the index, and returns the function that creates its actors. Only the housekeeper exists
 * from the start. A storage unit or sequencer is created when its first message arrives.
 */
export async function loadActors(
  memory: LogMemory,
  thread: ThreadIndex,
  backend: BackendThreadData | undefined,
): Promise<(on: ActorThread) => HostedActors> {
  const adopt = (id: ActorId): Actor | undefined =>
    clientThreadOf(id) === NO_THREAD ? adoptedActor(memory, id, thread) : undefined;
  if (thread !== memory.sizes.actorThreads - 1) return () => ({ specs: [], adopt });
  const { housekeeperOn } = await import('./recovery/housekeeper.ts');
  const createTask = await loadBackendTask(backend);
  return (on) => {
    const task = createTask?.(on);
    const actor = housekeeperOn(on, task);
    return {
      specs: [{ id: clientActor(thread), actor }],
      adopt,
      // Bun does not close the files of a thread that exits.
      finish: () => task?.close(),
      release: () => {
        actor.release();
        task?.close();
      },
      // The thread must not spin: it cannot see how busy the other processes keep the cores.
      servesIo: memory.sizes.isShared === true,
    };
  };
}
