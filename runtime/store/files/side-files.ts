/**
 * Opens the files and the folder beside `log`, and gives them the owner and mode of `log`.
 *
 * Another user's process can die between creating a file and giving it away. So a file that cannot be opened
 * is replaced, and so is an empty folder. That is safe because the locks that matter are on `log`.
 */
import {
  chmodSync,
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  rmdirSync,
  unlinkSync,
} from 'node:fs';
import { codeOf, unlessMissing } from './disk-folder.ts';
import { copyOwnership, type Ownership, PRIVATE_FOLDER_MODE } from './file-ownership.ts';

// Windows lacks the last three flags.
const { O_RDONLY, O_RDWR, O_CREAT, O_DIRECTORY = 0, O_NOFOLLOW = 0, O_NONBLOCK = 0 } = constants;
/** O_NONBLOCK prevents a named pipe in the place of a file from blocking the thread. */
export const READ_FLAGS = O_RDONLY | O_NOFOLLOW | O_NONBLOCK;
/** Without O_APPEND, because Windows cannot truncate a file that was opened for appending. */
export const WRITE_FLAGS = O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK;
const [READ_BITS, WRITE_BITS] = [0o444, 0o222];

/** Removes a file that could not be opened with WRITE_FLAGS. Rethrows `error` if that would not help. */
export function removeUnusable(path: string, error: unknown, platform = process.platform): void {
  if (!isDenied(error) && codeOf(error) !== 'ELOOP') throw error;
  // Windows also denies access while a deleted file lingers. By now the name may belong to a new file of
  // another process, so remove only a file that has the read-only attribute.
  if (platform === 'win32' && !isReadOnly(path)) throw error;
  try {
    unlinkSync(path);
  } catch {
    throw error;
  }
}

/** Gives an open side file the ownership of `log`, unless it is a hard link to some other file. */
export function adoptFile(descriptor: number, log: Ownership): void {
  if (fstatSync(descriptor).nlink === 1) copyOwnership(descriptor, log);
}

/** Creates the folder if it is missing, gives it the ownership of `log`, and calls `use`. */
export function inFolder<T>(path: string, log: Ownership, use: () => T): T {
  try {
    adoptFolder(path, log);
    return use();
  } catch (error) {
    if (!isDenied(error)) throw error;
    // Only the folder's owner can change its mode, and only an empty folder can be removed.
    if (!succeeds(() => chmodSync(path, PRIVATE_FOLDER_MODE)) && !succeeds(() => rmdirSync(path)))
      throw error;
  }
  adoptFolder(path, log);
  return use();
}

/** Returns false if `call` throws a system error. */
export function succeeds(call: () => unknown): boolean {
  try {
    call();
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    return false;
  }
}

function adoptFolder(path: string, { uid, gid, mode }: Ownership): void {
  removeUnlessFolder(path);
  try {
    mkdirSync(path, PRIVATE_FOLDER_MODE);
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error;
  }
  if (process.platform === 'win32') return;
  const folder = unlessMissing(() => openSync(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
  if (folder === undefined) return;
  try {
    // A user who may read `log` may also search the folder.
    copyOwnership(folder, { uid, gid, mode: mode | ((mode & READ_BITS) >> 2) });
  } finally {
    closeSync(folder);
  }
}

/** Removes a file or a link that is in the place of a folder. */
function removeUnlessFolder(path: string): void {
  if (unlessMissing(() => lstatSync(path))?.isDirectory() === false)
    unlessMissing(() => unlinkSync(path));
}

function isReadOnly(path: string): boolean {
  let mode = WRITE_BITS;
  succeeds(() => (mode = lstatSync(path).mode));
  return (mode & WRITE_BITS) === 0;
}

function isDenied(error: unknown): boolean {
  return codeOf(error) === 'EACCES' || codeOf(error) === 'EPERM';
}
