/**
 * Gives one process exclusive use of a directory, through operating system locks on two files:
 *
 *     lock   locked while the directory is in use; its contents identify the holder
 *     log    also locked once a store exists, in case `lock` is deleted
 *
 * Processes that share a store hold `lock` only while they open or migrate the store, and lock `log` in
 * shared mode.
 *
 * Earlier versions of tangolog lock the directory by creating a folder named `lock`. The file of that name
 * prevents them from doing so. If such a version holds the folder, locking fails (folder-lock.ts).
 */

import { constants, ftruncateSync, realpathSync, writeSync } from 'node:fs';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { TangoError } from '../../common/tango-error.ts';
import { setTimeout } from '../../shared-memory/real-time.ts';
import {
  type DirectoryHolder,
  type DirectoryUse,
  lockedError,
  readHolder,
  sharedError,
  thisThread,
} from './directory-holder.ts';
import { type FileIdentity, isSameFile } from './disk-folder.ts';
import { folderHolder, isFolderLock, QUIET_MS, removeDeadFolder } from './folder-lock.ts';
import { isFull } from './journal-folder.ts';
import { hasProcessFiles, listProcesses } from './process-files.ts';
import { STORE_NAME } from './store-file.ts';
import { isLocked, tryLock, unlock, unlockAndClose } from './system-lock.ts';

const LOCK_NAME = 'lock';
/** The number of attempts in withRetries(). */
const TRIES_MAX = 10;
/**
 * How many times to try to lock the store's file, 1 ms apart. An attempt can fail because isLocked() in
 * another process locks the file for a few microseconds.
 */
const STORE_LOCK_ATTEMPTS_MAX = 1000;
/** How many times to read a locked file, 1 ms apart, while waiting for its new holder to identify itself. */
const NAME_READS_MAX = 500;

/**
 * Locks a directory. The lock does not keep the process alive, and is released when its thread exits.
 *
 * Rejects with ERR_LOCKED, naming the holder, or with ERR_UNSUPPORTED if file locks are unavailable. It does
 * not wait for the holder to release the lock. If the holder is an earlier version and does not respond, it
 * waits for up to `quietMs`, after which that holder counts as dead.
 */
export function lockDirectory(
  directory: string,
  use: DirectoryUse = 'open',
  quietMs = QUIET_MS,
): Promise<DirectoryLock> {
  return withRetries(directory, () => acquire(realpathSync(directory), use, quietMs));
}

/**
 * Resolves to the process that has the store open exclusively, or to undefined if there is none. Processes
 * that share the store do not count (see isShared()). Rejects with ERR_INVALID_ARGUMENT if the directory
 * cannot be read.
 */
export function holderOf(directory: string, quietMs = QUIET_MS) {
  const lock = join(directory, LOCK_NAME);
  return withRetries(directory, async () => {
    if (isFolderLock(lock)) return folderHolder(lock, quietMs);
    return (await isLocked(join(directory, STORE_NAME))) ? readHolder(lock) : undefined;
  });
}

/** Resolves to true if any process has the store open with `processes: true`. Needs write permission. */
export async function isShared(directory: string): Promise<boolean> {
  const store = join(directory, STORE_NAME);
  if (!hasProcessFiles(directory)) return false;
  // Retry, because isLocked() in another process also locks the file in shared mode, for a moment.
  for (let attempts = 1; await isLocked(store, true); attempts++) {
    if (listProcesses(directory).length > 0) return true;
    if (attempts === STORE_LOCK_ATTEMPTS_MAX) return !(await isLocked(store));
    await sleepOneMs();
  }
  return false;
}

/** Returns what the lock file says about its holder, which may have died. Empty if there is no lock file. */
export function lockHolderOf(directory: string): DirectoryHolder {
  return readHolder(join(directory, LOCK_NAME));
}

/** Retries after system errors, because another process may be releasing the lock and deleting its files. */
async function withRetries<T>(directory: string, attempt: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await attempt();
    } catch (cause) {
      if (cause instanceof TangoError) throw cause;
      if (tries < TRIES_MAX) continue;
      const rule = 'has to exist, and this process has to be able to write there';
      const text = `the directory of a log ${rule}: directory=${directory}`;
      const message = `${text}: ${(cause as Error).message}`;
      throw new TangoError('ERR_INVALID_ARGUMENT', message, { cause });
    }
  }
}

export class DirectoryLock {
  /** The real path of the directory. Symbolic links are resolved because they may change later. */
  readonly directory: string;
  #lockFile: FileHandle | undefined;
  #storeFile: FileHandle | undefined;

