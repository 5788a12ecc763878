/** Selects the backend: from the options in open(), and from the handle in attach(). */

import type { EtcdOptions } from '../cluster/etcd/etcd-options.ts';
import { directoryOf, type OpenOptions, processesOf } from '../options/open-options.ts';
import type { Backend, BackendClient, BackendHandle, ClientThread } from './backend.ts';
import { connectToDisk, openDisk, openDiskToMigrate } from './disk-backend.ts';
import { connectToEtcd, openEtcd } from './etcd-backend.ts';
import { MemoryBackend, MemoryBackendClient } from './memory-backend.ts';
import { connectToSharedDisk, openSharedDisk } from './shared-backend.ts';

/** Opens the log in `source`, migrates it, and resolves to the options that open it in etcd. */
export type MigrateStore = (source: Backend, etcd: EtcdOptions) => Promise<OpenOptions>;

/**
 * Returns the backend that the options ask for. The caller must close it.
 *
 * @param migrateStore Called first if the options name both etcd and a store that has not been migrated yet.
 */
export async function openBackend(
  options: OpenOptions,
  migrateStore: MigrateStore,
): Promise<Backend> {
  const directory = directoryOf(options);
  const { etcd, ...withoutEtcd } = options;
  if (etcd === undefined) {
    if (directory === undefined) return new MemoryBackend(options);
    return processesOf(options) ? openSharedDisk(directory, options) : openDisk(directory, options);
  }
  if (directory !== undefined) {
    // Called only to validate the option.
    processesOf(options);
    const { needsMigration } = await import('../cluster/migrate.ts');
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
