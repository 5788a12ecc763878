/** The files and system calls through which one thread reaches a shared store. Tests can simulate them. */
import { fstatSync, watch, writeSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { TangoError } from '../../common/tango-error.ts';
import { nap } from '../../shared-memory/idle.ts';
import { setTimeout } from '../../shared-memory/real-time.ts';
import type { StoreLocation } from '../journal/caller-step.ts';
import { diskFileOn, type FileCheck, fileCheck } from '../journal/disk-folder.ts';
import {
  listProcesses,
  ProcessFile,
  type ProcessRecord,
  processFilePath,
  WRITE_LOCK_NAME,
} from '../journal/process-files.ts';
import { directoryError } from '../journal/store-directory.ts';
import { STORE_NAME, type StoreFile } from '../journal/store-file.ts';
import { readHeader } from '../journal/store-shape.ts';
import {
  tryLock,
  tryLockDescriptor,
  unlockAndClose,
  unlockDescriptor,
} from '../journal/system-lock.ts';

/** How many times to try a shared lock, 1 ms apart. Other threads take it exclusively to test it. */
const LOCK_ATTEMPTS_MAX = 1000;
const ZEROS = new Uint8Array(16 * 1024);

/** Where a shared store is, and which of its processes this one is. */
export interface SharedStoreLocation extends StoreLocation {
  readonly process: number;
  /** The index of this process's file. See process-files.ts. */
  readonly index: number;
}

export interface StoreAccess {
  readonly store: StoreFile;
  readonly isCurrentFile: FileCheck;
  /** Takes the write lock, or returns false if another thread of any process has it. */
  tryLock(): boolean;
  unlock(): void;
  /** Blocks the thread for about `ms`, without using a core. */
  nap(ms: number): void;
  /**
   * Appends zeros until the store's file has `bytes`. It never overwrites anything, so it needs no lock. Does
   * nothing unless the access was opened with `mayGrow`.
   */
  growTo(bytes: number): void;
  /** Calls `onWrite` after writes to the store. Returns a stop function, or undefined on failure. */
  watch(onWrite: () => void): (() => void) | undefined;
  processes(): ProcessRecord[];
  close(): void;
}

/**
 * Opens the store for the calling thread. The thread takes shared locks on the store and on its process's
 * file, so it stays a member of its process even if the owner's thread dies. The locks are on FileHandles,
 * which Node closes when a thread exits, whatever the thread's `trackUnmanagedFds`.
 *
 * @param mayGrow Whether growTo() will be called.
 */
export async function openStoreAccess(
  location: SharedStoreLocation,
  mayGrow = false,
): Promise<StoreAccess> {
  const { directory } = location;
  const path = join(directory, STORE_NAME);
  const handles: FileHandle[] = [];
  const opened = async (path: string, flags: string): Promise<FileHandle> =>
    handles[handles.push(await open(path, flags)) - 1];
  const close = (): void => {
    for (const handle of handles.splice(0).reverse()) unlockAndClose(handle).catch(() => {});
  };
  try {
    const log = await opened(path, 'r+');
    await lockShared(log);
    await lockShared(await opened(processFilePath(directory, location.index), 'r'));
    const { dev, ino } = await log.stat({ bigint: true });
    checkMembership(location, dev === location.file.dev && ino === location.file.ino);
    const { fd: writeLock } = await opened(join(directory, WRITE_LOCK_NAME), 'r+');
    const appender = mayGrow ? await opened(path, 'a') : undefined;
    const file = diskFileOn(log.fd, directory);
    return {
      store: { file, shape: readHeader(file, STORE_NAME).shape },
      isCurrentFile: fileCheck(path, location.file),
      tryLock: () => tryLockDescriptor(writeLock),
      unlock: () => unlockDescriptor(writeLock),
      nap,
      growTo: (bytes) => {
        for (let missing = 1; appender && missing > 0; ) {
          missing = bytes - fstatSync(appender.fd).size;
          if (missing > 0) writeSync(appender.fd, ZEROS, 0, Math.min(missing, ZEROS.length));
        }
      },
      watch: (onWrite) => tryWatch(path, onWrite),
      processes: () => listProcesses(directory),
      close,
    };
  } catch (error) {
    close();
    throw directoryError(directory, error);
  }
}

/**
 * Takes a shared lock. Rejects with ERR_CLOSED if the file stays locked exclusively, which means that this
 * log has been closed and the store has been opened again.
 */
export async function lockShared(handle: FileHandle): Promise<void> {
  for (let attempts = 1; !tryLock(handle, false); attempts++) {
    if (attempts === LOCK_ATTEMPTS_MAX) throw new TangoError('ERR_CLOSED', 'the log is closed');
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
}

/** Throws unless the store is the same, and no other process has taken over this process's file. */
function checkMembership(
  { directory, index, process }: SharedStoreLocation,
  isSameStore: boolean,
): void {
  if (!isSameStore) {
    const text = 'the store was deleted or replaced while it was open';
    throw new TangoError('ERR_DISK_FAILED', `${text}: directory=${directory}`);
  }
  const file = ProcessFile.open(directory, index);
  try {
    if (file?.readSettled()?.process !== process)
      throw new TangoError('ERR_CLOSED', 'the log is closed');
  } finally {
    file?.close();
  }
}

function tryWatch(path: string, onWrite: () => void): (() => void) | undefined {
  try {
    const watcher = watch(path, { persistent: false }, onWrite).on('error', onWrite);
    return () => watcher.close();
  } catch {
    return undefined;
  }
}
