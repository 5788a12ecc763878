/** Locks of the system on open files: gone with the process, exclusive between its threads, not inherited. */
import { type FileHandle, open } from 'node:fs/promises';
import { requirePackage } from '../../actors/start-thread.ts';
import { refuseDeno } from '../../common/other-runtimes.ts';
import { TangoError } from '../../common/tango-error.ts';

/** The native part of the package. Each call throws the system's error, with its code. */
interface SystemLocks {
  tryLock(fd: number, offset: number, length: number, isExclusive: boolean): void;
  unlock(fd: number, offset: number, length: number): void;
}

/** Windows keeps others from reading locked bytes: there, one far beyond the end. macOS locks whole files. */
const [OFFSET, LENGTH] = process.platform === 'win32' ? [2 ** 40, 1] : [0, 0];
/** What systems answer if another has the lock. */
const TAKEN = ['EAGAIN', 'EACCES', 'EBUSY'];

/** Locked files. The system would close one, and end its lock, once nothing refers to it any more. */
const held = new Set<FileHandle>();

/** False if another has the lock. A locked file stays open until unlock(). ERR_UNSUPPORTED: no locks. */
export function tryLock(file: FileHandle, isExclusive = true): boolean {
  const locks = loadLocks();
  try {
    locks.tryLock(file.fd, OFFSET, LENGTH, isExclusive);
  } catch (cause) {
    const { code = '', message } = cause as NodeJS.ErrnoException;
    if (TAKEN.includes(code)) return false;
    const text = `the file system of the directory has no locks: ${code} ${message}`;
    throw new TangoError('ERR_UNSUPPORTED', text, { cause });
  }
  held.add(file);
  return true;
}

/** Unlocks the file, and leaves it open. */
export function dropLock(file: FileHandle): void {
  if (held.delete(file)) loadLocks().unlock(file.fd, OFFSET, LENGTH);
}

/** Unlocks and closes the file. */
export async function unlock(file: FileHandle): Promise<void> {
  // A process that is being started at this moment has the file as well, and would prolong its lock.
  dropLock(file);
  await file.close();
}

/** Whether another has locked the file exclusively; false if there is no file. Needs no right to write. */
export async function isLocked(path: string): Promise<boolean> {
  const file = await open(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  });
  if (file === undefined) return false;
  try {
    return !tryLock(file, false);
  } finally {
    await unlock(file);
  }
}

/** Loads the native part without its package, which looks elsewhere on Alpine. Throws ERR_UNSUPPORTED. */
export function loadLocks(): SystemLocks {
  // Deno loads it, and ends the process at the first call: `undefined symbol: uv_get_osfhandle`.
  refuseDeno('a log in a directory', 'Deno cannot run the addon that locks it');
  const { platform, arch } = process;
  const path = `fs-native-extensions/prebuilds/${platform}-${arch}/fs-native-extensions.node`;
  // If all of the package is missing, the reason is a bundler and not the platform.
  requirePackage('fs-native-extensions/package.json');
  try {
    return requirePackage(path) as SystemLocks;
  } catch (error) {
    const cause = error instanceof TangoError ? error.cause : error;
    const text = 'a log in a directory needs file locks, which Node cannot load here';
    const details = `platform=${platform} arch=${arch}: ${(cause as Error).message.split('\n')[0]}`;
    throw new TangoError('ERR_UNSUPPORTED', `${text}: ${details}`, { cause });
  }
}
