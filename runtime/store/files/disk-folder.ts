/**
 * Implements Folder and OpenFile on the real file system. Threads share file descriptors, so every
 * read and write has an explicit offset.
 */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { assert } from '../../../shared-memory/assert.ts';
import { closedError } from '../../log/open-state.ts';
import { retryWhileBusy } from './busy-files.ts';
import {
  copyOwnership,
  type Ownership,
  PRIVATE_FOLDER_MODE,
  PRIVATE_MODE,
} from './file-ownership.ts';
import {
  type Folder,
  type OpenFile,
  type ReadableFile,
  ReadError,
  STORE_NAME,
  type StoreFolder,
} from './file-system.ts';

/** The device and inode numbers, which identify a file among those that currently exist. */
export interface FileIdentity {
  readonly dev: bigint;
  readonly ino: bigint;
}

type Call = 'close' | 'fdatasync' | 'fstat' | 'fsync' | 'open' | 'read' | 'rename' | 'unlink';
export type SystemCalls = Pick<typeof fs, `${Call | 'ftruncate' | 'write'}Sync`>;

/** Node rejects reads and writes of 2 GiB or more. */
const CALL_BYTES_MAX = 2 ** 30;
export const UNSYNCABLE_CODES = ['EACCES', 'EPERM', 'EROFS', 'ENOTSUP', 'ENOSYS', 'EBADF'];
/** See fileCheck(). */
const CHECKS_PER_STAT = 64;

export class DiskFolder implements Folder {
  readonly #path: string;
  readonly #system: SystemCalls;
  readonly #platform: typeof process.platform;

  /** @param path An existing directory. */
  constructor(path: string, system: SystemCalls = fs, platform = process.platform) {
    this.#path = path;
    this.#system = system;
    this.#platform = platform;
  }

