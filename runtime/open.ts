/**
 * Opens a log in this process, and attaches further threads to it. The steps are the same for every backend:
 * see backends/backend.ts for the parts that differ.
 */
import { sequencerActor } from '../actors/actor-ids.ts';
import { ActorSystem } from '../actors/actor-system.ts';
import { newAddress, type SocketAddress } from '../actors/local-socket.ts';
import { LogMemory } from '../actors/log-memory.ts';
import { applyPlacement, hostingThreads, placeActors } from '../actors/placement.ts';
import { firstProjection, NO_SEQUENCER } from '../actors/projection.ts';
import { Attachment, Registrar } from '../actors/registrar.ts';
import { threadEntry } from '../actors/start-thread.ts';
import { MonitorConnection, monitorLocation } from '../actors/watch.ts';
import { abortedError, checkKeys } from '../common/arguments.ts';
import { throwIfOldBun } from '../common/other-runtimes.ts';
import { assert } from '../shared-memory/assert.ts';
import { Flight } from '../shared-memory/flight.ts';
import type {
  Backend,
  BackendClient,
  BackendHandle,
  BackendThreadData,
  ClientThread,
} from './backends/backend.ts';
import { connectToDisk, openDisk, openDiskToMigrate } from './backends/disk-backend.ts';
import { connectToEtcd, openEtcd } from './backends/etcd-backend.ts';
import { MemoryBackend, MemoryBackendClient } from './backends/memory-backend.ts';
import { connectToSharedDisk, openSharedDisk } from './backends/shared-backend.ts';
import type { EtcdOptions } from './cluster/etcd/etcd-options.ts';
import type { LinkKind } from './log/client-options.ts';
import { Deadline } from './log/deadline.ts';
import type { LogClient } from './log/log-client.ts';
import { MailboxLink, type MailboxLinkOptions } from './log/mailbox-link.ts';
import { memoryError } from './log/memory-error.ts';
import { closedError } from './log/open-state.ts';
import type { Procedure } from './log/procedure.ts';
import type { LogThreadData } from './log-worker.ts';
import { verifyState } from './objects/checkpoints/state-start.ts';
import { checkLink, directoryOf, type OpenOptions, processesOf } from './options/open-options.ts';
import { repair } from './recovery/repair.ts';
import { buildSequencer } from './recovery/sequencer-build.ts';
import { type StalledMessage, Supervision } from './recovery/supervision.ts';
import { Tango } from './tango.ts';
import { checkHandle, type TangoHandle, type TangoParts } from './tango-handle.ts';

type ClassOf<T extends Tango> = new (parts: TangoParts) => T;

/** The functions that undo the steps taken so far. They run in reverse order if a later step fails. */
type Cleanups = (() => unknown)[];

/** The options of {@link attach}. */
export interface AttachOptions {
  /**
   * How the calling thread reaches the sequencer and the storage units. See {@link LinkKind}.
   * @default The `link` that the log was opened with.
   */
  readonly link?: LinkKind | undefined;
}

/**
 * A log of at least this size cannot fill up before the actor threads have started. See startActorThreads().
 */
const LARGE_LOG_BYTES = 64 * 2 ** 20;

/** Like the package's open(), but without the built-in objects. */
export async function open(options: OpenOptions = {}): Promise<Tango> {
  return openAs(Tango, options);
}

/** Like open(), for a subclass of Tango. */
export async function openAs<T extends Tango>(Type: ClassOf<T>, options: OpenOptions): Promise<T> {
  throwIfOldBun();
  const backend = await openBackend(options, async (source, etcd) => {
    const tango = await openWith(Type, source);
    try {
      // moveTo() returns the options for opening the log in etcd. They have no signal: once the store has
      // been migrated, it is too late to abort.
      return await tango.moveTo(etcd);
    } catch (error) {
      await tango.close();
      throw error;
    }
  });
  return openWith(Type, backend);
}

/** Opens the log in `backend`. The backend is closed together with the log, or at once if opening fails. */
export async function openWith<T extends Tango>(Type: ClassOf<T>, backend: Backend): Promise<T> {
  try {
    installFirstProjection(backend);
    await backend.load();
    return await startOwner(Type, backend);
  } catch (error) {
    await backend.close();
    throw error;
  }
}

