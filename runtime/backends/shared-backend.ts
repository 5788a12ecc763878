/**
 * The backend of a log in a directory that several processes share. Each thread appends to the store's file
 * itself, under a lock of the operating system, and applies what other processes have written to shared
 * memory. The code is in runtime/store/processes/, which is loaded on demand.
 */

import type { HostedActors } from '../../actors/actor-thread.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import { DISK_FAILED, DISK_FULL, STORE_REPLACED } from '../../actors/sequencer.ts';
import { assert } from '../../shared-memory/assert.ts';
import { JournalStat } from '../../shared-memory/journal-stats.ts';
import { firstIncarnation, processOf } from '../../shared-memory/process-table.ts';
import type { ClientHost } from '../log/client-host.ts';
import { unflushedChangesError } from '../log/disk-error.ts';
import type { ActorThread } from '../log/log-client.ts';
import type { Views } from '../objects/views.ts';
import type { OpenOptions } from '../options/open-options.ts';
import type { Recovered } from '../store/disk-store.ts';
import { isFull } from '../store/files/file-system.ts';
import type { DirectoryLock } from '../store/locks/directory-lock.ts';
import type { ProcessRecord, ProcessStats } from '../store/locks/process-files.ts';
import type { SharedFileClient } from '../store/processes/shared-file-client.ts';
import type { SharedStore } from '../store/processes/shared-store.ts';
import type { SharedStoreLocation, StoreAccess } from '../store/processes/store-access.ts';
import type { Backend, BackendClient, BackendStats, SharedBackend } from './backend.ts';
import {
  cancelFlushBeforeExit,
  type FlushableLog,
  flushBeforeExit,
  prepareNextOpen,
} from './closing.ts';
import { closeOnError, DiskBackendClient } from './disk-backend.ts';
import { MemoryBackend } from './memory-backend.ts';

/** Returns the backend for the store in the directory. Creates the directory if necessary. */
export async function openSharedDisk(directory: string, given: OpenOptions): Promise<Backend> {
  const { SharedStore } = await import('../store/processes/shared-store.ts');
  const store = await SharedStore.open(directory, given);
  return closeOnError(store, () => new SharedDiskBackend(store, store.optionsFor(given)));
}

class SharedDiskBackend extends MemoryBackend {
  override readonly startsEmpty = false;
  readonly #store: SharedStore;
  #recovered: Recovered | undefined;
  #access: StoreAccess | undefined;
  /** Set once start() has succeeded. */
  #log: FlushableLog | undefined;
  /** The directory's lock, which this process holds while it migrates the store. */
  #migrationLock: DirectoryLock | undefined;

  constructor(store: SharedStore, given: OpenOptions) {
    super(given);
    this.#store = store;
  }

  override async load(): Promise<void> {
    this.#recovered = await this.#store.load(this.memory, this.options);
  }

