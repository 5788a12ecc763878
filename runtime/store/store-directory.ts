/** Creates and locks the directory of a store, and converts system errors to TangoErrors. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { TangoError } from '../../common/tango-error.ts';
import type { DirectoryUse } from './directory-holder.ts';
import { type DirectoryLock, lockDirectory, noSpaceError } from './directory-lock.ts';
import { DiskFolder, makeFolder } from './disk-folder.ts';
import { isFull } from './file-system.ts';
import { loadLocks } from './lock-addon.ts';
import { STORE_NAME } from './store-file.ts';

export interface StoreDirectory {
  readonly path: string;
  readonly lock: DirectoryLock;
  readonly folder: DiskFolder;
}

export function hasStore(directory: string): boolean {
  return existsSync(join(directory, STORE_NAME));
}

/** Creates and locks a directory. Rejects with ERR_LOCKED, ERR_INVALID_ARGUMENT or ERR_DISK_FULL. */
export async function acquireDirectory(
  directory: string,
  use: DirectoryUse,
): Promise<StoreDirectory> {
  const path = resolve(directory);
  loadLocks();
  try {
    makeFolder(path);
    const lock = await lockDirectory(path, use);
    return { path: lock.directory, lock, folder: new DiskFolder(lock.directory) };
  } catch (error) {
    throw directoryError(path, error);
  }
}

export function directoryError(path: string, cause: unknown): TangoError {
  if (cause instanceof TangoError) return cause;
  const { code, message } = cause as NodeJS.ErrnoException;
  if (isFull(cause as NodeJS.ErrnoException)) return noSpaceError(path, cause);
  if (code === 'EIO') {
    const text = `the disk has failed: directory=${path}: ${message}`;
    return new TangoError('ERR_DISK_FAILED', text, { cause });
  }
  const text = `the directory cannot be used for a store: directory=${path}: ${message}`;
  return new TangoError('ERR_INVALID_ARGUMENT', text, { cause });
}
