/**
 * Locks the directory of a store for a migration to etcd. A process needs that lock to open the store, with
 * or without `processes: true`, so no process can join during the migration. If the migration succeeds, or
 * its outcome is unknown, the marker file keeps processes out from then on (moved-store.ts).
 */
import { abortedError } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { performance, setTimeout } from '../../shared-memory/real-time.ts';
import type { DirectoryUse } from './directory-holder.ts';
import { isShared, lockHolderOf } from './directory-lock.ts';
import { listProcesses } from './process-files.ts';
import { acquireDirectory, directoryError, type StoreDirectory } from './store-directory.ts';

/** How long to wait for other processes to finish opening or migrating the store. */
const WAIT_MS_MAX = 60_000;
const POLL_MS = 10;
/** How many times to list the processes. One list may include a process that has just exited. */
const LISTINGS_MAX = 3;

/**
 * Locks the directory of a store that this process has open with `processes: true`. Rejects with ERR_LOCKED
 * if another process has the store open too.
 *
 * @param own This process's number in the store.
 */
export async function lockOpenStore(path: string, own: number): Promise<StoreDirectory> {
  const directory = await acquireAfter(path, ['join']);
  return releaseOnError(directory, async () => {
    const others = () => listProcesses(path).filter(({ process }) => process !== own);
    for (let listings = 1, found = others(); found.length > 0; listings++, found = others()) {
      if (listings === LISTINGS_MAX) throw othersError(path, found);
      await sleep(POLL_MS);
    }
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
  const directory = await acquireAfter(path, waits ? ['join', 'migrate'] : [], signal);
  return releaseOnError(directory, async () => {
    // Check this FIRST: threads of the process that has migrated the store may still have it open.
    if (!needsMigration()) {
      await directory.lock.release();
      return undefined;
    }
    if (await isShared(directory.path))
      throw othersError(directory.path, listProcesses(directory.path));
    directory.lock.setUse('migrate');
    return directory;
  });
}

/**
 * Locks the directory. Waits while it is locked for one of the `uses`, and otherwise rejects with ERR_LOCKED.
 * The new lock's use is 'join', so that a process that is opening the store waits instead of failing while
 * the caller checks whether the store can be migrated.
 */
async function acquireAfter(
  path: string,
  uses: readonly DirectoryUse[],
  signal?: AbortSignal,
): Promise<StoreDirectory> {
  for (const endMs = performance.now() + WAIT_MS_MAX; ; await sleep(POLL_MS)) {
    try {
      return await acquireDirectory(path, 'join');
    } catch (error) {
      if (!(error instanceof TangoError) || error.code !== 'ERR_LOCKED') throw error;
      // The use is unknown while the holder is releasing the lock.
      const { use = 'join' } = lockHolderOf(path);
      if (!uses.includes(use) || performance.now() >= endMs) throw error;
      if (signal?.aborted) throw abortedError(signal);
    }
  }
}

async function releaseOnError<T>({ path, lock }: StoreDirectory, check: () => Promise<T>) {
  try {
    return await check();
  } catch (error) {
    await lock.release();
    throw directoryError(path, error);
  }
}

function othersError(directory: string, others: readonly { readonly pid: number }[]): TangoError {
  const text = 'a store cannot be migrated to etcd while other processes have it open';
  const details = `directory=${directory} pid=${others.map(({ pid }) => pid).join(',')}`;
  return new TangoError('ERR_LOCKED', `${text}: ${details}; stop those processes first`);
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
