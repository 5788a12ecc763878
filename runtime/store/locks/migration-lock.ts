/**
 * Locks the directory of a store for a migration to etcd. A first process needs that lock to open the store,
 * and later ones are forbidden to join (StoreLock), so no process can open the store during the migration. If
 * the migration succeeds, or its outcome is unknown, the marker file keeps processes out from then on
 * (moved-store.ts).
 */
import { TangoError } from '../../../common/tango-error.ts';
import { listProcesses, type ProcessRecord, pidsOf } from './process-files.ts';
import { directoryError, type StoreDirectory, waitForDirectory } from './store-directory.ts';

/**
 * Locks the directory of a store that this process has open with `processes: true`. Rejects with ERR_LOCKED
 * if another process has the store open too.
 *
 * @param own This process's number in the store.
 */
export async function lockOpenStore(path: string, own: number): Promise<StoreDirectory> {
  const directory = await waitForDirectory(path, ['join']);
  return releaseOnError(directory, async () => {
    // Forbid joining BEFORE listing the processes, which do not take the file `lock`.
    await directory.lock.store?.forbidJoining();
    const others = listProcesses(path).filter(({ process }) => process !== own);
    if (others.length > 0) throw othersError(path, others);
    directory.lock.setUse('migrate');
    return directory;
  });
}

/**
 * Locks the directory of a store that this process does not have open. Rejects with ERR_LOCKED if another
 * process has it open. Resolves to undefined if another process has migrated the store in the meantime.
 *
 * @param waits Whether to wait for processes that are opening or migrating the store.
 */
export async function lockClosedStore(
  path: string,
  needsMigration: () => boolean,
  { waits, signal }: { readonly waits: boolean; readonly signal: AbortSignal | undefined },
): Promise<StoreDirectory | undefined> {
  const directory = await waitForDirectory(path, waits ? ['join', 'migrate'] : [], { signal });
  return releaseOnError(directory, async () => {
    // Check this FIRST: threads of the process that has migrated the store may still have it open.
    if (!needsMigration()) {
      await directory.lock.release();
      return undefined;
    }
    if (directory.lock.isShared) throw othersError(directory.path, listProcesses(directory.path));
    directory.lock.setUse('migrate');
    return directory;
  });
}

async function releaseOnError<T>({ path, lock }: StoreDirectory, check: () => Promise<T>) {
  try {
    return await check();
  } catch (error) {
    await lock.release();
    throw directoryError(path, error);
  }
}

function othersError(directory: string, others: readonly ProcessRecord[]): TangoError {
  const text = 'a store cannot be migrated to etcd while other processes have it open';
  const details = `directory=${directory} pid=${pidsOf(others).join(',')}`;
  return new TangoError('ERR_LOCKED', `${text}: ${details}; stop those processes first`);
}
