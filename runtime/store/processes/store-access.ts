/** The files and system calls through which one thread reaches a shared store. Tests can simulate them. */
import { fstatSync, watch, writeSync } from 'node:fs';
import { join } from 'node:path';
import { nap } from '../../../shared-memory/idle.ts';
import { LockPage } from '../../../shared-memory/lock-page.ts';
import { performance } from '../../../shared-memory/real-time.ts';
import { closedError } from '../../log/open-state.ts';
import { diskFileOn, type FileCheck, fileCheck } from '../files/disk-folder.ts';
import { STORE_NAME } from '../files/file-system.ts';
import { succeeds } from '../files/side-files.ts';
import type { StoreFile } from '../format/store-file.ts';
import { readHeader } from '../format/store-shape.ts';
import type { StoreLocation } from '../journal/caller-step.ts';
import { type OpenFile, openFile } from '../locks/open-file.ts';
import type { PageName } from '../locks/page-users.ts';
import {
  type LivenessSources,
  listProcesses,
  livenessSourcesOf,
  type ProcessRecord,
  readProcesses,
  rosterOn,
} from '../locks/process-files.ts';
import type { ProcessRoster } from '../locks/process-roster.ts';
import { directoryError } from '../locks/store-directory.ts';
import {
  lockShared,
  openSystemWriteLock,
  replacedError,
  type SystemWriteLock,
  usePage,
} from '../locks/store-lock.ts';
import { unlockAndClose } from '../locks/system-lock.ts';
import { PageLock } from './page-lock.ts';

const ZEROS = new Uint8Array(16 * 1024);

/** Where a shared store is, and which of its processes this one is. */
export interface SharedStoreLocation extends StoreLocation {
  readonly process: number;
  /** When this process opened the store, according to Date.now(). */
  readonly openedAt: number;
  /** See ProcessRoster.tryEnter(). */
  readonly directoryId: number;
  /** An open file for the housekeeper, which may start without privileges or free descriptors. */
  readonly spareDescriptor?: number;
  /** The lock page of this process, unless it cannot share one. */
  readonly page?: PageName | undefined;
  readonly pageBuffer?: SharedArrayBuffer | undefined;
}

/** A thread's access to the write lock. */
export interface WriteAccess extends Pick<SystemWriteLock, 'addWriter' | 'mayHaveWriters'> {
  /** Each cursor needs a lock object of its own, because that remembers how far the file has been read. */
  newLock(): PageLock;
}

export interface StoreAccess extends WriteAccess {
  readonly store: StoreFile;
  readonly isCurrentFile: FileCheck;
  /** The descriptors that close() closes. See descriptor-table.ts. */
  readonly descriptors?: readonly number[];
  /**
   * Appends zeros until the store's file has `bytes`. It never overwrites anything, so it needs no lock. Does
   * nothing unless the access was opened with `mayGrow`.
   */
  growTo(bytes: number): void;
  /** Calls `onWrite` after writes to the store. Returns a stop function, or undefined on failure. */
  watch(onWrite: () => void): (() => void) | undefined;
  readonly liveness: LivenessSources;
  processes(): ProcessRecord[];
  /** Releases all locks before it returns. Every call resolves once the files are closed. Never rejects. */
  close(): Promise<unknown>;
}

/**
 * Opens the store for the calling thread. The thread takes a shared lock on the store and enters the roster,
 * so it stays a member of its process even if the owner's thread dies. The locks end with the thread
 * (open-file.ts).
 *
 * @param mayGrow Whether growTo() will be called.
 */
export async function openStoreAccess(
  location: SharedStoreLocation,
  mayGrow = false,
): Promise<StoreAccess> {
  const { directory } = location;
  const path = join(directory, STORE_NAME);
  const handles: OpenFile[] = [];
  const opened = async (path: string, flags: string): Promise<OpenFile> =>
    handles[handles.push(await openFile(path, flags)) - 1];
  let roster: ProcessRoster | undefined;
  let writeLock: OpenWriteLock | undefined;
  let closed: Promise<unknown> | undefined;
  const close = (): Promise<unknown> => {
    succeeds(() => roster?.close());
    roster = undefined;
    closed ??= Promise.allSettled([writeLock?.close(), ...handles.reverse().map(unlockAndClose)]);
    return closed;
  };
  try {
    const log = await opened(path, 'r+');
    const { dev, ino } = fstatSync(log.fd, { bigint: true });
    if (dev !== location.file.dev || ino !== location.file.ino) throw replacedError(directory);
    roster = rosterOn(log.fd);
    if (!(await lockShared(log)) || !roster.attach(location.process)) throw closedError();
    const file = diskFileOn(log.fd, directory);
    const store = { file, shape: readHeader(file, STORE_NAME).shape };
    writeLock = await openWriteLock(log, store, location);
    const appender = mayGrow ? await opened(path, 'a') : undefined;
    return {
      store,
      isCurrentFile: fileCheck(path, location.file),
      descriptors: [...new Set([...handles.map(({ fd }) => fd), writeLock.descriptor])],
      newLock: writeLock.newLock,
      addWriter: writeLock.addWriter,
      mayHaveWriters: writeLock.mayHaveWriters,
      growTo: (bytes) => {
        for (let missing = 1; appender && missing > 0;) {
          missing = bytes - fstatSync(appender.fd).size;
          if (missing > 0) writeSync(appender.fd, ZEROS, 0, Math.min(missing, ZEROS.length));
        }
      },
      watch: (onWrite) => tryWatch(path, onWrite),
      liveness: livenessSourcesOf(location, roster),
      processes: () => (roster ? readProcesses(location, roster) : listProcesses(directory)),
      close,
    };
  } catch (error) {
    await close();
    throw directoryError(directory, error);
  }
}

export interface OpenWriteLock extends WriteAccess, Pick<SystemWriteLock, 'descriptor' | 'close'> {}

/** Returns the write lock for a thread that has the store's file open as `log`. */
export async function openWriteLock(
  log: OpenFile,
  store: StoreFile,
  location: Pick<SharedStoreLocation, 'directory' | 'directoryId' | 'pageBuffer'>,
): Promise<OpenWriteLock> {
  const systemLock = await openSystemWriteLock(log, location);
  try {
    const page = new LockPage(location.pageBuffer);
    const users = await usePage(log, page, location.directory);
    const now = (): number => performance.now();
    const newLock = () => new PageLock({ page, users, systemLock, store, now, nap });
    const close = async (): Promise<void> => {
      users.leave();
      await systemLock.close();
    };
    return { ...systemLock, newLock, close };
  } catch (error) {
    await systemLock.close();
    throw error;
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
