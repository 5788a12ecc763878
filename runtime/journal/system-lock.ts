/**
 * Operating system locks on open files. A lock is released when its process exits, also excludes other
 * threads of the same process, and is not inherited by child processes.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { TangoError } from '../../common/tango-error.ts';
import { loadLocks, type SystemLocks } from './lock-addon.ts';

/** Windows blocks reads of locked bytes, so lock a byte far past the end. Elsewhere, lock the whole file. */
const [OFFSET, LENGTH] = process.platform === 'win32' ? [2 ** 40, 1] : [0, 0];
/** The error codes that mean that the lock is already held. */
const ALREADY_LOCKED_CODES = ['EAGAIN', 'EACCES', 'EBUSY'];

/** Keeps locked files reachable. Garbage collection would close a FileHandle and release its lock. */
const held = new Set<FileHandle>();
let loaded: SystemLocks | undefined;

/**
 * Locks a file, or returns false if a conflicting lock is held. Shared locks do not conflict with each other.
 * Throws ERR_UNSUPPORTED if locks are unavailable.
 */
export function tryLock(file: FileHandle, isExclusive = true): boolean {
  if (!tryLockDescriptor(file.fd, isExclusive)) return false;
  held.add(file);
  return true;
}

/** Like tryLock(), for a descriptor that the caller keeps open. */
export function tryLockDescriptor(descriptor: number, isExclusive = true): boolean {
  const locks = (loaded ??= loadLocks());
  try {
    locks.tryLock(descriptor, OFFSET, LENGTH, isExclusive);
  } catch (cause) {
    const { code = '', message } = cause as NodeJS.ErrnoException;
    if (ALREADY_LOCKED_CODES.includes(code)) return false;
    const text = `the directory's file system does not support locks: ${code} ${message}`;
    throw new TangoError('ERR_UNSUPPORTED', text, { cause });
  }
  return true;
}

export function unlockDescriptor(descriptor: number): void {
  loaded?.unlock(descriptor, OFFSET, LENGTH);
}

/** Unlocks the file, and leaves it open. */
export function unlock(file: FileHandle): void {
  if (held.delete(file)) unlockDescriptor(file.fd);
}

/** Unlocks and closes the file. */
export async function unlockAndClose(file: FileHandle): Promise<void> {
  // Unlock explicitly: a child that is being spawned shares the descriptor and would prolong the lock.
  unlock(file);
  await file.close();
}

/**
 * Resolves to true if the file exists and is locked exclusively. Needs no write permission, unless
 * `countsShared` is set. Shared locks then count too.
 */
export async function isLocked(path: string, countsShared = false): Promise<boolean> {
  const file = await open(path, countsShared ? 'r+' : 'r').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  });
  if (file === undefined) return false;
  try {
    return !tryLock(file, countsShared);
  } finally {
    await unlockAndClose(file);
  }
}
