/**
 * Gives one process exclusive use of a directory, through operating system locks on two files:
 *
 *     log    locked once a store exists. This lock protects the store (store-lock.ts)
 *     lock   locked first. It protects a directory that has no store yet, makes the others wait for the
 *            first process, and its contents identify the holder
 *
 * Of the processes that share a store, only the first holds `lock` while it opens the store, and one that
 * migrates it. If the disk is too full for that file, an existing store is locked without it.
 */

import {
  fstatSync,
  ftruncateSync,
  lstatSync,
  readdirSync,
  realpathSync,
  rmdirSync,
  rmSync,
  statSync,
  unlinkSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { TangoError } from '../../../common/tango-error.ts';
import { type FileIdentity, isSameFile, unlessMissing } from '../files/disk-folder.ts';
import { isFull, STORE_NAME } from '../files/file-system.ts';
import { adoptFile, removeUnusable, WRITE_FLAGS } from '../files/side-files.ts';
import {
  busyError,
  type DirectoryUse,
  lockedError,
  readHolder,
  thisThread,
} from './directory-holder.ts';
import { type OpenFile, openFile } from './open-file.ts';
import { StoreLock, sleepOneMs } from './store-lock.ts';
import { isLocked, tryLock, unlock, unlockAndClose } from './system-lock.ts';

export const LOCK_NAME = 'lock';
/** The number of attempts in withRetries(). */
const TRIES_MAX = 10;
/** How many times to read a locked file, 1 ms apart, while waiting for its new holder to identify itself. */
const NAME_READS_MAX = 500;
/** The files of a lock folder that are safe to delete: its holder's, and the files of file managers. */
const REMOVABLE = /^([\da-f]{12}(\.json)?|\.DS_Store|\._.*|\.directory|Thumbs\.db|desktop\.ini)$/i;

/**
 * Locks a directory. The lock does not keep the process alive, and is released when its thread exits.
 *
 * Rejects with ERR_LOCKED, naming the holder, with ERR_DISK_FULL, or with ERR_UNSUPPORTED if file locks are
 * unavailable. It does not wait for the holder to release the lock.
 */
export function lockDirectory(
  directory: string,
  use: DirectoryUse = 'open',
): Promise<DirectoryLock> {
  return withRetries(directory, async () => {
    const path = realpathSync(directory);
    try {
      return await acquire(path, use);
    } catch (error) {
      if (!isFull(error as Error)) throw error;
      return acquireWithoutFile(path, use, error);
    }
  });
}

/**
 * Joins the processes that share the directory's store, or resolves to undefined if that is not possible now.
 */
export async function tryJoinDirectory(directory: string): Promise<DirectoryLock | undefined> {
  try {
    const lock = new DirectoryLock(realpathSync(directory));
    lock.store = await StoreLock.tryJoin(lock.directory, STORE_NAME);
    return lock.store && lock;
  } catch {
    // lockDirectory() meets the same obstacle, and reports it together with the holder.
    return undefined;
  }
}

/**
 * Resolves to the process that has the store open exclusively, or to undefined if there is none. Processes
 * that share the store do not count (see listProcesses()). Rejects with ERR_INVALID_ARGUMENT if the directory
 * cannot be read.
 */
export function holderOf(directory: string) {
  const lock = join(directory, LOCK_NAME);
  return withRetries(directory, async () =>
    (await isLocked(join(directory, STORE_NAME))) ? readHolder(lock) : undefined,
  );
}

/** Retries after system errors, because another process may be releasing the lock and deleting its files. */
async function withRetries<T>(directory: string, attempt: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await attempt();
    } catch (cause) {
      if (cause instanceof TangoError) throw cause;
      if (isFull(cause as Error)) throw noSpaceError(directory, cause);
      if (tries < TRIES_MAX) continue;
      const rule = 'has to exist, and this process has to be able to write there';
      const text = `the directory of a log ${rule}: directory=${directory}`;
      const message = `${text}: ${(cause as Error).message}`;
      throw new TangoError('ERR_INVALID_ARGUMENT', message, { cause });
    }
  }
}

export function noSpaceError(directory: string, cause: unknown): TangoError {
  const text = `the disk has no space for a store: directory=${directory}; free some space`;
  return new TangoError('ERR_DISK_FULL', text, { cause });
}

export class DirectoryLock {
  /** The real path of the directory. Symbolic links are resolved because they may change later. */
  readonly directory: string;
  /** The lock on the store's file, if the directory has a store. Read-only outside this module. */
  store: StoreLock | undefined;
  #lockFile: OpenFile | undefined;

  constructor(directory: string, file?: OpenFile) {
    this.directory = directory;
    this.#lockFile = file;
  }

  /** Whether other processes had the store open with `processes: true` when it was locked. */
  get isShared(): boolean {
    return this.store?.isFirst === false;
  }

