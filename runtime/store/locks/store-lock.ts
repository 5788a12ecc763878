/**
 * The locks on a store's file. They decide which processes may use the store, and which lock page or thread
 * may write to it, so the result is the same through every link, and whatever happens to the other files.
 *
 *   the file as a whole   exclusive without `processes: true`, and while the first process reads the store;
 *                         otherwise shared, by every thread
 *   the write lock        the next byte. On macOS it is a lock on the store's directory, which cannot be
 *                         deleted without the store
 *   the writers' byte     the byte after that. Every process that has written its joining batch has a shared
 *                         lock on it (processes/store-member.ts). macOS has no such lock
 *   the readers' byte     ../unfinished-folders.ts
 *   the roster            process-roster.ts
 *   the users of pages    page-users.ts
 */
import { fstatSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { TangoError } from '../../../common/tango-error.ts';
import type { LockPage } from '../../../shared-memory/lock-page.ts';
import { setTimeout } from '../../../shared-memory/real-time.ts';
import { type FileIdentity, isSameFile } from '../files/disk-folder.ts';
import {
  busyError,
  type DirectoryUse,
  earlierVersionError,
  lockedError,
  otherDirectoryError,
  sharedError,
} from './directory-holder.ts';
import { type OpenFile, openFile, openIfExists } from './open-file.ts';
import { hasUsers, type PageUsers, tryUsePage } from './page-users.ts';
import { pidsOf, readProcesses, rosterOn } from './process-files.ts';
import { NO_JOINING, PROCESS_MAX, type ProcessRoster } from './process-roster.ts';
import {
  type ByteRange,
  downgrade,
  FILE_BYTE,
  hasByteRanges,
  isRangeLocked,
  tryLock,
  tryLockRange,
  unlock,
  unlockAndClose,
  unlockRange,
  wholeFile,
} from './system-lock.ts';

/**
 * How many times to try a lock, 1 ms apart. An attempt can fail because another process is testing the lock,
 * or is in the middle of closing the store.
 */
const ATTEMPTS_MAX = 1000;
/** The same, while the file is locked exclusively. A killed process releases its locks one by one. */
const EXCLUSIVE_ATTEMPTS_MAX = 20;
const WRITERS_BYTE: ByteRange = [FILE_BYTE + 2, 1];

/** One thread's access to the system's part of the write lock of a shared store (processes/page-lock.ts). */
export interface SystemWriteLock {
  readonly descriptor: number;
  /** Takes the write lock, or returns false if another thread of any process has it. */
  tryLock(): boolean;
  unlock(): void;
  /** Counts this process as a writer until close(). Needs the write lock. */
  addWriter(): void;
  /** Returns false only if no live thread has called addWriter(). Needs the write lock. */
  mayHaveWriters(): boolean;
  /** Call it BEFORE unlocking the store's file. */
  close(): Promise<void>;
}

/** The lock that the log's owner, or a tool, holds on a store's file. */
export class StoreLock {
  readonly file: OpenFile;
  readonly identity: FileIdentity;
  readonly roster: ProcessRoster;
  readonly directoryId: number;
  /** Whether no other process had the store open. */
  isFirst = false;
  readonly #directory: string;
  #forbidsJoining = false;

  private constructor(directory: string, file: OpenFile, identity: FileIdentity) {
    this.#directory = directory;
    this.file = file;
    this.identity = identity;
    this.roster = rosterOn(file.fd);
    this.directoryId = directoryIdOf(directory);
  }

  /**
   * Locks the file exclusively. For the use 'join', it joins other processes that share the store, with a
   * shared lock. Resolves to undefined if there is no such file. Rejects with ERR_LOCKED or a system error.
   */
  static async take(directory: string, name: string, use: DirectoryUse) {
    const path = join(directory, name);
    const file = await openIfExists(path, 'r+');
    if (file === undefined) return undefined;
    try {
      const { dev, ino } = fstatSync(file.fd, { bigint: true });
      const lock = new StoreLock(directory, file, { dev, ino });
      await lock.#acquire(use);
      if (!isSameFile(path, lock.identity)) throw new Error('the store was replaced concurrently');
      return lock;
    } catch (error) {
      await unlockAndClose(file);
      throw error;
    }
  }

  /** Like take(), but only joins running processes, and resolves to undefined instead of waiting. */
  static async tryJoin(directory: string, name: string): Promise<StoreLock | undefined> {
    const path = join(directory, name);
    const file = await openIfExists(path, 'r+');
    if (file === undefined) return undefined;
    let joined: StoreLock | undefined;
    try {
      const { dev, ino } = fstatSync(file.fd, { bigint: true });
      const lock = new StoreLock(directory, file, { dev, ino });
      // Attributes outlive their processes, so on macOS the roster counts only if the file is in use.
      const isInUse = hasByteRanges(file.fd) || isRangeLocked(file.fd, wholeFile(file.fd), true);
      const isShared = isInUse && tryLock(file, false) && lock.#mayJoin('join');
      return (joined = isShared && isSameFile(path, lock.identity) ? lock : undefined);
    } finally {
      if (joined === undefined) await unlockAndClose(file);
    }
  }

  /** Prevents other processes from joining, until allowJoining() or release(). */
  async forbidJoining(): Promise<void> {
    if (this.#forbidsJoining) return;
    if (this.isFirst) this.roster.reset();
    await this.enter(() => this.roster.tryEnter(NO_JOINING, this.directoryId));
    this.#forbidsJoining = true;
  }

  allowJoining(): void {
    this.#forbidsJoining = false;
    this.roster.leave(NO_JOINING);
  }

  /** Repeats an attempt to enter the roster. Rejects with ERR_LOCKED if stopped processes prevent it. */
  async enter(tryEnter: () => boolean): Promise<void> {
    for (let attempts = 1; !tryEnter(); attempts++) {
      if (attempts === ATTEMPTS_MAX) throw lockedError({}, this.#directory);
      await sleepOneMs();
    }
  }

  /** Turns the first process's exclusive lock into a shared lock. Call it AFTER entering the roster. */
  share(): void {
    downgrade(this.file);
  }

  /** Releases all locks before it returns. The promise resolves once the file is closed. */
  async release(): Promise<void> {
    try {
      this.roster.close();
    } finally {
      await unlockAndClose(this.file);
    }
  }

  async #acquire(use: DirectoryUse): Promise<void> {
    for (let attempts = 1, exclusiveAttempts = 0; !tryLock(this.file); attempts++) {
      if (tryLock(this.file, false)) {
        if (this.#mayJoin(use)) return;
        unlock(this.file);
        // Earlier versions lock the file in shared mode, but are not in the roster.
        if (attempts >= ATTEMPTS_MAX) throw earlierVersionError(this.#directory);
      } else if (++exclusiveAttempts === EXCLUSIVE_ATTEMPTS_MAX) {
        const mayWait = use === 'join' && this.#isBeingOpened();
        throw (mayWait ? busyError : lockedError)({}, this.#directory);
      }
      await sleepOneMs();
    }
    this.isFirst = true;
  }

  /** Returns true if the exclusive lock belongs to a first process that will share the store. */
  #isBeingOpened(): boolean {
    // An earlier version locks all bytes, including the bytes of an unused process number.
    return this.roster.isAlive(NO_JOINING) && !this.roster.isAlive(PROCESS_MAX + 1);
  }

  /** Returns false if the roster is empty. Throws ERR_LOCKED if the caller must not join its processes. */
  #mayJoin(use: DirectoryUse): boolean {
    const { roster } = this;
    const directory = this.#directory;
    if (roster.list().length === 0) {
      // A process is still joining, and all the others have left.
      if (hasUsers(this.file.fd)) throw busyError({}, directory);
      return false;
    }
    if (roster.hasOtherDirectory(this.directoryId)) throw otherDirectoryError(directory);
    if (use !== 'join') {
      const pids = pidsOf(readProcesses({ directory, file: this.identity }, roster));
      throw sharedError(directory, pids, use);
    }
    // Check this AFTER the list: the first process enters NO_JOINING before its own number.
    if (roster.isAlive(NO_JOINING)) throw busyError({}, directory);
    return true;
  }
}

/** Returns the system's write lock for a thread that has the store's file open as `log`. */
export async function openSystemWriteLock(
  log: OpenFile,
  { directory, directoryId }: { readonly directory: string; readonly directoryId: number },
): Promise<SystemWriteLock> {
  if (hasByteRanges(log.fd))
    return { ...writeLockOn(log.fd, [FILE_BYTE + 1, 1]), ...writersOn(log.fd) };
  const folder = await openFile(directory, 'r');
  try {
    if (idOf(fstatSync(folder.fd, { bigint: true })) !== directoryId)
      throw replacedError(directory);
    return {
      ...writeLockOn(folder.fd, wholeFile(folder.fd)),
      addWriter: () => {},
      mayHaveWriters: () => true,
      close: () => folder.close(),
    };
  } catch (error) {
    await folder.close();
    throw error;
  }
}

export function replacedError(directory: string): TangoError {
  const text = 'the store was deleted or replaced while it was open';
  return new TangoError('ERR_DISK_FAILED', `${text}: directory=${directory}`);
}

/** Takes a shared lock on the store's file, for a thread. Resolves to false if another run owns it. */
export async function lockShared(log: OpenFile): Promise<boolean> {
  for (let attempts = 1; !tryLock(log, false); attempts++) {
    if (attempts === ATTEMPTS_MAX) return false;
    await sleepOneMs();
  }
  return true;
}

/**
 * Adds the calling thread to the users of `page`. Rejects with ERR_LOCKED if a stopped process prevents it.
 */
export async function usePage(
  log: OpenFile,
  page: LockPage,
  directory: string,
): Promise<PageUsers> {
  for (let attempts = 1; attempts <= ATTEMPTS_MAX; attempts++) {
    const users = tryUsePage(log.fd, page);
    if (users !== undefined) return users;
    await sleepOneMs();
  }
  throw lockedError({}, directory);
}

export function sleepOneMs(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 1));
}

function writeLockOn(descriptor: number, range: ByteRange) {
  return {
    descriptor,
    tryLock: () => tryLockRange(descriptor, range),
    unlock: () => unlockRange(descriptor, range),
  };
}

function writersOn(descriptor: number) {
  let isWriter = false;
  return {
    addWriter: (): void => {
      isWriter ||= tryLockRange(descriptor, WRITERS_BYTE, false);
    },
    mayHaveWriters: () => isWriter || isRangeLocked(descriptor, WRITERS_BYTE, true),
    close: async (): Promise<void> => {
      if (isWriter) unlockRange(descriptor, WRITERS_BYTE);
      isWriter = false;
    },
  };
}

/** Returns a 32-bit number that is the same for every path and mount of a directory. */
export function directoryIdOf(directory: string): number {
  return idOf(statSync(directory, { bigint: true }));
}

function idOf({ dev, ino }: FileIdentity): number {
  // On Windows, the device number of a path depends on the version of Node.
  return crc32(process.platform === 'win32' ? `${ino}` : `${dev} ${ino}`);
}