/** Installs the log's first projection, and assigns its actors to threads. */
function installFirstProjection({ memory, options, startsEmpty }: Backend): void {
  const { storageUnits, replicas } = options;
  const sequencer = options.sequencer ? sequencerActor(0) : NO_SEQUENCER;
  const installed = memory.layoutStore.propose(firstProjection(storageUnits, replicas, sequencer));
  assert(installed === 'written', 'the layout store of a new log must be empty');
  // Mark the sequencer of an empty log as built. Otherwise continueLog() builds it from the log's entries.
  if (options.sequencer && startsEmpty) memory.sequencer.setBuilt(1);
  applyPlacement(memory.hosts, placeActors(hostingThreads(options), storageUnits));
}

/** Makes the calling thread the owner of a loaded log, and starts the actor threads. */
async function startOwner<T extends Tango>(Type: ClassOf<T>, backend: Backend): Promise<T> {
  const { buffers, memory, times } = backend;
  const { link: kind, actorThreads, compactAt } = backend.options;
  const thread = memory.threads.claim(actorThreads, actorThreads + 1);
  const incarnation = memory.threads.incarnation(thread);
  const { forBackendThread, forAttachedThreads } = backend.share(incarnation);
  const flight = new Flight(memory.threads, thread);
  const watch = newAddress();
  const supervision = new Supervision(memory);
  const system = await startActorThreads(backend, { flight, watch, supervision, forBackendThread });
  const cleanups: Cleanups = [() => system.terminate(), () => supervision.end()];
  try {
    if (backend.signal?.aborted) throw abortedError(backend.signal);
    const registrar = await Registrar.listen(memory, flight, thread + 1);
    cleanups.push(() => registrar.close());
    const backendClient = await backend.connect();
    const own = { memory, kind, flight, thread, incarnation, times };
    const { link, watched } = linkThread(own, backendClient, watch, cleanups);
    supervision.begin(system, link);
    link.client.startActors = system.startDeferred;
    if (!backend.startsEmpty) await link.run(continueLog(link.client));
    const shared = { buffers, link: kind, times, compactAt, watch, registrar: registrar.address };
    const tango = new Type({
      handle: { tangolog: 1, ...shared, ...forAttachedThreads },
      memory,
      link,
      backendClient,
      system,
      owner: { backend, reopen: (next) => openAs(Type, next) },
      watched,
      closeShared: async () => {
        await backend.beforeThreadsStop();
        supervision.end();
        // Attached threads are notified first, so that their operations fail with ERR_CLOSED.
        await registrar.close();
        await system.close();
        await backend.close();
      },
    });
    await backend.start(link, tango);
    return tango;
  } catch (error) {
    for (const cleanup of cleanups.reverse()) await cleanup();
    throw memoryError(error, 'lower entryBytesMax');
  }
}

interface OwnerContext {
  readonly flight: Flight;
  /** The address of the monitor, which detects threads that exit. */
  readonly watch: SocketAddress;
  readonly supervision: Supervision;
  readonly forBackendThread: BackendThreadData | undefined;
}

/**
 * Starts the actor threads and waits for them. If the owner can use the log without them, resolves at once
 * and leaves the start to ActorSystem.startDeferred().
 */
function startActorThreads(
  { buffers, memory, options, times, startsEmpty }: Backend,
  { flight, watch, supervision, forBackendThread }: OwnerContext,
): Promise<ActorSystem<LogThreadData>> {
  // On the direct link the owner performs the actors' steps itself, so it can use an empty log at once. Only
  // the actors reclaim trimmed memory, though: a small log could run out of slots before they have started.
  const waits = options.link !== 'direct' || !startsEmpty || options.logBytes < LARGE_LOG_BYTES;
  return ActorSystem.start<LogThreadData>(
    {
      buffers,
      memory,
      flight,
      entry: threadEntry('runtime/log-worker'),
      extra: { times, watch, backend: forBackendThread },
      whenReplaceable: (thread, closing) => supervision.whenReplaceable(thread, closing),
      onMessage: (_thread, message) => supervision.onMessage(message as StalledMessage),
    },
    waits,
  );
}

/** Builds the sequencer of a log that may have entries, and verifies a store's file. Writes no entries. */
function* continueLog(client: LogClient): Procedure<void> {
  // As after a failover, the sequencer learns the last positions of each stream by scanning the log.
  yield* buildSequencer(client, new Deadline(client));
  if (client.memory.sizes.hasWindow) yield* verifyState(client);
}

