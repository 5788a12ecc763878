/** Creates and locks the directory of a store, and converts system errors to TangoErrors. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { abortedError } from '../../../common/arguments.ts';
import { TangoError, type TangoErrorCode } from '../../../common/tango-error.ts';
import { performance, setTimeout } from '../../../shared-memory/real-time.ts';
import { DEFAULT_TIMES } from '../../log/client-options.ts';
import { DiskFolder, makeFolder, unlessMissing } from '../files/disk-folder.ts';
import { isFull, STORE_NAME } from '../files/file-system.ts';
import { succeeds } from '../files/side-files.ts';
import { NEW_NAME } from '../format/store-file.ts';
import { busyHolderOf, type DirectoryUse, frozenOpenerError } from './directory-holder.ts';
import {
  type DirectoryLock,
  lockDirectory,
  noSpaceError,
  tryJoinDirectory,
} from './directory-lock.ts';
import { addon } from './system-lock.ts';

export interface StoreDirectory {
  readonly path: string;
  readonly lock: DirectoryLock;
  readonly folder: DiskFolder;
}

/** The names in an incremental backup (docs/reference/format.md#incremental-backups). */
export const BACKUP_FOLDER = /^log-[0-9a-f]{8}-\d+$/;
const BACKUP_FILE = /^\d{16}(?:-\d+){8,}\.v\d+$/;

export function hasStore(directory: string): boolean {
  return existsSync(join(directory, STORE_NAME));
}

/** Returns whether the directory has an incremental backup, or is the subfolder of one, and has no store. */
export function isIncrementalBackup(directory: string): boolean {
  const isFile = (name: string) => BACKUP_FILE.test(name);
  const isLog = (name: string) => BACKUP_FOLDER.test(name) && has(join(directory, name), isFile);
  return !hasStore(directory) && has(directory, (name) => isFile(name) || isLog(name));
}

function has(directory: string, isWanted: (name: string) => boolean): boolean {
  try {
    return readdirSync(directory).some(isWanted);
  } catch {
    return false;
  }
}

export function checkIsNoBackup(path: string, code: TangoErrorCode = 'ERR_INVALID_ARGUMENT'): void {
  if (!isIncrementalBackup(path)) return;
  const text = `the directory has an incremental backup, which is not a store: directory=${path}`;
  const remedy = '"tangolog restore" creates a store from it, in another directory';
  throw new TangoError(code, `${text}; ${remedy}`);
}

/** Throws ERR_NO_STORE if the directory has no store, and ERR_INVALID_ARGUMENT if it is not accessible. */
export function checkHasStore(directory: string): void {
  const path = resolve(directory);
  try {
    if (unlessMissing(() => statSync(join(path, STORE_NAME)))?.isFile()) return;
  } catch (error) {
    throw directoryError(path, error);
  }
  checkIsNoBackup(path, 'ERR_NO_STORE');
  const text = `there is no such directory, or no store in it: directory=${path}`;
  throw new TangoError('ERR_NO_STORE', `${text}; check the path`);
}

/** Throws ERR_INVALID_ARGUMENT if the directory has a store. */
export function checkHasNoStore(path: string): void {
  if (hasStore(path)) throw hasStoreError(path);
}

export function hasStoreError(path: string): TangoError {
  const text = 'the directory already contains a store; choose an empty directory';
  return directoryError(path, new Error(text));
}

/**
 * Creates and locks a directory. Rejects with ERR_LOCKED, ERR_INVALID_ARGUMENT or ERR_DISK_FULL.
 * @param isJoinEnough Whether to do without the file `lock` if other processes share the store.
 */
export async function acquireDirectory(
  directory: string,
  use: DirectoryUse,
  isJoinEnough = false,
): Promise<StoreDirectory> {
  const path = resolve(directory);
  addon();
  checkIsNoBackup(path);
  try {
    makeFolder(path);
    const joined = isJoinEnough ? await tryJoinDirectory(path) : undefined;
    const lock = joined ?? (await lockDirectory(path, use));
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
  const isFile = code === 'EEXIST' || code === 'ENOTDIR';
  const advice = isFile ? '; the path or one of its parents is a file, so choose another path' : '';
  const text = `the directory cannot be used for a store: directory=${path}: ${message}${advice}`;
  const remedy = code === 'ENOENT' ? '; check that it exists, and that its volume is mounted' : '';
  return new TangoError('ERR_INVALID_ARGUMENT', text + remedy, { cause });
}

/** How long to wait while other processes make progress, or migrate the store. */
const WAIT_MS_MAX = 60_000;
/** The pause between two attempts doubles, so that many waiting processes leave the cores to the holder. */
const [POLL_MS_MIN, POLL_MS_MAX] = [2, 32];

interface WaitOptions {
  readonly signal?: AbortSignal | undefined;
  readonly stalledMs?: number;
  /** See acquireDirectory(). */
  readonly isJoinEnough?: boolean;
}

/**
 * Locks the directory with the use 'join'. Waits while it is locked for one of the `uses`, and otherwise
 * rejects with ERR_LOCKED. Rejects with ERR_TIMEOUT if a process that is opening the store makes no progress
 * for `stalledMs`.
 */
export async function waitForDirectory(
  path: string,
  uses: readonly DirectoryUse[],
  { signal, stalledMs = DEFAULT_TIMES.operationMs, isJoinEnough }: WaitOptions = {},
): Promise<StoreDirectory> {
  const endMs = performance.now() + WAIT_MS_MAX;
  let last = { progress: '', sinceMs: 0 };
  for (let pollMs = POLL_MS_MIN; ; pollMs = Math.min(2 * pollMs, POLL_MS_MAX)) {
    try {
      return await acquireDirectory(path, 'join', isJoinEnough);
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
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
}

/** Returns the size of the new file into which the first process copies a store in order to enlarge it. */
function copiedBytes(path: string): number {
  let bytes = 0;
  succeeds(() => (bytes = statSync(join(path, NEW_NAME), { throwIfNoEntry: false })?.size ?? 0));
  return bytes;
}