  /**
   * Resolves to the identity of the store's file. If `name` is a new file that will replace the store, the
   * lock moves to that file. The lock and the identity survive a rename.
   *
   * @param isExclusive False if the caller will share the store. If it is the first process to do so, other
   *   processes cannot join until releaseDirectory().
   */
  async lockStore(name = STORE_NAME, isExclusive = true): Promise<FileIdentity> {
    if (name !== STORE_NAME || this.store === undefined) {
      const replaced = this.store;
      this.store = await StoreLock.take(this.directory, name, 'open');
      // Windows cannot rename a file over an open file.
      await replaced?.release();
      // Without the lock file, another process may be creating a store as well.
      if (this.store === undefined || !this.#hasLockFile()) throw lockedError({}, this.directory);
    }
    if (!isExclusive && this.store.isFirst) await this.store.forbidJoining();
    return this.store.identity;
  }

  /** Changes the use that the lock file reports to other processes. */
  setUse(use: DirectoryUse): void {
    if (this.#lockFile !== undefined) writeHolder(this.#lockFile, use);
  }

  /** Releases the lock. Other processes can take it once the promise resolves. Never rejects. */
  async release(): Promise<void> {
    const { store } = this;
    this.store = undefined;
    // Unlock the store FIRST, so that the next holder of the lock file does not find the store locked.
    await Promise.allSettled([store?.release(), this.#releaseLockFile()]);
  }

  /** Like release(), but the store's file stays locked, and other processes may join. */
  async releaseDirectory(): Promise<void> {
    this.store?.allowJoining();
    await this.#releaseLockFile();
  }

  #hasLockFile(file = this.#lockFile): boolean {
    const path = join(this.directory, LOCK_NAME);
    return file !== undefined && isSameFile(path, fstatSync(file.fd, { bigint: true }));
  }

  async #releaseLockFile(): Promise<void> {
    const file = this.#lockFile;
    this.#lockFile = undefined;
    if (file === undefined) return;
    try {
      // Delete the file BEFORE unlocking it. Afterwards it may belong to another holder.
      if (this.#hasLockFile(file)) unlinkSync(join(this.directory, LOCK_NAME));
    } catch {
      // A leftover lock file is harmless: the next holder reuses it.
    }
    await unlockAndClose(file).catch(() => {});
  }
}

async function acquire(directory: string, use: DirectoryUse): Promise<DirectoryLock> {
  const path = join(directory, LOCK_NAME);
  for (let checks = 1; isLingering(path); checks++) {
    if (checks === NAME_READS_MAX) throw busyError({}, directory);
    await sleepOneMs();
  }
  if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory()) removeLockFolder(path);
  const file = await openFile(path, WRITE_FLAGS).catch((error: unknown) => {
    removeUnusable(path, error);
    return openFile(path, WRITE_FLAGS);
  });
  const lock = new DirectoryLock(directory, file);
  let hasLock = false;
  try {
    const log = unlessMissing(() => statSync(join(directory, STORE_NAME)));
    if (log?.isFile()) adoptFile(file.fd, log);
    for (let reads = 1; !tryClearAndLock(file); reads++) {
      const holder = readHolder(path);
      if (holder.pid !== undefined || reads === NAME_READS_MAX) throw busyError(holder, directory);
      await sleepOneMs();
    }
    hasLock = true;
    // The previous holder may have deleted the file after this thread opened it.
    if (!isSameFile(path, fstatSync(file.fd, { bigint: true })))
      throw new Error('the lock was released concurrently');
    lock.store = await StoreLock.take(directory, STORE_NAME, use);
    lock.setUse(use);
    return lock;
  } catch (error) {
    if (hasLock) await lock.release();
    else await unlockAndClose(file);
    throw error;
  }
}

/** Locks only the store's file. Throws `diskFull` if there is no store. */
async function acquireWithoutFile(
  directory: string,
  use: DirectoryUse,
  diskFull: unknown,
): Promise<DirectoryLock> {
  const lock = new DirectoryLock(directory);
  lock.store = await StoreLock.take(directory, STORE_NAME, use);
  if (lock.store === undefined) throw diskFull;
  try {
    // Do this at once, so that other processes wait for this one instead of rejecting with ERR_LOCKED.
    if (use === 'join' && lock.store.isFirst) await lock.store.forbidJoining();
    return lock;
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/** On Windows, a deleted file keeps its name while it is open, and every call on that name fails. */
function isLingering(path: string): boolean {
  if (process.platform !== 'win32') return false;
  try {
    lstatSync(path);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** Identifies the holder in the lock file. This only improves error messages, so a full disk is ignored. */
function writeHolder(file: OpenFile, use: DirectoryUse): void {
  try {
    ftruncateSync(file.fd);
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
function tryClearAndLock(file: OpenFile): boolean {
  if (!tryLock(file, false)) return false;
  ftruncateSync(file.fd);
  unlock(file);
  return tryLock(file);
}

/** If a process of an early version was killed, `lock` may be a folder. */
function removeLockFolder(lock: string): void {
  const names = readdirSync(lock);
  const foreign = names.find((name) => !REMOVABLE.test(name));
  if (foreign !== undefined)
    throw new Error(`the lock folder has an unknown file: ${join(lock, foreign)}`);
  for (const name of names) rmSync(join(lock, name), { force: true });
  rmdirSync(lock);
}
