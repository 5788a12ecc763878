/**
 * The subfolders in which a backup without history and an import build their stores. A killed command leaves
 * its subfolder behind, and the next command removes it, unless the store in it is in use by then.
 */
import { randomUUID } from 'node:crypto';
import { lstatSync, readdirSync, realpathSync, rmdirSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { retryWhileBusy } from './files/busy-files.ts';
import { codeOf, DiskFolder, isSameFile, unlessMissing } from './files/disk-folder.ts';
import { STORE_NAME } from './files/file-system.ts';
import { NEW_NAME } from './format/store-file.ts';
import { LOCK_NAME, lockDirectory } from './locks/directory-lock.ts';
import { FILE_BYTE, hasByteRanges, isRangeLocked, tryLockRange } from './locks/system-lock.ts';

const UNFINISHED_NAME = /^(?:backup|import)\.unfinished(?:\.[\da-f-]{36})?$/;
/** The readers of a store in such a folder share a lock on this byte of its file, except on macOS. */
const READERS_BYTE = [FILE_BYTE + 3, 1] as const;

/**
 * Removes the subfolders with this name from the locked directory `path`, except `source` and any that are
 * in use or cannot be removed. Resolves to the path for a new subfolder, with a suffix if `name` is taken.
 */
export async function clearLeftovers(path: string, name: string, source?: string): Promise<string> {
  for (const entry of unlessMissing(() => readdirSync(path, { withFileTypes: true })) ?? [])
    if (entry.isDirectory() && entry.name.startsWith(name) && UNFINISHED_NAME.test(entry.name))
      await removeUnlessUsed(join(path, entry.name), source).catch(() => {});
  const folder = join(path, name);
  return unlessMissing(() => lstatSync(folder)) ? `${folder}.${randomUUID()}` : folder;
}

/** Prevents the removal of the store in `directory` until this descriptor of its file is closed. */
export function addReader(directory: string, descriptor: number): void {
  try {
    if (UNFINISHED_NAME.test(basename(dirname(realpathSync(join(directory, STORE_NAME))))))
      tryLockRange(descriptor, READERS_BYTE, false);
  } catch {
    // A store can also be read where this lock is unavailable.
  }
}

async function removeUnlessUsed(folder: string, source: string | undefined): Promise<void> {
  const names = readdirSync(folder);
  // Any other file was put there by a user, or by processes that have shared the store.
  if (!names.every((name) => [STORE_NAME, NEW_NAME, LOCK_NAME].includes(name))) return;
  const read = source && unlessMissing(() => statSync(join(source, STORE_NAME), { bigint: true }));
  if (read && isSameFile(join(folder, STORE_NAME), read)) return;
  const lock = await lockDirectory(folder, 'backup').catch((error: unknown) => {
    // An incomplete copy may have left no space for the lock file.
    if (codeOf(error) !== 'ERR_DISK_FULL' || names.includes(STORE_NAME)) throw error;
  });
  try {
    const fd = lock?.store?.file.fd;
    if (fd !== undefined && hasByteRanges(fd) && isRangeLocked(fd, READERS_BYTE, true)) return;
    for (const name of [NEW_NAME, STORE_NAME]) new DiskFolder(folder).remove(name);
  } finally {
    await lock?.release();
  }
  retryWhileBusy(() => rmdirSync(folder));
}
