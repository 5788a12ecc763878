/**
 * The backend of a log in a directory that one process has locked. Threads append to shared memory first. The
 * journal, on the backend thread, then writes the entries to the store's file and advances the durable mark.
 * A thread that waits for the disk may do that itself (store/journal/caller-step.ts). The file format and the
 * journal are in runtime/store/, which is loaded on demand.
 */
import { isMainThread } from 'node:worker_threads';
import type { HostedActors } from '../../actors/actor-thread.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import { asSignal } from '../../common/arguments.ts';
import type { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { WriteLockState } from '../../shared-memory/journal-lock.ts';
import type { ClientHost } from '../log/client-host.ts';
import { isJournalMissing } from '../log/client-options.ts';
import { checkCanBecomeDurable, untilDurable } from '../log/durable-results.ts';
import type { ActorThread, LogClient } from '../log/log-client.ts';
import type { Procedure } from '../log/procedure.ts';
import type { Views } from '../objects/views.ts';
import type { OpenOptions } from '../options/open-options.ts';
import { diskStats } from '../stats/tango-stats.ts';
import type { DiskStore, Recovered } from '../store/disk-store.ts';
import type { StoreLocation } from '../store/journal/caller-step.ts';
import type {
  Backend,
  BackendClient,
  BackendHandle,
  BackendStats,
  ClientThread,
  SharedBackend,
} from './backend.ts';
import {
  cancelFlushBeforeExit,
  type FlushableLog,
  flushBeforeDetach,
  flushBeforeExit,
  prepareNextOpen,
  rejectAppendsAndCheckFlushed,
  repairBeforeClosing,
  waitForWriteLock,
} from './closing.ts';
import { MemoryBackend, MemoryBackendClient, StoreReaderBackend } from './memory-backend.ts';

/** Locks the directory, and returns the backend for the store in it. Creates the directory if necessary. */
export async function openDisk(directory: string, given: OpenOptions): Promise<Backend> {
  const { DiskStore } = await import('../store/disk-store.ts');
  const store = await DiskStore.open(directory, given);
  return closeOnError(store, () => new DiskBackend(store, store.optionsFor(given)));
}

/**
 * Like openDisk(), for a store that is opened only to be migrated to etcd. The log gets no journal, so the
 * store stays unchanged if the migration fails, unless its skipped positions have to be trimmed first.
 * Resolves to undefined if `needsMigration` returns false once the directory is locked. With
 * `processes: true`, it waits for another process that is migrating the store.
 */
export async function openDiskToMigrate(
  directory: string,
  { processes, ...given }: OpenOptions,
  needsMigration: () => boolean,
): Promise<Backend | undefined> {
  const [{ DiskStore }, { lockClosedStore }] = await Promise.all([
    import('../store/disk-store.ts'),
    import('../store/locks/migration-lock.ts'),
  ]);
  const waiting = { waits: processes === true, signal: asSignal(given.signal) };
  const locked = await lockClosedStore(directory, needsMigration, waiting);
  if (locked === undefined) return undefined;
  const store = await DiskStore.open(directory, given, true, async () => locked).catch(
    async (error: unknown) => {
      await locked.lock.release();
      throw error;
    },
  );
  return closeOnError(
    store,
    () =>
      new (store.mayHaveSkipped ? DiskBackend : StoreReaderBackend)(store, store.optionsFor(given)),
  );
}

/** Returns the backend that `create` returns. Closes the store if `create` throws. */
export async function closeOnError(
  store: { close(): Promise<unknown> },
  create: () => Backend,
): Promise<Backend> {
  try {
    return create();
  } catch (error) {
    await store.close();
    throw error;
  }
}

class DiskBackend extends MemoryBackend {
  override readonly startsEmpty = false;
  readonly #store: DiskStore;
  #recovered: Recovered | undefined;
  /** Set once start() has succeeded. */
  #started: { readonly host: ClientHost; readonly log: FlushableLog } | undefined;

  constructor(store: DiskStore, given: OpenOptions) {
    super(given);
    this.#store = store;
  }

  override async load(): Promise<void> {
    this.#recovered = await this.#store.fill(this.memory, this.options);
  }

  override share(owner: number): SharedBackend {
    // Take the file's write lock BEFORE the journal's thread starts. The owner holds it until start(), so
    // that the journal cannot write to the store while the open can still fail.
    this.memory.writeLock.transfer(WriteLockState.JOURNAL, owner);
    const { store, waitsForDisk } = this.#access();
    return {
      forBackendThread: { kind: 'disk', store },
      // If the owner is a worker, attached threads may outlive it and its lock on the directory, so they must
      // not write the file.
      forAttachedThreads: {
        backend: 'disk',
        waitsForDisk,
        store: isMainThread ? store : undefined,
      },
    };
  }

  override connect(): Promise<BackendClient> {
    const thread = { memory: this.memory, link: this.options.link };
    return connectToDisk(thread, this.#access(), this.#recovered);
  }

  async loadStandIn(): Promise<(on: ActorThread) => HostedActors> {
    const { journalOn } = await import('../store/journal/journal.ts');
    return (on) => journalOn(on, this.#access().store, this.#store.takeOpened());
  }

  override async start(host: ClientHost, log: FlushableLog): Promise<void> {
    await this.#store.startJournal(host);
    flushBeforeExit(log, this.memory);
    this.#started = { host, log };
  }

  override beginClose(views: Views): void {
    prepareNextOpen(views);
  }

  /** Returns false while a dead journal is being replaced: the replacement has to flush the last entries. */
  override isReadyToClose(): boolean {
    return !isJournalMissing(this.memory);
  }

  override afterDrain(host: ClientHost): Promise<void> {
    return repairBeforeClosing(host);
  }

  override async beforeThreadsStop(): Promise<void> {
    if (this.#started !== undefined) cancelFlushBeforeExit(this.#started.log);
    await waitForWriteLock(this.memory);
  }

  override async close(): Promise<void> {
    await this.#store.close();
    if (this.#started !== undefined) rejectAppendsAndCheckFlushed(this.#started.host.client);
  }

  /** Returns where the store's file is, and whether calls wait for the disk by default. */
  #access(): { readonly store: StoreLocation; readonly waitsForDisk: boolean } {
    const { directory, durability } = this.options;
    const { file } = this.#store;
    assert(directory !== undefined && file !== undefined, 'the store must be loaded first');
    return { store: { directory, file }, waitsForDisk: durability === 'commit' };
  }
}

/**
 * Creates a thread's client for a log on disk.
 * @param recovered The statistics of opening the store, which only the owner has.
 */
export async function connectToDisk(
  { memory, link }: ClientThread,
  { store, waitsForDisk }: Omit<BackendHandle, 'backend'>,
  recovered?: Recovered,
): Promise<BackendClient> {
  // On the direct link, a thread that waits for the disk writes the file itself if the journal is idle.
  const ownStep =
    store !== undefined && link === 'direct'
      ? (await import('../store/journal/caller-step.ts')).callerSteps(
          store,
          recovered !== undefined,
        )
      : undefined;
  return new DiskBackendClient(memory, { waitsForDisk, ownStep }, recovered);
}

export class DiskBackendClient extends MemoryBackendClient {
  readonly #recovered: Recovered | undefined;

  constructor(
    memory: LogMemory,
    hostOptions: BackendClient['hostOptions'],
    recovered: Recovered | undefined,
  ) {
    super(memory, hostOptions);
    this.#recovered = recovered;
  }

  override *flush(client: LogClient): Procedure<void> {
    yield* untilDurable(client, client.tail(), false);
    // The durable mark of a replaced store describes a file that is gone.
    checkCanBecomeDurable(client);
  }

  override stats(): BackendStats {
    return { ...super.stats(), disk: diskStats(this.memory, this.#recovered) };
  }

  override beforeDetach(host: ClientHost): Promise<TangoError | undefined> {
    return flushBeforeDetach(host);
  }
}
