/** The entry point of an actor thread. It decides which actors the thread hosts, at startup and later. */
import { workerData } from 'node:worker_threads';
import type { Actor } from '../actors/actor.ts';
import { clientActor, clientThreadOf } from '../actors/actor-ids.ts';
import { type ActorThreadData, type HostedActors, runActorThread } from '../actors/actor-thread.ts';
import { adoptedActor } from '../actors/adoption.ts';
import type { SocketAddress } from '../actors/local-socket.ts';
import { LogMemory } from '../actors/log-memory.ts';
import type { ActorId } from '../actors/message.ts';
import { ioThread } from '../actors/placement.ts';
import { serveTables } from '../actors/table-registry.ts';
import { MonitorConnection, monitorLocation, watchThreads } from '../actors/watch.ts';
import { NO_THREAD } from '../shared-memory/thread-table.ts';
import type { BackendThreadData } from './backends/backend.ts';
import { loadBackendActor, startBackendWatch } from './backends/backend-thread.ts';
import type { ClientTimes } from './log/client-options.ts';
import type { ActorThread } from './log/log-client.ts';

export interface LogThreadData extends ActorThreadData {
  readonly times: ClientTimes;
  /** The address of the monitor, which detects threads that exit. */
  readonly watch: SocketAddress;
  /** Undefined if the log has no backend thread. */
  readonly backend?: BackendThreadData | undefined;
}

const data = workerData as LogThreadData;
const isHousekeeper = data.thread === data.buffers.sizes.actorThreads - 1;
const isBackendThread = data.thread === ioThread(data.buffers.sizes);
void start();

/**
 * Starts the thread. This is not top-level code, because Node crashes the process if a worker is terminated
 * while a module with top-level await is starting.
 */
async function start(): Promise<void> {
  const memory = new LogMemory(data.buffers);
  const monitor = monitorLocation(memory, data.watch);
  // Listen FIRST: the other threads are trying to connect to the monitor, and open() may be waiting for them.
  const listening = isHousekeeper ? watchThreads(monitor) : Promise.resolve();
  const incarnation = memory.threads.incarnation(data.thread);
  const watched = new MonitorConnection(monitor, data.thread, incarnation);
  const registered = listening.then(() => watched.introduced);
  // A failure is reported to the owner later, when the owner asks whether this thread is ready.
  registered.catch(() => {});
  if (isHousekeeper || data.thread === 0) serveTables(memory, !isHousekeeper);
  // Only the thread that needs a module loads it: loading modules is a third of a thread's startup time.
  const housekeeping = isHousekeeper ? await import('./recovery/housekeeper.ts') : undefined;
  if (isHousekeeper) await startBackendWatch(data.backend, memory, data.times);
  const backendActor =
    isBackendThread && data.backend ? await loadBackendActor(data.backend) : undefined;
  const hasClient = isHousekeeper || isBackendThread;
  const fileReader =
    hasClient && memory.sizes.hasWindow ? await import('./store/file-reader.ts') : undefined;
  runActorThread(data, (memory, flight) => {
    fileReader?.readFromStore(memory);
    const on = { thread: data.thread, times: data.times, memory, flight };
    const hosted = backendActor?.(on) ?? actorsOn(on, housekeeping);
    return { ...hosted, watched: registered.then(() => hosted.watched) };
  });
}

/**
 * Returns the actors of a thread other than the backend thread. Only the housekeeper exists from the start.
 * `adopt` creates a storage unit or sequencer that has been assigned to this thread.
 */
function actorsOn(
  on: ActorThread,
  housekeeping: typeof import('./recovery/housekeeper.ts') | undefined,
): HostedActors {
  const { thread, memory } = on;
  const adopt = (id: ActorId): Actor | undefined =>
    clientThreadOf(id) === NO_THREAD ? adoptedActor(memory, id, thread) : undefined;
  const housekeeper = housekeeping?.housekeeperOn(on);
  if (housekeeper === undefined) return { specs: [], adopt };
  // With a shared store, the event loop must stay free for the watch over the other processes.
  const servesIo = memory.sizes.isShared === true;
  return { specs: [{ id: clientActor(thread), actor: housekeeper }], adopt, servesIo };
}
