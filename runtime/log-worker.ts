/** The entry point of an actor thread. */
import { workerData } from 'node:worker_threads';
import { type ActorThreadData, runActorThread, takeOver } from '../actors/actor-thread.ts';
import { loadComlink } from '../actors/control.ts';
import type { SocketAddress } from '../actors/local-socket.ts';
import { LogMemory } from '../actors/log-memory.ts';
import { ioThread } from '../actors/placement.ts';
import { markLibraryThread } from '../actors/start-thread.ts';
import { serveTables, type Table } from '../actors/table-registry.ts';
import { MonitorConnection, monitorLocation, watchThreads } from '../actors/watch.ts';
import type { ActorFactory, BackendThreadData } from './backends/backend.ts';
import { loadBackendActor } from './backends/backend-thread.ts';
import { loadActors } from './load-actors.ts';
import type { ClientTimes } from './log/client-options.ts';

export interface LogThreadData extends ActorThreadData {
  readonly times: ClientTimes;
  /** The address of the monitor, which detects threads that exit. */
  readonly watch: SocketAddress;
  /** Undefined if the log has no backend thread. */
  readonly backend?: BackendThreadData | undefined;
  /** The tables that the owner has loaded before there was a registry. Only thread 0 gets them. */
  readonly tables: Table[];
}

void start(workerData as LogThreadData);

/** Starts the thread. This is not top-level code, because the bundle is CommonJS. */
async function start(data: LogThreadData): Promise<void> {
  markLibraryThread();
  const { thread, incarnation, times, backend } = data;
  const memory = new LogMemory(data.buffers);
  const monitor = monitorLocation(memory, data.watch);
  const isMonitor = thread === monitor.monitor;
  const isBackendThread = thread === ioThread(memory.sizes);
  const connection = new MonitorConnection(monitor, thread, incarnation);
  if (isMonitor || thread === 0) serveTables(memory, !isMonitor, data.tables);
  // Otherwise `workerData` would retain the tables until the thread exits.
  data.tables.length = 0;
  // Load the code BEFORE taking over, so that the stand-in continues if that fails.
  loadComlink();
  const createActors: ActorFactory =
    isBackendThread && backend
      ? await loadBackendActor(backend)
      : await loadActors(memory, thread, backend);
  if ((isMonitor || isBackendThread) && memory.sizes.hasWindow)
    (await import('./store/file-reader.ts')).readFromStore(memory);
  // Register BEFORE taking over, so that this thread's death is detected even while the owner is blocked.
  let isPrepared = isMonitor;
  if (!isMonitor) void connection.connect().introduced.then(() => (isPrepared = true));
  if (!(await takeOver(data, memory.threads, () => isPrepared))) {
    createActors.discard?.();
    return data.control.close();
  }
  const listening = isMonitor ? watchThreads(monitor) : Promise.resolve();
  const registered = listening.then(() => connection.connect().introduced);
  // A failure is reported to the owner later, when the owner asks whether this thread is ready.
  registered.catch(() => {});
  runActorThread(data, memory, (flight) => {
    const hosted = createActors({ thread, times, memory, flight });
    return { ...hosted, watched: registered.then(() => hosted.watched) };
  });
}
