/** Locks a store's directory for a process that may have to wait while other processes open the store. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { abortedError } from '../../common/arguments.ts';
import { performance, setTimeout } from '../../shared-memory/real-time.ts';
import { DEFAULT_TIMES } from '../log/client-options.ts';
import { busyHolderOf, type DirectoryUse, frozenOpenerError } from './directory-holder.ts';
import { succeeds } from './side-files.ts';
import { acquireDirectory, type StoreDirectory } from './store-directory.ts';
import { NEW_NAME } from './store-file.ts';

/** How long to wait while other processes make progress, or migrate the store. */
const WAIT_MS_MAX = 60_000;
const POLL_MS = 2;

/**
 * Locks the directory with the use 'join'. Waits while it is locked for one of the `uses`, and otherwise
 * rejects with ERR_LOCKED. Rejects with ERR_TIMEOUT if a process that is opening the store makes no progress
 * for `stalledMs`.
 */
export async function waitForDirectory(
  path: string,
  uses: readonly DirectoryUse[],
  signal?: AbortSignal,
  stalledMs = DEFAULT_TIMES.operationMs,
): Promise<StoreDirectory> {
  const endMs = performance.now() + WAIT_MS_MAX;
  for (let last = { progress: '', sinceMs: 0 }; ; ) {
    try {
      return await acquireDirectory(path, 'join');
    } catch (error) {
      const holder = busyHolderOf(error);
      // The use is unknown while the holder is taking or releasing the lock.
      const use = holder?.use ?? 'join';
      const nowMs = performance.now();
      if (holder === undefined || !uses.includes(use) || nowMs >= endMs) throw error;
      if (signal?.aborted) throw abortedError(signal);
      const progress = `${holder.pid} ${holder.since} ${copiedBytes(path)}`;
      if (progress !== last.progress) last = { progress, sinceMs: nowMs };
      if (use === 'join' && nowMs - last.sinceMs >= stalledMs)
        throw frozenOpenerError(holder, path);
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

/** Returns the size of the new file into which the first process copies a store in order to enlarge it. */
function copiedBytes(path: string): number {
  let bytes = 0;
  succeeds(() => (bytes = statSync(join(path, NEW_NAME), { throwIfNoEntry: false })?.size ?? 0));
  return bytes;
}
