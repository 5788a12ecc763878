/**
 * Operating system locks on open files. A lock belongs to its descriptor. It is released when its process
 * exits, also excludes other threads of the same process, and is not inherited by child processes.
 *
 * Linux and Windows lock ranges of bytes. Windows blocks reads and writes of locked bytes, so all ranges lie
 * far past the end of the file. On Windows a range can only be unlocked exactly as it was locked, and on
 * Linux a new lock replaces the descriptor's own locks in its range. So the ranges of one descriptor must not
 * overlap. On macOS, the addon can only lock a whole file.
 */
import { TangoError } from '../../../common/tango-error.ts';
import { loadLocks, type SystemLocks } from './lock-addon.ts';
import { type OpenFile, openIfExists } from './open-file.ts';

export type ByteRange = readonly [offset: number, length: number];

/**
 * The byte that stands for the whole file. On Linux, earlier versions lock all bytes instead, which conflicts
 * with every range.
 */
export const FILE_BYTE = 2 ** 40;
/** The error codes that mean that the lock is already held. */
const ALREADY_LOCKED_CODES = ['EAGAIN', 'EACCES', 'EBUSY'];

/** Keeps locked files reachable. Garbage collection would close a FileHandle and release its lock. */
const held = new Set<OpenFile>();
let loaded: SystemLocks | undefined;
let supportsRanges: boolean | undefined;

export function addon(): SystemLocks {
  return (loaded ??= loadLocks());
}

/** Returns whether this system can lock a part of a file. Any open file will do for the test. */
export function hasByteRanges(descriptor: number): boolean {
  if (supportsRanges !== undefined) return supportsRanges;
  const locks = addon();
  try {
    // This byte is never locked. Windows reports that with another code.
    locks.unlock(descriptor, FILE_BYTE - 1, 1);
    return (supportsRanges = true);
  } catch (error) {
    return (supportsRanges = (error as NodeJS.ErrnoException).code !== 'EINVAL');
  }
}

/** Returns the range that locks a file as a whole. */
export function wholeFile(descriptor: number): ByteRange {
  return hasByteRanges(descriptor) ? [FILE_BYTE, 1] : [0, 0];
}

/**
 * Locks a range, or returns false if a conflicting lock is held. Shared locks do not conflict with each
 * other, and need no write permission. Throws ERR_UNSUPPORTED if locks are unavailable.
 */
export function tryLockRange(descriptor: number, range: ByteRange, isExclusive = true): boolean {
  const locks = addon();
  try {
    locks.tryLock(descriptor, range[0], range[1], isExclusive);
  } catch (cause) {
    const { code = '', message } = cause as NodeJS.ErrnoException;
    if (ALREADY_LOCKED_CODES.includes(code)) return false;
    const text = `the directory's file system does not support locks: ${code} ${message}`;
    throw new TangoError('ERR_UNSUPPORTED', `${text}; use a directory on a local disk`, { cause });
  }
  return true;
}

export function unlockRange(descriptor: number, range: ByteRange): void {
  addon().unlock(descriptor, range[0], range[1]);
}

/**
 * Returns true if another descriptor has an exclusive lock in the range, or any lock if `countsShared` is
 * set. Otherwise the test itself locks the range for a moment.
 */
export function isRangeLocked(descriptor: number, range: ByteRange, countsShared = false): boolean {
  if (!tryLockRange(descriptor, range, countsShared)) return true;
  unlockRange(descriptor, range);
  return false;
}

/** Like tryLockRange(), for a file as a whole. */
export function tryLock(file: OpenFile, isExclusive = true): boolean {
  if (!tryLockRange(file.fd, wholeFile(file.fd), isExclusive)) return false;
  held.add(file);
  return true;
}

/** Turns the exclusive lock of tryLock() into a shared lock. The file is never unlocked in between. */
export function downgrade(file: OpenFile): void {
  addon().tryDowngradeLock(file.fd, ...wholeFile(file.fd));
}

/** Releases the lock of tryLock(), and leaves the file open. */
export function unlock(file: OpenFile): void {
  if (held.delete(file)) unlockRange(file.fd, wholeFile(file.fd));
}

/** Unlocks and closes the file. */
export async function unlockAndClose(file: OpenFile): Promise<void> {
  // Unlock explicitly: a child that is being spawned shares the descriptor and would prolong the lock.
  unlock(file);
  await file.close();
}

/** Resolves to true if the file exists and is locked exclusively. Needs no write permission. */
export async function isLocked(path: string): Promise<boolean> {
  const file = await openIfExists(path, 'r');
  if (file === undefined) return false;
  try {
    return isRangeLocked(file.fd, wholeFile(file.fd));
  } finally {
    await file.close();
  }
}