/** Connects the calling thread to the log and to the monitor, and adds the cleanups for both connections. */
function linkThread(
  own: Omit<MailboxLinkOptions, 'repair'>,
  { linkOptions }: BackendClient,
  watch: SocketAddress,
  cleanups: Cleanups,
): { readonly link: MailboxLink; readonly watched: MonitorConnection } {
  const link = new MailboxLink({ ...own, ...linkOptions, repair });
  cleanups.push(() => link.leave());
  const watched = new MonitorConnection(
    monitorLocation(own.memory, watch),
    own.thread,
    own.incarnation,
  );
  cleanups.push(() => watched.leave());
  return { link, watched };
}

/** Like the package's attach(), but without the built-in objects. */
export async function attach(handle: TangoHandle, options?: AttachOptions): Promise<Tango> {
  return attachAs(Tango, handle, options);
}

/** Like attach(), for a subclass of Tango. */
export async function attachAs<T extends Tango>(
  Type: ClassOf<T>,
  handle: TangoHandle,
  options: AttachOptions = {},
): Promise<T> {
  checkHandle(handle);
  checkKeys('attach', options, ['link']);
  const kind = options.link === undefined ? handle.link : checkLink(options.link);
  let tango: T | undefined;
  let hasOwnerClosed = false;
  let stopWaiting = (): void => {};
  const attachment = await Attachment.register(handle.registrar, () => {
    hasOwnerClosed = true;
    if (tango === undefined) stopWaiting();
    else tango.ownerClosed();
  });
  const { thread, incarnation } = attachment.registration;
  const cleanups: Cleanups = [() => attachment.leave()];
  try {
    const memory = new LogMemory(handle.buffers);
    if (memory.sizes.hasWindow) (await import('./store/file-reader.ts')).readFromStore(memory);
    const backendClient = await connectBackend(handle, { memory, link: kind });
    const flight = new Flight(memory.threads, thread);
    const own = { memory, kind, flight, thread, incarnation, times: handle.times };
    const { link, watched } = linkThread(own, backendClient, handle.watch, cleanups);
    stopWaiting = () => watched.leave();
    // The monitor must know this thread BEFORE another thread may have to wait for it. Otherwise its exit in
    // the middle of a step would go unnoticed.
    await link.keepAliveUntil(watched.introduced);
    const { isOwnerGone } = attachment;
    const closeShared = (): Promise<void> => attachment.leave();
    tango = new Type({ handle, memory, link, backendClient, watched, isOwnerGone, closeShared });
  } catch (error) {
    for (const cleanup of cleanups.reverse()) await cleanup();
    throw memoryError(error, 'lower entryBytesMax');
  }
  if (hasOwnerClosed) {
    await tango.close();
    throw closedError();
  }
  return tango;
}

/** Opens the log in `source`, migrates it, and resolves to the options that open it in etcd. */
type MigrateStore = (source: Backend, etcd: EtcdOptions) => Promise<OpenOptions>;

/**
 * Returns the backend that the options ask for. The caller must close it.
 *
 * @param migrateStore Called first if the options name both etcd and a store that has not been migrated yet.
 */
async function openBackend(options: OpenOptions, migrateStore: MigrateStore): Promise<Backend> {
  const directory = directoryOf(options);
  const { etcd, ...withoutEtcd } = options;
  if (etcd === undefined) {
    if (directory === undefined) return new MemoryBackend(options);
    return processesOf(options) ? openSharedDisk(directory, options) : openDisk(directory, options);
  }
  if (directory !== undefined) {
    // Called only to validate the option.
    processesOf(options);
    const { needsMigration } = await import('./cluster/migrate.ts');
    const isNeeded = (): boolean => needsMigration(directory, etcd);
    const source = isNeeded() && (await openDiskToMigrate(directory, withoutEtcd, isNeeded));
    if (source) return openEtcd(await migrateStore(source, etcd));
  }
  return openEtcd({
    ...options,
    directory: undefined,
    durability: undefined,
    processes: undefined,
  });
}

/** Creates the client of an attached thread. */
export async function connectBackend(
  handle: BackendHandle,
  thread: ClientThread,
): Promise<BackendClient> {
  switch (handle.backend) {
    case 'memory':
      return new MemoryBackendClient(thread.memory);
    case 'disk':
      return connectToDisk(thread, handle);
    case 'shared':
      return connectToSharedDisk(thread.memory, handle);
    case 'etcd':
      return connectToEtcd(thread.memory);
  }
}