  constructor(directory: string, file: FileHandle) {
    this.directory = directory;
    this.#lockFile = file;
  }

  /** Also locks the store's file and resolves to its identity. The lock and the identity survive a rename. */
  async lockStore(name = STORE_NAME, isExclusive = true): Promise<FileIdentity> {
    const file = await open(join(this.directory, name), 'r+');
    this.#storeFile = file;
    for (let attempts = 1; !tryLock(file, isExclusive); attempts++) {
      if (attempts === STORE_LOCK_ATTEMPTS_MAX) throw lockedError({}, this.directory);
      await sleepOneMs();
    }
    const { dev, ino } = await file.stat({ bigint: true });
    return { dev, ino };
  }

  /** Changes the use that the lock file reports to other processes. */
  setUse(use: DirectoryUse): void {
    if (this.#lockFile === undefined) return;
    ftruncateSync(this.#lockFile.fd);
    writeHolder(this.#lockFile, use);
  }

  /** Releases the lock. Other processes can take it once the promise resolves. Never rejects. */
  release(): Promise<void> {
    const storeFile = this.#storeFile;
    this.#storeFile = undefined;
    return this.#release(storeFile);
  }

  /** Like release(), but the store's file stays locked. */
  releaseDirectory(): Promise<void> {
    return this.#release(undefined);
  }

  async #release(storeFile: FileHandle | undefined): Promise<void> {
    const lockFile = this.#lockFile;
    this.#lockFile = undefined;
    const path = join(this.directory, LOCK_NAME);
    try {
      // Delete the file BEFORE unlocking it. Afterwards it may belong to another holder.
      if (lockFile && isSameFile(path, await lockFile.stat({ bigint: true }))) await unlink(path);
    } catch {
      // A leftover lock file is harmless: the next holder reuses it.
    }
    // Unlock in one tick, the store first, so that the next holder does not find the store locked.
    await Promise.allSettled([storeFile, lockFile].map((file) => file && unlockAndClose(file)));
  }
}

async function acquire(
  directory: string,
  use: DirectoryUse,
  quietMs: number,
): Promise<DirectoryLock> {
  const path = join(directory, LOCK_NAME);
  if (isFolderLock(path)) {
    const holder = await removeDeadFolder(path, quietMs);
    if (holder !== undefined) throw lockedError(holder, directory);
  }
  // Not 'a+': Windows cannot truncate a file that was opened for appending.
  const file = await open(path, constants.O_RDWR | constants.O_CREAT);
  const lock = new DirectoryLock(directory, file);
  let hasLock = false;
  try {
    for (let reads = 1; !tryClearAndLock(file); reads++) {
      const holder = readHolder(path);
      if (holder.pid !== undefined || reads === NAME_READS_MAX)
        throw lockedError(holder, directory);
      await sleepOneMs();
    }
    hasLock = true;
    // The previous holder may have deleted the file after this thread opened it.
    if (!isSameFile(path, await file.stat({ bigint: true })))
      throw new Error('the lock was released concurrently');
    // If the store is locked exclusively, its holder's lock file was deleted, or the holder is releasing the
    // lock right now.
    if (await isLocked(join(directory, STORE_NAME))) throw lockedError({}, directory);
    if (use !== 'join' && (await isShared(directory))) {
      const pids = listProcesses(directory).map(({ pid }) => pid);
      throw sharedError(directory, pids, use);
    }
    ftruncateSync(file.fd);
    writeHolder(file, use);
    return lock;
  } catch (error) {
    if (hasLock) await lock.release();
    else await unlockAndClose(file);
    throw error;
  }
}

/** Identifies the holder in the lock file. This only improves error messages, so a full disk is ignored. */
function writeHolder(file: FileHandle, use: DirectoryUse): void {
  try {
    writeSync(file.fd, JSON.stringify(thisThread(use)), 0);
  } catch (error) {
    if (!isFull(error as Error)) throw error;
  }
}

/**
 * Clears the contents left by a killed holder and THEN takes the exclusive lock, so that other processes
 * never attribute the lock to the old holder. It clears the file under a shared lock, which proves that the
 * file has no holder. Returns false if the file is locked.
 */
function tryClearAndLock(file: FileHandle): boolean {
  if (!tryLock(file, false)) return false;
  ftruncateSync(file.fd);
  unlock(file);
  return tryLock(file);
}

function sleepOneMs(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 1));
}
