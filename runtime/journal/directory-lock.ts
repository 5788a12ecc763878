/**
 * One process at a time for a directory, by locks of the operating system on two files:
 *
 *     lock   locked while the directory is in use, by the process that is named in it
 *     log    locked as well once there is a store: `lock` may be deleted meanwhile
 *
 * Earlier versions have a folder called `lock`: the file keeps them out, and a folder that one of them holds
 * is respected (folder-lock.ts).
 */
import { ftruncateSync, realpathSync, writeFileSync } from 'node:fs';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { TangoError } from '../../common/tango-error.ts';
import { setTimeout } from '../../shared-memory/real-time.ts';
import { type DirectoryUse, lockedBy, readHolder, thisThread } from './directory-holder.ts';
import { type FileIdentity, leadsTo } from './disk-folder.ts';
import { folderHolder, isFolderLock, QUIET_MS, removeDeadFolder } from './folder-lock.ts';
import { isFull } from './journal-folder.ts';
import { STORE_NAME } from './store-file.ts';
import { dropLock, isLocked, tryLock, unlock } from './system-lock.ts';

const LOCK_NAME = 'lock';
const TRIES_MAX = 10;
/** A reader that looks whether the store is open locks it for a few microseconds. */
const READER_LOOKS_MAX = 1000;
/** How often a locked file is read, a millisecond apart, until its new holder has written its name. */
const NAME_READS_MAX = 500;

/**
 * Rejects with ERR_LOCKED, whose message names the holder (directory-holder.ts); ERR_UNSUPPORTED
 * where there are no locks. Waits only for a holder of an earlier version that does not answer: it is dead
 * once it has been quiet for `quietMs`. A lock keeps no process alive, and ends with the thread that has it.
 */
export function lockDirectory(
  directory: string,
  use: DirectoryUse = 'open',
  quietMs = QUIET_MS,
): Promise<DirectoryLock> {
  return retried(directory, () => take(realpathSync(directory), use, quietMs));
}

/** The process that has the store open, if any. Changes nothing there. ERR_INVALID_ARGUMENT: unreadable. */
export function holderOf(directory: string, quietMs = QUIET_MS) {
  const lock = join(directory, LOCK_NAME);
  return retried(directory, async () => {
    if (isFolderLock(lock)) return folderHolder(lock, quietMs);
    return (await isLocked(join(directory, STORE_NAME))) ? readHolder(lock) : undefined;
  });
}

/** Another process may release the lock at the same moment, and its files are gone then. */
async function retried<T>(directory: string, look: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await look();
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
  /** Absolute, without links: those may lead elsewhere later. */
  readonly directory: string;
  readonly #files: FileHandle[];

  constructor(directory: string, file: FileHandle) {
    this.directory = directory;
    this.#files = [file];
  }

  /** Locks the store's file as well, and resolves to its identity. Both survive a renaming of the file. */
  async holdStore(name = STORE_NAME): Promise<FileIdentity> {
    const file = await open(join(this.directory, name), 'r+');
    this.#files.push(file);
    for (let looks = 1; !tryLock(file); looks++) {
      if (looks === READER_LOOKS_MAX) throw lockedBy({}, this.directory);
      await millisecond();
    }
    const { dev, ino } = await file.stat({ bigint: true });
    return { dev, ino };
  }

  /** Other processes may lock the directory once it settles. Never rejects. */
  async release(): Promise<void> {
    const files = this.#files.splice(0);
    if (files.length === 0) return;
    const path = join(this.directory, LOCK_NAME);
    try {
      // BEFORE it is unlocked: it may be another's file after that.
      if (leadsTo(path, await files[0].stat({ bigint: true }))) await unlink(path);
    } catch {
      // The next process uses it again.
    }
    // All in one tick, and the store first: the next holder of the directory must not find it locked.
    await Promise.allSettled(files.reverse().map(unlock));
  }
}

async function take(directory: string, use: DirectoryUse, quietMs: number): Promise<DirectoryLock> {
  const path = join(directory, LOCK_NAME);
  if (isFolderLock(path)) {
    const holder = await removeDeadFolder(path, quietMs);
    if (holder !== undefined) throw lockedBy(holder, directory);
  }
  const file = await open(path, 'a+');
  const lock = new DirectoryLock(directory, file);
  let isOwn = false;
  try {
    for (let reads = 1; !tryLockCleared(file); reads++) {
      const holder = readHolder(path);
      if (holder.pid !== undefined || reads === NAME_READS_MAX) throw lockedBy(holder, directory);
      await millisecond();
    }
    isOwn = true;
    // Its last holder may have removed the file after it was opened here.
    if (!leadsTo(path, await file.stat({ bigint: true }))) throw new Error('it was just released');
    // The holder's lock file was deleted, or the holder is releasing the directory right now.
    if (await isLocked(join(directory, STORE_NAME))) throw lockedBy({}, directory);
    ftruncateSync(file.fd);
    writeHolder(file, use);
    return lock;
  } catch (error) {
    if (isOwn) await lock.release();
    else await unlock(file);
    throw error;
  }
}

/** The name only improves the messages of other processes, so a full disk does not refuse the lock. */
function writeHolder(file: FileHandle, use: DirectoryUse): void {
  try {
    writeFileSync(file.fd, JSON.stringify(thisThread(use)));
  } catch (error) {
    if (!isFull(error as Error)) throw error;
  }
}

/**
 * Clears the name that a killed holder has left BEFORE it locks the file: others would take that name for
 * the new holder's. A shared lock proves that the file has no holder meanwhile.
 */
function tryLockCleared(file: FileHandle): boolean {
  if (!tryLock(file, false)) return false;
  ftruncateSync(file.fd);
  dropLock(file);
  return tryLock(file);
}

function millisecond(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 1));
}