  override share(): SharedBackend {
    const [sharedStore, waitsForDisk] = [this.#location, this.options.durability === 'commit'];
    return {
      forBackendThread: { kind: 'shared', store: sharedStore },
      forAttachedThreads: { backend: 'shared', waitsForDisk, sharedStore },
    };
  }

  override async connect(): Promise<BackendClient> {
    const { openStoreAccess } = await import('../store/processes/store-access.ts');
    this.#access = await openStoreAccess(this.#location);
    const waitsForDisk = this.options.durability === 'commit';
    return clientWith(this.#access, this.memory, waitsForDisk, this.#recovered);
  }

  /** The stand-in borrows the owner's files. It cannot grow the store, which writers then do themselves. */
  async loadStandIn(): Promise<(on: ActorThread) => HostedActors> {
    const { maintainerWith } = await import('../store/processes/file-maintainer.ts');
    assert(this.#access !== undefined, 'connect() must be called first');
    return maintainerWith({ ...this.#access, descriptors: [], close: async () => {} });
  }

  override async start(_host: ClientHost, log: FlushableLog): Promise<void> {
    await this.#store.start(this.memory);
    flushBeforeExit(log, this.memory);
    this.#log = log;
  }

  override async beginMigration(): Promise<OpenOptions> {
    const { lockOpenStore } = await import('../store/locks/migration-lock.ts');
    const { directory, process } = this.#location;
    this.#migrationLock = (await lockOpenStore(directory, process)).lock;
    return super.beginMigration();
  }

  override async cancelMigration(): Promise<void> {
    await this.#migrationLock?.release();
  }

  override beginClose(views: Views): void {
    prepareNextOpen(views);
  }

  override async beforeThreadsStop(): Promise<void> {
    if (this.#log !== undefined) cancelFlushBeforeExit(this.#log);
  }

  override async close(): Promise<void> {
    const { sequencer } = this.memory;
    let reason = sequencer.rejectReason();
    const failure = await this.#store.close(this.memory);
    const { StoreReplaced } = await import('../store/format/segment-writer.ts');
    if (failure instanceof StoreReplaced) reason = STORE_REPLACED;
    await this.#migrationLock?.release();
    if (this.#log === undefined || !this.#acknowledgesEarly) return;
    if (sequencer.durableMark() >= sequencer.tail() && reason !== STORE_REPLACED) return;
    const lacksSpace = failure !== undefined && isFull(failure as Error);
    throw unflushedChangesError(lacksSpace ? DISK_FULL : reason || DISK_FAILED);
  }

  get #acknowledgesEarly(): boolean {
    return this.memory.journalStats[JournalStat.ACKNOWLEDGED_EARLY] !== 0;
  }

  get #location(): SharedStoreLocation {
    const { location } = this.#store;
    assert(location !== undefined, 'the store must be loaded first');
    return location;
  }
}

export async function connectToSharedDisk(
  memory: LogMemory,
  {
    sharedStore,
    waitsForDisk,
  }: { readonly sharedStore?: SharedStoreLocation | undefined; readonly waitsForDisk?: boolean },
): Promise<BackendClient> {
  assert(sharedStore !== undefined, 'the handle must say where the store is');
  const { openStoreAccess } = await import('../store/processes/store-access.ts');
  return clientWith(await openStoreAccess(sharedStore), memory, waitsForDisk);
}

/** @param recovered The statistics of opening the store, which only the owner has. */
async function clientWith(
  access: StoreAccess,
  memory: LogMemory,
  waitsForDisk: boolean | undefined,
  recovered?: Recovered,
): Promise<BackendClient> {
  const [{ SharedFileClient }, { statsOf }] = await Promise.all([
    import('../store/processes/shared-file-client.ts'),
    import('../store/locks/process-files.ts'),
  ]);
  const hostOptions: BackendClient['hostOptions'] = {
    waitsForDisk,
    upstream: (client) => new SharedFileClient(client, access),
    ownStep: (client) => client.upstream as SharedFileClient,
  };
  return new SharedDiskClient(memory, hostOptions, recovered, access, statsOf);
}

class SharedDiskClient extends DiskBackendClient {
  readonly close: StoreAccess['close'];
  readonly #access: StoreAccess;
  readonly #statsOf: (record: ProcessRecord) => ProcessStats;

  constructor(
    memory: LogMemory,
    hostOptions: BackendClient['hostOptions'],
    recovered: Recovered | undefined,
    access: StoreAccess,
    statsOf: (record: ProcessRecord) => ProcessStats,
  ) {
    super(memory, hostOptions, recovered);
    [this.close, this.#access, this.#statsOf] = [access.close, access, statsOf];
  }

  override stats(): BackendStats {
    const [own, records] = [super.stats(), this.#access.processes()];
    const latest = Math.max(...[own, ...records].map((one) => one.backupStepAt ?? 0));
    return { ...own, processes: records.map(this.#statsOf), backupStepAt: latest || undefined };
  }

  override incarnationsUsed(writtenBy: number): number {
    const highest = Math.max(this.memory.processes?.newest() ?? 0, processOf(writtenBy));
    return firstIncarnation(highest + 1) - 1;
  }
}
