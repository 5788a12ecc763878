/** Creates the store of an import atomically: it is built in a subfolder, and then moved into place. */
import { randomUUID } from 'node:crypto';
import { readdirSync, rmdirSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { TangoError } from '../../common/tango-error.ts';
import { DiskFolder, makeFolder } from '../../runtime/store/files/disk-folder.ts';
import { STORE_NAME } from '../../runtime/store/files/file-system.ts';
import { lockDirectory } from '../../runtime/store/locks/directory-lock.ts';
import {
  checkIsNoBackup,
  directoryError,
  hasStore,
} from '../../runtime/store/locks/store-directory.ts';
import { clearLeftovers } from '../../runtime/store/unfinished-folders.ts';

/** The subfolder in which the store is built. If an import is killed, the next import removes the folder. */
const UNFINISHED = 'import.unfinished';
export const RECORDS_HINT =
  'to load your own CSV or JSON into a map, use --map NAME --key FIELD (the key is optional)';

/**
 * Calls `build`, which reads `file` and leaves a closed store in `folder`. A failure leaves no new store.
 * Rejects like `build`, with ERR_INVALID_ARGUMENT if `directory` has a store, or with ERR_LOCKED.
 */
export async function createStore<T>(
  directory: string,
  file: string | undefined,
  build: (folder: string) => Promise<T>,
): Promise<T> {
  const path = resolve(directory);
  checkEmpty(path);
  checkIsNoBackup(path);
  const outermostCreated = makeDirectory(path);
  try {
    // A pipe may bring the export of a leftover, so only a successful import may remove that leftover.
    const isPiped = !statSync(file ?? '', { throwIfNoEntry: false })?.isFile();
    const isTaken = isPiped && readdirSync(path).some((name) => name.startsWith(UNFINISHED));
    const own = isTaken ? `${UNFINISHED}.${randomUUID()}` : UNFINISHED;
    const lock = await lockDirectory(path, 'import');
    try {
      // Check again under the lock: another import may have finished first.
      checkEmpty(path);
      const unfinished = await clearLeftovers(path, own);
      const result = await build(unfinished);
      const folder = new DiskFolder(path);
      try {
        folder.rename(join(basename(unfinished), STORE_NAME), STORE_NAME);
        folder.sync();
      } catch (error) {
        throw directoryError(path, error);
      }
      return result;
    } finally {
      await clearLeftovers(path, hasStore(path) ? UNFINISHED : own).finally(() => lock.release());
    }
  } catch (error) {
    removeDirectory(path, outermostCreated);
    throw error;
  }
}

function checkEmpty(path: string): void {
  if (!hasStore(path)) return;
  const text = 'the directory already contains a store; import into a new directory';
  throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: directory=${path}; ${RECORDS_HINT}`);
}

/** Creates the directory and its parents. Returns the outermost directory that was created, if any. */
function makeDirectory(path: string): string | undefined {
  try {
    return makeFolder(path);
  } catch (cause) {
    throw directoryError(path, cause);
  }
}

function removeDirectory(path: string, outermost: string | undefined): void {
  if (outermost === undefined) return;
  try {
    for (let folder = path; folder.length >= outermost.length; folder = dirname(folder))
      rmdirSync(folder);
  } catch {
    // The directory is no longer empty, so leave it.
  }
}