  /**
   * Opens a file, or returns undefined if it is missing. Use 'r' if the process may lack write permission.
   */
  open(name: string, flags: 'r' | 'r+' = 'r+'): OpenFile | undefined {
    return unlessMissing(() => this.#open(name, flags));
  }

  /**
   * If the folder has no store, the folder may be new, so its own path is made durable first.
   * @param ownership Defaults to the ownership of the folder's store. Without a store, the file is private.
   */
  create(name: string, ownership?: Ownership): OpenFile {
    const store = unlessMissing(() => fs.statSync(join(this.#path, STORE_NAME)));
    if (store === undefined) this.#syncParents();
    // Unlink instead of truncating, which would follow symlinks and affect others that have the file open.
    this.remove(name);
    const wanted = ownership ?? store;
    const file = retryWhileBusy(() => this.#open(name, 'wx+', PRIVATE_MODE), this.#platform);
    try {
      if (wanted !== undefined) copyOwnership(file.descriptor, wanted);
    } catch (error) {
      file.close();
      throw error;
    }
    return file;
  }

  rename(from: string, to: string): void {
    const rename = () => this.#system.renameSync(join(this.#path, from), join(this.#path, to));
    retryWhileBusy(rename, this.#platform);
  }

  remove(name: string): void {
    const unlink = () => this.#system.unlinkSync(join(this.#path, name));
    unlessMissing(() => retryWhileBusy(unlink, this.#platform));
  }

  sync(): void {
    this.#syncFolder(this.#path);
  }

  /** Syncs every parent, because any of them may have been created just now, also by another process. */
  #syncParents(): void {
    for (let path = this.#path; path !== dirname(path);) {
      path = dirname(path);
      try {
        this.#syncFolder(path);
      } catch (error) {
        // A parent may be unreadable, or on a read-only file system. This process has not created it then.
        if (!UNSYNCABLE_CODES.includes(codeOf(error) ?? '')) throw error;
      }
    }
  }

  #syncFolder(path: string): void {
    // Windows cannot open a directory for syncing, and its file system journals directory changes itself.
    if (this.#platform === 'win32') return;
    const folder = this.#system.openSync(path, 'r');
    try {
      this.#system.fsyncSync(folder);
    } catch (error) {
      // EINVAL means that the file system does not support syncing directories.
      if (codeOf(error) !== 'EINVAL') throw error;
    } finally {
      this.#system.closeSync(folder);
    }
  }

  #open(name: string, flags: string, mode?: number): DiskFile {
    return new DiskFile(
      this.#system.openSync(join(this.#path, name), flags, mode),
      this.#system,
      this.#path,
    );
  }
}

class DiskFile implements OpenFile {
  /** Set to -1 on close, because the system may reuse the number for another file. */
  #descriptor: number;
  /** The path of the descriptor's symbolic link in /proc, cached for path(). */
  #link: string | undefined;
  readonly #system: SystemCalls;
  readonly #directory: string | undefined;
  /** The file size limit (RLIMIT_FSIZE) as last read, or 0 before the first read. */
  #sizeLimit = 0;

  constructor(descriptor: number, system: SystemCalls, directory?: string) {
    this.#directory = directory;
    this.#descriptor = descriptor;
    this.#system = system;
  }

  get descriptor(): number {
    return this.#descriptor;
  }

  size(): number {
    return this.#system.fstatSync(this.#descriptor).size;
  }

  read(bytes: Uint8Array, at: number): number {
    assertOffset(at);
    let done = 0;
    while (done < bytes.length) {
      const count = this.#readSome(bytes, done, at + done);
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  write(bytes: Uint8Array, at: number): number {
    assertOffset(at);
    const length = Math.min(bytes.length, CALL_BYTES_MAX);
    const count = this.#system.writeSync(this.#descriptor, bytes, 0, length, at);
    assert(count > 0 || length === 0, 'a successful write must write at least one byte');
    return count;
  }

  sync(): void {
    this.#system.fdatasyncSync(this.#descriptor);
  }

  truncate(size: number): void {
    assertOffset(size);
    this.#system.ftruncateSync(this.#descriptor, size);
  }

  /** Takes the size as an argument to avoid a stat call, which slows the next sync (see fileCheck()). */
  growthMax(size: number): number {
    // Read a finite limit again, because it can be raised while the process runs.
    if (Number.isFinite(this.#sizeLimit)) this.#sizeLimit = fileSizeLimit();
    const available = this.#directory === undefined ? Infinity : availableBytes(this.#directory);
    return Math.max(0, Math.min(available, this.#sizeLimit - size));
  }

  close(): void {
    const descriptor = this.#descriptor;
    this.#descriptor = -1;
    this.#link = undefined;
    if (descriptor >= 0) this.#system.closeSync(descriptor);
  }

  path(): string | undefined {
    try {
      return fs.readlinkSync(
        (this.#link ??= `${fs.realpathSync('/proc/self')}/fd/${this.#descriptor}`),
      );
    } catch {
      return undefined;
    }
  }

  #readSome(bytes: Uint8Array, from: number, at: number): number {
    const length = Math.min(bytes.length - from, CALL_BYTES_MAX);
    for (;;) {
      try {
        return this.#system.readSync(this.#descriptor, bytes, from, length, at);
      } catch (error) {
        // Node retries EINTR for the other calls, but not for reads.
        if (codeOf(error) !== 'EINTR') throw error;
      }
    }
  }
}

/** Wraps a descriptor of a file in `directory`. The caller closes the descriptor, not the result. */
export function diskFileOn(descriptor: number, directory: string): OpenFile {
  return new DiskFile(descriptor, fs, directory);
}

/**
 * Opens the store through the owner's descriptor, which still works after the process has dropped its
 * privileges. The owner has synced the directory, and closes the descriptor.
 */
export function borrowedFolder(descriptor: number, directory: string): StoreFolder {
  const file = Object.assign(diskFileOn(descriptor, directory), { close: () => {} });
  return { open: () => file, sync: () => {} };
}

/** Reads a file that another thread opened. `descriptor` returns -1 once that thread is about to close it. */
export function sharedDiskFile(descriptor: () => number): ReadableFile {
  const file = new DiskFile(descriptor(), fs);
  return {
    size: () => whileOpen(descriptor, () => file.size()),
    read: (bytes, at) => whileOpen(descriptor, () => file.read(bytes, at)),
  };
}

/** Returns the modification time of a file that another thread opened. See sharedDiskFile(). */
export function sharedModifiedMs(descriptor: () => number): number {
  return whileOpen(descriptor, () => fs.fstatSync(descriptor()).mtimeMs);
}

function whileOpen(descriptor: () => number, call: () => number): number {
  let cause: unknown;
  try {
    const result = descriptor() < 0 ? 0 : call();
    // Check again AFTER the call: a closed descriptor's number may have been reused for another file.
    if (descriptor() >= 0) return result;
  } catch (error) {
    cause = error;
  }
  // EBADF occurs if the owning thread was terminated, which closes its descriptors.
  if (descriptor() < 0 || codeOf(cause) === 'EBADF') throw closedError();
  throw new ReadError(cause);
}

/** Returns the free bytes of the directory's file system, or Infinity if unknown. */
function availableBytes(directory: string): number {
  try {
    const { blocks, bavail, bsize } = fs.statfsSync(directory);
    // Some virtual file systems report no size at all.
    return blocks > 0 ? bavail * bsize : Infinity;
  } catch {
    return Infinity;
  }
}

/** Returns the process's file size limit (`ulimit -f`), or Infinity if there is none or this is not Linux. */
function fileSizeLimit(): number {
  try {
    const limits = fs.readFileSync('/proc/self/limits', 'latin1');
    return Number(/^Max file size +(\d+)/m.exec(limits)?.[1] ?? Infinity);
  } catch {
    return Infinity;
  }
}

/** Validates a file offset. Node would treat an invalid one as "the current file position". */
function assertOffset(at: number): void {
  assert(Number.isSafeInteger(at) && at >= 0, 'a file offset must be a non-negative safe integer');
}

/** Returns a file's modification time. It opens the file first, because NFS may otherwise use its cache. */
export function modifiedMs(path: string): number {
  const file = fs.openSync(path, 'r');
  try {
    return fs.fstatSync(file).mtimeMs;
  } finally {
    fs.closeSync(file);
  }
}

/**
 * Creates a private directory and its parents, and returns the outermost one created. Node's recursive mkdir
 * is not used because it hangs where directories cannot be created, as in `/proc`.
 */
export function makeFolder(path: string): string | undefined {
  const exists = (): boolean => unlessMissing(() => fs.statSync(path))?.isDirectory() === true;
  if (exists()) return undefined;
  const parent = dirname(path);
  const outermost = parent === path ? undefined : makeFolder(parent);
  try {
    fs.mkdirSync(path, PRIVATE_FOLDER_MODE);
  } catch (error) {
    // Another process may have created it concurrently.
    if (exists()) return outermost;
    throw error;
  }
  return outermost ?? path;
}

/** Returns true if the store's path still refers to this open file. */
export type FileCheck = (file: OpenFile) => boolean;

/**
 * Creates a FileCheck. A stat call would be simplest, but Linux then updates the file's timestamp on the next
 * write, which makes the next sync 50% slower. So most checks read the path of the open descriptor instead.
 * That detects a removal or rename, but not a new mount, so every CHECKS_PER_STAT-th check uses stat.
 */
export function fileCheck(path: string, identity: FileIdentity): FileCheck {
  let checked: OpenFile | undefined;
  let checks = 0;
  let isPathReliable = true;
  return (file) => {
    if (isPathReliable && file === checked && ++checks % CHECKS_PER_STAT !== 0) {
      isPathReliable = file.path?.() === path;
      if (isPathReliable) return true;
    }
    checked = file;
    return isSameFile(path, identity);
  };
}

/** Returns true if `path` exists and refers to the file with this identity. */
export function isSameFile(path: string, { dev, ino }: FileIdentity): boolean {
  const isWindows = process.platform === 'win32';
  try {
    const stats = unlessMissing(() => fs.statSync(path, { bigint: true }));
    // On Windows, some versions of Node report another device number for a path than for an open file.
    return stats?.ino === ino && (isWindows || stats.dev === dev);
  } catch (error) {
    // On Windows, a deleted file keeps its name while it is open, and every call on that name fails.
    if (isWindows && codeOf(error) === 'EPERM') return false;
    throw error;
  }
}

/** Returns true if `path` is a symbolic link, or one of several hard links to a file. */
export function isLink(path: string): boolean {
  const stats = unlessMissing(() => fs.lstatSync(path));
  return stats !== undefined && (stats.isSymbolicLink() || stats.nlink > 1);
}

export function unlessMissing<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    // ENOTDIR means that a parent directory was replaced by a file.
    if (['ENOENT', 'ENOTDIR'].includes(codeOf(error) ?? '')) return undefined;
    throw error;
  }
}

export function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code;
}
